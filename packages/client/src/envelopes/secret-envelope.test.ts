import { describe, expect, test } from '@jest/globals';
import {
  decryptJwe,
  decryptPayload,
  encryptEnvelope,
  generateOpeningKey,
  generateSigningKey,
  getVerifyingKey,
  readEnvelope,
  signEnvelopeKey,
  type EnvelopeHeaderInput,
  type OpeningKey,
} from '@letterlock/crypto';
import { limits, readSecretEnvelopeMembers, typ } from '@letterlock/protocol';
import { createIdentity, verifyKeyset } from '../identities/identity.ts';
import { createSecretEnvelope, toSecretEnvelope, type SecretEnvelope } from './create-secret-envelope.ts';
import { readEnvelopeKeyStatement } from './envelope-key.ts';
import { formatPublicKeyFile, parsePublicKeyFile } from './public-key-file.ts';
import { verifySecretEnvelope } from './verify-secret-envelope.ts';

function createService() {
  const [instanceKey, key] = [generateSigningKey('P-256'), generateOpeningKey('P-256')];
  const statement = signEnvelopeKey(instanceKey, { ek: { ...key.jwk }, iat: 1, seq: 3, td: 'prod.example' });
  return { key, envelopeKey: readEnvelopeKeyStatement(statement, getVerifyingKey(instanceKey)) };
}

const [service, otherService] = [createService(), createService()];
const { envelopeKey } = service;
const [writer, keeper, reader] = [createIdentity(), createIdentity(), createIdentity()];
const holders = [keeper, reader].map(({ keyset }) => verifyKeyset(keyset!));
const binding = { namespace: 'shop', binding: 'orders-db' };
const serviceFile = formatPublicKeyFile({ keyHeldBy: 'Service', envelopeKey });
const holdersFile = formatPublicKeyFile({ keyHeldBy: 'Pod', binding, holders });
const values = new Map([
  ['user', 'orders'],
  ['password', 'hunter2-marker'],
]);
const encodedPassword = Buffer.from('hunter2-marker').toString('base64url');
const options = { ...binding, secret: 'db', publicKey: serviceFile, values, writer, iat: 1000 };

async function decrypt({ spec }: SecretEnvelope, key: OpeningKey, slot = 0): Promise<string> {
  const { header, eh } = readEnvelope(readSecretEnvelopeMembers(spec));
  const { plaintext: fileKey } = await decryptJwe(spec.slots[slot]!, { typ: typ.slot, key });
  return Buffer.from((await decryptPayload({ payload: spec.payload, fileKey, header, eh })).expose()).toString();
}

describe('parsePublicKeyFile()', () => {
  test.each([
    {
      name: 'Windows line endings and a byte order mark',
      save: (text: string) => `\uFEFF${text.replaceAll('\n', '\r\n')}`,
    },
    { name: 'indentation and trailing spaces', save: (text: string) => text.replaceAll('\n', ' \n\n\t') },
    { name: 'another comment and no final line break', save: (text: string) => `# Ask: ops\n${text.trim()}` },
  ])('accepts a file with $name', ({ save }) => {
    for (const text of [serviceFile, holdersFile])
      expect(formatPublicKeyFile(parsePublicKeyFile(save(text)))).toBe(text);
  });

  test.each([
    { name: 'a statement of another service', from: envelopeKey.statement, to: otherService.envelopeKey.statement },
    { name: 'another fingerprint', from: `print: ${envelopeKey.instanceKey.thumbprint}`, to: `print: ${writer.id}` },
    { name: 'another trust domain', from: 'prod.example', to: 'test.example' },
    { name: 'no statement', from: /statement.*/, to: '' },
    { name: 'a second key after a merge', from: /$/, to: `statement: ${otherService.envelopeKey.statement}` },
    { name: 'a claim that keepers hold the key', from: 'by: Service', to: 'by: Pod' },
    { name: 'an unknown kind of holder', from: 'by: Service', to: 'by: Nobody' },
    { name: 'a malformed binding', from: 'binding: any', to: 'binding: shop' },
  ])('refuses the service’s file with $name', ({ from, to }) => {
    expect(() => parsePublicKeyFile(serviceFile.replace(from, to))).toThrow(
      expect.objectContaining({ name: 'IntegrityError', reason: 'public_key_file' }),
    );
  });

  test.each([
    { name: 'another identity’s keyset under a holder’s id', from: keeper.keyset!, to: writer.keyset! },
    { name: 'a keyset that no holder line names', from: /$/, to: `keyset: ${writer.keyset!}` },
    { name: 'a truncated keyset', from: keeper.keyset!, to: keeper.keyset!.slice(0, -4) },
  ])('refuses the holders’ file with $name', ({ from, to }) => {
    expect(() => parsePublicKeyFile(holdersFile.replace(from, to))).toThrow(
      expect.objectContaining({ name: 'IntegrityError', reason: 'public_key_file' }),
    );
  });

  test('refuses another kind of file without repeating its content', () => {
    expect(() => parsePublicKeyFile('format: hunter2')).toThrow(
      'Cannot use the public key file: it is not a file that "letterlock envelope key" wrote',
    );
  });
});

describe('createSecretEnvelope()', () => {
  test('encrypts to the service’s envelope key, so that not even the writer can open the envelope', async () => {
    const created = await createSecretEnvelope(options);
    expect(created.metadata).toEqual({ name: 'orders-db.db', namespace: 'shop' });
    expect(verifySecretEnvelope(created)).toMatchObject({
      ...binding,
      secret: 'db',
      keys: ['password', 'user'],
      writer: writer.id,
      signedAt: 1000,
      encryptedTo: [{ id: envelopeKey.keyId, keyId: envelopeKey.keyId }],
    });
    expect(JSON.stringify(created)).not.toContain(encodedPassword);
    expect(await decrypt(created, service.key)).toContain(encodedPassword);
    await expect(decrypt(created, writer.openingKeys[0])).rejects.toBeDefined();
  });

  test('encrypts only to the holders if keepers or readers hold the key', async () => {
    const created = await createSecretEnvelope({ ...options, publicKey: holdersFile });
    expect(verifySecretEnvelope(created).encryptedTo).toEqual(
      holders.map(({ id, enc }) => ({ id, keyId: enc.thumbprint })),
    );
    expect(await decrypt(created, keeper.openingKeys[0])).toContain(encodedPassword);
    expect(await decrypt(created, reader.openingKeys[0], 1)).toContain(encodedPassword);
  });

  test.each([
    { name: 'the service', publicKey: formatPublicKeyFile({ keyHeldBy: 'Service', binding, envelopeKey }) },
    { name: 'keepers', publicKey: holdersFile },
  ])('refuses a file with the key of $name that was written for another binding', async ({ publicKey }) => {
    await expect(createSecretEnvelope({ ...options, publicKey, binding: 'other' })).rejects.toMatchObject({
      reason: 'public_key_other_binding',
    });
  });

  test('refuses a holder whose keyset has expired', async () => {
    const publicKey = formatPublicKeyFile({
      keyHeldBy: 'Reader',
      binding,
      holders: [verifyKeyset(createIdentity({ iat: 1, exp: 1000 }).keyset!)],
    });
    await expect(createSecretEnvelope({ ...options, publicKey })).rejects.toMatchObject({ reason: 'keyset_expired' });
    await expect(createSecretEnvelope({ ...options, publicKey, iat: 999 })).resolves.toBeDefined();
  });

  test.each([
    { valueBytes: 200_000, size: /it would have 35\d{4} bytes/ },
    { valueBytes: 600_000, size: /its values alone have 600000 bytes/ },
  ])('refuses a value of $valueBytes bytes, with the size and the limit', async ({ valueBytes, size }) => {
    const creating = createSecretEnvelope({ ...options, values: new Map([['key', new Uint8Array(valueBytes)]]) });
    await expect(creating).rejects.toThrow(size);
    await expect(creating).rejects.toThrow(`the limit is ${limits.secretEnvelopeBytes}`);
  });
});

describe('verifySecretEnvelope()', () => {
  const selector = 'spiffe://prod.example/ns/shop/sa/orders';
  async function createExported(change: Partial<EnvelopeHeaderInput> = {}, by = writer): Promise<SecretEnvelope> {
    const header = { kind: 'kv', mode: 'svc', path: 'k8s/shop/orders-db/db', bnd: 'shop/orders-db' } as const;
    const { envelope } = await encryptEnvelope({
      header: { ...header, ver: 1000, iat: 1000, rcp: [selector], ...change },
      content: new Uint8Array(1),
      recipients: [envelopeKey.key],
      writer: by.signingKey,
    });
    return toSecretEnvelope({ envelope, keys: ['user'], writer });
  }

  test('names the ServiceAccounts of an exported envelope, and accepts an object without a namespace', async () => {
    expect(verifySecretEnvelope({ spec: (await createExported()).spec })).toMatchObject({
      namespace: 'shop',
      serviceAccounts: [selector],
      encryptedTo: [{ id: envelopeKey.keyId, keyId: envelopeKey.keyId }],
    });
  });

  test('is never given an exported envelope under another writer’s key', async () => {
    await expect(createExported({}, keeper)).rejects.toThrow(RangeError);
  });

  test.each([{ ver: 7 }, { exp: 2000 }, { bnd: 'shop/other' }])('refuses a header with %j', async (change) => {
    const created = await createExported(change);
    expect(() => verifySecretEnvelope(created)).toThrow(expect.objectContaining({ reason: 'envelope_form' }));
  });

  test.each([
    { name: 'another namespace', metadata: { namespace: 'bank' }, reason: 'envelope_target' },
    { name: 'another binding', spec: { binding: 'other' }, reason: 'envelope_target' },
    { name: 'another secret', spec: { secret: 'other' }, reason: 'envelope_target' },
    { name: 'another writer’s key', spec: { writerKey: keeper.signingKey.jwk }, reason: 'envelope_damaged' },
    { name: 'no writer’s key', spec: { writerKey: undefined }, reason: 'envelope_damaged' },
    { name: 'no slots', spec: { slots: null }, reason: 'envelope_damaged' },
    { name: 'keys that are not names', spec: { keys: ['a\nb'] }, reason: 'envelope_malformed' },
    { name: 'too many bytes', spec: { payload: 'A'.repeat(limits.secretEnvelopeBytes) }, reason: 'envelope_size' },
  ])('refuses an object with $name', async ({ metadata, spec, reason }) => {
    const created = await createSecretEnvelope(options);
    expect(() => verifySecretEnvelope({ metadata, spec: { ...created.spec, ...spec } })).toThrow(
      expect.objectContaining({ reason }),
    );
  });
});
