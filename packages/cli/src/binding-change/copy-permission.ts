/**
 * Allows a copy in the destination's SecretBinding for as long as the copy takes. The API server accepts that change
 * only from users who could already obtain the source's values, so being a writer is not enough.
 * @module
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { BindingPlace } from '@letterlock/client';
import type { BindingSpec, CopySource } from '../binding-write/binding-object.ts';
import { formatErrorSentence } from '../errors/after-success.ts';
import { createUsageError } from '../errors/exit-status.ts';
import { patchBinding, waitUntilAccepted } from './binding-api.ts';
import { readReason } from './explain-change.ts';
import type { BindingSession } from './session.ts';
import { append, suggestEdit, suggestPatch, type PatchOperation } from './suggest-patch.ts';

/** The entries that a copy needs in the destination's binding. */
export interface CopyPermission {
  /** The source of each of the destination's secrets, by the secret's name. */
  readonly sources: ReadonlyMap<string, CopySource>;
  /** The ServiceAccounts to add to `shareEarlierValuesWith`, because the source was not written for them. */
  readonly accounts: readonly string[];
}

/** The delays before each further attempt, for a replica that learns of the change later than the one that reports. */
const retryMilliseconds = [200, 1000, 3000];
const sharePath = '/spec/workload/shareEarlierValuesWith';

/**
 * Adds the permission to a binding, waits until the service has seen it, and runs `copy`. Afterwards it removes the
 * permission again, also after a failure or an interruption.
 * @throws CommandError if the API server refuses the change, or if a secret allows a copy from another source.
 */
export async function withCopyPermission<T>(
  session: BindingSession,
  place: BindingPlace,
  { sources, accounts }: CopyPermission,
  copy: () => Promise<T>,
): Promise<T> {
  const { kubectl, context } = session;
  let added: CopyPermission = { sources: new Map(), accounts: [] };
  try {
    await patchBinding(kubectl, place, ({ spec }) => {
      const { shareEarlierValuesWith: shared } = spec.workload ?? {};
      const allowing = buildAllowing(place, spec, sources);
      added = { sources, accounts: accounts.filter((name) => shared?.includes(name) !== true) };
      return [...allowing, ...append(sharePath, shared, added.accounts)];
    });
    await waitUntilAccepted(session, place);
    return await copy();
  } finally {
    // This also runs if the patch seemed to fail, because an interrupted kubectl may already have sent its request.
    await patchBinding(kubectl, place, ({ spec }) => buildRemoval(spec, added)).catch((error: unknown) => {
      const sharing =
        added.accounts.length === 0 ? '' : `, and ${added.accounts.join(', ')} from shareEarlierValuesWith`;
      context.output.warn(
        `${formatErrorSentence(error)} The binding may still allow the copy. Remove allowCopyFrom${sharing}: ${suggestEdit(place)}`,
      );
    });
  }
}

/** Runs a copy, and repeats it a few times while the service has not learnt that the copy is allowed. */
export async function retryUntilAllowed<T>(signal: AbortSignal, copy: () => Promise<T>): Promise<T> {
  for (const delay of retryMilliseconds) {
    try {
      return await copy();
    } catch (error) {
      if (readReason(error) !== 'copy_not_allowed') throw error;
    }
    await sleep(delay, undefined, { signal });
  }
  return copy();
}

/** Checks whether a secret of a binding allows a copy from this source. */
export function allowsCopy({ secrets = [] }: BindingSpec, secret: string, source: CopySource): boolean {
  const allowed = secrets.find(({ name }) => name === secret)?.allowCopyFrom;
  return allowed?.binding === source.binding && allowed.secret === source.secret;
}

/** Returns the command that removes `allowCopyFrom` from a secret of a binding. */
export function suggestDisallowing(place: BindingPlace, { secrets = [] }: BindingSpec, secret: string): string {
  return suggestPatch(place, [{ op: 'remove', path: formatPath(secrets.findIndex(({ name }) => name === secret)) }]);
}

function buildAllowing(
  place: BindingPlace,
  spec: BindingSpec,
  sources: CopyPermission['sources'],
): readonly PatchOperation[] {
  return (spec.secrets ?? []).flatMap(({ name, allowCopyFrom }, index): readonly PatchOperation[] => {
    const source = sources.get(name);
    if (source === undefined || allowsCopy(spec, name, source)) return [];
    if (allowCopyFrom === undefined) return [{ op: 'add', path: formatPath(index), value: source }];
    throw createUsageError(
      `Cannot copy to ${name}: it already allows a copy from ${allowCopyFrom.secret} of ${allowCopyFrom.binding}, so another copy may be running`,
      `wait for that copy, or remove its permission: ${suggestDisallowing(place, spec, name)}`,
    );
  });
}

function buildRemoval(spec: BindingSpec, { sources, accounts }: CopyPermission): readonly PatchOperation[] {
  const operations = (spec.secrets ?? []).flatMap(({ name }, index): readonly PatchOperation[] => {
    const source = sources.get(name);
    return source !== undefined && allowsCopy(spec, name, source) ? [{ op: 'remove', path: formatPath(index) }] : [];
  });
  const shared = spec.workload?.shareEarlierValuesWith ?? [];
  const remaining = shared.filter((name) => !accounts.includes(name));
  if (remaining.length === shared.length) return operations;
  return [
    ...operations,
    remaining.length === 0 ? { op: 'remove', path: sharePath } : { op: 'replace', path: sharePath, value: remaining },
  ];
}

const formatPath = (index: number): string => `/spec/secrets/${index}/allowCopyFrom`;
