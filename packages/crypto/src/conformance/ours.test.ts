/**
 * Checks compatibility with the data in vectors/ours, which released versions wrote. Deterministic values are
 * recomputed and compared byte for byte. The rest must decrypt and verify to the recorded values.
 * @module
 */
import { createPrivateKey } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from '@jest/globals';
import {
  canonicalize,
  decodeBase64url,
  deliveryClaims,
  deliveryResponse,
  encodeBase64url,
  envelope as envelopeReader,
  labels,
  operationClaims,
  receiptClaims,
  typ,
  type DeliveryClaims,
  type DeliveryPlan,
  type DeliveryResponse,
  type Envelope,
  type EnvelopeHeader,
  type JcsValue,
  type JwsTyp,
  type Operation,
  type PlanRequirement,
  type ReceiptClaims,
  type StateClaims,
} from '@letterlock/protocol';
import { decryptRecord, storeKeySegment } from '../seal/barrier-record.ts';
import { hash43 } from '../primitives/bytes.ts';
import { decodeContent } from '../envelopes/content.ts';
import { openDelivery, type ExpectedDelivery } from '../envelopes/delivery.ts';
import { detachPlan, readDeliveryPlan, signDeliveryPlan } from '../envelopes/delivery-plan.ts';
import { readEnvelope, verifyEnvelope } from '../envelopes/envelope.ts';
import { encryptGcm } from '../primitives/gcm.ts';
import { deriveBytes } from '../primitives/hkdf.ts';
import { openJws, signJws } from '../jose/jws.ts';
import { readKeeperSlot, splitPassedKey } from '../envelopes/keeper-slot.ts';
import {
  toOpeningKey,
  getVerifyingKey,
  getSealingKey,
  toSigningKey,
  type OpeningKey,
  type SigningKey,
} from '../keys/keys.ts';
import { createKeyset, verifyKeyset } from '../keys/keyset.ts';
import { readOperation, createProof, parseProof, verifyReceipt, verifyState } from '../statements/statements.ts';
import { MacKey } from '../primitives/mac.ts';
import { pad, fileKeyCommitment, decryptPayload } from '../envelopes/payload.ts';
import { SecretBytes } from '../primitives/secret-bytes.ts';
import {
  acknowledgementHash,
  combineShares,
  decryptShare,
  decryptUnsealShare,
  shareAcknowledgement,
  shareCommitment,
} from '../seal/shares.ts';
import { decryptJwe } from '../jose/slot.ts';

const folder = join(import.meta.dirname, '../../../../vectors/ours');
const read = (name: string): unknown => JSON.parse(readFileSync(join(folder, `${name}.json`), 'utf8'));
const keys = read('keys') as Readonly<Record<string, Record<string, string>>>;
const signingKey = (name: string): SigningKey => toSigningKey(createPrivateKey({ key: keys[name]!, format: 'jwk' }));
const openingKey = (name: string): OpeningKey => toOpeningKey(createPrivateKey({ key: keys[name]!, format: 'jwk' }));
const secret = (text: string): SecretBytes => SecretBytes.take(decodeBase64url(text));
const instance = getVerifyingKey(signingKey('instance'));

/** The SHA-256 hash of every vector file. Released data never changes, so do not edit existing entries. */
const hashes: Readonly<Record<string, string>> = {
  'audit-trails.json': 'uGLpzT5AlMQxrNu7teN6RcNYrj7ho5SFQSeIe_VIu2w',
  'barrier-record.json': 'd5Ifp1FQv2uoWzbicdLVA15eQaRYzsyjX8ZMuBjFMGM',
  'delivery-plan.json': 'u1ZgPdnROVtl7lfRgDITse-CfIKWgj1DO2CUKjJxpVQ',
  'delivery.json': 'VLxh5WbtQmcGLLQuGrmm9RQA-R7MYtznKKpM1IGDseA',
  'envelope.json': '6SiYyd-QlJ0W_Ddg1YsomE2HvVrPhh29W4Fv87dRlB0',
  'keeper-slot.json': 'XFUDvBj3FZEYm6q6jeQ0j_wmhprXCp_vff-pkCFo_2A',
  'keys.json': '58b-3YmcetX51wHzbpX7BtqneIwnWPtI1Yuew0VLEH8',
  'keyset.json': 'X2iW6o99L4-vFuHthVrHcQcVvESptRSchflpNbP56JY',
  'operation.json': 'ewnRPC_iNfDAVs03Oxx2WpIeDzGO53WgbWE-B5tSxas',
  'proof.json': 'NeezSkiC9fAS79WlKFVJE-7BHpe6CA8Bkd7Tg1PIRws',
  'receipt.json': 'i6WxF2NnbngD0XyRI70_6CcjKAvcSHqed0SByT5USts',
  'share.json': 'aVIr1tLOTcTKs3Q353I2TQKpC05gPYwGlh4vRQQfXJA',
  'state.json': 'AfZsiQ0fuBPqw24VKnGed6rHZsSvMTiDQzjn2x46z8E',
  'workload-certificates.json': 'RulPO03Tx-boIiL6nKJRJQt4H2Va-jqrg5PN4GnEaJA',
};

test('the released vector files are unchanged', () => {
  const now = readdirSync(folder).map((name) => [name, hash43(readFileSync(join(folder, name)))] as const);
  expect(Object.fromEntries(now)).toEqual(hashes);
});

/** Compares a stored JWS with a newly created one. Signatures are compared only for Ed25519, which is deterministic. */
function compareJws(stored: string, made: string, key: SigningKey, jwsTyp: JwsTyp): void {
  const anyClaims = (value: JcsValue): JcsValue => value;
  openJws(stored, { typ: jwsTyp, key: getVerifyingKey(key), claims: anyClaims });
  const comparable = (compact: string): string =>
    key.kind === 'Ed25519' ? compact : compact.slice(0, compact.lastIndexOf('.'));
  expect(comparable(stored)).toBe(comparable(made));
  expect(stored).toHaveLength(made.length);
}

interface KeysetCase {
  readonly name: string;
  readonly sig: string;
  readonly enc: string;
  readonly seq: number;
  readonly iat: number;
  readonly more: { readonly name?: string; readonly exp?: number };
  readonly jws: string;
}
test.each(read('keyset') as KeysetCase[])(
  'verifies and reproduces the released keyset $name',
  ({ sig, enc, seq, iat, more, jws }) => {
    const key = signingKey(sig);
    const encryption = getSealingKey(openingKey(enc));
    compareJws(jws, createKeyset({ sig: key, enc: encryption, seq, iat, ...more }), key, typ.keyset);
    const keyset = verifyKeyset(jws);
    expect(keyset).toMatchObject({ id: key.thumbprint, seq, iat, ...more });
    expect(keyset.enc.thumbprint).toBe(encryption.thumbprint);
  },
);

type ProofParameters = Omit<Parameters<typeof createProof>[0], 'key'>;
interface ProofCase {
  readonly name: string;
  readonly key: string;
  readonly claims: ProofParameters;
  readonly jws: string;
}
test.each(read('proof') as ProofCase[])('verifies and reproduces the released proof $name', ({ key, claims, jws }) => {
  compareJws(jws, createProof({ key: signingKey(key), ...claims }), signingKey(key), typ.proof);
  expect(parseProof(jws).claims).toMatchObject({ htm: claims.method, htu: claims.target, bh: claims.bodyHash });
});

interface EnvelopeCase {
  readonly name: string;
  readonly writer: string;
  readonly recipients: readonly string[];
  readonly header: EnvelopeHeader;
  readonly fileKey: string;
  readonly content: string;
  readonly envelope: Envelope;
}
describe.each(read('envelope') as EnvelopeCase[])('the released envelope $name', (stored) => {
  const { header, envelope } = stored;
  const fileKey = secret(stored.fileKey);
  const readNow = readEnvelope(envelopeReader(envelope, ''));

  test('has the expected header and hashes', () => {
    const document = canonicalize(header);
    expect(envelope.hdr).toBe(encodeBase64url(Buffer.from(document)));
    expect(readNow.eh).toBe(hash43(document));
    expect(header.kc).toBe(fileKeyCommitment(fileKey, header.id));
    expect(readNow.slotKids).toEqual(stored.recipients.map((name) => openingKey(name).thumbprint));
  });

  test('has a valid signature', () => {
    const writer = signingKey(stored.writer);
    const claims = { eh: readNow.eh, ph: hash43(envelope.payload), sh: envelope.slots.map((slot) => hash43(slot)) };
    compareJws(envelope.sig, signJws({ typ: typ.envelope, key: writer, claims }), writer, typ.envelope);
    expect(() => {
      verifyEnvelope(readNow, getVerifyingKey(writer));
    }).not.toThrow();
  });

  test('has a payload that decrypts and can be reproduced with its IV', async () => {
    const [head, empty, iv, ciphertext, tag] = envelope.payload.split('.') as [string, string, string, string, string];
    const key = deriveBytes(fileKey, decodeBase64url(readNow.eh), labels.payload);
    const content = decodeBase64url(stored.content);
    const now = encryptGcm(key, decodeBase64url(iv), Buffer.from(head), pad(content));
    expect([empty, encodeBase64url(now.ciphertext), encodeBase64url(now.tag)]).toEqual(['', ciphertext, tag]);
    const opened = await decryptPayload({ payload: envelope.payload, fileKey, header, eh: readNow.eh });
    expect(encodeBase64url(opened.expose())).toBe(stored.content);
    expect(decodeContent(opened.expose())).toMatchObject({ name: 'password', type: 'text/plain' });
  });

  test.each(stored.recipients.map((name, index) => ({ name, index })))(
    'slot $index opens with $name',
    async ({ name, index }) => {
      const opened = await decryptJwe(envelope.slots[index]!, { typ: typ.slot, key: openingKey(name) });
      expect(encodeBase64url(opened.plaintext.expose())).toBe(stored.fileKey);
      expect(opened.header.eh).toBe(readNow.eh);
    },
  );
});

interface DeliveryCase {
  readonly name: string;
  readonly encryptionKey: string;
  readonly expected: ExpectedDelivery;
  readonly claims: DeliveryClaims;
  readonly answer: DeliveryResponse;
}
test.each(read('delivery') as DeliveryCase[])(
  'decrypts the released delivery $name',
  async ({ encryptionKey, expected, claims, answer }) => {
    const made = signJws({ typ: typ.delivery, key: signingKey('instance'), claims });
    compareJws(answer.dlv, made, signingKey('instance'), typ.delivery);
    expect(deliveryClaims(claims as unknown as JcsValue, '')).toEqual(claims);
    const opened = await openDelivery({
      response: deliveryResponse(answer, ''),
      expected,
      instanceKey: instance,
      deliveryKey: openingKey('delivery'),
      encryptionKeys: [openingKey(encryptionKey)],
    });
    expect(opened.delivery).toEqual(claims);
    expect(Buffer.from(decodeContent(opened.content.expose()).content).toString()).toMatch(/^hunter2 of (?:once|kv) /);
  },
);

interface ReceiptCase {
  readonly name: string;
  readonly claims: ReceiptClaims;
  readonly jws: string;
}
const receipts = read('receipt') as ReceiptCase[];
test.each(receipts)('verifies and reproduces the released receipt $name', ({ claims, jws }) => {
  const made = signJws({ typ: typ.receipt, key: signingKey('instance'), claims });
  compareJws(jws, made, signingKey('instance'), typ.receipt);
  const { id, eh, nonce } = claims;
  expect(verifyReceipt(jws, instance, { id, eh, ...(nonce === undefined ? {} : { nonce }) })).toEqual(claims);
  expect(receiptClaims(claims as unknown as JcsValue, '')).toEqual(claims);
});

test('the released receipts cover every state', () => {
  const states = ['STORED', 'CLAIMED', 'OPENED', 'BURNED', 'EXPIRED', 'REVOKED', 'DESTROYED'];
  expect(receipts.map(({ name }) => name)).toEqual(states);
});

test('verifies and reproduces the released state statement', () => {
  const { claims, jws } = read('state') as { readonly claims: StateClaims; readonly jws: string };
  compareJws(jws, signJws({ typ: typ.state, key: signingKey('instance'), claims }), signingKey('instance'), typ.state);
  expect(verifyState(jws, instance, { tls: claims.tls })).toEqual(claims);
});

test('verifies and reproduces the released operation', () => {
  const stored = read('operation') as { readonly key: string; readonly operation: Operation; readonly jws: string };
  const { operation, oh } = readOperation(stored.jws);
  expect(operation).toEqual(stored.operation);
  expect(operationClaims(stored.operation as unknown as JcsValue, '')).toEqual(stored.operation);
  const document = canonicalize(stored.operation);
  expect(oh).toBe(hash43(document));
  const key = signingKey(stored.key);
  compareJws(stored.jws, signJws({ typ: typ.operation, key, claims: document }), key, typ.operation);
});

interface RecordFile {
  readonly termKey: string;
  readonly records: readonly {
    readonly name: string;
    readonly term: number;
    readonly path: string;
    readonly plaintext: string;
    readonly generation?: number;
    readonly record: string;
  }[];
  readonly segments: readonly { readonly path: string; readonly name: string }[];
}
const recordFile = read('barrier-record') as RecordFile;
test.each(recordFile.records)('decrypts and reproduces the released barrier record $name', (stored) => {
  const record = decodeBase64url(stored.record);
  const termKey = secret(recordFile.termKey);
  const { path, generation } = stored;
  const opened = decryptRecord({
    termKeyOf: (term) => (term === stored.term ? termKey : undefined),
    path,
    record,
    ...(generation === undefined ? {} : { generation }),
  });
  expect(opened.toString()).toBe(stored.plaintext);
  const key = deriveBytes(termKey, record.subarray(5, 21), labels.record);
  const suffix = generation === undefined ? Buffer.alloc(0) : Buffer.from([0, 0, 0, generation]);
  const aad = Buffer.concat([Buffer.from(`letterlock/v1/barrier\0${path}`), suffix]);
  const now = encryptGcm(key, record.subarray(21, 33), aad, Buffer.from(stored.plaintext));
  const head = Buffer.from([1, 0, 0, 0, stored.term]);
  expect(Buffer.concat([head, record.subarray(5, 33), now.ciphertext, now.tag])).toEqual(Buffer.from(record));
});

test.each(recordFile.segments)('reproduces the released store name of the segment $path', ({ path, name }) => {
  expect(storeKeySegment(new MacKey(secret(recordFile.termKey)), path)).toBe(name);
});

test('decrypts the released keeper slot', async () => {
  const stored = read('keeper-slot') as Readonly<Record<'keeper' | 'podEncryption' | 'slot' | 'content', string>> & {
    readonly answer: DeliveryResponse;
    readonly expected: ExpectedDelivery;
  };
  expect(readKeeperSlot(stored.slot).keeper).toBe(signingKey(stored.keeper).thumbprint);
  const { content } = await openDelivery({
    response: deliveryResponse(stored.answer, ''),
    expected: stored.expected,
    instanceKey: instance,
    deliveryKey: openingKey('delivery'),
    encryptionKeys: [openingKey(stored.podEncryption)],
  });
  expect(encodeBase64url(content.expose())).toBe(stored.content);
});

test('a delivery plan, a slot that requires it, and content that contains it still read the same', async () => {
  type Text = 'signer' | 'pod' | 'podEncryption' | 'jws' | 'slot' | 'fileKey' | 'map' | 'content';
  const stored = read('delivery-plan') as Readonly<Record<Text, string>> & {
    readonly plan: DeliveryPlan;
    readonly requirement: PlanRequirement;
  };
  const { plan, jws } = stored;
  const [signer, receiver] = [signingKey(stored.signer), signingKey(stored.pod).thumbprint];
  expect(signDeliveryPlan({ plan, receiver, signer })).toBe(jws);
  expect(readDeliveryPlan(jws)).toEqual({ jws, plan, receiver, signer: signer.thumbprint });
  const opened = await decryptJwe(readKeeperSlot(stored.slot).slot, {
    typ: typ.slot,
    key: openingKey(stored.podEncryption),
  });
  const { fileKey, requirement } = splitPassedKey(opened.plaintext);
  expect([encodeBase64url(fileKey.expose()), requirement]).toEqual([stored.fileKey, stored.requirement]);
  const detached = detachPlan(decodeBase64url(stored.content));
  expect([Buffer.from(detached.map).toString(), detached.jws]).toEqual([stored.map, jws]);
});

test('decrypts and combines the released shares', async () => {
  const stored = read('share') as {
    readonly masterKey: string;
    readonly k: number;
    readonly inst: string;
    readonly gen: number;
    readonly shares: readonly { readonly x: number; readonly share: string }[];
    readonly commitment: string;
    readonly acknowledgement: string;
    readonly acknowledgementHash: string;
    readonly sealed: string;
    readonly context: Parameters<typeof decryptUnsealShare>[2];
    readonly sealedToBoot: string;
  };
  const { inst, gen } = stored;
  const shares = stored.shares.map(({ x, share }) => ({ x, share: secret(share) }));
  for (const left of [0, 1, 2]) {
    const masterKey = await combineShares(stored.k, shares.toSpliced(left, 1));
    expect(encodeBase64url(masterKey.expose())).toBe(stored.masterKey);
  }
  const { x, share } = shares[0]!;
  expect(shareCommitment(inst, gen, share)).toBe(stored.commitment);
  expect(shareAcknowledgement(share, inst)).toBe(stored.acknowledgement);
  expect(acknowledgementHash(stored.acknowledgement)).toBe(stored.acknowledgementHash);
  const opened = await decryptShare(stored.sealed, openingKey('adminEncryption'), { inst, gen });
  expect(opened.x).toBe(x);
  expect(opened.share.equals(share)).toBe(true);
  const atBoot = await decryptUnsealShare(stored.sealedToBoot, openingKey('boot'), stored.context);
  expect(atBoot.equals(share)).toBe(true);
});
