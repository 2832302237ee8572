import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import { ApiError } from '@letterlock/server/kube';
import { BindingPublisher } from './binding-publisher.ts';
import { toCachedBinding } from './cached-binding.ts';
import { Publisher } from './publisher.ts';
import { adoptAnnotation } from './secret-writer.ts';
import { published, PublishingWorld, restoreEverySeconds } from './testing/publishing-world.ts';

const ofOtherBinding = { ownerReferences: [{ name: 'orders', uid: 'other' }] };
let world: PublishingWorld;
beforeEach(() => {
  world = new PublishingWorld();
});

describe('BindingPublisher', () => {
  let publisher: BindingPublisher | undefined;

  /** Reconciles the binding, and returns the seconds until the next reconciliation. */
  async function reconcile(): Promise<number> {
    const binding = toCachedBinding(await world.getBinding());
    publisher ??= new BindingPublisher(world.options, binding);
    return publisher.reconcile(binding, binding.wanted!);
  }

  async function restore(): Promise<void> {
    world.nowMilliseconds += restoreEverySeconds * 1000;
    await reconcile();
  }

  async function apply(...secrets: readonly object[]): Promise<void> {
    await world.applyBinding(secrets);
    await reconcile();
  }

  async function expectState(secrets: Readonly<Record<string, string>>, ...status: readonly string[]): Promise<void> {
    expect([await world.listSecrets(), await world.listStatus()]).toEqual([secrets, status]);
  }

  beforeEach(async () => {
    publisher = undefined;
    await world.applyBinding([published('orders')]);
    await world.write(1, 'first-value');
    await reconcile();
  });

  test('publishes each version, erases the previous one, and logs no value', async () => {
    await world.write(2, 'second-value');
    await reconcile();
    await expectState({ orders: 'second-value' }, 'orders Published');
    expect(() => world.delivered[0]!.expose()).toThrow('disposed of');
    expect(world.logLines).toHaveLength(2);
    expect(world.logLines.join()).not.toMatch(new RegExp(`-value|${btoa('second-value')}`));
  });

  test('sends no request while nothing has changed', async () => {
    const binding = toCachedBinding(await world.getBinding());
    world.admin.requests.length = 0;
    await publisher!.reconcile(binding, binding.wanted!);
    expect([world.admin.requests, world.reads.length]).toEqual([[], 1]);
  });

  test('restores a deleted or replaced Secret without reading from the service', async () => {
    await world.deleteSecret('orders');
    await restore();
    await expectState({ orders: 'first-value' }, 'orders Published');
    await world.putSecret('orders', 'edited', { ownerReferences: [(await world.getBinding()).metadata] });
    await restore();
    await expectState({ orders: 'first-value' }, 'orders Published');
    expect(world.reads).toHaveLength(1);
  });

  test('publishes the same version number again after a transient service was replaced', async () => {
    world.nowMilliseconds += 1000;
    await world.write(1, 'new-value');
    await reconcile();
    await expectState({ orders: 'new-value' }, 'orders Published');
  });

  test.each([
    { reason: 'Sealed', status: { secrets: undefined, conditions: [{ type: 'Populated', reason: 'Sealed' }] } },
    { reason: 'NotWritten', status: { secrets: [{ name: 'db' }] } },
    { reason: 'ServiceUnavailable', status: {} },
  ])('leaves the Secret and reports $reason after a restart without the value', async ({ reason, status }) => {
    [publisher, world.stored] = [undefined, undefined];
    await world.setStatus(status);
    await restore();
    await expectState({ orders: 'first-value' }, `orders ${reason}`);
  });

  test('rejects a version that is older than the announced one, and retries with a growing delay', async () => {
    await world.write(2, 'second-value');
    world.stored = { ver: 1, password: 'old-value' };
    await restore();
    expect([await reconcile(), await reconcile()]).toEqual([2, 4]);
    await expectState({ orders: 'first-value' }, 'orders ServiceUnavailable');
  });

  test('publishes a value after the API server has recovered', async () => {
    await world.write(2, 'second-value');
    const binding = toCachedBinding(await world.getBinding());
    world.admin.failure = new ApiError(0, 'Timeout');
    await publisher!.reconcile(binding, binding.wanted!);
    world.admin.failure = undefined;
    await reconcile();
    await expectState({ orders: 'second-value' }, 'orders Published');
  });

  test.each([
    { name: 'a foreign Secret', metadata: {} },
    { name: "another binding's Secret", metadata: ofOtherBinding },
    { name: 'a Secret that was offered to another binding', metadata: { annotations: { [adoptAnnotation]: 'other' } } },
    { name: 'a Secret of another type', metadata: ofOtherBinding, type: 'example.com/other' },
  ])('neither overwrites nor deletes $name', async ({ metadata, type }) => {
    await world.putSecret('orders', 'theirs', metadata, type);
    await restore();
    await expectState({ orders: 'theirs' }, 'orders SecretExists');
    await apply(published('orders', { publish: false }));
    await expectState({ orders: 'theirs' });
  });

  test("does not delete another binding's Secret that has replaced its own", async () => {
    await world.putSecret('orders', 'theirs', ofOtherBinding);
    await apply(published('orders', { publish: false }));
    await expectState({ orders: 'theirs' });
  });

  test('does not overwrite a foreign Secret while the admission policy is missing', async () => {
    await world.putSecret('orders', 'theirs');
    world.isPolicyEnforced = false;
    await restore();
    await expectState({ orders: 'theirs' }, 'orders PolicyNotEnforced');
  });

  test('deletes a renamed Secret only once it has adopted the Secret with the new name', async () => {
    await world.putSecret('new', 'theirs');
    await apply(published('new'));
    await expectState({ orders: 'first-value', new: 'theirs' }, 'orders Renaming', 'new SecretExists');
    await world.putSecret('new', 'theirs', { annotations: { [adoptAnnotation]: 'orders' } });
    await reconcile();
    await expectState({ new: 'first-value' }, 'new Published');
  });

  test('deletes the Secret if publish was removed while the publisher was stopped', async () => {
    publisher = undefined;
    await apply(published('orders', { publish: false }));
    await expectState({});
  });

  test('reports a Secret that it may not delete because of a finalizer, until the finalizer is gone', async () => {
    const setFinalizers = (finalizers: readonly string[]): Promise<unknown> =>
      world.admin.send({
        method: 'PATCH',
        path: '/api/v1/namespaces/shop/secrets/orders',
        body: { metadata: { finalizers } },
      });
    await setFinalizers(['example.com/wait']);
    await apply(published('orders', { publish: false }));
    await expectState({ orders: 'first-value' }, 'orders SecretRefused');
    await setFinalizers([]);
    await reconcile();
    await expectState({});
  });

  test('recreates the Secret for a new type, but leaves it if the new Secret is invalid', async () => {
    await apply(published('orders', { type: world.invalidType }));
    await expectState({ orders: 'first-value' }, 'orders SecretRefused');
    await apply(published('orders', { type: 'kubernetes.io/basic-auth' }));
    await expectState({ orders: 'first-value' }, 'orders Published');
  });

  test('restores and updates the Secret while an added key has no value yet', async () => {
    await apply({ ...published('orders'), keys: ['password', 'token'] });
    await world.deleteSecret('orders');
    await restore();
    await expectState({ orders: 'first-value' }, 'orders KeysMissing');
    await world.write(2, 'second-value');
    await reconcile();
    await expectState({ orders: 'second-value' }, 'orders KeysMissing');
  });

  test.each([
    { reason: 'KeysMissing', secret: { ...published('orders'), keys: ['username'] } },
    {
      reason: 'KeysMissing',
      secret: {
        ...published('orders', { templates: [{ key: 'a', template: '<< .token >>' }] }),
        keys: ['password', 'token'],
      },
    },
    { reason: 'TemplateFailed', secret: published('orders', { templates: [{ key: 'a', template: '<< .typo >>' }] }) },
  ])('leaves the Secret and reports $reason if the Secret cannot be built', async ({ reason, secret }) => {
    await apply(secret);
    await expectState({ orders: 'first-value' }, `orders ${reason}`);
  });
});

describe('Publisher', () => {
  let publisher: Publisher;
  afterEach(() => publisher.stop());

  /** Lets the fake API server's promises run, which takes no real time. */
  async function settle(): Promise<void> {
    await nextTurn();
    world.nowMilliseconds += 1000;
  }

  async function start(namespaces: readonly string[]): Promise<void> {
    publisher = new Publisher({ ...world.options, namespaces, ownNamespace: 'letterlock-system' });
    publisher.start();
    await settle();
  }

  test.each([
    { name: 'every namespace except its own', namespaces: [], served: ['bank', 'shop'] },
    { name: 'only the listed namespaces', namespaces: ['shop'], served: ['shop'] },
  ])('publishes in $name', async ({ namespaces, served }) => {
    for (const namespace of ['bank', 'shop', 'letterlock-system']) {
      await world.applyBinding([published('orders')], namespace);
      await world.write(1, 'first-value', namespace);
    }
    await start(namespaces);
    expect(world.reads).toEqual(served.map((namespace) => `${namespace}/orders/db`));
    expect(publisher.isReady).toBe(true);
  });

  test('reads nothing that the spec does not publish, whatever the status says', async () => {
    await world.applyBinding([published('orders', { publish: false })]);
    await world.write(1, 'first-value');
    await start([]);
    expect([world.reads, await world.listSecrets()]).toEqual([[], {}]);
  });

  test('follows a write at once, and erases the value when the binding is deleted', async () => {
    await world.applyBinding([published('orders')]);
    await start([]);
    await world.write(1, 'first-value');
    await settle();
    expect(await world.listSecrets()).toEqual({ orders: 'first-value' });
    await world.deleteBinding();
    await settle();
    expect(publisher.entries).toEqual([]);
    expect(() => world.delivered[0]!.expose()).toThrow('disposed of');
  });
});
