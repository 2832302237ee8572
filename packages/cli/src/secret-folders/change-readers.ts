/** Adds readers to one secret of a folder, or removes them. A refusal becomes a result, so the others continue. @module */
import type { Keyset, RewrittenSecret } from '@letterlock/client';
import { isProblemError, limits } from '@letterlock/protocol';
import type { Connected } from '../connection/connect.ts';
import type { Context } from '../program/context.ts';
import { warnOfDropped } from '../secrets/lost-readers.ts';
import { describeUnreadable, describeUnverified } from './many-secrets.ts';

/** The result for one secret, or the expected result in a dry run. */
export type ReaderChange = {
  readonly path: string;
  readonly result: 'shared' | 'unshared' | 'unchanged' | 'skipped' | 'failed' | 'unverified';
  /** The version that was written. */
  readonly ver?: number | undefined;
  readonly detail?: string;
};

/** Adds readers to a secret, unless all of them can read its latest version already. */
export function addReaders(
  context: Context,
  connected: Connected,
  path: string,
  { added, isDryRun }: { readonly added: readonly Keyset[]; readonly isDryRun: boolean },
): Promise<ReaderChange> {
  return changeReaders(context, connected, path, {
    result: 'shared',
    isDryRun,
    choose: (readers) => [...new Set([...readers, ...added.map(({ id }) => id)])],
    write: () => connected.client.shareSecret(path, { with: added, signal: context.signal }),
  });
}

/** Removes readers from a secret, if one of them can read its latest version. */
export function removeReaders(
  context: Context,
  connected: Connected,
  path: string,
  { removed, isDryRun }: { readonly removed: readonly string[]; readonly isDryRun: boolean },
): Promise<ReaderChange> {
  return changeReaders(context, connected, path, {
    result: 'unshared',
    isDryRun,
    choose: (readers) => readers.filter((id) => !removed.includes(id)),
    write: () => connected.client.unshareSecret(path, { with: removed, signal: context.signal }),
  });
}

interface Change {
  readonly result: 'shared' | 'unshared';
  readonly isDryRun: boolean;
  /** Returns the readers after the change. */
  choose(readers: readonly string[]): readonly string[];
  write(): Promise<RewrittenSecret | undefined>;
}

async function changeReaders(
  context: Context,
  { client }: Connected,
  path: string,
  change: Change,
): Promise<ReaderChange> {
  const { signal } = context;
  const fail = (detail: string): ReaderChange => ({ path, result: 'failed', detail });
  try {
    const before = (await client.secretReaders(path, { signal }))?.readers ?? [];
    const after = change.choose(before);
    if (after.length === before.length) return { path, result: 'unchanged' };
    if (!change.isDryRun) {
      const written = await change.write();
      warnOfDropped(context, written?.dropped ?? []);
      return { path, result: written === undefined ? 'unchanged' : change.result, ver: written?.ver };
    }
    (await client.readSecret(path, { signal }))[Symbol.dispose]();
    const revoked = (await client.revokedIdentities(after, { signal })) ?? [];
    const count = after.length - revoked.length;
    if (count === 0) return fail('the secret would have no reader left');
    if (count > limits.slotsPerEnvelope) return fail(`a secret has at most ${limits.slotsPerEnvelope} readers`);
    return { path, result: change.result };
  } catch (error) {
    const unverified = describeUnverified(error);
    if (unverified !== undefined) return { path, result: 'unverified', detail: unverified };
    if (error instanceof RangeError) return fail(error.message);
    const code = isProblemError(error) ? error.code : undefined;
    if (code === 'denied') return fail('you lack the permission write');
    const detail = describeUnreadable(error);
    if (detail === undefined) throw error;
    return code === 'gone' ? { path, result: 'skipped', detail } : fail(detail);
  }
}
