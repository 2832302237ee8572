import { writeFileSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import { createIdentity, verifySecretEnvelope, type VerifiedSecretEnvelope } from '@letterlock/client';
import { writeKeyFile } from '../files/key-file.ts';
import { openLocalFiles, type Context } from '../program/context.ts';
import { createKeeperKeyFile, createServiceKeyFile, createTestEnvelope, envelopePlace } from '../testing/envelopes.ts';
import { createHome, type Home } from '../testing/run-cli.ts';
import { createOffline, type OfflineOptions } from './create-offline.ts';

const nowSeconds = 1_000_000;
const service = createServiceKeyFile();
let home: Home;
let context: Context;
let warnings: string[];
let trust: string | undefined;

beforeEach(() => {
  home = createHome();
  [warnings, trust] = [[], undefined];
  const keyPath = home.path('writer.key');
  writeKeyFile(keyPath, createIdentity(), false);
  writeFileSync(home.path('service.pub'), service.text);
  context = {
    ...openLocalFiles(home),
    output: { warn: (text: string) => warnings.push(text) },
    now: () => nowSeconds,
    settings: () => Promise.resolve({ keyPath, trust }),
  } as unknown as Context;
});
afterEach(() => home[Symbol.dispose]());

async function create(change: Partial<OfflineOptions> = {}, previous?: VerifiedSecretEnvelope) {
  const options = { publicKey: home.path('service.pub'), out: home.path('db.yaml'), keyHeldBy: undefined };
  const values = { fromLiteral: ['password=value'] };
  const { envelope } = await createOffline(context, envelopePlace, { ...options, ...values, ...change }, previous);
  return verifySecretEnvelope(envelope);
}
const createPrevious = async (change: Parameters<typeof createTestEnvelope>[0]) =>
  verifySecretEnvelope(await createTestEnvelope({ iat: 1, ...change }));
const writeBinding = (metadata: string): void =>
  writeFileSync(
    home.path('app.yml'),
    `a: b\n---\nkind: SecretBinding\nmetadata: ${metadata}\nspec: { keyHeldBy: Pod }`,
  );

describe('createOffline()', () => {
  test.each([
    { name: 'earlier', ahead: -1, later: 0, warningCount: 0 },
    { name: 'in the same second', ahead: 0, later: 1, warningCount: 0 },
    { name: 'by a clock that is slightly ahead', ahead: 100, later: 101, warningCount: 0 },
    { name: 'far in the future', ahead: 86_400, later: 0, warningCount: 1 },
  ])('signs $later s after now if the replaced envelope was signed $name', async ({ ahead, later, warningCount }) => {
    const { signedAt } = await create({}, await createPrevious({ iat: nowSeconds + ahead }));
    expect(signedAt).toBe(nowSeconds + later);
    expect(warnings).toHaveLength(warningCount);
  });

  test('warns about keys that only the replaced envelope had', async () => {
    await create({}, await createPrevious({ values: new Map([['user', 'orders']]) }));
    expect(warnings).toEqual([expect.stringContaining('also had the keys user')]);
  });

  test('refuses the key of a different service from the trusted one', async () => {
    trust = service.fingerprint;
    await create();
    trust = createServiceKeyFile().fingerprint;
    await expect(create()).rejects.toMatchObject({ exit: 'integrity', message: expect.stringContaining('you trust') });
  });

  test.each([
    {
      name: 'the replaced envelope is for keepers',
      publicKey: createKeeperKeyFile(),
      message: 'the envelope that would be replaced',
    },
    {
      name: 'an earlier write was for keepers',
      prepare: () => context.knownBindings.forService(service.fingerprint).set('shop/orders-db', [createIdentity().id]),
      message: 'when you last used it',
    },
    {
      name: 'a manifest beside the output has keyHeldBy: Pod',
      prepare: () => writeBinding('{ name: orders-db }'),
      message: 'app.yml has keyHeldBy: Pod',
    },
  ])(
    'refuses the service’s key if $name, unless the writer insists',
    async ({ prepare, publicKey = service.text, message }) => {
      prepare?.();
      const previous = await createPrevious({ publicKey });
      await expect(create({}, previous)).rejects.toThrow(message);
      await expect(create({ keyHeldBy: 'Service' }, previous)).resolves.toBeDefined();
    },
  );

  test('refuses the service’s key if the writer expects keepers', async () => {
    await expect(create({ keyHeldBy: 'pod' })).rejects.toThrow('--key-held-by says Pod');
  });

  test('refuses the keepers’ keys if the writer expects the service', async () => {
    writeFileSync(home.path('service.pub'), createKeeperKeyFile());
    await expect(create({ keyHeldBy: 'Service' })).rejects.toThrow('--key-held-by says Service');
  });

  test.each(['{ name: other }', '{ name: orders-db, namespace: bank }', '{{ template'])(
    'ignores a neighbouring manifest whose metadata is %s',
    async (metadata) => {
      writeBinding(metadata);
      await expect(create()).resolves.toBeDefined();
    },
  );
});
