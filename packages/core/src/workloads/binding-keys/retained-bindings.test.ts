import { beforeEach, describe, expect, test } from '@jest/globals';
import { randomIdentifier } from '@letterlock/crypto';
import { liveBinding } from '../../policy/testing/fake-bindings.ts';
import { getVersionEnvelopePath } from '../../secrets/secret-record.ts';
import { DeletionNotes } from './deletion-notes.ts';
import { RetainedBindings, type RetainedBinding } from './retained-bindings.ts';
import { BindingWorld, createPodParty, readerPod, secretPath } from '../testing/binding-world.ts';

const hour = 3600;
const binding: RetainedBinding = { namespace: 'shop', name: 'orders-db', retainSeconds: hour, once: [] };
const purgedAtOnce = { ...binding, retainSeconds: 0 };
let world: BindingWorld;
let retained: RetainedBindings;
let notes: DeletionNotes;
let purged: RetainedBinding[];
let missing: string[];
beforeEach(async () => {
  world = new BindingWorld();
  await world.store.transact({ compare: [], then: [{ do: 'put', key: 'sys/seal', value: new Uint8Array(1) }] });
  retained = new RetainedBindings(world);
  notes = new DeletionNotes(world.store, 'this cluster');
  purged = [];
  missing = [];
});

async function sweep(isThere: boolean): Promise<readonly string[]> {
  return retained.sweep({
    exists: () => isThere,
    deletions: await notes.read(),
    missing: (_, name) => void missing.push(name),
    async purge(each) {
      purged.push(each);
      await world.keys.destroy(each.namespace, each.name);
      await world.secrets.purge(`k8s/${each.namespace}/${each.name}`);
    },
  });
}

/** Lets time pass while the binding is absent and sweeps run. Returns the bindings that those sweeps purged. */
async function runFor(seconds: number): Promise<readonly string[]> {
  const found: string[] = [];
  for (let left = seconds; left > 0; left -= 300) {
    world.clock.advance(Math.min(left, 300));
    found.push(...(await sweep(false)));
  }
  return found;
}

async function recordAndDelete(deleted: RetainedBinding): Promise<void> {
  await retained.record(deleted);
  await notes.put(`${deleted.namespace}/${deleted.name}`, deleted);
}

const list = async (isThere = false, namespace = 'shop') =>
  retained.list(namespace, () => isThere, await notes.read(), world.secrets);

describe('RetainedBindings', () => {
  test('purges a binding once, after it has been deleted for its retention period', async () => {
    await recordAndDelete(binding);
    await expect(sweep(false)).resolves.toEqual([]);
    await expect(runFor(hour - 1)).resolves.toEqual([]);
    await expect(runFor(1)).resolves.toEqual(['shop/orders-db']);
    expect(purged).toEqual([binding]);
    await expect(sweep(false)).resolves.toEqual([]);
  });

  test('starts the retention period when a sweep first finds the deletion', async () => {
    await recordAndDelete(binding);
    world.clock.advance(30 * hour);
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
    await recordAndDelete(binding);
    await sweep(false);
    world.clock.step(30 * hour);
    world.clock.certain = undefined;
    await recordAndDelete({ ...purgedAtOnce, name: 'other' });
    await expect(sweep(false)).resolves.toEqual([]);
    world.clock.step(-30 * hour);
    world.clock.certain = 'now';
    await expect(sweep(false)).resolves.toEqual(['shop/other']);
  });

  test('never purges an existing binding, and discards its deletion note', async () => {
    await recordAndDelete(purgedAtOnce);
    await expect(sweep(true)).resolves.toEqual([]);
    await expect(sweep(false)).resolves.toEqual([]);
  });

  test('restarts the retention period for a binding that was recreated', async () => {
    await recordAndDelete(binding);
    await sweep(false);
    await runFor(hour - 600);
    await recordAndDelete(binding);
    await sweep(false);
    await expect(runFor(hour - 600)).resolves.toEqual([]);
    await expect(runFor(600)).resolves.toEqual(['shop/orders-db']);
  });

  test('purges a binding without retention that was deleted while the service was sealed', async () => {
    await recordAndDelete({ ...purgedAtOnce, once: ['token'] });
    retained = new RetainedBindings(world);
    await expect(sweep(false)).resolves.toEqual(['shop/orders-db']);
    expect(purged).toEqual([{ ...purgedAtOnce, once: ['token'] }]);
  });

  test.each([
    { recorded: hour, deleted: 0, expected: ['shop/orders-db'] },
    { recorded: 0, deleted: hour, expected: [] },
    { recorded: 0, deleted: undefined, expected: ['shop/orders-db'] },
  ])('prefers the period at deletion ($deleted s) to the recorded one ($recorded s)', async (row) => {
    await retained.record({ ...binding, retainSeconds: row.recorded });
    await notes.put('shop/orders-db', { retainSeconds: row.deleted });
    await expect(runFor(600)).resolves.toEqual(row.expected);
  });

  test('retries a failed purge in the next sweep', async () => {
    await recordAndDelete(purgedAtOnce);
    const purge = async (): Promise<never> => Promise.reject(new Error('store'));
    const deletions = await notes.read();
    await expect(retained.sweep({ exists: () => false, deletions, purge })).rejects.toThrow('store');
    await expect(sweep(false)).resolves.toEqual(['shop/orders-db']);
  });

  test("uses a binding's latest settings, and writes nothing if they are unchanged", async () => {
    await retained.record(binding);
    await retained.record({ ...binding, retainSeconds: 60 });
    const { revision } = await world.store.range({ prefix: '', limit: 1 });
    await retained.record({ ...binding, retainSeconds: 60 });
    expect((await world.store.range({ prefix: '', limit: 1 })).revision).toBe(revision);
    await notes.put('shop/orders-db', { retainSeconds: undefined });
    await sweep(false);
    await expect(runFor(60)).resolves.toHaveLength(1);
  });

  test('does not purge a binding again after forget()', async () => {
    await recordAndDelete(purgedAtOnce);
    await retained.forget(binding);
    await expect(sweep(false)).resolves.toEqual([]);
  });
});

describe('a restored store', () => {
  test.each([
    { policy: 'Purge', restored: purgedAtOnce },
    { policy: 'Retain', restored: binding },
  ])('retains and lists the values of a $policy binding until it is applied again', async ({ restored }) => {
    await retained.record(restored);
    await world.write(await world.make());
    await expect(runFor(2 * hour)).resolves.toEqual([]);
    expect(missing).toContain('orders-db');
    await expect(list()).resolves.toMatchObject([{ name: 'orders-db', destroyAtSeconds: undefined }]);
    world.bindings.put(liveBinding({ uid: 'a-new-uid', serviceAccountNames: ['orders', 'added'] }));
    await retained.record(restored);
    await expect(world.contentFor(readerPod)).resolves.toBe('content');
    // The recreated binding adds a ServiceAccount, but does not share earlier values with it.
    await expect(world.contentFor(createPodParty({ sa: 'added' }))).rejects.toMatchObject({
      reason: 'not_a_recipient',
    });
  });

  test('resumes a retention period where it was when the backup was taken', async () => {
    await recordAndDelete(binding);
    await world.write(await world.make());
    await sweep(false);
    await runFor(hour - 600);
    world.clock.advance(1000 * hour);
    await expect(list()).resolves.toMatchObject([{ destroyAtSeconds: world.clock.nowSeconds() + 600 }]);
    await expect(sweep(false)).resolves.toEqual([]);
    await expect(runFor(599)).resolves.toEqual([]);
    await expect(runFor(1)).resolves.toEqual(['shop/orders-db']);
  });

  test('keeps the pause and the deletion note of bindings that an incomplete sweep skipped', async () => {
    for (const name of ['seen', 'skipped']) await recordAndDelete({ ...binding, name });
    await sweep(false);
    await recordAndDelete({ ...purgedAtOnce, name: 'noted' });
    world.clock.advance(1000 * hour);
    await retained.sweep({
      exists: (_, name) => name !== 'seen',
      hasSkipped: () => true,
      deletions: await notes.read(),
      purge: async () => {},
    });
    await expect(sweep(false)).resolves.toEqual(['shop/noted']);
  });

  test('ignores the deletion notes of another cluster, and unreadable notes', async () => {
    await recordAndDelete(purgedAtOnce);
    const [entry] = (await world.store.range({ prefix: 'sys/deleted/', limit: 1 })).entries;
    await world.store.transact({ compare: [], then: [{ do: 'put', key: entry!.key, value: new Uint8Array(1) }] });
    await new DeletionNotes(world.store, 'the lost cluster').put('shop/orders-db', purgedAtOnce);
    await expect(sweep(false)).resolves.toEqual([]);
    expect((await world.store.range({ prefix: 'sys/deleted/', limit: 1 })).entries).toEqual([]);
  });
});

describe('DeletionNotes', () => {
  test('writes nothing to a store that is not initialised', async () => {
    const { store } = new BindingWorld();
    await new DeletionNotes(store, 'this cluster').put('shop/orders-db', purgedAtOnce);
    expect((await store.range({ prefix: '', limit: 1 })).entries).toEqual([]);
  });

  test('does not clear a note that was written again after it was read', async () => {
    await notes.put('shop/orders-db', binding);
    const noted = await notes.read();
    await notes.put('shop/orders-db', purgedAtOnce);
    await noted.clear();
    expect((await notes.read()).find('shop', 'orders-db')).toEqual({ retainSeconds: 0 });
  });
});

describe('RetainedBindings.list()', () => {
  test('lists the latest versions of a deleted binding, with the time at which a sweep destroys them', async () => {
    await recordAndDelete(binding);
    await world.write(await world.make());
    await world.write(await world.make({ ver: 2 }));
    const destroyAtSeconds = world.clock.nowSeconds() + hour;
    const expected = [
      { name: 'orders-db', destroyAtSeconds, secrets: [{ name: 'db', version: 2, isKeyHeldByService: true }] },
    ];
    await expect(list()).resolves.toEqual(expected);
    await expect(runFor(hour - 1)).resolves.toEqual([]);
    await expect(list()).resolves.toEqual(expected);
    await expect(runFor(1)).resolves.toEqual(['shop/orders-db']);
  });

  test('lists nothing for an existing binding, another namespace, or a binding without stored values', async () => {
    await recordAndDelete(binding);
    await world.write(await world.make());
    await expect(list(true)).resolves.toEqual([]);
    await expect(list(false, 'sho')).resolves.toEqual([]);
    await world.secrets.purge('k8s/shop/orders-db');
    await expect(list()).resolves.toEqual([]);
  });

  test('does not start the retention period of a binding that is recreated during the listing', async () => {
    await recordAndDelete(binding);
    let checks = 0;
    await retained.list('shop', () => (checks += 1) > 1, await notes.read(), world.secrets);
    await notes.withdraw('shop/orders-db');
    await expect(runFor(2 * hour)).resolves.toEqual([]);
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
