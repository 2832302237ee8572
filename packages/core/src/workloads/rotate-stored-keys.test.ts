/** Tests the rotation of the stored keys with several replicas, and with a crash at every store call. @module */
import { describe, expect, test } from '@jest/globals';
import { limits } from '@letterlock/protocol';
import { AuditTrail } from '../audit/index.ts';
import { WorkloadAuthorities } from '../ca/index.ts';
import { EnvelopeWorld } from '../secret-envelopes/testing/envelope-world.ts';
import type { Store } from '../store/index.ts';
import { CrashingStore, killed } from '../store/testing/crashing-store.ts';
import { getGenerationKey } from './binding-keys/binding-key-record.ts';
import { BindingKeys } from './binding-keys/binding-keys.ts';
import { RetainedBindings } from './binding-keys/retained-bindings.ts';
import { EnvelopeKeys } from './envelope-key/envelope-keys.ts';
import { rotateStoredKeys } from './rotate-stored-keys.ts';
import { instanceKey, trustDomain } from './testing/binding-world.ts';

const names = ['orders-db', 'cache'];
let replicas = 0;

/** Creates the components of a new replica, whose caches are empty. */
function startReplica({ barrier, clock }: EnvelopeWorld, store: Store) {
  replicas += 1;
  const audit = new AuditTrail({ replica: `${String(replicas).padStart(10, '0')}A`, barrier, clock });
  const common = { store, barrier, clock, audit, instanceKey, trustDomain };
  const [bindingKeys, envelopeKeys] = [new BindingKeys(common), new EnvelopeKeys(common)];
  return { ...common, bindingKeys, envelopeKeys, retained: new RetainedBindings(common) };
}

/** Creates two bindings with a key each, one without a key, and the envelope key. */
async function createWorld(): Promise<EnvelopeWorld> {
  const world = new EnvelopeWorld();
  const { retained } = startReplica(world, world.store);
  for (const name of [...names, 'for-keepers'])
    await retained.record({ namespace: 'shop', name, retainSeconds: 60, once: [] });
  for (const name of names) await world.keys.ensure('shop', name);
  await world.envelopeKeys.ensureCurrent();
  return world;
}

/** Returns the newest generation of each binding's key, and then of the envelope key. */
async function readGenerations({ keys, envelopeKeys }: EnvelopeWorld): Promise<readonly (number | undefined)[]> {
  const found = await Promise.all([...names, 'for-keepers'].map((name) => keys.findCurrentKey('shop', name)));
  return [...found.map((key) => key?.generation), (await envelopeKeys.describe()).older.length + 1];
}

const rotate = (world: EnvelopeWorld, gen: number) => rotateStoredKeys(startReplica(world, world.store), gen);

describe('rotateStoredKeys()', () => {
  test('rotates each key once for each change, although three replicas run at once and again later', async () => {
    const world = await createWorld();
    await Promise.all([rotate(world, 2), rotate(world, 2), rotate(world, 2)]);
    await rotate(world, 2);
    expect(await readGenerations(world)).toEqual([2, 2, undefined, 2]);
    await rotate(world, 3);
    await rotate(world, 2);
    expect(await readGenerations(world)).toEqual([3, 3, undefined, 3]);
  });

  test.each(['before', 'after'] as const)(
    'is finished by another replica after a crash %s any store call',
    async (when) => {
      let call = 0;
      for (let isKilled = true; isKilled; call += 1) {
        const world = await createWorld();
        const authorities = await WorkloadAuthorities.open(startReplica(world, world.store));
        const store = new CrashingStore(world.store, { call, when });
        isKilled = (await store.run(() => rotateStoredKeys(startReplica(world, store), 2))) === killed;
        await rotate(world, 2);
        expect(await readGenerations(world)).toEqual([2, 2, undefined, 2]);
        expect(await authorities.advance()).toBe('publish');
      }
      expect(call).toBeGreaterThan(10);
    },
  );

  test('interrupts neither stored values, nor a write in progress, nor an envelope for the old key', async () => {
    const world = await createWorld();
    await world.apply(await world.sign());
    const [envelope, direct] = [await world.sign({ values: { password: 'second' } }), await world.make({ ver: 3 })];
    await rotate(world, 2);
    expect(await world.readPassword()).toBe('first');
    await world.apply(envelope);
    expect(await world.readPassword()).toBe('second');
    await world.write(direct);
    expect(await world.latestVersion()).toBe(3);
  });

  test.each(names)('rotates the other keys and names the binding %s if its key is corrupt', async (name) => {
    const world = await createWorld();
    const key = getGenerationKey(world.barrier, `shop/${name}`, 1);
    await world.store.transact({ compare: [], then: [{ do: 'put', key, value: new Uint8Array(64) }] });
    await expect(rotate(world, 2)).rejects.toMatchObject({ detail: expect.stringContaining(`shop/${name}`) });
    const other = names.find((each) => each !== name)!;
    expect((await world.keys.findCurrentKey('shop', other))?.generation).toBe(2);
    expect((await world.envelopeKeys.describe()).older).toHaveLength(1);
  });

  test('rotates the other keys and reports the cause if the envelope key has too many generations', async () => {
    const world = await createWorld();
    for (let n = 2; n <= limits.envelopeKeyGenerations; n += 1) await world.envelopeKeys.rotateIfOlder(n);
    await expect(rotate(world, 2)).rejects.toMatchObject({ reason: 'envelope_key_limit' });
    expect(await readGenerations(world)).toEqual([2, 2, undefined, limits.envelopeKeyGenerations]);
  });
});
