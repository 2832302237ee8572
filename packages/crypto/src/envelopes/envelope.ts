/**
 * Creates and verifies envelopes (docs/protocol.md#5-envelope). An envelope consists of a header, the encrypted content
 * (the payload), one key slot per recipient (the content's key, encrypted to that recipient), and the writer's
 * signature over the hashes of those parts.
 * @module
 */
import {
  canonicalBytes,
  checkJwe,
  decodeBase64url,
  encodeBase64url,
  envelopeHeader,
  envelopeSignatureClaims,
  limits,
  parseJws,
  ProblemError,
  readClaims,
  typ,
  type Envelope,
  type EnvelopeHeader,
  type EnvelopeSignatureClaims,
  type JweHeader,
  type JweTyp,
  type ParsedJws,
  type UnsignedEnvelope,
} from '@letterlock/protocol';
import { hash43, randomIdentifier } from '../primitives/bytes.ts';
import { isEphemeralKey } from '../keys/key-forms.ts';
import { signJws, verifyJws } from '../jose/jws.ts';
import type { SealingKey, SigningKey, VerifyingKey } from '../keys/keys.ts';
import { fileKeyBytes, fileKeyCommitment, encryptPayload } from './payload.ts';
import { SecretBytes } from '../primitives/secret-bytes.ts';
import { encryptJweSync } from '../jose/slot.ts';

const signatureCharacters = 8192;
const slotCharacters = 4096;
const keyManagementNames: readonly string[] = ['ECDH-ES+A256KW', 'RSA-OAEP-256'];

/** The header fields that the writer chooses. `id` defaults to a random value. */
export interface EnvelopeHeaderInput {
  readonly id?: string | undefined;
  readonly kind: 'once' | 'kv';
  readonly mode: 'e2e' | 'svc';
  readonly path: string;
  readonly ver: number;
  readonly iat: number;
  readonly exp?: number | undefined;
  readonly win?: number | undefined;
  readonly rcp: readonly string[];
  readonly bnd?: string | undefined;
}

/** The content of a new envelope, and the keys that it is encrypted to. */
export interface EnvelopeInput {
  readonly header: EnvelopeHeaderInput;
  readonly content: SecretBytes | Uint8Array;
  readonly recipients: readonly SealingKey[];
  /** A new random key of 32 bytes for the content, if the caller needs that key too. By default one is generated. */
  readonly fileKey?: SecretBytes | undefined;
}

/**
 * An envelope that has passed the format and size checks. `eh` is the hash of its header, `ph` is the hash of its
 * payload, and `sh` holds the hashes of its key slots. All are SHA-256 hashes in base64url.
 */
export interface ReadEnvelope {
  readonly header: EnvelopeHeader;
  readonly headerBytes: Uint8Array;
  readonly eh: string;
  readonly ph: string;
  readonly sh: readonly string[];
  readonly slotKids: readonly string[];
  /** The writer's signature, which has not been verified yet. */
  readonly signature: ParsedJws;
}

/**
 * Encrypts content into a signed envelope. In end-to-end mode (`e2e`), `recipients[i]` is the encryption key of the
 * header's recipient `rcp[i]`. In service mode (`svc`), `recipients` starts with the SecretBinding's key, followed by
 * one key for each identity (`k:<id>`) in `rcp`.
 * @throws TypeError if `recipients` does not match `rcp`, 'too_large' above 512 KiB, and 'bad_encoding' or
 * 'bad_envelope' for an invalid header.
 */
export function encryptEnvelope(
  options: EnvelopeInput & { readonly writer: SigningKey },
): Promise<{ readonly envelope: Envelope; readonly header: EnvelopeHeader; readonly eh: string }> {
  return new Promise((resolve) => {
    const { writer } = options;
    const { unsigned, header, eh } = encryptUnsignedEnvelope({ ...options, writerId: writer.thumbprint });
    resolve({ envelope: signWithHeaderHash(unsigned, eh, writer), header, eh });
  });
}

/**
 * Encrypts content into an envelope that the identity `writerId` must still sign with `signEnvelope`.
 * @throws The errors of `encryptEnvelope`.
 */
export function encryptUnsignedEnvelope(options: EnvelopeInput & { readonly writerId: string }): {
  readonly unsigned: UnsignedEnvelope;
  readonly header: EnvelopeHeader;
  readonly eh: string;
} {
  const content = options.content instanceof SecretBytes ? options.content.expose() : options.content;
  if (content.length > limits.contentBytes) {
    throw new ProblemError('too_large', {
      reason: 'TooLarge',
      detail: `Content is longer than ${limits.contentBytes} bytes`,
    });
  }
  using fileKey = options.fileKey ? SecretBytes.copy(options.fileKey.expose()) : SecretBytes.random(fileKeyBytes);
  const id = options.header.id ?? randomIdentifier();
  const kc = fileKeyCommitment(fileKey, id);
  const draft = { ...options.header, id, kc, enc: 'inline', v: 1, wrt: options.writerId };
  const headerBytes = canonicalBytes(draft);
  const header = readClaims(envelopeHeader, headerBytes);
  if (options.recipients.length !== expectedSlots(header)) {
    throw new TypeError(
      `Cannot encrypt: got ${options.recipients.length} recipient keys, need ${expectedSlots(header)}`,
    );
  }
  const eh = hash43(headerBytes);
  const payload = encryptPayload({ content, fileKey, eh });
  const slots = options.recipients.map((to) =>
    encryptJweSync({ typ: typ.slot, to, header: { eh }, plaintext: fileKey.expose() }),
  );
  return { unsigned: { hdr: encodeBase64url(headerBytes), payload, slots }, header, eh };
}

/** Signs an envelope as its writer. The caller must have checked the header if another party built the envelope. */
export function signEnvelope(unsigned: UnsignedEnvelope, writer: SigningKey): Envelope {
  return signWithHeaderHash(unsigned, hash43(decodeBase64url(unsigned.hdr)), writer);
}

function signWithHeaderHash({ hdr, payload, slots }: UnsignedEnvelope, eh: string, writer: SigningKey): Envelope {
  const claims = { eh, ph: hash43(payload), sh: slots.map((slot) => hash43(slot)) };
  return { hdr, payload, sig: signJws({ typ: typ.envelope, key: writer, claims }), slots, v: 1 };
}

/**
 * Returns how many key slots (encrypted copies of the file key) an envelope must have: one for each recipient that is
 * an identity, plus one for the SecretBinding if the service holds the key (`svc` mode).
 */
export function expectedSlots(header: Pick<EnvelopeHeader, 'mode' | 'rcp'>): number {
  const readers = header.rcp.filter((entry) => entry.startsWith('k:')).length;
  return header.mode === 'e2e' ? readers : readers + 1;
}

/** Returns the index of a reader's key slot (its encrypted copy of the secret's key), or -1 if the reader has none. */
export function findSlotIndex(header: Pick<EnvelopeHeader, 'mode' | 'rcp'>, readerId: string): number {
  const index = header.rcp.filter((entry) => entry.startsWith('k:')).indexOf(`k:${readerId}`);
  return index < 0 || header.mode === 'e2e' ? index : index + 1;
}

/**
 * Parses an envelope and checks its format and size limits. It does not verify the signature.
 * @throws 'bad_encoding' for a malformed header, and 'bad_envelope' for anything else.
 */
export function readEnvelope(envelope: Envelope): ReadEnvelope {
  const { header, headerBytes, eh } = readHeader(envelope.hdr);
  if (envelope.slots.length !== expectedSlots(header)) throw createEnvelopeError('envelope_recipient');
  const slotKids = envelope.slots.map((slot) => {
    const slotHeader = readJweHeader(slot, typ.slot, slotCharacters);
    if (!keyManagementNames.includes(slotHeader.alg) || slotHeader.enc !== 'A256GCM')
      throw createEnvelopeError('envelope_alg');
    if (slotHeader.epk !== undefined && !isEphemeralKey(slotHeader.epk)) throw createEnvelopeError('envelope_key');
    if (slotHeader.eh !== eh) throw createEnvelopeError('envelope_hash');
    return slotHeader.kid!;
  });
  checkPayloadForm(envelope.payload, eh);
  return {
    header,
    headerBytes,
    eh,
    ph: hash43(envelope.payload),
    sh: envelope.slots.map((slot) => hash43(slot)),
    slotKids,
    signature: readSignature(envelope.sig),
  };
}

/**
 * Parses an envelope's header and computes its hash.
 * @throws 'bad_encoding', 'bad_envelope'
 */
export function readHeader(hdr: string): Pick<ReadEnvelope, 'header' | 'headerBytes' | 'eh'> {
  const headerBytes = decodeBase64url(hdr);
  if (headerBytes.length > limits.envelopeHeaderBytes) throw createEnvelopeError('envelope_header_too_long');
  const header = readClaims(envelopeHeader, headerBytes);
  // The protocol reserves the `stream` encoding for future use, so only `inline` is accepted.
  if (header.enc !== 'inline') throw createEnvelopeError('envelope_stream');
  return { header, headerBytes, eh: hash43(headerBytes) };
}

/**
 * Checks that an envelope's payload is a JWE with the `dir` algorithm, and that the JWE's header contains `eh`, the
 * hash of the envelope's header.
 * @throws 'bad_envelope'
 */
export function checkPayloadForm(payload: string, eh: string): void {
  const header = readJweHeader(payload, typ.payload, limits.bodyBytes);
  if (header.alg !== 'dir' || header.enc !== 'A256GCM') throw createEnvelopeError('envelope_alg');
  if (header.eh !== eh) throw createEnvelopeError('envelope_hash');
  // A JWE with the `dir` algorithm has no encrypted key, so the second of its five parts must be empty.
  const afterHeader = payload.indexOf('.') + 1;
  if (payload[afterHeader] !== '.') throw createEnvelopeError('envelope_malformed');
}

/**
 * Parses the writer's signature without verifying it.
 * @throws 'bad_envelope'
 */
export function readSignature(sig: string): ParsedJws {
  return withEnvelopeErrors(sig, () => parseJws(sig, typ.envelope, signatureCharacters));
}

/**
 * Verifies that `writer` signed exactly this envelope's header, payload and key slots (the encrypted copies of the
 * payload's key).
 * @throws 'bad_envelope'
 */
export function verifyEnvelope(read: ReadEnvelope, writer: VerifyingKey): void {
  const claims = verifyStatement(read, writer);
  // Compare the signed hashes of the key slots with the actual hashes. Comparing by index is enough, because both lists
  // were already checked to have the same length.
  if (!claims.sh.every((value, index) => value === read.sh[index])) throw createEnvelopeError('envelope_hash');
}

/**
 * Verifies the writer's signature over an envelope's header and payload, for callers that do not have all its key
 * slots.
 * @returns The verified claims, including the slot hashes.
 * @throws 'bad_envelope'
 */
export function verifyStatement(
  read: Pick<ReadEnvelope, 'header' | 'eh' | 'ph' | 'signature'>,
  writer: VerifyingKey,
): EnvelopeSignatureClaims {
  if (read.header.wrt !== writer.thumbprint) throw createEnvelopeError('envelope_writer');
  if (!verifyJws(read.signature, writer)) throw createEnvelopeError('signature_invalid');
  const claims = withEnvelopeErrors('', () => readClaims(envelopeSignatureClaims, read.signature.payload));
  if (claims.eh !== read.eh || claims.ph !== read.ph) throw createEnvelopeError('envelope_hash');
  if (claims.sh.length !== expectedSlots(read.header)) throw createEnvelopeError('envelope_recipient');
  return claims;
}

function createEnvelopeError(reason: string, cause?: unknown): ProblemError {
  return new ProblemError('bad_envelope', { reason, cause });
}

function readJweHeader(compact: string, jweTyp: JweTyp, maximumCharacters: number): JweHeader {
  return withEnvelopeErrors(compact, () => checkJwe(compact, jweTyp, maximumCharacters));
}

/**
 * Runs `read`, a function that parses the JWE in `compact`, and converts any error to 'bad_envelope'. If the JWE uses
 * compression, which is not allowed, the error's reason is `envelope_zip`, so that the log shows the cause.
 */
function withEnvelopeErrors<T>(compact: string, read: () => T): T {
  try {
    return read();
  } catch (cause) {
    const header = Buffer.from(compact.slice(0, compact.indexOf('.')), 'base64url').toString('latin1');
    throw createEnvelopeError(header.includes('"zip"') ? 'envelope_zip' : 'envelope_malformed', cause);
  }
}
