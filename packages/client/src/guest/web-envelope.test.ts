/** Checks the WebCrypto implementation of envelopes against the test vectors and against forged envelopes. @module */
import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import {
  encryptEnvelope,
  encryptJweContent,
  encryptJweSync,
  deriveKey,
  generateSigningKey,
  hash43,
  importSealingKey,
  pad,
  SecretBytes,
  signEnvelope,
} from '@letterlock/crypto';
import { decodeBase64url, encodeBase64url, encodeUtf8, labels, typ, type Envelope } from '@letterlock/protocol';
import { decryptWebEnvelope } from './web-envelope.ts';

const readVectors = (name: string): unknown =>
  JSON.parse(readFileSync(new URL(`../../../../vectors/ours/${name}.json`, import.meta.url), 'utf8'));
const keys = readVectors('keys') as Readonly<Record<string, Readonly<Record<string, string>>>>;
const vectors = readVectors('envelope') as readonly {
  readonly name: string;
  readonly writer: string;
  readonly recipients: readonly string[];
  readonly header: object;
  readonly content: string;
  readonly envelope: Envelope;
}[];

function getPublicKey(name: string): Readonly<Record<string, string>> {
  const { d: _, ...jwk } = keys[name]!;
  return jwk;
}

const importReader = (name: string): Promise<CryptoKey> =>
  crypto.subtle.importKey('jwk', keys[name]!, { name: 'ECDH', namedCurve: 'P-256' }, false, ['deriveBits']);

// A guest's keys are always P-256 keys.
test.each(vectors.filter(({ recipients }) => keys[recipients[0]!]!['crv'] === 'P-256'))(
  'opens the vector "$name"',
  async ({ envelope, writer, recipients, header, content }) => {
    const opened = await decryptWebEnvelope(envelope, getPublicKey(writer), await importReader(recipients[0]!));
    expect([opened.header, encodeBase64url(opened.plaintext)]).toEqual([header, content]);
  },
);

const writer = generateSigningKey();
const to = importSealingKey(getPublicKey('readerEncryption'));
const fileKey = SecretBytes.random(32);
const header = { kind: 'kv', mode: 'e2e', path: 'a', ver: 1, iat: 1, rcp: [`k:${to.thumbprint}`] } as const;
const { envelope, eh } = await encryptEnvelope({
  header,
  content: encodeUtf8('real'),
  recipients: [to],
  writer,
  fileKey,
});

function encryptSlot(key: SecretBytes): string {
  return encryptJweSync({ typ: typ.slot, to, header: { eh }, plaintext: key.expose() });
}

function encryptPadded(key: SecretBytes, padded: Uint8Array): string {
  const payloadKey = deriveKey(key, decodeBase64url(eh), labels.payload);
  return encryptJweContent(envelope.payload.split('.')[0]!, new Uint8Array(0), payloadKey.expose(), padded);
}

const otherKey = SecretBytes.random(32);
const otherHeader = Buffer.from(envelope.hdr, 'base64url').toString().replace('"path":"a"', '"path":"b"');
const [head, claims] = envelope.sig.split('.');

test.each<{ name: string; forged: Envelope; reason: string }>([
  { name: "another writer's signature", forged: signEnvelope(envelope, generateSigningKey()), reason: 'signature_key' },
  {
    name: 'an invalid signature',
    forged: { ...envelope, sig: `${head}.${claims}.${'A'.repeat(86)}` },
    reason: 'signature_invalid',
  },
  {
    name: 'a header that was not signed',
    forged: { ...envelope, hdr: encodeBase64url(encodeUtf8(otherHeader)) },
    reason: 'envelope_hash',
  },
  {
    name: 'a header that names another writer',
    forged: signEnvelope(
      { ...envelope, hdr: encodeBase64url(encodeUtf8(otherHeader.replace(writer.thumbprint, hash43('x')))) },
      writer,
    ),
    reason: 'envelope_writer',
  },
  {
    name: 'a payload that was not signed',
    forged: { ...envelope, payload: encryptPadded(fileKey, pad(encodeUtf8('fake'))) },
    reason: 'envelope_hash',
  },
  {
    name: 'a slot that was not signed',
    forged: { ...envelope, slots: [encryptSlot(fileKey)] },
    reason: 'envelope_hash',
  },
  {
    name: 'a file key that the header does not commit to',
    forged: signEnvelope(
      { ...envelope, slots: [encryptSlot(otherKey)], payload: encryptPadded(otherKey, pad(encodeUtf8('fake'))) },
      writer,
    ),
    reason: 'key_commitment',
  },
  {
    name: 'padding that is not zero',
    forged: signEnvelope({ ...envelope, payload: encryptPadded(fileKey, pad(encodeUtf8('a')).fill(1, 9)) }, writer),
    reason: 'padding',
  },
  {
    name: 'too much padding',
    forged: signEnvelope({ ...envelope, payload: encryptPadded(fileKey, new Uint8Array(512)) }, writer),
    reason: 'padding',
  },
])('refuses an envelope with $name', async ({ forged, reason }) => {
  const opening = decryptWebEnvelope(forged, { ...writer.jwk }, await importReader('readerEncryption'));
  await expect(opening).rejects.toMatchObject({ code: 'bad_envelope', reason });
});
