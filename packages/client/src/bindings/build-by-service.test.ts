import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { AuditTrail, EnvelopeKeys, Secrets, type LiveBinding } from '@letterlock/core';
import { liveBinding } from '@letterlock/core/testing';
import {
  decodeMapContent,
  decryptJwe,
  decryptPayload,
  generateOpeningKey,
  getSealingKey,
  readEnvelope,
  signEnvelope,
} from '@letterlock/crypto';
import {
  canonicalBytes,
  decodeBase64url,
  encodeBase64url,
  typ,
  type PrepareVersionRequest,
} from '@letterlock/protocol';
import { createSession } from '../client-options.ts';
import { createIdentity } from '../identities/identity.ts';
import { sendRequest } from '../session/requests.ts';
import { KeptBinding, type KeptPod } from '../testing/kept-binding.ts';
import { Deadline } from '../transport/deadline.ts';

const namespace = 'shop';
const toMap = (values: Record<string, string>) => new Map(Object.entries(values));
const first = { password: 'first password', user: 'first user' };
const notFound = { code: 'not_found' };

let world: KeptBinding;
let orders: KeptPod;
let worker: KeptPod;
let binding: string;
let count = 0;
const [colleague, reader] = [createIdentity(), createIdentity()];

const place = (name = binding) => ({ namespace, binding: name, secret: 'db', keyHeldBy: 'Service' }) as const;
const client = () => world.client(world.writer);
const withKeys = (...keys: string[]) => ({ secrets: [{ name: 'db', opens: 'Unlimited', keys }] }) as const;
const edit = (change: Partial<LiveBinding>, name = binding) =>
  world.fake.bindings.put({ ...world.fake.bindings.findBinding(namespace, name)!, ...change });
const write = (values: Record<string, string>, name = binding) =>
  client().writeBindingSecret({ ...place(name), values: toMap(values) });
const update = (values: Record<string, string>, writer = world.writer) =>
  world.client(writer).updateBindingSecret({ ...place(), values: toMap(values) });
const listRecipient = (change: Partial<LiveBinding> = {}) =>
  edit({ recipients: [{ name: 'reader', thumbprint: reader.id }], ...change });

async function createBinding(change: Partial<LiveBinding> = {}): Promise<string> {
  const name = `app-${(count += 1)}`;
  const identities = [world.writer, colleague].map(({ id }) => ({ thumbprint: id, secrets: ['*'] }));
  const writers = { serviceAccounts: [], identities };
  world.fake.bindings.put(liveBinding({ name, writers, ...withKeys('password', 'user'), ...change }));
  await world.services.bindingKeys.ensure(namespace, name);
  return name;
}

/** Calls the route directly, as a writer that does not use the SDK's checks would. */
async function prepare(body: PrepareVersionRequest) {
  const address = world.server.origin.replace('//localhost', '//127.0.0.1');
  const session = createSession({ address, trust: { pinned: world.server.fingerprint! }, identity: world.writer });
  try {
    return (await sendRequest(session, { route: 'prepareVersion', body }, new Deadline({}))).value;
  } finally {
    session.close();
  }
}

beforeAll(async () => {
  world = await KeptBinding.start([colleague, reader]);
  await createBinding({ serviceAccountNames: ['orders', 'worker'] });
  [orders, worker] = [await world.addPod('orders-1'), await world.addPod('worker-1', 'worker')];
});
beforeEach(async () => {
  binding = await createBinding();
  await write(first);
});
afterEach(() => void jest.restoreAllMocks());
afterAll(() => world[Symbol.asyncDispose]());

describe('changing single keys', () => {
  test('changes one key and retains the others, in a version that the writer signed', async () => {
    const changed = await update({ user: 'second user' }, colleague);
    expect(changed).toMatchObject({
      ver: 2,
      fromVersion: 1,
      keys: ['password', 'user'],
      header: { wrt: colleague.id },
    });
    expect(await orders.readAll(binding, 'db')).toEqual({ ...first, user: 'second user' });
  });

  test('adds a key that the binding has gained, and removes a key that it has lost', async () => {
    edit(withKeys('password', 'token'));
    await update({ token: 'a token' });
    expect(await orders.readAll(binding, 'db')).toEqual({ ...first, token: 'a token' });
    await client().updateBindingSecret({ ...place(), remove: ['user'] });
    expect(await orders.readAll(binding, 'db')).toEqual({ password: first.password, token: 'a token' });
  });

  test('retains every change when writers change different keys at the same time', async () => {
    const keys = ['a', 'b', 'c', 'd', 'e', 'f'];
    edit(withKeys('password', 'user', ...keys));
    const written = await Promise.all(keys.map((key, n) => update({ [key]: key }, n % 2 ? colleague : world.writer)));
    expect(written.map(({ ver }) => ver).toSorted((one, other) => one - other)).toEqual([2, 3, 4, 5, 6, 7]);
    expect(await orders.readAll(binding, 'db')).toEqual({ ...first, ...Object.fromEntries(keys.map((k) => [k, k])) });
  });

  test.each([
    { name: 'sets an unlisted key', change: { values: toMap({ hunter2: 'x' }) }, message: 'does not list 1 of' },
    { name: 'removes a key that does not exist', change: { remove: ['usr'] }, message: 'keys are password, user' },
    { name: 'sets and removes a key', change: { values: toMap({ user: 'x' }), remove: ['user'] }, message: 'both' },
    { name: 'removes a listed key', change: { remove: ['user'] }, message: 'still lists user' },
  ])('leaves the current version in place when a change $name', async ({ change, message }) => {
    await expect(client().updateBindingSecret({ ...place(), ...change })).rejects.toMatchObject({
      reason: 'keys_differ',
      message: expect.stringContaining(message),
    });
    expect(await client().secretVersions(`k8s/shop/${binding}/db`)).toHaveLength(1);
  });

  test('is checked against the binding by the service too', async () => {
    await expect(prepare({ path: `k8s/shop/${binding}/db`, remove: ['user'] })).rejects.toThrow('still lists user');
  });

  test('refuses a result that is too large, although the change alone fits', async () => {
    await update({ user: 'u'.repeat(300_000) });
    await expect(update({ password: 'p'.repeat(300_000) })).rejects.toMatchObject({
      code: 'too_large',
      message: expect.stringContaining('600000 bytes'),
    });
    expect((await orders.readAll(binding, 'db'))['password']).toBe(first.password);
  });

  test('refuses a secret that was never written', async () => {
    binding = await createBinding();
    await expect(update({ user: 'x' })).rejects.toMatchObject({
      ...notFound,
      detail: expect.stringContaining('never'),
    });
  });

  test('refuses a version that was destroyed', async () => {
    const prepared = jest.spyOn(Secrets.prototype, 'prepare');
    await update({ user: 'x' });
    await (prepared.mock.contexts[0] as Secrets).purge(`k8s/shop/${binding}`);
    await expect(update({ user: 'y' })).rejects.toMatchObject({ code: 'gone' });
  });

  test('refuses a one-time secret', async () => {
    edit({ secrets: [{ name: 'db', opens: 'Once' }] });
    await expect(prepare({ path: `k8s/shop/${binding}/db` })).rejects.toMatchObject({ code: 'denied' });
  });

  test('refuses to remove every key', async () => {
    edit(withKeys('token'));
    await expect(client().updateBindingSecret({ ...place(), remove: ['password', 'user'] })).rejects.toThrow('0 keys');
  });

  test('refuses an identity that may read but not write', async () => {
    listRecipient();
    const exporting = world.client(reader).exportBindingSecret(place());
    await expect(exporting).rejects.toMatchObject({ code: 'denied', reason: undefined });
  });

  test('audits which version the service decrypted', async () => {
    const record = jest.spyOn(AuditTrail.prototype, 'record');
    await update({ user: 'x' });
    const facts = { act: 'secret.prepare', who: world.writer.id, obj: `secret/k8s/shop/${binding}/db#1` };
    expect(record).toHaveBeenCalledWith(expect.anything(), expect.objectContaining({ ...facts, reason: 'update' }));
  });
});

describe('rolling back', () => {
  test('stores the earlier values as a new version that the writer signed', async () => {
    await write({ password: 'wrong', user: 'wrong' });
    const back = await client().rollbackBindingSecret({ ...place(), ver: 1 });
    expect(back).toMatchObject({ ver: 3, fromVersion: 1, header: { wrt: world.writer.id } });
    expect(await orders.readAll(binding, 'db')).toEqual(first);
  });

  test('refuses to drop a key that pods have now, unless a value for it is supplied', async () => {
    edit(withKeys('password', 'token'));
    await write({ password: 'wrong', token: 'a token' });
    await expect(client().rollbackBindingSecret({ ...place(), ver: 1 })).rejects.toMatchObject({
      reason: 'keys_differ',
      message: expect.stringContaining('has no token'),
    });
    await client().rollbackBindingSecret({ ...place(), ver: 1, values: toMap({ token: 'another' }) });
    expect(await orders.readAll(binding, 'db')).toEqual({ password: first.password, token: 'another' });
  });

  test('accepts a version that lacks a listed key that nobody has written yet', async () => {
    await update({ password: 'wrong' });
    edit(withKeys('password', 'user', 'token'));
    await client().rollbackBindingSecret({ ...place(), ver: 1 });
    expect(await orders.readAll(binding, 'db')).toEqual(first);
  });
});

describe('a ServiceAccount that was added after the write', () => {
  beforeEach(() => edit({ serviceAccountNames: ['orders', 'worker'] }));

  test('receives the current value without a new version, but only while the binding shares it', async () => {
    await expect(worker.readAll(binding, 'db')).rejects.toMatchObject(notFound);
    edit({ sharedWith: ['worker'] });
    expect(await worker.readAll(binding, 'db')).toEqual(first);
    expect(await client().secretVersions(`k8s/shop/${binding}/db`)).toHaveLength(1);
    edit({ sharedWith: ['orders'] });
    await expect(worker.readAll(binding, 'db')).rejects.toMatchObject(notFound);
  });

  test('receives nothing if the binding does not select its pod', async () => {
    edit({ sharedWith: ['worker'], selectsPod: (uid) => uid !== worker.uid });
    await expect(worker.readAll(binding, 'db')).rejects.toMatchObject(notFound);
  });

  test('gains no stored value from a changed key, a rollback or an export', async () => {
    const onlyOrders = [expect.stringMatching(/\/sa\/orders$/)];
    expect((await update({ user: 'x' })).recipients).toEqual(onlyOrders);
    await expect(worker.readAll(binding, 'db')).rejects.toMatchObject(notFound);
    await client().rollbackBindingSecret({ ...place(), ver: 1 });
    await expect(worker.readAll(binding, 'db')).rejects.toMatchObject(notFound);
    expect((await client().exportBindingSecret(place())).header.rcp).toEqual(onlyOrders);
  });

  test('is not cut off by a rollback to a version that it may not receive', async () => {
    await write({ password: 'known', user: 'known' });
    const rollingBack = client().rollbackBindingSecret({ ...place(), ver: 1 });
    await expect(rollingBack).rejects.toMatchObject({ reason: 'earlier_values_not_shared' });
    expect(await worker.readAll(binding, 'db')).toEqual({ password: 'known', user: 'known' });
  });

  test('gains no stored value when a writer submits a prepared version as its own changes', async () => {
    const path = `k8s/shop/${binding}/db`;
    const changes = signEnvelope((await prepare({ path })).envelope, world.writer.signingKey);
    const again = signEnvelope((await prepare({ path, changes })).envelope, world.writer.signingKey);
    expect(readEnvelope(again).header.rcp).toEqual([expect.stringMatching(/\/sa\/orders$/)]);
  });

  test('receives a change that replaces every value, and any change once the binding shares', async () => {
    await update({ password: 'new', user: 'new' });
    expect(await worker.readAll(binding, 'db')).toEqual({ password: 'new', user: 'new' });
    edit({ sharedWith: ['worker'] });
    expect((await client().rollbackBindingSecret({ ...place(), ver: 1 })).recipients).toHaveLength(2);
  });

  test('makes a change fail if no ServiceAccount is left that may receive it', async () => {
    edit({ serviceAccountNames: ['worker'] });
    await expect(update({ user: 'x' })).rejects.toMatchObject({
      code: 'denied',
      reason: 'earlier_values_not_shared',
      message: expect.stringContaining('shareEarlierValuesWith'),
    });
  });
});

test('a ServiceAccount that was removed gets no change that was made in its absence', async () => {
  edit({ serviceAccountNames: ['worker'], sharedWith: ['worker'] });
  await update({ password: 'rotated' });
  edit({ serviceAccountNames: ['orders', 'worker'] });
  await expect(orders.readAll(binding, 'db')).rejects.toMatchObject(notFound);
});

describe('copying', () => {
  const from = () => ({ binding, secret: 'db', keyHeldBy: 'Service' }) as const;
  const allowing = (source = binding) => ({
    secrets: [{ ...withKeys('password', 'user').secrets[0], allowCopyFrom: { binding: source, secret: 'db' } }],
  });

  test('copies the retained values of a deleted binding if the destination allows it', async () => {
    const renamed = await createBinding(allowing());
    world.fake.bindings.delete('shop', binding);
    expect(await client().copyBindingSecret({ ...place(renamed), from: from() })).toMatchObject({ ver: 1 });
    expect(await orders.readAll(renamed, 'db')).toEqual(first);
  });

  test.each([
    { name: 'allows no copy', change: () => ({}) },
    { name: 'allows a copy from another binding', change: () => allowing('another') },
  ])('is refused if the destination $name', async ({ change }) => {
    const copying = client().copyBindingSecret({ ...place(await createBinding(change())), from: from() });
    await expect(copying).rejects.toMatchObject({ code: 'denied', reason: 'copy_not_allowed' });
  });

  test('copies into a new binding that lists a key that nobody has written yet', async () => {
    const secrets = [{ ...allowing().secrets[0]!, keys: ['password', 'token'] }];
    const other = await createBinding({ secrets });
    await client().copyBindingSecret({ ...place(other), from: from() });
    expect(await orders.readAll(other, 'db')).toEqual({ password: first.password });
  });

  test('is refused by the service if the source is encrypted to keepers', async () => {
    await world.write('db', 1, 'for keepers only');
    const source = { binding: 'orders-db', secret: 'db', keyHeldBy: 'Service' } as const;
    const copying = client().copyBindingSecret({ ...place(await createBinding(allowing('orders-db'))), from: source });
    await expect(copying).rejects.toThrow('keepers or readers hold its key');
  });

  test('is refused from a binding of the same name in another namespace', async () => {
    const path = `k8s/shop/${await createBinding(allowing())}/db`;
    await expect(prepare({ path, from: { path: `k8s/bank/${binding}/db` } })).rejects.toMatchObject({ code: 'denied' });
  });

  test('is refused when a prepared version of the source is submitted as changes', async () => {
    const changes = signEnvelope((await prepare({ path: `k8s/shop/${binding}/db` })).envelope, world.writer.signingKey);
    const other = await createBinding();
    await write({ password: 'x', user: 'x' }, other);
    await expect(prepare({ path: `k8s/shop/${other}/db`, changes })).rejects.toMatchObject({ code: 'bad_envelope' });
  });

  test('is refused when changes that another writer signed are submitted', async () => {
    const path = `k8s/shop/${binding}/db`;
    const changes = signEnvelope((await prepare({ path })).envelope, colleague.signingKey);
    await expect(prepare({ path, changes })).rejects.toMatchObject({ code: 'bad_envelope' });
  });

  test('reaches a ServiceAccount that the source lacks only if the destination shares with it', async () => {
    const other = await createBinding({ ...allowing(), serviceAccountNames: ['orders', 'worker'] });
    await client().copyBindingSecret({ ...place(other), from: from() });
    await expect(worker.readAll(other, 'db')).rejects.toMatchObject(notFound);
    edit({ sharedWith: ['worker'] }, other);
    expect(await worker.readAll(other, 'db')).toEqual(first);
  });
});

describe('reading as a recipient', () => {
  const read = (options: object = {}) => world.client(reader).readBindingSecret({ ...place(), ...options });

  test('returns the value with the signature of its writer, and is audited', async () => {
    listRecipient();
    const prepared = jest.spyOn(AuditTrail.prototype, 'prepare');
    using secret = await read();
    expect(Buffer.from(secret.values.get('password')!.expose()).toString()).toBe(first.password);
    expect(secret.writer.thumbprint).toBe(world.writer.id);
    expect(JSON.stringify(prepared.mock.calls)).toContain(`"act":"secret.read","who":"${reader.id}"`);
  });

  test('is refused to an identity that is not listed, even if it is a writer', async () => {
    await expect(read()).rejects.toMatchObject(notFound);
    listRecipient();
    await expect(client().readBindingSecret(place())).rejects.toMatchObject(notFound);
  });

  test.each([undefined, 'Reader'] as const)(
    'does not accept a key from the service when the expected keyHeldBy is %s',
    async (keyHeldBy) => {
      listRecipient();
      await expect(read({ keyHeldBy })).rejects.toMatchObject({ name: 'IntegrityError' });
    },
  );

  test.each(['Pod', 'Reader'] as const)(
    'gives no retained value to the holders of a binding that was recreated with keyHeldBy: %s',
    async (keyHeldBy) => {
      listRecipient({ keyHeldBy, holders: [{ name: 'reader', thumbprint: reader.id }] });
      await expect(read()).rejects.toMatchObject(notFound);
      await expect(prepare({ path: `k8s/shop/${binding}/db` })).rejects.toThrow('keepers or readers hold its key');
    },
  );
});

test('an exported version is encrypted to the envelope key, and cannot be submitted as changes', async () => {
  const key = generateOpeningKey('P-256');
  jest.spyOn(EnvelopeKeys.prototype, 'ensureCurrent').mockResolvedValue(getSealingKey(key));
  const { envelope, header, keys } = await client().exportBindingSecret({
    ...place(),
    values: toMap({ token: 'not listed yet' }),
    remove: ['user'],
  });
  expect({ keys, ver: header.ver }).toEqual({ keys: ['password', 'token'], ver: header.iat });
  const { eh } = readEnvelope(envelope);
  const { plaintext: fileKey } = await decryptJwe(envelope.slots[0]!, { typ: typ.slot, key });
  const values = decodeMapContent(await decryptPayload({ payload: envelope.payload, fileKey, header, eh }));
  expect(Buffer.from(values.get('password')!.expose()).toString()).toBe(first.password);
  await expect(prepare({ path: header.path, changes: envelope })).rejects.toMatchObject({ code: 'bad_envelope' });
});

describe('a compromised service', () => {
  test.each([
    { name: 'another secret', lie: () => ({ path: `k8s/shop/${binding}/other` }) },
    { name: 'another binding', lie: () => ({ bnd: 'shop/orders-db' }) },
    { name: 'another writer', lie: () => ({ wrt: colleague.id }) },
    { name: 'keepers', lie: () => ({ mode: 'e2e', rcp: [`k:${reader.id}`] }) },
    { name: 'a reader besides the pods', lie: (rcp: string[]) => ({ rcp: [...rcp, `k:${reader.id}`] }) },
    {
      name: 'a one-time secret',
      lie: (_: string[], iat: number) => ({ kind: 'once', ver: 1, exp: iat + 60, win: 60 }),
    },
    { name: 'a later time', lie: (_: string[], iat: number) => ({ iat: iat + 86_400 }) },
  ])('obtains no signature on an envelope for $name', async ({ lie }) => {
    const honest = Object.getOwnPropertyDescriptor(Secrets.prototype, 'prepare')!.value as Secrets['prepare'];
    jest.spyOn(Secrets.prototype, 'prepare').mockImplementation(async function (this: Secrets, ...parameters) {
      const response = await honest.apply(this, parameters);
      const header = JSON.parse(Buffer.from(decodeBase64url(response.envelope.hdr)).toString());
      const hdr = encodeBase64url(canonicalBytes({ ...header, ...lie(header.rcp, header.iat) }));
      return { ...response, envelope: { ...response.envelope, hdr } };
    });
    await expect(update({ user: 'x' })).rejects.toMatchObject({ reason: 'prepared_for_other_use' });
  });
});
