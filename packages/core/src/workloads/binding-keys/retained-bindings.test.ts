import { beforeEach, describe, expect, test } from '@jest/globals';
import { randomIdentifier } from '@letterlock/crypto';
import { liveBinding } from '../../policy/testing/fake-bindings.ts';
import { getVersionEnvelopePath } from '../../secrets/secret-record.ts';
import { RetainedBindings, type RetainedBinding } from './retained-bindings.ts';
import { BindingWorld, readerPod, secretPath } from '../testing/binding-world.ts';

const day = 86_400;
const binding: RetainedBinding = { namespace: 'shop', name: 'orders-db', retainSeconds: 7 * day, once: [] };
let world: BindingWorld;
let retained: RetainedBindings;
let purged: RetainedBinding[];
beforeEach(() => {
  world = new BindingWorld();
  retained = new RetainedBindings(world);
  purged = [];
});

function sweep(isThere: boolean): Promise<readonly string[]> {
  return retained.sweep({ exists: () => isThere, purge: async (each) => void purged.push(each) });
}

describe('RetainedBindings', () => {
  test('purges a binding once, after it has been missing for its retention period', async () => {
    await retained.record(binding);
    await expect(sweep(false)).resolves.toEqual([]);
    world.clock.advance(7 * day - 1);
    await expect(sweep(false)).resolves.toEqual([]);
    world.clock.advance(1);
    await expect(sweep(false)).resolves.toEqual(['shop/orders-db']);
    expect(purged).toEqual([binding]);
    await expect(sweep(false)).resolves.toEqual([]);
  });

  test('starts the retention period when a sweep first finds the binding missing', async () => {
    await retained.record(binding);
    world.clock.advance(30 * day);
    await expect(sweep(false)).resolves.toEqual([]);
    expect(purged).toEqual([]);
  });

  test('rejects a record that was copied from another binding, and purges nothing', async () => {
    await retained.record(binding);
    const { store, barrier } = world;
    const [entry] = (await store.range({ key: barrier.getKey('binding/shop/orders-db') })).entries;
    const key = barrier.getKey('binding/shop/another');
    await store.transact({ compare: [], then: [{ do: 'put', key, value: entry!.value }] });
    await expect(sweep(true)).rejects.toMatchObject({ reason: 'storage_integrity' });
    expect(purged).toEqual([]);
  });

  test('neither starts nor completes a retention period while the clock is in doubt', async () => {
    await retained.record(binding);
    await sweep(false);
    world.clock.step(30 * day);
    world.clock.certain = undefined;
    await expect(sweep(false)).resolves.toEqual([]);
    await retained.record({ ...binding, name: 'other' });
    await sweep(false);
    world.clock.step(-30 * day);
    world.clock.certain = 'now';
    await expect(sweep(false)).resolves.toEqual([]);
    expect(purged).toEqual([]);
  });

  test('never purges an existing binding', async () => {
    await retained.record({ ...binding, retainSeconds: 0 });
    await expect(sweep(true)).resolves.toEqual([]);
  });

  test('restarts the retention period for a binding that was recreated', async () => {
    await retained.record(binding);
    await sweep(false);
    world.clock.advance(6 * day);
    await retained.record(binding);
    await sweep(false);
    world.clock.advance(6 * day);
    await expect(sweep(false)).resolves.toEqual([]);
    world.clock.advance(day);
    await expect(sweep(false)).resolves.toEqual(['shop/orders-db']);
  });

  test('purges a binding without retention that disappeared before it was purged', async () => {
    await retained.record({ ...binding, retainSeconds: 0, once: ['token'] });
    await expect(sweep(false)).resolves.toEqual(['shop/orders-db']);
    expect(purged).toEqual([{ ...binding, retainSeconds: 0, once: ['token'] }]);
  });

  test('retries a failed purge in the next sweep', async () => {
    await retained.record({ ...binding, retainSeconds: 0 });
    const purge = async (): Promise<never> => Promise.reject(new Error('store'));
    await expect(retained.sweep({ exists: () => false, purge })).rejects.toThrow('store');
    await expect(sweep(false)).resolves.toEqual(['shop/orders-db']);
  });

  test("uses a binding's latest settings, and writes nothing if they are unchanged", async () => {
    await retained.record(binding);
    await retained.record({ ...binding, retainSeconds: 60 });
    const { revision } = await world.store.range({ prefix: '', limit: 1 });
    await retained.record({ ...binding, retainSeconds: 60 });
    expect((await world.store.range({ prefix: '', limit: 1 })).revision).toBe(revision);
    await sweep(false);
    world.clock.advance(60);
    await expect(sweep(false)).resolves.toHaveLength(1);
  });

  test('does not purge a binding again after forget()', async () => {
    await retained.record({ ...binding, retainSeconds: 0 });
    await retained.forget(binding);
    await expect(sweep(false)).resolves.toEqual([]);
  });
});

describe('RetainedBindings.list()', () => {
  const list = (isThere = false, namespace = 'shop') => retained.list(namespace, () => isThere, world.secrets);

  test('lists the latest versions of a deleted binding, with the time at which a sweep destroys them', async () => {
    await retained.record(binding);
    await world.write(await world.make());
    await world.write(await world.make({ ver: 2 }));
    const destroyAtSeconds = world.clock.nowSeconds() + 7 * day;
    const expected = [
      { name: 'orders-db', destroyAtSeconds, secrets: [{ name: 'db', version: 2, isKeyHeldByService: true }] },
    ];
    await expect(list()).resolves.toEqual(expected);
    world.clock.advance(7 * day - 1);
    await expect(list()).resolves.toEqual(expected);
    await expect(sweep(false)).resolves.toEqual([]);
    world.clock.advance(1);
    await expect(sweep(false)).resolves.toEqual(['shop/orders-db']);
  });

  test('lists nothing for an existing binding, another namespace, or a binding without stored values', async () => {
    await retained.record(binding);
    await world.write(await world.make());
    await expect(list(true)).resolves.toEqual([]);
    await expect(list(false, 'sho')).resolves.toEqual([]);
    await world.secrets.purge('k8s/shop/orders-db');
    await expect(list()).resolves.toEqual([]);
  });

  test('does not start the retention period of a binding that is recreated during the listing', async () => {
    await retained.record(binding);
    let checks = 0;
    await retained.list('shop', () => (checks += 1) > 1, world.secrets);
    world.clock.advance(30 * day);
    await expect(sweep(false)).resolves.toEqual([]);
  });
});

describe('a purge', () => {
  test('destroys every version, and retains the version records as proof', async () => {
    await world.write(await world.make());
    await world.write(await world.make({ ver: 2 }));
    await world.secrets.purge('k8s/shop/orders-db');
    await world.secrets.purge('k8s/shop/orders-db');
    await expect(world.secrets.observe(secretPath)).resolves.toMatchObject({ ver: 2, state: 'DESTROYED' });
    for (const ver of [1, 2]) {
      await expect(world.contentFor(readerPod, ver)).rejects.toMatchObject({ code: 'gone' });
      const key = world.barrier.getKey(getVersionEnvelopePath(secretPath, ver));
      expect((await world.store.range({ key })).entries).toEqual([]);
    }
    await world.write(await world.make({ ver: 3, content: 'new' }));
    await expect(world.contentFor(readerPod)).resolves.toBe('new');
  });

  test('destroys nothing of another binding', async () => {
    await world.write(await world.make());
    await world.secrets.purge('k8s/shop/orders');
    await expect(world.contentFor(readerPod)).resolves.toBe('content');
  });

  test('revokes an unopened one-time secret', async () => {
    world.bindings.put(liveBinding({ secrets: [{ name: 'db', opens: 'Once' }] }));
    const made = await world.makeOnce();
    await world.storeOnce(made);
    await world.wraps.purge(secretPath);
    await expect(world.openOnce(readerPod, made.id, randomIdentifier())).rejects.toMatchObject({ code: 'gone' });
    await expect(world.wraps.observe(secretPath)).resolves.toMatchObject({ state: 'REVOKED' });
    await expect(world.wraps.purge('k8s/shop/orders-db/none')).resolves.toBeUndefined();
  });
});
