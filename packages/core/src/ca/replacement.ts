/**
 * Records which workload CAs must be replaced because the admins have changed. The private keys of those CAs are in
 * backups that the old shares open. The ordinary CA rotation replaces them, so that no agent is interrupted.
 * @mutated
 * @module
 */
import { array, hash, integer, limits, object } from '@letterlock/protocol';
import { retrying } from '../audit/index.ts';
import { RecordKind, type EncryptedStore } from '../store/index.ts';
import { authoritiesPath, decodeAuthorities } from './authority-record.ts';
import type { TrustedAuthority } from './authority.ts';
import { listTrusted } from './rotation.ts';

/** `keys` holds the thumbprints of the CAs that were trusted when the shares of generation `gen` took effect. */
const replacement = object({ gen: integer(1), keys: array(hash, limits.authorities), v: integer(1, 1) });
const replacements = new RecordKind<object, ReturnType<typeof replacement>>('ca-replacement', replacement, () => 'due');

/**
 * Schedules the replacement of every CA that is trusted now, including one that has not started signing. Does nothing if
 * that was already done for this generation of shares.
 * @throws 'unavailable', 'sealed' or 'internal'.
 */
export async function scheduleCaReplacement(
  place: EncryptedStore & { readonly trustDomain: string },
  gen: number,
): Promise<void> {
  const { store, barrier, trustDomain } = place;
  await retrying(async () => {
    const { value, unchanged } = await replacements.read(place, {});
    if ((value?.gen ?? 0) >= gen) return true;
    const [entry] = (await store.range({ key: barrier.getKey(authoritiesPath) })).entries;
    if (entry === undefined) return true;
    const plaintext = barrier.decrypt(authoritiesPath, entry.value);
    let keys: readonly string[];
    try {
      keys = listTrusted(decodeAuthorities(plaintext, trustDomain)).map(({ read }) => read.key.thumbprint);
    } finally {
      plaintext.fill(0);
    }
    const then = [replacements.put(barrier, { gen, keys, v: 1 })];
    return (await store.transact({ compare: [unchanged], then })).succeeded;
  });
}

/**
 * Returns whether `scheduleCaReplacement` has listed this CA.
 * @throws 'unavailable', 'sealed' or 'internal'.
 */
export async function isReplacementDue(place: EncryptedStore, { read }: TrustedAuthority): Promise<boolean> {
  const { value } = await replacements.read(place, {});
  return value?.keys.includes(read.key.thumbprint) === true;
}
