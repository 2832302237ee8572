/**
 * Encrypts and decrypts a compact JWE for a single recipient, as used for the keys of secrets and for admins' shares.
 * Encryption uses node:crypto and decryption uses the jose library, so each implementation checks the other. The
 * exceptions are a private key on a hardware device and `decryptStoredJwe`, for which this module decrypts the JWE
 * itself. The header's `typ` is always checked before a key is used.
 * @module
 */
import { diffieHellman, randomBytes } from 'node:crypto';
import { compactDecrypt } from 'jose';
import {
  encodeBase64url,
  parseJwe,
  ProblemError,
  type JweHeader,
  type JweTyp,
  type ParsedJwe,
} from '@letterlock/protocol';
import { decryptGcm, encryptGcm, gcmIvBytes } from '../primitives/gcm.ts';
import type { OpeningDevice } from '../keys/key-device.ts';
import { manageKey, recoverContentKey } from './key-management.ts';
import { importSealingKey, type OpeningKey, type SealingKey } from '../keys/keys.ts';
import { publicRandom } from '../primitives/bytes.ts';
import { SecretBytes } from '../primitives/secret-bytes.ts';

/**
 * The maximum length of a JWE that holds a key. The longest such JWE has two layers: the writer encrypted a secret's
 * decryption key with RSA-4096, and the service encrypted the result again for its response to the reader.
 */
export const slotCharacters = 8192;
const contentKeyBytes = 32;

export interface JweInput {
  readonly typ: JweTyp;
  readonly to: SealingKey;
  /** Additional fields for the JWE header. `alg`, `enc`, `typ`, `kid` and `epk` are set automatically. */
  readonly header: Readonly<Record<string, string | number>>;
  /** The key ID to put in the header. It defaults to the thumbprint of the recipient's key. */
  readonly kid?: string;
  readonly plaintext: Uint8Array;
}

/**
 * Encrypts bytes for one recipient as a compact JWE.
 * @source RFC 7516 §5.1
 */
export function encryptJwe(options: JweInput): Promise<string> {
  // The encryption is synchronous (0.1 ms). The function returns a promise so that it can support hardware keys later.
  return Promise.resolve(encryptJweSync(options));
}

/** The synchronous version of `encryptJwe`. */
export function encryptJweSync(options: JweInput): string {
  const contentKey = randomBytes(contentKeyBytes);
  const { encryptedKey, epk } = manageKey(contentKey, options.to);
  const header = {
    alg: options.to.algorithm,
    enc: 'A256GCM',
    typ: options.typ,
    kid: options.kid ?? options.to.thumbprint,
    ...options.header,
    epk,
  };
  const protectedPart = Buffer.from(JSON.stringify(header)).toString('base64url');
  const compact = encryptJweContent(protectedPart, encryptedKey, contentKey, options.plaintext);
  contentKey.fill(0);
  return compact;
}

/**
 * Encrypts the plaintext, with the encoded header as associated data, and assembles the compact JWE.
 * @source RFC 7516 §5.1 steps 14–19
 */
export function encryptJweContent(
  protectedPart: string,
  encryptedKey: Uint8Array,
  contentKey: Uint8Array,
  plaintext: Uint8Array,
): string {
  const iv = publicRandom(gcmIvBytes);
  const { ciphertext, tag } = encryptGcm(contentKey, iv, Buffer.from(protectedPart, 'latin1'), plaintext);
  return [protectedPart, ...[encryptedKey, iv, ciphertext, tag].map((part) => encodeBase64url(part))].join('.');
}

/**
 * Decrypts a JWE that was encrypted to this key.
 * @param options - `kid` is the key ID that the header must have. It defaults to the key's thumbprint.
 * @throws 'bad_envelope', whatever the cause.
 */
export async function decryptJwe(
  compact: string,
  options: { readonly typ: JweTyp; readonly key: OpeningKey; readonly kid?: string },
): Promise<{ readonly header: JweHeader; readonly plaintext: SecretBytes }> {
  const { device } = options.key;
  if (device !== undefined) return openJweOnDevice(device, compact, options);
  try {
    const { header } = checkJweForKey(compact, options);
    const { plaintext, protectedHeader } = await compactDecrypt(compact, options.key.keyObject, {
      keyManagementAlgorithms: [options.key.algorithm],
      contentEncryptionAlgorithms: ['A256GCM'],
      maxDecompressedLength: 0,
    });
    // Check `typ` again, this time on the header that the jose library authenticated during decryption.
    if (protectedHeader.typ !== options.typ)
      throw new TypeError('The header of the decrypted JWE does not have the expected typ');
    return { header, plaintext: SecretBytes.take(plaintext) };
  } catch (cause) {
    throw createSlotDecryptionError(cause);
  }
}

/**
 * Decrypts a JWE from the service's own store with a P-256 or P-384 key in memory. It avoids jose, whose calls to Web
 * Crypto each pass through the thread pool. Use `decryptJwe` for a JWE that comes from a client.
 * @throws 'bad_envelope', whatever the cause.
 */
export function decryptStoredJwe(
  compact: string,
  options: Parameters<typeof decryptJwe>[1],
): { readonly header: JweHeader; readonly plaintext: SecretBytes } {
  const inMemory: OpeningDevice = {
    agree: (publicKey) =>
      withSlotErrors(() => SecretBytes.take(diffieHellman({ privateKey: options.key.keyObject, publicKey }))),
    decrypt: () => undefined,
  };
  return openJweOnDevice(inMemory, compact, options);
}

/**
 * Decrypts a JWE with a private key on a hardware device. The device's own errors are passed on unchanged, because they
 * do not mean that the JWE is invalid.
 * @source RFC 7516 §5.2
 */
function openJweOnDevice(
  device: OpeningDevice,
  compact: string,
  options: Parameters<typeof decryptJwe>[1],
): { readonly header: JweHeader; readonly plaintext: SecretBytes } {
  const checked = withSlotErrors(() => checkJweForKey(compact, options));
  using contentKey = recoverContentKey(options.key, device, checked.encryptedKey, checked.epk);
  return withSlotErrors(() => {
    if (contentKey?.lengthBytes !== contentKeyBytes) throw new TypeError('The content key could not be decrypted');
    const associatedData = Buffer.from(checked.protectedPart, 'latin1');
    const plaintext = decryptGcm(contentKey.expose(), checked.iv, associatedData, checked.ciphertext, checked.tag);
    return { header: checked.header, plaintext: SecretBytes.take(plaintext) };
  });
}

function withSlotErrors<T>(step: () => T): T {
  try {
    return step();
  } catch (cause) {
    throw createSlotDecryptionError(cause);
  }
}

/** Creates the error for any JWE that cannot be decrypted. `cause` appears only in the log. */
export function createSlotDecryptionError(cause?: unknown): ProblemError {
  return new ProblemError('bad_envelope', { reason: 'slot_open', cause });
}

/**
 * Validates a JWE's format, `typ`, `kid`, algorithms and ephemeral key, before the JWE is passed to the jose library or
 * decrypted with a private key.
 */
function checkJweForKey(
  compact: string,
  options: { readonly typ: JweTyp; readonly key: OpeningKey; readonly kid?: string },
): ParsedJwe & { readonly epk: SealingKey | undefined } {
  const parsed = parseJwe(compact, options.typ, slotCharacters);
  const { alg, enc, kid } = parsed.header;
  if (kid !== (options.kid ?? options.key.thumbprint)) throw new TypeError('The JWE is for another key');
  if (alg !== options.key.algorithm || enc !== 'A256GCM')
    throw new TypeError('The JWE has an algorithm that is not allowed');
  const epk = parsed.header.epk === undefined ? undefined : importSealingKey(parsed.header.epk);
  if (epk !== undefined && epk.kind !== options.key.kind) {
    throw new TypeError('The ephemeral key of the JWE is on a different curve from the recipient key');
  }
  return { ...parsed, epk };
}
