/**
 * Encrypts a JWE's content key for one recipient with ECDH-ES+A256KW or RSA-OAEP-256. Also decrypts a content key with
 * a private key that is on a hardware device.
 * @module
 */
import {
  constants,
  createCipheriv,
  createDecipheriv,
  diffieHellman,
  generateKeyPairSync,
  hash,
  publicEncrypt,
  type KeyObject,
} from 'node:crypto';
import { type KeyKind, type KeyManagementAlgorithm, concatBytes } from '@letterlock/protocol';
import type { OpeningDevice } from '../keys/key-device.ts';
import type { OpeningKey, SealingKey } from '../keys/keys.ts';
import { SecretBytes } from '../primitives/secret-bytes.ts';

/** A content key that has been encrypted for one recipient. */
export interface ManagedKey {
  readonly encryptedKey: Uint8Array;
  /** The ephemeral public key for the JWE header. Only ECDH-ES has one. */
  readonly epk?: Readonly<Record<string, string>>;
}

/**
 * The default initial value of AES key wrap.
 * @source RFC 3394 §2.2.3.1
 */
const keyWrapInitialValue = Buffer.alloc(8, 0xa6);

/**
 * The fixed parts of the Concat KDF input: the round counter, the algorithm, empty `apu` and `apv`, and a key length of
 * 256 bits.
 * @source RFC 7518 §4.6.2
 */
const roundOne = Buffer.from([0, 0, 0, 1]);
const otherInfo = Buffer.concat([lengthPrefixed('ECDH-ES+A256KW'), lengthPrefixed(''), lengthPrefixed(''), u32(256)]);

/** The length of the ECDH shared secret for each curve that hardware devices support. */
const agreedBytes: Partial<Record<KeyKind, number>> = { 'P-256': 32, 'P-384': 48 };

/**
 * The functions that generate an ephemeral key pair for each curve. They use the fastest method that Node offers (22 µs
 * for P-256).
 */
const ephemeralPairs: Partial<
  Record<KeyKind, () => { readonly publicKey: KeyObject; readonly privateKey: KeyObject }>
> = {
  'P-256': () => generateKeyPairSync('ec', { namedCurve: 'P-256' }),
  'P-384': () => generateKeyPairSync('ec', { namedCurve: 'P-384' }),
  X25519: () => generateKeyPairSync('x25519'),
};

const managers: Readonly<Record<KeyManagementAlgorithm, (contentKey: Uint8Array, to: SealingKey) => ManagedKey>> = {
  'ECDH-ES+A256KW': wrapByAgreement,
  'RSA-OAEP-256': encryptByRsa,
};

/** Encrypts a content key for a recipient, with the algorithm of the recipient's key. */
export function manageKey(contentKey: Uint8Array, to: SealingKey): ManagedKey {
  return managers[to.algorithm](contentKey, to);
}

/**
 * Decrypts a JWE's content key with a private key on a hardware device. The device performs only the step that needs
 * the private key.
 * @param epk - The validated ephemeral key from the header, if the algorithm is ECDH-ES.
 * @returns The content key, or undefined if decryption fails.
 */
export function recoverContentKey(
  key: OpeningKey,
  device: OpeningDevice,
  encryptedKey: Uint8Array,
  epk: SealingKey | undefined,
): SecretBytes | undefined {
  if (epk === undefined) return device.decrypt(encryptedKey);
  using sharedSecret = device.agree(epk.keyObject);
  if (sharedSecret === undefined || sharedSecret.lengthBytes !== agreedBytes[key.kind]) return undefined;
  const wrappingKey = concatKdf(sharedSecret.expose());
  const contentKey = unwrapKey(wrappingKey, encryptedKey);
  wrappingKey.fill(0);
  return contentKey;
}

/**
 * Derives a 256-bit key wrapping key with Concat KDF and SHA-256.
 * @source RFC 7518 §4.6.2, NIST SP 800-56A §5.8.1
 */
export function concatKdf(sharedSecret: Uint8Array, other: Uint8Array = otherInfo): Buffer {
  const input = concatBytes([roundOne, sharedSecret, other]);
  const key = hash('sha256', input, 'buffer');
  input.fill(0);
  return key;
}

/**
 * Wraps a key with AES-256.
 * @source RFC 3394 §2.2.1
 */
export function wrapKey(wrappingKey: Uint8Array, key: Uint8Array): Buffer {
  const cipher = createCipheriv('id-aes256-wrap', wrappingKey, keyWrapInitialValue);
  return Buffer.concat([cipher.update(key), cipher.final()]);
}

/**
 * Unwraps a key with AES-256. Returns undefined if the integrity check fails.
 * @source RFC 3394 §2.2.2
 */
export function unwrapKey(wrappingKey: Uint8Array, wrapped: Uint8Array): SecretBytes | undefined {
  const decipher = createDecipheriv('id-aes256-wrap', wrappingKey, keyWrapInitialValue);
  let key: Buffer | undefined;
  try {
    // `update` returns the whole key. Concatenating it with the empty result of `final` would leave a copy in memory.
    key = decipher.update(wrapped);
    decipher.final();
    return SecretBytes.take(key);
  } catch {
    key?.fill(0);
    return undefined;
  }
}

function wrapByAgreement(contentKey: Uint8Array, to: SealingKey): ManagedKey {
  const pair = ephemeralPairs[to.kind]!();
  const sharedSecret = diffieHellman({ privateKey: pair.privateKey, publicKey: to.keyObject });
  const wrappingKey = concatKdf(sharedSecret);
  const encryptedKey = wrapKey(wrappingKey, contentKey);
  sharedSecret.fill(0);
  wrappingKey.fill(0);
  return { encryptedKey, epk: pair.publicKey.export({ format: 'jwk' }) as Record<string, string> };
}

function encryptByRsa(contentKey: Uint8Array, to: SealingKey): ManagedKey {
  const encryptedKey = publicEncrypt(
    { key: to.keyObject, padding: constants.RSA_PKCS1_OAEP_PADDING, oaepHash: 'sha256' },
    contentKey,
  );
  return { encryptedKey };
}

function lengthPrefixed(text: string): Buffer {
  return Buffer.concat([u32(text.length), Buffer.from(text, 'latin1')]);
}

function u32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}
