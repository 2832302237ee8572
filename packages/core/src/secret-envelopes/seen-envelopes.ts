/**
 * Remembers single SecretEnvelopes by the hashes of their headers: the version that each one was stored as, and when an
 * envelope from the future was first seen. Only envelopes of authorised writers are recorded.
 * @module
 */
import { array, hash, integer, limits, object, seconds, text } from '@letterlock/protocol';
import { toKeySegment, versions, type VersionRecord } from '../secrets/secret-record.ts';
import { retrying } from '../audit/index.ts';
import { RecordKind, type EncryptedStore } from '../store/index.ts';

/** Identifies an envelope by its secret and the hash of its header. */
interface EnvelopeName {
  readonly path: string;
  readonly eh: string;
}

const path = text(limits.secretPathBytes);
/** How many envelopes from the future are remembered for each secret. No quota limits them otherwise. */
const maxEarlyEnvelopes = 32;

/** The version that each envelope was last stored as. */
export const storedEnvelopes = new RecordKind(
  'secret/stored-envelope',
  object({ eh: hash, path, v: integer(1, 1), ver: integer(1) }),
  (name: EnvelopeName) => `${toKeySegment(name.path)}/${name.eh}`,
);

const earlyEnvelopes = new RecordKind(
  'secret/early-envelopes',
  object({ path, seen: array(object({ at: seconds, eh: hash }), maxEarlyEnvelopes), v: integer(1, 1) }),
  (name: Pick<EnvelopeName, 'path'>) => toKeySegment(name.path),
);

/**
 * Returns the version that was stored from an envelope, if there is one.
 * @throws 'unavailable'
 */
export async function findVersionFrom(place: EncryptedStore, name: EnvelopeName): Promise<VersionRecord | undefined> {
  const { value } = await storedEnvelopes.read(place, name);
  return value && (await versions.read(place, value)).value;
}

/**
 * Returns the time at which an envelope was first seen, if its signing time was then in the future.
 * @throws 'unavailable'
 */
export async function findFirstSeen(place: EncryptedStore, name: EnvelopeName): Promise<number | undefined> {
  return (await earlyEnvelopes.read(place, name)).value?.seen.find(({ eh }) => eh === name.eh)?.at;
}

/**
 * Records that an envelope from the future already exists at this time, unless an earlier time is recorded.
 * @throws 'unavailable'
 */
export async function recordFirstSeen(place: EncryptedStore, name: EnvelopeName, at: number): Promise<void> {
  await retrying(async () => {
    const { value: { seen: before = [] } = {}, unchanged } = await earlyEnvelopes.read(place, name);
    if (before.some(({ eh }) => eh === name.eh)) return true;
    const seen = [...before, { at, eh: name.eh }].slice(-maxEarlyEnvelopes);
    const put = earlyEnvelopes.put(place.barrier, { path: name.path, seen, v: 1 });
    return (await place.store.transact({ compare: [unchanged], then: [put] })).succeeded;
  });
}
