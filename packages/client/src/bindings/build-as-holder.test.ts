import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { Secrets, type LiveBinding } from '@letterlock/core';
import { liveBinding } from '@letterlock/core/testing';
import { createIdentity, type Identity } from '../identities/identity.ts';
import { KeptBinding } from '../testing/kept-binding.ts';

const namespace = 'shop';
const toMap = (values: Record<string, string>) => new Map(Object.entries(values));
const toList = (...identities: Identity[]) => identities.map(({ id }) => ({ name: 'somebody', thumbprint: id }));
const first = { password: 'first password', user: 'first user' };
const [keeper, anna, ben, added] = [createIdentity(), createIdentity(), createIdentity(), createIdentity()];

let world: KeptBinding;
let count = 0;
beforeAll(async () => {
  world = await KeptBinding.start([keeper, anna, ben, added]);
});
afterEach(() => void jest.restoreAllMocks());
afterAll(() => world[Symbol.asyncDispose]());

describe.each(['Pod', 'Reader'] as const)('with keyHeldBy: %s', (keyHeldBy) => {
  let binding: string;
  const ids = [keeper.id, anna.id, ben.id];
  const listHolders = (...people: Identity[]): Partial<LiveBinding> =>
    keyHeldBy === 'Pod'
      ? { holders: toList(keeper), recipients: toList(...people) }
      : { holders: toList(keeper, ...people) };
  const place = (name = binding) => ({ namespace, binding: name, secret: 'db', keyHeldBy, to: ids });
  const change = (name = binding) => ({ ...place(name), isWriterAllowed: () => true });
  const edit = (edits: Partial<LiveBinding>) =>
    world.fake.bindings.put({ ...world.fake.bindings.findBinding(namespace, binding)!, ...edits });

  function createBinding(): string {
    const name = `app-${(count += 1)}`;
    const identities = [world.writer, anna, ben].map(({ id }) => ({ thumbprint: id, secrets: ['*'] }));
    const secrets = [{ name: 'db', opens: 'Unlimited', keys: ['password', 'user'] }] as const;
    const writers = { serviceAccounts: [], identities };
    world.fake.bindings.put(liveBinding({ name, keyHeldBy, secrets, writers, ...listHolders(anna, ben) }));
    return name;
  }

  async function readAs(identity: Identity, name = binding) {
    using read = await world.client(identity).readBindingSecret({ namespace, binding: name, secret: 'db' });
    expect(read.header.mode).toBe('e2e');
    return Object.fromEntries([...read.values].map(([key, value]) => [key, Buffer.from(value.expose()).toString()]));
  }

  beforeEach(async () => {
    binding = createBinding();
    await world.client(world.writer).writeBindingSecret({ ...place(), values: toMap(first) });
  });

  test('two holders change different keys at the same time, and roll back, without help from the service', async () => {
    const prepare = jest.spyOn(Secrets.prototype, 'prepare');
    await Promise.all([
      world.client(anna).updateBindingSecret({ ...change(), values: toMap({ user: 'anna' }) }),
      world.client(ben).updateBindingSecret({ ...change(), values: toMap({ password: 'ben' }) }),
    ]);
    expect(await readAs(keeper)).toEqual({ password: 'ben', user: 'anna' });
    const back = await world.client(anna).rollbackBindingSecret({ ...change(), ver: 1 });
    expect(back).toMatchObject({ ver: 4, fromVersion: 1, header: { wrt: anna.id } });
    expect(await readAs(keeper)).toEqual(first);
    expect(prepare).not.toHaveBeenCalled();
  });

  test('a writer that is no holder learns that the change needs one', async () => {
    const updating = world.client(world.writer).updateBindingSecret({ ...change(), values: toMap({ user: 'x' }) });
    await expect(updating).rejects.toMatchObject({ code: 'denied', reason: 'holder_needed' });
  });

  test('a version that was never written is reported as missing', async () => {
    const rollingBack = world.client(anna).rollbackBindingSecret({ ...change(), ver: 9 });
    await expect(rollingBack).rejects.toMatchObject({ code: 'not_found' });
  });

  test('values from a writer that the caller does not trust are not signed again', async () => {
    const options = { ...place(), values: toMap({ user: 'x' }) };
    await expect(world.client(anna).updateBindingSecret(options)).rejects.toThrow('needs "to" and "isWriterAllowed"');
    const updating = world.client(anna).updateBindingSecret({ ...options, isWriterAllowed: (id) => id === anna.id });
    await expect(updating).rejects.toMatchObject({ name: 'IntegrityError' });
  });

  test('a holder that was added later receives stored values only if the caller names it in alsoTo', async () => {
    edit(listHolders(anna, ben, added));
    const options = { ...change(), to: [...ids, added.id], values: toMap({ user: 'x' }) };
    const { leftOut } = await world.client(anna).updateBindingSecret(options);
    expect(leftOut).toEqual([{ id: added.id, why: 'not_named' }]);
    await expect(readAs(added)).rejects.toMatchObject({ code: 'not_found' });
    await world.client(anna).updateBindingSecret({ ...options, alsoTo: [added.id] });
    expect(await readAs(added)).toEqual({ ...first, user: 'x' });
  });

  test('a holder copies to another binding, but never to or from one whose key the service holds', async () => {
    const [other, from] = [createBinding(), { binding, secret: 'db', keyHeldBy }];
    const client = world.client(anna);
    await client.copyBindingSecret({ ...change(other), from });
    expect(await readAs(keeper, other)).toEqual(first);
    const toService = { namespace, binding: other, secret: 'db', keyHeldBy: 'Service', from } as const;
    await expect(client.copyBindingSecret(toService)).rejects.toMatchObject({ reason: 'holder_differs' });
    const fromService = { ...change(other), from: { ...from, keyHeldBy: 'Service' } } as const;
    await expect(client.copyBindingSecret(fromService)).rejects.toMatchObject({ reason: 'holder_differs' });
  });

  test('a copy to a binding that shares no holder with the source is refused', async () => {
    const from = { binding, secret: 'db', keyHeldBy };
    binding = createBinding();
    edit(listHolders(added));
    const copying = world.client(anna).copyBindingSecret({ ...change(), to: [added.id], from });
    await expect(copying).rejects.toMatchObject({ reason: 'earlier_values_not_shared' });
  });

  test('a rollback leaves out a key only if the caller, and not just the service, says that it is unlisted', async () => {
    edit({ secrets: [{ name: 'db', opens: 'Unlimited', keys: ['user'] }] });
    await world.client(anna).rollbackBindingSecret({ ...change(), ver: 1 });
    expect(await readAs(keeper)).toEqual(first);
    await world.client(anna).rollbackBindingSecret({ ...change(), ver: 1, listedKeys: ['user'] });
    expect(await readAs(keeper)).toEqual({ user: first.user });
  });

  test('an export of the latest version is refused if a newer version appears meanwhile', async () => {
    const item = { at: 1, st: 'STORED', ver: 2, wrt: ben.id } as const;
    jest.spyOn(Secrets.prototype, 'versions').mockResolvedValue({ items: [item] });
    await expect(world.client(anna).exportBindingSecret(change())).rejects.toMatchObject({ code: 'conflict' });
  });

  test('an export is not dated far ahead to follow a very high version number', async () => {
    await world.client(anna).writeBindingSecret({ ...place(), values: toMap(first), ver: 9_000_000_000 });
    const exporting = world.client(anna).exportBindingSecret(change());
    await expect(exporting).rejects.toMatchObject({ reason: 'version_ahead_of_time' });
  });

  test('an export is encrypted to the holders, and numbered with its signing time', async () => {
    const { header } = await world.client(anna).exportBindingSecret(change());
    expect(header).toMatchObject({ mode: 'e2e', rcp: ids.map((id) => `k:${id}`), ver: header.iat });
  });
});
