/**
 * Stores which SecretEnvelope is the newest for each secret, and reads the records that an envelope is compared with.
 * The record of the newest envelope outlives a purge, so that an old envelope cannot be replayed into a recreated
 * binding.
 * @module
 */
import { hash, integer, limits, object, oneOf, seconds, text } from '@letterlock/protocol';
import { retrying } from '../audit/index.ts';
import { toKeySegment, versions, type Child, type VersionRecord } from '../secrets/secret-record.ts';
import { readLatestEntry } from '../secrets/stored-versions.ts';
import { RecordKind, type Compare, type EncryptedStore, type Stored } from '../store/index.ts';

/**
 * The newest envelope that was stored for a secret. `digest` comes from `digestEnvelopeSpec`, `iat` is the signing
 * time, `to` says who can decrypt the envelope, and `ver` is the version that holds its value.
 */
const newestEnvelope = object({
  digest: hash,
  iat: seconds,
  path: text(limits.secretPathBytes),
  to: oneOf('service', 'holders'),
  v: integer(1, 1),
  ver: integer(1),
  wrt: hash,
});
export type NewestEnvelope = ReturnType<typeof newestEnvelope>;

export const newestEnvelopes = new RecordKind(
  'secret/newest-envelope',
  newestEnvelope,
  ({ path }: Pick<NewestEnvelope, 'path'>) => toKeySegment(path),
);

/** The stored facts about a secret that decide whether an envelope may become its next version. */
export interface SecretHistory {
  readonly newest: NewestEnvelope | undefined;
  /** Whether a purge has destroyed the version that holds the newest envelope's value. */
  readonly isNewestPurged: boolean;
  readonly latest: Pick<VersionRecord, 'ver' | 'state' | 'at' | 'recipients'> | undefined;
}

export interface ReadHistory extends SecretHistory {
  /** The secret's entry in its folder, which every write replaces. */
  readonly entry: Stored<Child>;
  /** The conditions under which `newest` and `latest` are still what was read. */
  readonly unchanged: readonly Compare[];
}

/**
 * Reads a secret's newest envelope and latest version.
 * @throws 'unavailable'
 */
export function readHistory(place: EncryptedStore, path: string): Promise<ReadHistory> {
  return retrying(async () => {
    const entry = await readLatestEntry(place, path);
    const ver = entry.value?.ver;
    const latest = ver === undefined ? undefined : await versions.read(place, { path, ver });
    const newest = await newestEnvelopes.read(place, { path });
    // Read again if another envelope was stored between the reads.
    if ((newest.value?.ver ?? 0) > (ver ?? 0)) return undefined;
    const own =
      newest.value === undefined || newest.value.ver === ver ? latest : await versions.read(place, newest.value);
    const isNewestPurged = newest.value !== undefined && own?.value?.state === 'DESTROYED';
    const unchanged = [entry.unchanged, newest.unchanged, ...(latest === undefined ? [] : [latest.unchanged])];
    return { newest: newest.value, isNewestPurged, latest: latest?.value, entry, unchanged };
  });
}
