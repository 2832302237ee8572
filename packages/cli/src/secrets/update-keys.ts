/** Sets and removes single keys of a secret at a path. The other keys are decrypted and encrypted again. @module */
import { setTimeout as delay } from 'node:timers/promises';
import { storeNext, type Keyset, type RewrittenSecret, type SecretBytes } from '@letterlock/client';
import { secretMapType } from '@letterlock/crypto';
import { connect, type Connected } from '../connection/connect.ts';
import { noteTransient } from '../errors/after-success.ts';
import { formatSafeName } from '../errors/displayable-values.ts';
import { createUsageError } from '../errors/exit-status.ts';
import { suggest } from '../errors/suggested-commands.ts';
import type { Context } from '../program/context.ts';
import { runSecretOperation } from '../wraps/refusals.ts';
import { createNoKeysError, decodeKeyedSecret, encodeKeyedSecret } from './keyed-secret.ts';
import { warnAfterWrite } from './lost-readers.ts';
import { writeForSameReaders } from './same-readers.ts';
import { fetchReaders } from './secret-options.ts';
import { showWritten } from './show-written.ts';

interface KeyChange {
  readonly values: ReadonlyMap<string, Uint8Array>;
  readonly remove: readonly string[];
  /** The names or ids of the new version's readers. Default: the readers of the latest version. */
  readonly to: readonly string[] | undefined;
}

const retryMilliseconds = 30_000;

/** Writes the next version and prints the result. If another writer is faster, the change is applied to its version. */
export async function updateKeys(context: Context, path: string, change: KeyChange): Promise<void> {
  const both = change.remove.find((key) => change.values.has(key));
  if (both !== undefined)
    throw createUsageError(`Cannot update: ${both} is both set and removed`, 'give each key once');
  using connected = await connect(context);
  const to = change.to === undefined ? undefined : await fetchReaders(context, connected, change.to);
  const deadline = performance.now() + retryMilliseconds;
  const pause = async (milliseconds: number, cause: unknown): Promise<void> => {
    if (performance.now() > deadline)
      throw new Error('Cannot update: other writers kept changing the secret', { cause });
    await delay(milliseconds, undefined, { signal: context.signal });
  };
  const storing = storeNext({ seen: undefined, pause }, () => changeLatest(context, connected, path, change, to));
  const written = await runSecretOperation(context, path, 'Storing', storing);
  showWritten(context, written, written.dropped);
  if (to !== undefined) {
    const write = { path, readers: to.map(({ id }) => id), isDefault: false };
    await warnAfterWrite(context, connected, write, undefined, written.ver);
  }
  noteTransient(context, connected.client);
}

async function changeLatest(
  context: Context,
  connected: Connected,
  path: string,
  change: KeyChange,
  to: readonly Keyset[] | undefined,
): Promise<RewrittenSecret> {
  const { client } = connected;
  const { signal } = context;
  using latest = await client.readSecret(path, { signal });
  using keyed = decodeKeyedSecret(path, latest);
  if (keyed === undefined) throw createNoKeysError('update', path);
  const values = new Map<string, SecretBytes | Uint8Array>([...keyed.values, ...change.values]);
  for (const key of new Set(change.remove)) {
    if (values.delete(key)) continue;
    const keys = [...keyed.values.keys()].join(', ');
    throw createUsageError(`Cannot remove ${formatSafeName(key)}: ${path} has no such key`, `its keys are ${keys}`);
  }
  if (values.size === 0)
    throw createUsageError(
      'Cannot update: no key would be left',
      `see "${suggest(`secret remove ${path} --dry-run`)}"`,
    );
  using content = encodeKeyedSecret(values);
  const { exp } = latest.header;
  const expiresInSeconds = exp === undefined ? undefined : Math.max(1, exp - (await client.serverSeconds({ signal })));
  // The explicit version number makes the write fail if another writer has stored a version since the read.
  const next = { path, content, type: secretMapType, ver: latest.ver + 1, expiresInSeconds, signal };
  if (to === undefined) return await writeForSameReaders(context, connected, next);
  return { ...(await client.writeSecret({ ...next, to })), dropped: [] };
}
