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
import { describeUnreadable, describeUnverified, isRollback } from '../secret-folders/many-secrets.ts';
import { warnOfDropped } from '../secrets/lost-readers.ts';
import { checkWriterOfReaders, writeForSameReaders } from '../secrets/same-readers.ts';
import { formatTime } from '../terminal/time-text.ts';
import type { ImportRow, PlannedSecret } from './plan-import.ts';

export interface ImportOptions {
  /** The readers of a new secret, including the caller. */
  readonly to: readonly Keyset[];
  /** Whether an overwritten secret keeps its readers, instead of getting those in `to`. */
  readonly keepsReaders: boolean;
  /** The action for a path that holds a different value. */
  readonly ifDifferent: 'conflict' | 'skipped' | 'overwritten';
  readonly isDryRun: boolean;
}

type Outcome = Omit<ImportRow, 'path'>;

/** The current content of a path, compared with the secret to import. */
interface Stored {
  /** `gone` if the latest version has expired or was destroyed, and `rolledBack` if this machine has seen a later one. */
  readonly is: 'absent' | 'gone' | 'same' | keyof typeof conflicts;
  /** The latest version, unless the path is absent or rolled back. */
  readonly latest?: SecretReaders;
  /** The expiry time of the latest version, if the caller can read that version. */
  readonly expiresAt?: number | undefined;
}

const conflicts = {
  different: 'it exists with a different value',
  otherExpiry: 'it exists with the same value, but a different expiry time',
  unreadable: 'it exists, and you cannot read it to compare',
  rolledBack: 'it is older than a version that this machine has seen',
} as const;

/** A write takes a lifetime and not a time, so the copy of a secret may expire slightly later than its source. */
const expiryToleranceSeconds = 60;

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
    const unverified = describeUnverified(error);
    if (unverified !== undefined) return { result: 'unverified', details: [unverified] };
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
  options: ImportOptions,
): Promise<Outcome> {
  const { to, keepsReaders, ifDifferent, isDryRun } = options;
  const { client, fingerprint } = connected;
  const { signal } = context;
  const { path, content, name, type, expiresAt } = secret;
  const stored = await compareWithStored(context, connected, secret).catch((error: unknown): Stored => {
    // The readers of a rolled-back version may include someone who was removed since, so they are never copied.
    if (isRollback(error) && ifDifferent === 'overwritten' && !keepsReaders) return { is: 'rolledBack' };
    throw error;
  });
  const expiresInSeconds = expiresAt === undefined ? undefined : expiresAt - (await client.serverSeconds({ signal }));
  if (expiresInSeconds !== undefined && expiresInSeconds < 1) return { result: 'skipped', details: ['it has expired'] };
  const { is, latest } = stored;
  if (is === 'same') {
    const missing = to.map(({ id }) => id).filter((id) => !latest!.readers.includes(id));
    const details = missing.map((id) => `${formatNameAndId(context, id)} is not a reader; use "secret share"`);
    return { result: 'unchanged', details: [...details, ...describeExpiry(stored.expiresAt)] };
  }
  const isOverwriting = is !== 'absent' && is !== 'gone';
  if (isOverwriting && ifDifferent !== 'overwritten') return { result: ifDifferent, details: [conflicts[is]] };
  const copiesReaders = isOverwriting && keepsReaders;
  const details = [
    ...(is === 'gone' ? [`version ${latest!.ver} had expired or was destroyed`] : []),
    ...(is === 'rolledBack' ? [conflicts.rolledBack] : []),
    ...describeReaders(context, connected, latest?.readers ?? [], copiesReaders ? undefined : to),
    ...(expiresAt === undefined && stored.expiresAt !== undefined ? ['it no longer expires'] : []),
    ...describeExpiry(expiresAt),
  ];
  const result = isOverwriting ? 'overwritten' : 'created';
  if (isDryRun) {
    if (copiesReaders) await checkWriterOfReaders(context, connected, path, latest!.writer);
    return { result, details };
  }
  // The explicit version number makes the write fail if another client has written since the comparison.
  const ver = (latest?.ver ?? context.knownSecrets.forService(fingerprint).get(path) ?? 0) + 1;
  const write = { path, content, name, type, ver, expiresInSeconds, signal };
  if (copiesReaders) warnOfDropped(context, (await writeForSameReaders(context, connected, write)).dropped);
  else await client.writeSecret({ ...write, to });
  return { result, ver, details };
}

/**
 * Names the readers who lose access, or the readers who receive a value that the caller cannot read back.
 * @param to - The new readers, or undefined if the secret keeps those in `before`.
 */
function describeReaders(
  context: Context,
  { identity }: Connected,
  before: readonly string[],
  to: readonly Keyset[] | undefined,
): string[] {
  const format = (id: string): string => formatNameAndId(context, id);
  if (to !== undefined)
    return before.filter((id) => !to.some((each) => each.id === id)).map((id) => `${format(id)} loses access`);
  return before.includes(identity.id)
    ? []
    : [`its readers stay ${before.map((id) => format(id)).join(', ')}, without you`];
}

function describeExpiry(expiresAt: number | undefined): string[] {
  return expiresAt === undefined ? [] : [`it expires at ${formatTime(expiresAt)}`];
}

/** Compares a secret with the latest stored version. The expiry time counts only if the source has one. */
async function compareWithStored(
  { signal }: Context,
  { client }: Connected,
  { path, content, type, expiresAt: wanted }: PlannedSecret,
): Promise<Stored> {
  const latest = await client.secretReaders(path, { signal });
  if (latest === undefined) return { is: 'absent' };
  try {
    using stored = await client.readSecret(path, { ver: latest.ver, signal });
    const expiresAt = stored.header.exp;
    const hasValue = stored.type === type && Buffer.compare(stored.content.expose(), content.expose()) === 0;
    const hasExpiry = wanted === undefined || Math.abs((expiresAt ?? Infinity) - wanted) <= expiryToleranceSeconds;
    return { is: hasValue ? (hasExpiry ? 'same' : 'otherExpiry') : 'different', latest, expiresAt };
  } catch (error) {
    if (describeUnreadable(error) === undefined) throw error;
    return { is: isProblemError(error) && error.code === 'gone' ? 'gone' : 'unreadable', latest };
  }
}
