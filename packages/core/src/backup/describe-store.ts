/** Finds out which installation a store holds, from the records that can be read without a key. @module */
import { importVerifyingKey, type VerifyingKey } from '@letterlock/crypto';
import { decodeSealConfiguration } from '../seal/records/seal-configuration.ts';
import { systemPaths } from '../seal/records/system-records.ts';
import { backupPaths, decodeRestoreRecord, type CallOptions, type Store } from '../store/index.ts';

/** The facts in a seal configuration. Only an unseal verifies them. */
export interface StoredInstallation {
  readonly inst: string;
  readonly trustDomain: string;
  readonly instanceKey: VerifyingKey;
  /** The generation of the master key, which grows with each change of the admins. */
  readonly generation: number;
  readonly threshold: number;
  readonly admins: readonly string[];
}

/** The kind of content in a store. `unreadable` means data without a readable seal configuration. */
export type StoreContents =
  | { readonly is: 'empty' | 'unreadable' }
  | { readonly is: 'restoring'; readonly fingerprint: string | undefined }
  | { readonly is: 'installation'; readonly installation: StoredInstallation };

/** Decodes a seal configuration, or returns undefined if it is missing or damaged. */
export function describeInstallation(seal: Uint8Array | undefined): StoredInstallation | undefined {
  if (seal === undefined) return undefined;
  try {
    const { inst, td, sik, gen, k, admins } = decodeSealConfiguration(seal, new Map()).value;
    const instanceKey = importVerifyingKey(sik);
    return { inst, trustDomain: td, instanceKey, generation: gen, threshold: k, admins: admins.map(({ id }) => id) };
  } catch {
    return undefined;
  }
}

/**
 * Reads what the store holds.
 * @throws 'unavailable'
 */
export async function describeStore(store: Pick<Store, 'range'>, options?: CallOptions): Promise<StoreContents> {
  const read = async (key: string) => (await store.range({ key }, options)).entries[0];
  const restoring = await read(backupPaths.restoring);
  if (restoring !== undefined) return { is: 'restoring', fingerprint: decodeRestoreRecord(restoring)?.fingerprint };
  const installation = describeInstallation((await read(systemPaths.seal))?.value);
  if (installation !== undefined) return { is: 'installation', installation };
  const { entries } = await store.range({ prefix: '', limit: 1 }, options);
  return { is: entries.length === 0 ? 'empty' : 'unreadable' };
}
