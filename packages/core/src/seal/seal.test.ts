import { describe, expect, test } from '@jest/globals';
import { importVerifyingKey, shareAcknowledgement, verifyState } from '@letterlock/crypto';
import { encodeUtf8 } from '@letterlock/protocol';
import { OperationLedger } from '../store/operation-ledger.ts';
import { delayOnce } from './testing/delay-once.ts';
import { FaultyStore } from '../store/testing/faulty-store.ts';
import { MemoryStore } from '../store/memory-store.ts';
import { readRecord } from '../store/sealed-record.ts';
import { epochRecord } from './records/system-records.ts';
import { createTestAdmin, SealWorld } from './testing/seal-world.ts';

const sealed = expect.objectContaining({ code: 'sealed' });

async function storedEpoch(world: SealWorld): Promise<number> {
  const { value } = await readRecord(world.store, world.installation.unsealed!.barrier, 'sys/epoch', epochRecord);
  return value!.epoch;
}

describe('seal()', () => {
  test('increments the epoch and writes its audit record in one transaction', async () => {
    const world = await SealWorld.unsealed();
    expect(await storedEpoch(world)).toBe(0);
    expect(await world.seal(world.admin(1))).toEqual({ epoch: 1 });
    const { revision, entries } = await world.store.range({ prefix: '', limit: 100 });
    const written = entries.filter(({ modRevision }) => modRevision === revision);
    // The entries are the epoch, the marker for unsealers, the applied operation and the audit record.
    expect(written).toHaveLength(4);
    await world.unseal();
    expect(await storedEpoch(world)).toBe(1);
    const who = world.admin(1).certificate.id;
    expect((await world.auditRecords())[1]).toMatchObject({
      seq: 2,
      act: 'seal',
      who,
      factor: 'admin',
      listener: 'direct',
      cb: 'none',
      obj: 'sys/seal',
      outcome: 'ok',
      reason: 'ok',
      req: 'request-1',
    });
    expect(await world.seal()).toEqual({ epoch: 2 });
  });

  test('disables every barrier that was handed out, even after the next unseal', async () => {
    const world = await SealWorld.unsealed();
    const { barrier, audit } = world.installation.unsealed!;
    const record = barrier.encrypt('wrap/env/x', encodeUtf8('content'));
    const [facts] = await world.auditRecords();
    await world.seal();
    const useAll = [
      () => barrier.getKey('wrap/env/x'),
      () => barrier.encrypt('wrap/env/x', encodeUtf8('content')),
      () => barrier.decrypt('wrap/env/x', record),
    ];
    for (const use of useAll) expect(use).toThrow(sealed);
    expect(() => audit.prepare(facts!)).toThrow(sealed);
    expect(() => world.installation.stateStatement('A'.repeat(43))).toThrow(sealed);
    expect(world.installation.unsealed).toBeUndefined();
    await world.unseal();
    for (const use of useAll) expect(use).toThrow(sealed);
    expect(Buffer.from(world.installation.unsealed!.barrier.decrypt('wrap/env/x', record)).toString()).toBe('content');
  });

  test('does not reset the audit sequence numbers', async () => {
    const world = await SealWorld.unsealed();
    await world.seal();
    await world.unseal();
    expect((await world.auditRecords()).map(({ seq, act }) => `${seq} ${act}`)).toEqual([
      '1 init',
      '2 seal',
      '3 unseal.share',
      '4 unseal',
    ]);
  });

  test('closes the session after the keys are erased', async () => {
    const seen: string[] = [];
    const world: SealWorld = await SealWorld.unsealed({
      openSession: ({ barrier }) => ({
        [Symbol.dispose]: () => {
          seen.push(world.installation.state);
          expect(() => barrier.getKey('a')).toThrow(sealed);
        },
      }),
    });
    await world.seal();
    expect(seen).toEqual(['sealed']);
  });

  test('refuses while sealed', async () => {
    const world = await SealWorld.unsealed();
    const { permitted, operation } = await world.permitted('seal', {});
    await world.seal();
    await expect(world.installation.seal(permitted, operation)).rejects.toMatchObject({ code: 'sealed' });
  });

  test('refuses an operation a second time, with an audit record, and stays unsealed', async () => {
    const world = await SealWorld.unsealed();
    const { permitted, operation } = await world.permitted('seal', {});
    await world.installation.seal(permitted, operation);
    await world.unseal();
    await expect(world.installation.seal(permitted, operation)).rejects.toMatchObject({
      code: 'conflict',
      reason: 'operation_applied',
    });
    expect(world.installation.state).toBe('unsealed');
    expect((await world.auditRecords()).at(-1)).toMatchObject({
      act: 'seal',
      outcome: 'refused',
      reason: 'operation_applied',
    });
    expect(await storedEpoch(world)).toBe(1);
  });

  test('records the operation in the ledger, which sweeps it after it expires', async () => {
    const world = await SealWorld.unsealed();
    const { permitted, operation } = await world.permitted('seal', {});
    await world.installation.seal(permitted, operation);
    await world.unseal();
    const { barrier } = world.installation.unsealed!;
    const ledger = new OperationLedger({ store: world.store, barrier, clock: world.clock });
    expect(await world.store.transact(ledger.claim(operation, { compare: [], then: [] }))).toMatchObject({
      succeeded: false,
    });
    expect(await ledger.sweep({ limit: 10 })).toEqual({ deleted: 0, damaged: 0 });
    world.clock.advance(86_400);
    expect(await ledger.sweep({ limit: 10 })).toEqual({ deleted: 1, damaged: 0 });
  });

  test('refuses one of two concurrent seals as sealed', async () => {
    const world = await SealWorld.unsealed();
    const [one, other] = [
      await world.permitted('seal', {}, world.admin(0)),
      await world.permitted('seal', {}, world.admin(1)),
    ];
    const results = await Promise.allSettled(
      [one, other].map(({ permitted, operation }) => world.installation.seal(permitted, operation)),
    );
    expect(world.ended).toBe(1);
    expect(results.map(({ status }) => status).toSorted()).toEqual(['fulfilled', 'rejected']);
    expect(results.find(({ status }) => status === 'rejected')).toMatchObject({ reason: { code: 'sealed' } });
    await world.unseal();
    expect(await storedEpoch(world)).toBe(1);
    expect((await world.auditRecords()).filter(({ act }) => act === 'seal')).toHaveLength(1);
  });

  test('counts both seals if two replicas seal concurrently', async () => {
    const world = await SealWorld.unsealed();
    const other = await world.restarted();
    await other.unseal();
    expect([await world.seal(), await other.seal()]).toEqual([{ epoch: 1 }, { epoch: 2 }]);
    const delayed = new FaultyStore(world.store);
    const third = await world.restarted({ store: delayed });
    await third.unseal();
    const fourth = await world.restarted();
    await fourth.unseal();
    const reached = delayOnce(delayed, ({ transaction }) => transaction !== undefined);
    const pending = third.seal();
    await reached;
    expect(await fourth.seal()).toEqual({ epoch: 3 });
    delayed.release();
    expect(await pending).toEqual({ epoch: 4 });
  });

  describe('when the store does not respond', () => {
    const calls = [0, 1];
    const cases = (['lost', 'answer_lost', 'late'] as const).flatMap((fault) => calls.map((at) => ({ fault, at })));
    // A read has no late effect, and losing its response is the same as losing the request.
    test.each(cases.filter(({ fault, at }) => at === 1 || fault === 'lost'))(
      '$fault at call $at still erases the keys, and the next unseal records the seal',
      async ({ fault, at }) => {
        const store = new FaultyStore(new MemoryStore());
        const world = await SealWorld.unsealed({ store });
        const { barrier } = world.installation.unsealed!;
        const before = store.calls;
        store.choose = ({ index }) => (index === before + at ? fault : 'none');
        await expect(world.seal()).rejects.toMatchObject({ code: 'unavailable' });
        expect(world.installation.state).toBe('sealed');
        expect(world.ended).toBe(1);
        expect(() => barrier.getKey('a')).toThrow(sealed);
        await store.deliverLate();
        await world.unseal();
        const { barrier: next } = world.installation.unsealed!;
        await world.installation.audit.resolve(store, { limit: 10 });
        expect(next.getKey('a')).not.toBe('');
        expect(await world.auditRecords()).toContainEqual(
          expect.objectContaining({ act: 'seal', outcome: 'ok', reason: 'sealed_without_record' }),
        );
      },
    );

    test('succeeds if the transaction was stored although the response reported a failure', async () => {
      const store = new FaultyStore(new MemoryStore());
      const world = await SealWorld.unsealed({ store });
      store.choose = ({ transaction }) => (transaction === undefined ? 'none' : 'sent_twice');
      expect(await world.seal()).toEqual({ epoch: 1 });
      expect(world.installation.state).toBe('sealed');
    });
  });

  test('erases the keys even if the epoch record is damaged', async () => {
    const world = await SealWorld.unsealed();
    await world.store.transact({ compare: [], then: [{ do: 'put', key: 'sys/epoch', value: encodeUtf8('x') }] });
    await expect(world.seal()).rejects.toMatchObject({ code: 'internal', reason: 'storage_integrity' });
    expect(world.installation.state).toBe('sealed');
  });
});

describe('stateStatement()', () => {
  const tls = 'A'.repeat(43);

  test('is signed by the instance key, names the TLS key, and is valid for five minutes', async () => {
    const world = await SealWorld.unsealed();
    const key = importVerifyingKey(world.installation.configuration!.sik);
    const iat = world.clock.nowSeconds();
    expect(verifyState(world.installation.stateStatement(tls), key, { tls })).toEqual({
      exp: iat + 300,
      iat,
      inst: world.installation.unsealed!.inst,
      td: 'test.example',
      tls,
    });
  });

  test('is cached for a minute, for one TLS key', async () => {
    const world = await SealWorld.unsealed();
    const first = world.installation.stateStatement(tls);
    world.clock.advance(59);
    expect(world.installation.stateStatement(tls)).toBe(first);
    world.clock.advance(1);
    const second = world.installation.stateStatement(tls);
    expect(second).not.toBe(first);
    expect(world.installation.stateStatement('B'.repeat(42) + 'A')).not.toBe(second);
  });

  test('throws uninitialised before initialisation', async () => {
    const world = new SealWorld();
    await world.installation.load();
    expect(() => world.installation.stateStatement(tls)).toThrow(expect.objectContaining({ code: 'uninitialised' }));
  });
});

describe('acknowledgeShare()', () => {
  test('counts each admin once', async () => {
    const world = await SealWorld.unsealed();
    expect(await world.acknowledge(world.admin(0))).toEqual({ have: 1, n: 3 });
    expect(await world.acknowledge(world.admin(0))).toEqual({ have: 1, n: 3 });
    expect(await world.acknowledge(world.admin(2))).toEqual({ have: 2, n: 3 });
    expect((await world.auditRecords()).at(-1)).toMatchObject({
      act: 'share.ack',
      who: world.admin(2).certificate.id,
      factor: 'admin',
      outcome: 'ok',
    });
  });

  test('refuses a wrong acknowledgement, with an audit record', async () => {
    const world = await SealWorld.unsealed();
    await expect(world.acknowledge(world.admin(), 'A'.repeat(43))).rejects.toMatchObject({
      code: 'conflict',
      reason: 'share_acknowledgement',
    });
    expect((await world.auditRecords()).at(-1)).toMatchObject({
      act: 'share.ack',
      outcome: 'refused',
      reason: 'share_acknowledgement',
    });
    expect((await world.store.range({ prefix: 'sys/ack/', limit: 1 })).entries).toEqual([]);
  });

  test('returns the same result for a repeated operation, without another audit record', async () => {
    const world = await SealWorld.unsealed();
    const ack = shareAcknowledgement(await world.decryptShare(world.admin()), world.installation.configuration!.inst);
    const { permitted, operation } = await world.permitted('share.ack', { ack });
    const first = await world.installation.acknowledgeShare(permitted, ack, operation);
    const before = await world.auditRecords();
    expect(await world.installation.acknowledgeShare(permitted, ack, operation)).toEqual(first);
    expect(await world.auditRecords()).toEqual(before);
  });

  test('refuses an operation that was already applied for another admin', async () => {
    const world = await SealWorld.unsealed();
    const ack = shareAcknowledgement(await world.decryptShare(world.admin()), world.installation.configuration!.inst);
    const { permitted, operation } = await world.permitted('share.ack', { ack });
    await world.installation.acknowledgeShare(permitted, ack, operation);
    const other = { ...operation, signers: ['A'.repeat(43)] };
    await expect(world.installation.acknowledgeShare(permitted, ack, other)).rejects.toMatchObject({
      code: 'conflict',
      reason: 'operation_applied',
    });
  });

  test('refuses an admin without a share', async () => {
    const world = await SealWorld.unsealed();
    const other = await SealWorld.unsealed({ admins: [createTestAdmin('x'), createTestAdmin('y')] });
    const { permitted, operation } = await other.permitted('share.ack', { ack: 'A'.repeat(43) });
    await expect(world.installation.acknowledgeShare(permitted, 'A'.repeat(43), operation)).rejects.toMatchObject({
      code: 'denied',
      reason: 'init_cert',
    });
  });

  test('refuses while sealed', async () => {
    const world = await SealWorld.unsealed();
    const { permitted, operation } = await world.permitted('share.ack', { ack: 'A'.repeat(43) });
    await world.seal();
    await expect(world.installation.acknowledgeShare(permitted, 'A'.repeat(43), operation)).rejects.toMatchObject({
      code: 'sealed',
    });
  });

  test('reports a lost store response as unavailable, not as a refusal', async () => {
    const store = new FaultyStore(new MemoryStore());
    const world = await SealWorld.unsealed({ store });
    store.choose = ({ transaction }) => (transaction === undefined ? 'none' : 'answer_lost');
    await expect(world.acknowledge()).rejects.toMatchObject({ code: 'unavailable' });
    expect(world.refused).toEqual([]);
    store.choose = () => 'none';
    expect(await world.acknowledge(world.admin(1))).toEqual({ have: 2, n: 3 });
  });
});
