/**
 * Encodes and decodes the record that holds every generation of the envelope key. One record holds them all, so that
 * rotating or retiring is one compare-and-swap. The record is outside `bk/`, where the sweeper and purges delete keys.
 * @module
 */
import {
  createIntegrityError,
  exportPrivateKey,
  importOpeningKey,
  SecretBytes,
  type OpeningKey,
} from '@letterlock/crypto';
import { array, canonicalBytes, hash, integer, limits, object, parseCanonical, seconds } from '@letterlock/protocol';
import type { Barrier, Compare, EncryptedStore, Operation } from '../../store/index.ts';

/** The logical path of the record. The audit trail also names the envelope key by this path. */
export const envelopeKeyPath = 'ek';

/** One generation of the envelope key. */
export interface EnvelopeKeyGeneration {
  /** The generation number, counted from 1. */
  readonly n: number;
  /** The creation time, in seconds. */
  readonly at: number;
  /** The thumbprint of the public key. */
  readonly kid: string;
  /** Decrypts and returns the private key. The key is not cached. */
  readonly open: () => OpeningKey;
}

export interface StoredGenerations {
  /** The generations that have not been retired, newest first. Empty if the key has not been created yet. */
  readonly generations: readonly EnvelopeKeyGeneration[];
  /** A transaction condition that the record has not changed since it was read. */
  readonly unchanged: Compare;
}

const header = object({
  keys: array(
    object({ at: seconds, bytes: integer(1, 4096), kid: hash, n: integer(1) }),
    limits.envelopeKeyGenerations,
    1,
  ),
  v: integer(1, 1),
});

/**
 * Builds the operation that stores the generations: a 32-bit header length, a canonical JSON header, and each private
 * key as PKCS#8. Private keys are never converted to strings.
 */
export function putGenerations(barrier: Barrier, generations: readonly EnvelopeKeyGeneration[]): Operation {
  const secrets: SecretBytes[] = [];
  try {
    for (const { open } of generations) secrets.push(exportPrivateKey(open()));
    const keys = generations.map(({ at, kid, n }, index) => ({ at, bytes: secrets[index]!.lengthBytes, kid, n }));
    const head = canonicalBytes({ keys, v: 1 });
    let offset = 4 + head.length;
    using plaintext = SecretBytes.take(new Uint8Array(keys.reduce((sum, { bytes }) => sum + bytes, offset)));
    const bytes = plaintext.expose();
    new DataView(bytes.buffer, bytes.byteOffset).setUint32(0, head.length);
    bytes.set(head, 4);
    for (const secret of secrets) {
      bytes.set(secret.expose(), offset);
      offset += secret.lengthBytes;
    }
    return { do: 'put', key: barrier.getKey(envelopeKeyPath), value: barrier.encrypt(envelopeKeyPath, bytes) };
  } finally {
    for (const secret of secrets) secret[Symbol.dispose]();
  }
}

/**
 * Reads the generations of the envelope key.
 * @throws 'internal' (reason `storage_integrity`) if the record is corrupt, or 'unavailable'.
 */
export async function readEnvelopeKey({ store, barrier }: EncryptedStore): Promise<StoredGenerations> {
  const key = barrier.getKey(envelopeKeyPath);
  const [entry] = (await store.range({ key })).entries;
  const unchanged = { key, field: 'mod', is: '=', revision: entry?.modRevision ?? 0 } as const;
  if (entry === undefined) return { generations: [], unchanged };
  const generations = withPlaintext(barrier, entry.value, (plaintext) => {
    let end = 4 + new DataView(plaintext.buffer, plaintext.byteOffset).getUint32(0);
    return header(parseCanonical(plaintext.subarray(4, end)), '').keys.map(({ bytes, ...generation }) => {
      const start = end;
      end += bytes;
      const open = (): OpeningKey =>
        withPlaintext(barrier, entry.value, (again) => {
          using secret = SecretBytes.copy(again.subarray(start, start + bytes));
          return importOpeningKey(secret);
        });
      return { ...generation, open };
    });
  });
  return { generations, unchanged };
}

function withPlaintext<T>(barrier: Barrier, value: Uint8Array, use: (plaintext: Uint8Array) => T): T {
  const plaintext = barrier.decrypt(envelopeKeyPath, value);
  try {
    return use(plaintext);
  } catch (cause) {
    throw createIntegrityError(cause);
  } finally {
    plaintext.fill(0);
  }
}
