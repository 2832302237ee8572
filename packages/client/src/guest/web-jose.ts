/**
 * Implements the protocol's hashes, signatures and key encryption with WebCrypto (docs/protocol.md#21-algorithms). As
 * everywhere, the key determines the algorithm, and a header never does.
 * @module
 */
import {
  canonicalBytes,
  concatBytes,
  encodeBase64url,
  encodeUtf8,
  keyAlgorithms,
  parseJwe,
  parseJws,
  ProblemError,
  readClaims,
  typ,
  type JcsObject,
  type JwsTyp,
  type KeyKind,
  type Reader,
} from '@letterlock/protocol';

export type Bytes = Uint8Array<ArrayBuffer>;
export type Jwk = Readonly<Record<string, string>>;

const maxCharacters = 16_384;

/** The WebCrypto parameters with which each kind of key is imported and verifies a signature. */
const signatureParameters: Readonly<
  Partial<Record<KeyKind, { readonly name: string; readonly [more: string]: unknown }>>
> = {
  'P-256': { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' },
  'P-384': { name: 'ECDSA', namedCurve: 'P-384', hash: 'SHA-384' },
  Ed25519: { name: 'Ed25519' },
  RSA: { name: 'RSA-PSS', hash: 'SHA-256', saltLength: 32 },
};

/** The WebCrypto parameters and the length of the shared secret for each kind of key that supports ECDH. */
const agreementParameters: Readonly<
  Partial<Record<KeyKind, { readonly name: string; readonly namedCurve?: string; readonly bits: number }>>
> = {
  'P-256': { name: 'ECDH', namedCurve: 'P-256', bits: 256 },
  'P-384': { name: 'ECDH', namedCurve: 'P-384', bits: 384 },
  X25519: { name: 'X25519', bits: 256 },
};

/** Computes a SHA-256 hash. A string is hashed as UTF-8. */
export async function sha256(data: Bytes | string): Promise<Bytes> {
  return new Uint8Array(await crypto.subtle.digest('SHA-256', typeof data === 'string' ? encodeUtf8(data) : data));
}

/** Computes a SHA-256 hash as 43 base64url characters. */
export async function hash43(data: Bytes | string): Promise<string> {
  return encodeBase64url(await sha256(data));
}

/** Computes the RFC 7638 thumbprint of a public key that has exactly the members that the RFC hashes. */
export function computeThumbprint(jwk: Jwk): Promise<string> {
  return hash43(canonicalBytes(jwk));
}

/** Exports an EC or OKP public key with exactly the members that RFC 7638 hashes. */
export async function exportPublicKey(key: CryptoKey): Promise<Jwk> {
  const { crv, kty, x, y } = await crypto.subtle.exportKey('jwk', key);
  return { crv: crv!, kty: kty!, x: x!, ...(y === undefined ? {} : { y }) };
}

/** Signs claims as a compact JWS with a P-256 key. `kid` is the key's thumbprint. */
export async function signJws(type: JwsTyp, claims: JcsObject, key: CryptoKey, kid: string): Promise<string> {
  const input = `${encodeJson({ alg: 'ES256', typ: type, kid })}.${encodeBase64url(canonicalBytes(claims))}`;
  const signature = await crypto.subtle.sign(signatureParameters['P-256']!, key, encodeUtf8(input));
  return `${input}.${encodeBase64url(new Uint8Array(signature))}`;
}

/**
 * Verifies a compact JWS, and returns its claims.
 * @throws 'bad_encoding' or 'bad_envelope'.
 */
export async function openJws<T>(compact: string, type: JwsTyp, claims: Reader<T>, jwk: Jwk): Promise<T> {
  const { header, signingInput, payload, signature } = parseJws(compact, type, maxCharacters);
  const kind = getKeyKind(jwk);
  const parameters = signatureParameters[kind];
  requireThat(parameters !== undefined && header.alg === keyAlgorithms[kind].signature, 'signature_algorithm');
  requireThat(header.kid === (await computeThumbprint(jwk)), 'signature_key');
  const key = await crypto.subtle.importKey('jwk', jwk, parameters, false, ['verify']);
  requireThat(await crypto.subtle.verify(parameters, key, signature, encodeUtf8(signingInput)), 'signature_invalid');
  return readClaims(claims, payload);
}

/** Encrypts a file key to a reader's public key, as a slot of the envelope whose header has the hash `eh`. */
export async function encryptSlot(fileKey: Bytes, to: Jwk, eh: string): Promise<string> {
  const kind = getKeyKind(to);
  const contentKey = await crypto.subtle.generateKey({ name: 'AES-GCM', length: 256 }, true, ['encrypt']);
  const { encryptedKey, epk } = await wrapContentKey(contentKey, to);
  const kid = await computeThumbprint(to);
  const header = { alg: keyAlgorithms[kind].keyManagement, enc: 'A256GCM', typ: typ.slot, kid, eh, epk };
  return encryptJweContent(header, new Uint8Array(encryptedKey), contentKey, fileKey);
}

/**
 * Decrypts the file key in a slot with a private P-256 key.
 * @throws 'bad_encoding' or 'bad_envelope', or a DOMException if decryption fails.
 */
export async function decryptSlot(slot: string, key: CryptoKey, eh: string): Promise<Bytes> {
  const parsed = parseJwe(slot, typ.slot, maxCharacters);
  const { alg, enc, epk } = parsed.header;
  requireThat(alg === 'ECDH-ES+A256KW' && enc === 'A256GCM' && parsed.header.eh === eh, 'slot_header');
  const wrappingKey = await deriveWrappingKey('P-256', key, epk!, 'unwrapKey');
  const contentKey = await crypto.subtle.unwrapKey(
    'raw',
    parsed.encryptedKey,
    wrappingKey,
    'AES-KW',
    'AES-GCM',
    false,
    ['decrypt'],
  );
  return decryptJweContent(parsed, contentKey);
}

/** Encrypts the plaintext with AES-GCM, with the encoded header as associated data, and assembles the compact JWE. */
export async function encryptJweContent(
  header: object,
  encryptedKey: Bytes,
  key: CryptoKey,
  plaintext: Bytes,
): Promise<string> {
  const protectedPart = encodeJson(header);
  const iv = crypto.getRandomValues(new Uint8Array(12));
  const parameters = { name: 'AES-GCM', iv, additionalData: encodeUtf8(protectedPart) };
  const encrypted = new Uint8Array(await crypto.subtle.encrypt(parameters, key, plaintext));
  const parts = [encryptedKey, iv, encrypted.subarray(0, -16), encrypted.subarray(-16)];
  return [protectedPart, ...parts.map((part) => encodeBase64url(part))].join('.');
}

/** Decrypts the content of a parsed JWE. Rejects with a DOMException if the authentication tag is wrong. */
export async function decryptJweContent(jwe: ReturnType<typeof parseJwe>, key: CryptoKey): Promise<Bytes> {
  const parameters = { name: 'AES-GCM', iv: jwe.iv, additionalData: encodeUtf8(jwe.protectedPart) };
  return new Uint8Array(await crypto.subtle.decrypt(parameters, key, concatBytes([jwe.ciphertext, jwe.tag])));
}

/** Throws 'bad_envelope' unless a check of the service's response has passed. */
export function requireThat(isTrue: boolean, reason: string): asserts isTrue {
  if (!isTrue) throw createForgeryError(reason);
}

/** Creates the error for a response that does not match the link, the guest's key or a signature. */
export function createForgeryError(reason: string, cause?: unknown): ProblemError {
  const detail = "The service's response does not match the link, so it was not used";
  return new ProblemError('bad_envelope', { reason, detail, cause });
}

async function wrapContentKey(
  contentKey: CryptoKey,
  to: Jwk,
): Promise<{ readonly encryptedKey: ArrayBuffer; readonly epk?: Jwk }> {
  const kind = getKeyKind(to);
  if (kind === 'RSA') {
    const key = await crypto.subtle.importKey('jwk', to, { name: 'RSA-OAEP', hash: 'SHA-256' }, false, ['wrapKey']);
    return { encryptedKey: await crypto.subtle.wrapKey('raw', contentKey, key, 'RSA-OAEP') };
  }
  const parameters = agreementParameters[kind];
  requireThat(parameters !== undefined, 'key_kind');
  const pair = (await crypto.subtle.generateKey(parameters, false, ['deriveBits'])) as Readonly<
    Record<'publicKey' | 'privateKey', CryptoKey>
  >;
  const wrappingKey = await deriveWrappingKey(kind, pair.privateKey, to, 'wrapKey');
  const encryptedKey = await crypto.subtle.wrapKey('raw', contentKey, wrappingKey, 'AES-KW');
  return { encryptedKey, epk: await exportPublicKey(pair.publicKey) };
}

/**
 * Derives the key that wraps a content key, with ECDH and the Concat KDF.
 * @source RFC 7518 §4.6.2
 */
async function deriveWrappingKey(
  kind: KeyKind,
  own: CryptoKey,
  other: Jwk,
  usage: 'wrapKey' | 'unwrapKey',
): Promise<CryptoKey> {
  const parameters = agreementParameters[kind]!;
  const publicKey = await crypto.subtle.importKey('jwk', other, parameters, false, []);
  const agreement = { name: parameters.name, public: publicKey };
  const shared = new Uint8Array(await crypto.subtle.deriveBits(agreement, own, parameters.bits));
  const algorithm = encodeUtf8('ECDH-ES+A256KW');
  const input = concatBytes([u32(1), shared, u32(algorithm.length), algorithm, u32(0), u32(0), u32(256)]);
  const derived = await sha256(input);
  const key = await crypto.subtle.importKey('raw', derived, 'AES-KW', false, [usage]);
  for (const secret of [shared, input, derived]) secret.fill(0);
  return key;
}

function getKeyKind(jwk: Jwk): KeyKind {
  const kind = jwk['kty'] === 'RSA' ? 'RSA' : (jwk['crv'] ?? '');
  requireThat(Object.hasOwn(keyAlgorithms, kind), 'key_kind');
  return kind as KeyKind;
}

function encodeJson(value: object): string {
  return encodeBase64url(encodeUtf8(JSON.stringify(value)));
}

function u32(value: number): Bytes {
  return Uint8Array.of(value >>> 24, value >>> 16, value >>> 8, value);
}
