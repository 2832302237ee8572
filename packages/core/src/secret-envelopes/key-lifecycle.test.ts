/** Shows what happens to SecretEnvelopes when the envelope key is rotated, retired, restored or lost. @module */
import { beforeEach, describe, expect, test } from '@jest/globals';
import { decryptJwe, randomIdentifier, hash43 } from '@letterlock/crypto';
import { typ } from '@letterlock/protocol';
import { permit } from '../policy/index.ts';
import { prove } from '../proof/proven.ts';
import { iterateEntries, MemoryStore } from '../store/index.ts';
import { callerFor, createWrapParty } from '../wraps/testing/wrap-world.ts';
import { EnvelopeWorld, forKeeper, keeper } from './testing/envelope-world.ts';

const admin = createWrapParty();
const proven = prove(callerFor(admin, { isAdmin: true, factor: 'admin' }), {});
const policy = { grants: [], nowSeconds: 0 };
let world: EnvelopeWorld;
beforeEach(() => {
  world = new EnvelopeWorld();
});

const createOperation = () => ({ oh: hash43(randomIdentifier()), exp: world.clock.nowSeconds(), signers: [admin.id] });

function rotate(): Promise<void> {
  const permitted = permit<'envelope_key.rotate'>({ act: 'envelope_key.rotate' }, proven, policy);
  return world.envelopeKeys.rotate(permitted, createOperation());
}

async function retireOlder(): Promise<void> {
  const permitted = permit<'envelope_key.retire'>({ act: 'envelope_key.retire' }, proven, policy);
  const keyIds = (await world.envelopeKeys.describe()).older.map(({ kid }) => kid);
  await world.envelopeKeys.retire(permitted, keyIds, createOperation());
}

/** Copies the store, and returns a service that runs on the copy. */
async function takeBackup(): Promise<EnvelopeWorld> {
  const through = new MemoryStore();
  for await (const { key, value } of iterateEntries(world.store, ''))
    await through.transact({ compare: [], then: [{ do: 'put', key, value }] });
  return new EnvelopeWorld({ of: world, through });
}

describe('after a rotation of the envelope key', () => {
  test('an envelope for the older generation is still stored', async () => {
    const spec = await world.sign();
    await rotate();
    expect(await world.apply(spec)).toMatchObject({ state: 'stored' });
  });

  test('retiring leaves a stored envelope and its value alone, and refuses one that was not stored', async () => {
    const [stored, late] = [await world.sign(), await world.sign({ values: { password: 'late' } })];
    await world.apply(stored);
    await rotate();
    await retireOlder();
    expect(await world.apply(stored)).toMatchObject({ state: 'stored', isNew: false });
    expect(await world.apply(late)).toMatchObject({ state: 'refused', reason: 'UnknownKey' });
    expect(await world.readPassword()).toBe('first');
  });
});

describe('a backup', () => {
  test('opens an envelope that was created later, but not one that was created after a rotation', async () => {
    const { thumbprint } = await world.envelopeKeys.ensureCurrent();
    const key = (await (await takeBackup()).envelopeKeys.findOpeningKey(thumbprint))!;
    const open = async () => decryptJwe((await world.sign()).slots[0]!, { typ: typ.slot, key });
    await expect(open()).resolves.toBeDefined();
    await rotate();
    await expect(open()).rejects.toBeDefined();
  });

  test('stores, once restored, the envelope that was applied after it was taken', async () => {
    await world.apply(await world.sign());
    const restored = await takeBackup();
    const second = await world.sign({ values: { password: 'second' } });
    await world.apply(second);
    expect(await restored.apply(second)).toMatchObject({ state: 'stored', version: 2, isNew: true });
    expect(await restored.readPassword()).toBe('second');
  });

  test('does not know, once restored, that an envelope was replaced after it was taken', async () => {
    const reverted = await world.sign();
    const restored = await takeBackup();
    await world.apply(reverted);
    await world.apply(await world.sign());
    expect(await world.apply(reverted)).toMatchObject({ reason: 'Replayed' });
    expect(await restored.apply(reverted)).toMatchObject({ state: 'stored' });
  });

  test('refuses, once restored, an envelope for a generation that is newer than the backup', async () => {
    await world.envelopeKeys.ensureCurrent();
    const restored = await takeBackup();
    await rotate();
    expect(await restored.apply(await world.sign())).toMatchObject({ state: 'refused', reason: 'UnknownKey' });
  });
});

describe('a transient service that has restarted with an empty store', () => {
  const restart = () => new EnvelopeWorld({ of: world, through: new MemoryStore() });

  test('refuses the envelopes for its earlier key', async () => {
    const spec = await world.sign();
    await world.apply(spec);
    expect(await restart().apply(spec)).toMatchObject({ state: 'refused', reason: 'UnknownKey' });
  });

  test('stores a keeper’s envelope again once the keeper has registered', async () => {
    world.bind(forKeeper);
    const spec = await world.sign({ holders: [keeper] });
    await world.apply(spec);
    const restarted = restart();
    restarted.keysets.clear();
    expect(await restarted.apply(spec)).toMatchObject({ state: 'waiting', reason: 'RecipientNotRegistered' });
    restarted.keysets.set(keeper.id, keeper.keyset);
    expect(await restarted.apply(spec)).toMatchObject({ state: 'stored', isNew: true });
  });
});
