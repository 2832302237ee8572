/**
 * Creates and opens envelopes with one reader, using WebCrypto (docs/protocol.md#5-envelope).
 * @module
 * @mutated
 */
import {
  canonicalBytes,
  concatBytes,
  decodeBase64url,
  encodeBase64url,
  encodeUtf8,
  envelopeHeader,
  envelopeSignatureClaims,
  isProblemError,
  labelPrefix,
  labels,
  limits,
  object,
  optional,
  parseJwe,
  ProblemError,
  readClaims,
  text,
  typ,
  type Envelope,
  type EnvelopeHeader,
  type Label,
  type LinkHeader,
} from '@letterlock/protocol';
import type { GuestSigner } from './guest-keys.ts';
import {
  computeThumbprint,
  createForgeryError,
  decryptJweContent,
  decryptSlot,
  encryptJweContent,
  encryptSlot,
  hash43,
  openJws,
  requireThat,
  type Bytes,
  type Jwk,
} from './web-jose.ts';

/** A secret with its metadata. `name` is a file name and `type` is a media type. The writer chooses both freely. */
export interface GuestSecret {
  readonly content: Uint8Array;
  readonly name?: string | undefined;
  readonly type?: string | undefined;
}

const metadata = object({ name: optional(text(1024)), type: optional(text(1024)) });
const blockBytes = 256;
const lengthBytes = 4;
const newline = 0x0a;

/**
 * Encrypts a secret to the public key `to`, and signs the envelope.
 * @throws 'too_large' above 512 KiB, or 'bad_encoding' if the name or the type is longer than 1,024 bytes.
 */
export async function encryptWebEnvelope(
  { content, name, type }: GuestSecret,
  header: LinkHeader,
  to: Jwk,
  writer: GuestSigner,
): Promise<{ readonly envelope: Envelope; readonly eh: string }> {
  const line = canonicalBytes({ name, type });
  readClaims(metadata, line);
  if (line.length + 1 + content.length > limits.contentBytes) {
    const detail = `The secret is too large: it must be smaller than ${limits.contentBytes / 1024} KiB`;
    throw new ProblemError('too_large', { detail });
  }
  const fileKey = crypto.getRandomValues(new Uint8Array(32));
  const padded = pad([line, Uint8Array.of(newline), content]);
  try {
    const kc = encodeBase64url(await deriveBytes(fileKey, header.id, labels.commitment));
    const headerBytes = canonicalBytes({ ...header, enc: 'inline', kc, v: 1, wrt: writer.id });
    const eh = await hash43(headerBytes);
    const payloadHeader = { alg: 'dir', enc: 'A256GCM', typ: typ.payload, eh };
    const payload = await encryptJweContent(
      payloadHeader,
      new Uint8Array(0),
      await derivePayloadKey(fileKey, eh),
      padded,
    );
    const slot = await encryptSlot(fileKey, to, eh);
    const sig = await writer.sign(typ.envelope, { eh, ph: await hash43(payload), sh: [await hash43(slot)] });
    return { envelope: { hdr: encodeBase64url(headerBytes), payload, sig, slots: [slot], v: 1 }, eh };
  } finally {
    fileKey.fill(0);
    padded.fill(0);
  }
}

/**
 * Verifies that `writer` signed an envelope, and decrypts the envelope with the reader's private P-256 key.
 * @returns The header, its hash, and the plaintext, which begins with the line of metadata.
 * @throws 'bad_envelope', whatever the cause.
 */
export async function decryptWebEnvelope(
  envelope: Envelope,
  writer: Jwk,
  key: CryptoKey,
): Promise<{ readonly header: EnvelopeHeader; readonly eh: string; readonly plaintext: Uint8Array }> {
  try {
    const headerBytes = decodeBase64url(envelope.hdr);
    const header = readClaims(envelopeHeader, headerBytes);
    const eh = await hash43(headerBytes);
    const slot = envelope.slots[0]!;
    const signed = await openJws(envelope.sig, typ.envelope, envelopeSignatureClaims, writer);
    requireThat(header.wrt === (await computeThumbprint(writer)), 'envelope_writer');
    requireThat(signed.eh === eh, 'envelope_hash');
    requireThat(signed.ph === (await hash43(envelope.payload)), 'envelope_hash');
    requireThat(signed.sh[0] === (await hash43(slot)), 'envelope_hash');
    const fileKey = await decryptSlot(slot, key, eh);
    try {
      return { header, eh, plaintext: await decryptWebPayload(envelope.payload, fileKey, header, eh) };
    } finally {
      fileKey.fill(0);
    }
  } catch (error) {
    throw isProblemError(error) && error.code === 'bad_envelope'
      ? error
      : createForgeryError('envelope_integrity', error);
  }
}

/**
 * Splits the plaintext of an envelope into its metadata and its content.
 * @throws 'bad_encoding'
 */
export function splitSecret(plaintext: Uint8Array): GuestSecret {
  const end = plaintext.indexOf(newline);
  return { ...readClaims(metadata, plaintext.subarray(0, Math.max(end, 0))), content: plaintext.subarray(end + 1) };
}

async function decryptWebPayload(
  payload: string,
  fileKey: Bytes,
  header: EnvelopeHeader,
  eh: string,
): Promise<Uint8Array> {
  const commitment = encodeBase64url(await deriveBytes(fileKey, header.id, labels.commitment));
  requireThat(commitment === header.kc, 'key_commitment');
  const jwe = parseJwe(payload, typ.payload, limits.bodyBytes);
  requireThat(jwe.header.alg === 'dir' && jwe.header.enc === 'A256GCM' && jwe.header.eh === eh, 'payload_header');
  const padded = await decryptJweContent(jwe, await derivePayloadKey(fileKey, eh));
  const end = lengthBytes + new DataView(padded.buffer).getUint32(0);
  const isPadded = padded.length === roundUp(end) && padded.subarray(end).every((byte) => byte === 0);
  requireThat(isPadded, 'padding');
  return padded.subarray(lengthBytes, end);
}

function pad(parts: readonly Uint8Array[]): Bytes {
  const content = concatBytes(parts);
  const padded = new Uint8Array(roundUp(lengthBytes + content.length));
  new DataView(padded.buffer).setUint32(0, content.length);
  padded.set(content, lengthBytes);
  content.fill(0);
  return padded;
}

function roundUp(length: number): number {
  return Math.ceil(length / blockBytes) * blockBytes;
}

async function derivePayloadKey(fileKey: Bytes, eh: string): Promise<CryptoKey> {
  const bytes = await deriveBytes(fileKey, eh, labels.payload);
  const key = await crypto.subtle.importKey('raw', bytes, 'AES-GCM', false, ['encrypt', 'decrypt']);
  bytes.fill(0);
  return key;
}

/** Computes the protocol's KDF. `salt` is in base64url. */
async function deriveBytes(fileKey: Bytes, salt: string, label: Label): Promise<Bytes> {
  const key = await crypto.subtle.importKey('raw', fileKey, 'HKDF', false, ['deriveBits']);
  const parameters = {
    name: 'HKDF',
    hash: 'SHA-256',
    salt: decodeBase64url(salt),
    info: encodeUtf8(labelPrefix + label),
  };
  return new Uint8Array(await crypto.subtle.deriveBits(parameters, key, 256));
}
