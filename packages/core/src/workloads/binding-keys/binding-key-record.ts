/**
 * Encodes and decodes one generation of a binding's key pair, which is stored at `bk/<namespace>/<name>/<n>`. Decoding
 * also checks that the record has not been moved from another place in the store.
 * @module
 */
import { exportPrivateKey, importOpeningKey, SecretBytes, type OpeningKey } from '@letterlock/crypto';
import { canonicalBytes, integer, object, parseCanonical, ProblemError, seconds, text } from '@letterlock/protocol';
import { iterateEntries, type Barrier, type Entry, type EncryptedStore } from '../../store/index.ts';

export interface Generation {
  /**
   * The generation number. Numbers are assigned consecutively from 1, and gaps appear when unused keys are destroyed.
   */
  readonly n: number;
  /** The creation time, in seconds. */
  readonly at: number;
  readonly entry: Entry;
  /** Decrypts and returns the private key. The key is not cached. */
  readonly open: () => OpeningKey;
}

/** The path below which the key pairs of all bindings are stored. */
export const bindingKeysParent = 'bk';

const header = object({ at: seconds, bnd: text(320), key: integer(1, 4096), n: integer(1), v: integer(1, 1) });

/**
 * Returns the path below which a binding's key pairs are stored. The path is an input to the encryption of each record,
 * so a record cannot be decrypted under another binding's path. The audit log also names the keys by this path.
 * @param binding - The binding, as `<namespace>/<name>`.
 */
export function getBindingKeyPath(binding: string): string {
  return `${bindingKeysParent}/${binding}`;
}

export function getGenerationsPrefix(barrier: Barrier, binding: string): string {
  return `${barrier.getKey(getBindingKeyPath(binding))}/`;
}

export function getGenerationKey(barrier: Barrier, binding: string, n: number): string {
  return barrier.getKey(`${getBindingKeyPath(binding)}/${n}`);
}

/**
 * Serialises a binding's private key as a 32-bit header length, a canonical JSON header and the PKCS#8 key. Then
 * encrypts the result with the barrier (the store's encryption layer).
 */
export function encryptGeneration(
  barrier: Barrier,
  key: OpeningKey,
  { binding, n, at }: { readonly binding: string; readonly n: number; readonly at: number },
): Uint8Array {
  using secret = exportPrivateKey(key);
  const head = canonicalBytes({ at, bnd: binding, key: secret.lengthBytes, n, v: 1 });
  using plaintext = SecretBytes.take(new Uint8Array(4 + head.length + secret.lengthBytes));
  const bytes = plaintext.expose();
  new DataView(bytes.buffer, bytes.byteOffset).setUint32(0, head.length);
  bytes.set(head, 4);
  bytes.set(secret.expose(), 4 + head.length);
  return barrier.encrypt(getBindingKeyPath(binding), bytes);
}

/** Reads all generations of a binding's key, newest first. */
export async function readGenerations(
  { store, barrier }: EncryptedStore,
  binding: string,
): Promise<readonly Generation[]> {
  const found: Generation[] = [];
  for await (const entry of iterateEntries(store, getGenerationsPrefix(barrier, binding))) {
    found.push(readGeneration(barrier, binding, entry));
  }
  return found.toSorted((one, other) => other.n - one.n);
}

/**
 * Decodes one stored generation of a binding's key pair.
 * @throws 'internal' (reason storage_integrity) if the record is corrupt or belongs to another binding.
 */
export function readGeneration(barrier: Barrier, binding: string, entry: Entry): Generation {
  const { n, at } = withRecord(barrier, binding, entry, (head) => head);
  const open = (): OpeningKey =>
    withRecord(barrier, binding, entry, (_, pkcs8) => {
      using secret = SecretBytes.copy(pkcs8);
      return importOpeningKey(secret);
    });
  return { n, at, entry, open };
}

function withRecord<T>(
  barrier: Barrier,
  binding: string,
  entry: Entry,
  use: (head: ReturnType<typeof header>, pkcs8: Uint8Array) => T,
): T {
  const plaintext = barrier.decrypt(getBindingKeyPath(binding), entry.value);
  try {
    const end = 4 + new DataView(plaintext.buffer, plaintext.byteOffset).getUint32(0);
    const head = header(parseCanonical(plaintext.subarray(4, end)), '');
    // Check that the record is stored under its own generation number. Its binding needs no check, because the record
    // could only be decrypted with that binding's path.
    const isInPlace = getGenerationKey(barrier, binding, head.n) === entry.key;
    if (!isInPlace || end + head.key !== plaintext.length) throw new RangeError('binding key record');
    return use(head, plaintext.subarray(end));
  } catch (cause) {
    throw new ProblemError('internal', { reason: 'storage_integrity', cause });
  } finally {
    plaintext.fill(0);
  }
}
