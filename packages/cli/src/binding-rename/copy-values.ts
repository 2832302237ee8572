/** Copies the latest version of every secret from the old binding of a rename to the new one. @module */
import type { BindingPlace, ChangedBindingSecret } from '@letterlock/client';
import { formatBindingPath, isProblemError } from '@letterlock/protocol';
import { patchBinding, waitUntilAccepted } from '../binding-change/binding-api.ts';
import { warnOfUnshared } from '../binding-change/change-secret.ts';
import { withCopyPermission } from '../binding-change/copy-permission.ts';
import { explainCopy, storeCopy } from '../binding-change/copy-secret.ts';
import { resolveHolders } from '../binding-change/resolve-holders.ts';
import type { BindingSession } from '../binding-change/session.ts';
import type { BindingObject } from '../binding-write/binding-object.ts';
import { rememberHolders } from '../binding-write/write-to-binding.ts';
import { runOrWarn } from '../errors/after-success.ts';
import { CommandError, createUsageError } from '../errors/exit-status.ts';
import { storeProgress, type RenameProgress } from './staged-binding.ts';

/** The two bindings of a rename. */
export interface Rename {
  /** The session of the old binding. */
  readonly session: BindingSession;
  readonly from: BindingPlace;
  readonly to: BindingPlace;
  readonly old: BindingObject;
  /** Whether the user accepts the loss of values. */
  readonly isForced: boolean;
}

const maxRounds = 4;

/**
 * Copies every secret whose latest version has not been copied yet, until a check finds no newer version.
 * @returns The new progress, which has also been stored in the new binding.
 * @throws CommandError if a copy fails, or if the old binding keeps being written.
 */
export async function copyValues(rename: Rename, before: RenameProgress): Promise<RenameProgress> {
  const { session, from, to, old } = rename;
  let progress = before;
  for (let round = 1; ; round += 1) {
    const due = await listDueSecrets(rename, progress);
    if (due.length === 0) return progress;
    if (round > maxRounds)
      throw new CommandError(
        'unavailable',
        `Cannot rename ${from.binding}: its secrets keep being written while they are copied`,
        'pause the writers, and run the command again',
      );
    const copyAll = async (): Promise<void> => {
      for (const secret of due) {
        const { fromVersion: read, ver: written } = await copyOne(rename, secret);
        const next = {
          ...progress,
          copied: [...progress.copied.filter((each) => each.secret !== secret), { secret, read, written }],
        };
        await patchBinding(session.kubectl, to, () => [storeProgress(next)]);
        progress = next;
      }
    };
    if (old.spec.keyHeldBy === 'Service') {
      const sources = new Map(due.map((secret) => [secret, { binding: from.binding, secret }]));
      await withCopyPermission(session, to, { sources, accounts: [] }, copyAll);
    } else {
      await waitUntilAccepted(session, to);
      await copyAll();
    }
  }
}

/** Returns the names of the secrets that need a copy. */
async function listDueSecrets(rename: Rename, { copied }: RenameProgress): Promise<readonly string[]> {
  const { session, from, to, old, isForced } = rename;
  const due: string[] = [];
  for (const { name, opens } of old.spec.secrets ?? []) {
    if (opens === 'Once') continue;
    const latest = await findLatestVersion(session, from, name);
    if (latest === undefined) {
      // The service gives the same response for an unwritten secret as for one that the caller may not list.
      if (old.status?.secrets?.some((each) => each.name === name && (each.latestVersion ?? 0) > 0) !== true || isForced)
        continue;
      throw createUsageError(
        `Cannot rename ${from.binding}: ${name} has been written, but the service offers your key no version of it to copy`,
        'check that your entry in spec.writers has not passed its notAfter; write the secret again if it was destroyed, or add --force to rename without it',
      );
    }
    const earlier = copied.find(({ secret }) => secret === name);
    // Anyone who may edit the new binding can change the recorded progress, so check that the copy exists.
    const stored = earlier && (await findLatestVersion(session, to, name));
    if (earlier?.read === latest && stored !== undefined && stored >= earlier.written) continue;
    if (stored !== undefined && stored !== earlier?.written && !isForced)
      throw createUsageError(
        `Cannot rename ${from.binding}: ${name} has been written in both ${from.binding} and ${to.binding} since it was copied`,
        `add --force to replace the value in ${to.binding} with the one in ${from.binding}; you can roll that back afterwards`,
      );
    due.push(name);
  }
  return due;
}

async function findLatestVersion(
  { connected, context }: BindingSession,
  { namespace, binding }: BindingPlace,
  secret: string,
): Promise<number | undefined> {
  try {
    const [latest] = await connected.client.secretVersions(formatBindingPath(namespace, binding, secret), {
      signal: context.signal,
    });
    return latest?.st === 'STORED' ? latest.ver : undefined;
  } catch (error) {
    if (isProblemError(error) && error.code === 'not_found') return undefined;
    throw error;
  }
}

async function copyOne({ session, from, to, old }: Rename, secret: string): Promise<ChangedBindingSecret> {
  const { context, connected } = session;
  // Resolve the holders for the old name, so that the copy goes to the keepers and readers that this user accepted.
  const holders = resolveHolders(session, { ...from, secret });
  const place = { ...to, secret };
  // Name no version, so that the SDK refuses a service that presents an old version as the latest.
  const source = { binding: from.binding, secret, spec: old.spec };
  const written = await context
    .progress(`Copying ${secret}`, storeCopy(session, place, source, holders))
    .catch((error: unknown) => {
      throw explainCopy(session, place, source, holders, error);
    });
  warnOfUnshared(context, place, holders.chosen.ids ?? [], written);
  runOrWarn(context, () => rememberHolders(context, connected, place, holders.chosen));
  return written;
}
