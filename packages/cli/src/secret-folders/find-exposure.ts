/**
 * Finds out whether former readers may know the current value of a secret. The result depends only on the stored
 * versions, so it stays correct after an interrupted `secret unshare`, and changes once the value is rotated.
 * @module
 */
import type { ReadSecret, SecretBytes } from '@letterlock/client';
import { isProblemError } from '@letterlock/protocol';
import type { Connected } from '../connection/connect.ts';
import type { Context } from '../program/context.ts';
import { decodeKeyedSecret } from '../secrets/keyed-secret.ts';
import { describeUnreadable, describeUnverified } from './many-secrets.ts';

export type Exposure = {
  /** `unknown` if the versions cannot be compared, or if the caller may not see their readers. */
  readonly rotate: 'yes' | 'no' | 'unknown';
  /** The versions that one of the people could read, or wrote, oldest first. */
  readonly knownVersions: readonly number[];
  /** For a secret with keys, the keys whose current value is in one of those versions. */
  readonly knownKeys?: readonly string[];
};

/** Compares a secret's latest version with each version that one of the identities in `ids` could read, or wrote. */
export async function findExposure(
  context: Context,
  connected: Connected,
  path: string,
  ids: readonly string[],
): Promise<Exposure> {
  const history = await findKnownVersions(context, connected, path, ids);
  if (history === undefined) return { rotate: 'unknown', knownVersions: [] };
  const { latest, knownVersions } = history;
  if (knownVersions.length === 0) return { rotate: 'no', knownVersions };
  using current = await readIfPossible(context, connected, path, latest);
  if (current === undefined) return { rotate: knownVersions.includes(latest) ? 'yes' : 'unknown', knownVersions };
  using keyed = decodeKeyedSecret(path, current);
  const values = keyed?.values ?? new Map([['', current.content]]);
  const known = new Set<string>();
  let isComplete = true;
  for (const ver of knownVersions.toReversed()) {
    if (known.size === values.size) break;
    using older = await readIfPossible(context, connected, path, ver);
    if (older === undefined) isComplete = false;
    else for (const key of findKeysIn(path, older, values)) known.add(key);
  }
  if (known.size === 0) return { rotate: isComplete ? 'no' : 'unknown', knownVersions };
  return { rotate: 'yes', knownVersions, ...(keyed === undefined ? {} : { knownKeys: [...known].toSorted() }) };
}

/** Returns the keys whose value is also in an older version, under any key or as a part of a single value. */
function findKeysIn(path: string, older: ReadSecret, values: ReadonlyMap<string, SecretBytes>): string[] {
  using keyed = decodeKeyedSecret(path, older);
  const olderValues = [...(keyed?.values.values() ?? [older.content])].map((value) => view(value));
  const isKnown = (value: Buffer): boolean =>
    olderValues.some((each) => each.equals(value) || (keyed === undefined && value.length > 0 && each.includes(value)));
  return [...values].filter(([, value]) => isKnown(view(value))).map(([key]) => key);
}

function view(value: SecretBytes): Buffer {
  const bytes = value.expose();
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

async function findKnownVersions(
  { signal }: Context,
  { client }: Connected,
  path: string,
  ids: readonly string[],
): Promise<{ readonly latest: number; readonly knownVersions: readonly number[] } | undefined> {
  try {
    const versions = await client.secretVersions(path, { signal });
    const knownVersions: number[] = [];
    for (const { ver } of versions.toReversed()) {
      const found = await client.secretReaders(path, { ver, signal });
      if (found !== undefined && [found.writer, ...found.readers].some((id) => ids.includes(id)))
        knownVersions.push(ver);
    }
    return { latest: versions[0]?.ver ?? 0, knownVersions };
  } catch (error) {
    if (isProblemError(error) && error.code === 'denied') return undefined;
    throw error;
  }
}

async function readIfPossible(
  { signal }: Context,
  { client }: Connected,
  path: string,
  ver: number,
): Promise<ReadSecret | undefined> {
  try {
    return await client.readSecret(path, { ver, signal });
  } catch (error) {
    if ((describeUnreadable(error) ?? describeUnverified(error)) === undefined) throw error;
    return undefined;
  }
}
