/**
 * Stores one imported secret, unless its path holds a value already. An import keeps no state of its own: the next run
 * compares each secret with the stored one, and so continues where an interrupted run stopped.
 * @module
 */
import type { Keyset, SecretReaders } from '@letterlock/client';
import { isProblemError } from '@letterlock/protocol';
import type { Connected } from '../connection/connect.ts';
import { CommandError } from '../errors/exit-status.ts';
import { formatNameAndId } from '../identities/other-identities.ts';
import type { Context } from '../program/context.ts';
import { describeUnreadable } from '../secret-folders/many-secrets.ts';
import { warnOfDropped } from '../secrets/lost-readers.ts';
import { writeForSameReaders } from '../secrets/same-readers.ts';
import { formatTime } from '../terminal/time-text.ts';
import type { ImportRow, PlannedSecret } from './plan-import.ts';

export interface ImportOptions {
  /** The readers of a new secret, including the caller. */
  readonly to: readonly Keyset[];
  /** Whether an overwritten secret keeps its readers, instead of getting those in `to`. */
  readonly keepsReaders: boolean;
  /** What to do with a path that holds a different value. */
  readonly ifDifferent: 'conflict' | 'skipped' | 'overwritten';
  readonly isDryRun: boolean;
}

type Outcome = Omit<ImportRow, 'path'>;

/**
 * Imports one secret, and returns a refusal that concerns only this secret as its result.
 * @throws Any error that would affect the other secrets too, such as a lost connection or a full quota.
 */
export async function storeImported(
  context: Context,
  connected: Connected,
  secret: PlannedSecret,
  options: ImportOptions,
): Promise<ImportRow> {
  const outcome = await decideAndStore(context, connected, secret, options).catch((error: unknown): Outcome => {
    if (error instanceof CommandError) return { result: 'failed', details: [`${error.message}; ${error.next}`] };
    const code = isProblemError(error) ? error.code : undefined;
    if (code === 'denied') return { result: 'failed', details: ['you lack the permission write'] };
    if (code === 'conflict') return { result: 'conflict', details: ['another client wrote it during the import'] };
    throw error;
  });
  return { path: secret.path, ...outcome, details: [...outcome.details, ...secret.details] };
}

async function decideAndStore(
  context: Context,
  connected: Connected,
  secret: PlannedSecret,
  { to, keepsReaders, ifDifferent, isDryRun }: ImportOptions,
): Promise<Outcome> {
  const { client, fingerprint } = connected;
  const { signal } = context;
  const { path, content, name, type, expiresAt } = secret;
  const expiresInSeconds = expiresAt === undefined ? undefined : expiresAt - (await client.serverSeconds({ signal }));
  if (expiresInSeconds !== undefined && expiresInSeconds < 1) return { result: 'skipped', details: ['it has expired'] };
  const latest = await client.secretReaders(path, { signal });
  const stored = latest === undefined ? 'absent' : await compareWithStored(context, connected, secret, latest);
  const ids = to.map(({ id }) => id);
  const listMissing = (wanted: readonly string[], present: readonly string[], label: string): string[] =>
    wanted.filter((id) => !present.includes(id)).map((id) => `${formatNameAndId(context, id)} ${label}`);
  if (stored === 'same')
    return { result: 'unchanged', details: listMissing(ids, latest!.readers, 'is not a reader; use "secret share"') };
  if (stored !== 'absent' && ifDifferent !== 'overwritten') {
    const detail =
      stored === 'different' ? 'it exists with a different value' : 'it exists, and you cannot read it to compare';
    return { result: ifDifferent, details: [detail] };
  }
  const isOverwriting = stored !== 'absent';
  const details = [
    ...(isOverwriting && !keepsReaders ? listMissing(latest!.readers, ids, 'loses access') : []),
    ...(expiresAt === undefined ? [] : [`it expires at ${formatTime(expiresAt)}`]),
  ];
  const result = isOverwriting ? 'overwritten' : 'created';
  if (isDryRun) return { result, details };
  // The explicit version number makes the write fail if another client has written since the comparison.
  const ver = (latest?.ver ?? context.knownSecrets.forService(fingerprint).get(path) ?? 0) + 1;
  const write = { path, content, name, type, ver, expiresInSeconds, signal };
  if (isOverwriting && keepsReaders)
    warnOfDropped(context, (await writeForSameReaders(context, connected, write)).dropped);
  else await client.writeSecret({ ...write, to });
  return { result, ver, details };
}

/** Compares a secret with the latest stored version. A version that has expired or was destroyed counts as absent. */
async function compareWithStored(
  { signal }: Context,
  { client }: Connected,
  { path, content, type }: PlannedSecret,
  { ver }: SecretReaders,
): Promise<'absent' | 'same' | 'different' | 'unreadable'> {
  try {
    using stored = await client.readSecret(path, { ver, signal });
    return stored.type === type && Buffer.compare(stored.content.expose(), content.expose()) === 0
      ? 'same'
      : 'different';
  } catch (error) {
    if (describeUnreadable(error) === undefined) throw error;
    return isProblemError(error) && error.code === 'gone' ? 'absent' : 'unreadable';
  }
}
