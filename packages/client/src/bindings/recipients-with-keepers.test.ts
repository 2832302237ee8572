/** Tests how a real server treats the recipients of a binding with `keyHeldBy: Pod`. @module */
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { createIdentity } from '../identities/identity.ts';
import { KeptBinding, keptBinding } from '../testing/kept-binding.ts';

const [keeper, recipient] = [createIdentity(), createIdentity()];
const db = { ...keptBinding, secret: 'db' };
const values = new Map([['password', 'for both']]);
let world: KeptBinding;

const write = (...to: readonly string[]) => world.client(world.writer).writeBindingSecret({ ...db, values, to });

beforeAll(async () => {
  world = await KeptBinding.start([keeper]);
  const { namespace: ns, binding: name } = keptBinding;
  // The keeper is also listed as a recipient, which must not make it a holder twice.
  const recipients = [recipient, keeper].map(({ id }, index) => ({ name: `recipient-${index}`, thumbprint: id }));
  world.fake.bindings.put({ ...world.fake.bindings.findBinding(ns, name)!, recipients });
  await world.client(recipient).register({ evidence: { t: 'binding', ns, name } });
});
afterAll(() => world[Symbol.asyncDispose]());

test('a writer learns of each keeper and recipient that it leaves out', async () => {
  expect((await write(keeper.id)).leftOut).toEqual([{ id: recipient.id, why: 'not_named' }]);
  expect((await write(recipient.id)).leftOut).toEqual([{ id: keeper.id, why: 'not_named' }]);
});

test('a recipient is never reported as a keeper, even if it polls like one', async () => {
  await world.client(recipient).keyRequests(keptBinding);
  expect((await write(recipient.id)).isKeeperRunning).toBeUndefined();
  expect((await write(keeper.id, recipient.id)).isKeeperRunning).toBe(false);
});

test('a recipient reads a version, but only a keeper can pass its key to a pod', async () => {
  const { ver } = await write(keeper.id, recipient.id);
  using read = await world.client(recipient).readBindingSecret(db);
  expect(Buffer.from(read.values.get('password')!.expose()).toString()).toBe('for both');

  using pod = await world.addPod('orders-1');
  const keeperClient = world.client(keeper);
  let [to] = await keeperClient.keyRequests(keptBinding);
  while (to === undefined) [to] = await keeperClient.keyRequests(keptBinding);
  using ownKey = await world.client(recipient).readFileKey(db);
  const passing = world.client(recipient).passKeys({ ...keptBinding, to, keys: [ownKey] });
  await expect(passing).rejects.toMatchObject({ code: 'denied' });
  await expect(pod.read('db', ver)).rejects.toMatchObject({ code: 'not_found' });

  using key = await keeperClient.readFileKey(db);
  await keeperClient.passKeys({ ...keptBinding, to, keys: [key] });
  expect(await pod.read('db', ver)).toBe('for both');
});
