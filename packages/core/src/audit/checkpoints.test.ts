/**
 * Tests the checkpoint chain with several replicas, and with a store that loses responses.
 * @module
 */
import { beforeEach, describe, expect, test } from '@jest/globals';
import {
  AuditVerifier,
  checkpointHash,
  generateSigningKey,
  getVerifyingKey,
  verifyCheckpoint,
  type SigningKey,
} from '@letterlock/crypto';
import { canonicalBytes, type CheckpointClaims } from '@letterlock/protocol';
import { MemoryStore } from '../store/memory-store.ts';
import type { Store, Transaction } from '../store/store.ts';
import { FakeBarrier } from '../store/testing/fake-barrier.ts';
import { faults, FaultyStore } from '../store/testing/faulty-store.ts';
import { FixedClock } from '../store/testing/fixed-clock.ts';
import { AuditTrail } from './audit-trail.ts';
import { minRetentionSeconds } from './checkpoint-chain.ts';
import { checkpointPaths } from './checkpoint-paths.ts';
import { Checkpoints } from './checkpoints.ts';
import { readReplica, replicaKey } from './replica-register.ts';
import { FakeSink } from './testing/fake-sink.ts';
import { openFacts } from './testing/open-facts.ts';

const rolledBack = expect.objectContaining({ code: 'internal', reason: 'checkpoint_rolled_back' });
const unavailable = expect.objectContaining({ code: 'unavailable' });
const clock = new FixedClock();
const barrier = new FakeBarrier();
const key: SigningKey = generateSigningKey('P-256');

/** A simulated replica with its own sink. */
class Replica {
  readonly trail: AuditTrail;
  readonly checkpoints: Checkpoints;
  readonly sink = new FakeSink();
  readonly lines = this.sink.lines;
  readonly store: Store;
  rollbacks = 0;

  constructor(store: Store, replica = 'AAAAAAAAAAA') {
    this.store = store;
    this.trail = new AuditTrail({ replica, barrier, clock });
    const { sink } = this;
    this.trail.settled.onRecord(({ seq, bytes }) =>
      sink.take({ place: { seq }, text: new TextDecoder().decode(bytes) }),
    );
    this.checkpoints = new Checkpoints({
      store,
      trail: this.trail,
      clock,
      sink,
      rolledBack: () => (this.rollbacks += 1),
    });
    this.checkpoints.use(key);
  }

  async act(count = 1): Promise<void> {
    // Register the replica, as the transaction of an unseal does.
    await memory.transact({ compare: [], then: this.trail.registration });
    this.trail.registered();
    for (let index = 0; index < count; index += 1) await this.trail.record(this.store, openFacts);
  }
}

let memory: MemoryStore;
let store: FaultyStore;
let replica: Replica;

beforeEach(() => {
  memory = new MemoryStore();
  store = new FaultyStore(memory);
  replica = new Replica(store);
});

async function stored(n: number | 'head'): Promise<string | undefined> {
  const path = n === 'head' ? checkpointPaths.head : checkpointPaths.at(n);
  const [entry] = (await memory.range({ key: path })).entries;
  return entry === undefined ? undefined : new TextDecoder().decode(entry.value);
}

async function chain(): Promise<readonly CheckpointClaims[]> {
  const claims: CheckpointClaims[] = [];
  for (let n = 1; ; n += 1) {
    const jws = await stored(n);
    if (jws === undefined) return claims;
    claims.push(verifyCheckpoint(jws, getVerifyingKey(key)));
  }
}

/** Returns whether a transaction writes, which distinguishes storing a checkpoint from reading the head. */
function isWrite(transaction: Transaction | undefined): boolean {
  return transaction?.then.some((operation) => operation.do === 'put') === true;
}

function verify(...replicas: readonly Replica[]) {
  const verifier = new AuditVerifier(key.thumbprint);
  for (const [index, { lines }] of replicas.entries()) {
    for (const [at, { text }] of lines.entries()) verifier.add(text, { file: `${index}`, line: at + 1 });
  }
  return verifier.report();
}

describe('Checkpoints', () => {
  test('covers new records, links to the previous checkpoint, and writes nothing without new records', async () => {
    await replica.act(2);
    expect(await replica.checkpoints.write()).toBe(1);
    expect(await replica.checkpoints.write()).toBeUndefined();
    await replica.act();
    expect(await replica.checkpoints.write()).toBe(2);
    expect(await chain()).toEqual([
      { au: [['AAAAAAAAAAA', 2, expect.any(String)]], n: 1, rev: 4, t: clock.nowSeconds() },
      {
        au: [['AAAAAAAAAAA', 3, expect.any(String)]],
        n: 2,
        prev: checkpointHash((await stored(1))!),
        rev: 6,
        t: clock.nowSeconds(),
      },
    ]);
    expect(await stored('head')).toBe(await stored(2));
    expect(replica.trail.settled.signedThrough).toBe(3);
  });

  test('sends records and checkpoints to the sink in order, and they pass verification', async () => {
    await replica.act(2);
    await replica.checkpoints.write();
    await replica.act();
    expect(replica.lines.map(({ place }) => place)).toEqual([{ seq: 1 }, { seq: 2 }, { checkpoint: 1 }, { seq: 3 }]);
    expect(verify(replica)).toMatchObject({ findings: [], records: 3, checkpoints: 1, uncovered: 1 });
  });

  test('builds one chain from several replicas, and sends all of it to every sink', async () => {
    const replicas = [replica, new Replica(memory, 'BBBBBBBBBBA'), new Replica(memory, 'CCCCCCCCCCA')];
    await Promise.all(replicas.map((each) => each.act(3)));
    await Promise.all(replicas.map((each) => each.checkpoints.write()));
    await Promise.all(replicas.map((each) => each.act()));
    await Promise.all(replicas.map((each) => each.checkpoints.write()));
    await Promise.all(replicas.map((each) => each.checkpoints.write()));
    expect(await chain()).toHaveLength(6);
    for (const { lines } of replicas) {
      expect(lines.flatMap(({ place }) => ('checkpoint' in place ? [place.checkpoint] : []))).toEqual([
        1, 2, 3, 4, 5, 6,
      ]);
    }
    expect(verify(...replicas)).toMatchObject({ findings: [], records: 12, checkpoints: 6, uncovered: 0, replicas: 3 });
  });

  test('does not checkpoint past an unknown outcome until it is resolved', async () => {
    await replica.act();
    store.choose = () => 'answer_lost';
    await expect(replica.act()).rejects.toThrow(unavailable);
    store.choose = () => 'lost';
    await expect(replica.act()).rejects.toThrow(unavailable);
    store.choose = () => 'none';
    await replica.act();
    await replica.checkpoints.write();
    expect((await chain())[0]?.au[0]?.[1]).toBe(1);
    await replica.trail.settleOpen(store, { limit: 10 });
    await replica.checkpoints.write();
    expect((await chain())[1]?.au[0]?.[1]).toBe(4);
    const acts = replica.lines.flatMap(({ place, text }) =>
      'seq' in place ? [(JSON.parse(text) as { act: string }).act] : [],
    );
    expect(acts).toEqual(['wrap.open', 'wrap.open', 'audit.void', 'wrap.open']);
    expect(verify(replica)).toMatchObject({ findings: [], records: 4, uncovered: 0 });
  });

  test('does not checkpoint a void number until a record lists it, and writes that record if needed', async () => {
    replica.trail.settle(replica.trail.prepare(openFacts), 'not_applied');
    expect(await replica.checkpoints.write()).toBeUndefined();
    await replica.trail.settleOpen(store, { limit: 10 });
    expect(replica.trail.settled.through).toBe(2);
    await replica.checkpoints.write();
    expect(verify(replica)).toMatchObject({ findings: [], records: 1, voids: 1, uncovered: 0 });
    await replica.trail.settleOpen(store, { limit: 10 });
    expect(replica.trail.lastSeq).toBe(2);
  });

  test.each(faults.filter((fault) => fault !== 'delayed'))(
    'does not checkpoint the same records twice when the outcome is unknown (%s)',
    async (fault) => {
      await replica.act(2);
      let isFirst = true;
      store.choose = ({ transaction }) => {
        if (!isWrite(transaction) || !isFirst) return 'none';
        isFirst = false;
        return fault;
      };
      await replica.checkpoints.write().catch(() => undefined);
      await store.deliverLate();
      await replica.act();
      await replica.checkpoints.write();
      expect((await chain()).map(({ au }) => au[0]?.[1])).toEqual([2, 3]);
      expect(verify(replica)).toMatchObject({ findings: [], uncovered: 0 });
    },
  );

  test('rewrites its progress entry when the entry is corrupt', async () => {
    await replica.act();
    await replica.checkpoints.write();
    const place = replicaKey(replica.trail.replica);
    await memory.transact({ compare: [], then: [{ do: 'put', key: place, value: Buffer.of(0xff) }] });
    await replica.checkpoints.write();
    const [entry] = (await memory.range({ key: place })).entries;
    expect(readReplica(entry!)).toMatchObject({ through: 1 });
  });

  test("moves its records into the next checkpoint when another replica's checkpoint came first", async () => {
    await replica.act(2);
    store.choose = ({ transaction }) => (transaction === undefined ? 'none' : 'late');
    await expect(replica.checkpoints.write()).rejects.toThrow(unavailable);
    store.choose = () => 'none';
    const other = new Replica(memory, 'BBBBBBBBBBA');
    await other.act();
    await other.checkpoints.write();
    await store.deliverLate();
    await replica.act();
    await replica.checkpoints.write();
    expect((await chain()).map(({ au }) => au[0]?.slice(0, 2))).toEqual([
      ['BBBBBBBBBBA', 1],
      ['AAAAAAAAAAA', 3],
    ]);
    expect(verify(replica, other)).toMatchObject({ findings: [], uncovered: 0 });
  });

  test('forwards the latest checkpoint again after a start', async () => {
    await replica.act();
    await replica.checkpoints.write();
    const next = new Replica(memory, 'BBBBBBBBBBA');
    await next.act();
    await next.checkpoints.write();
    expect(next.lines.map(({ place }) => place)).toEqual([{ seq: 1 }, { checkpoint: 1 }, { checkpoint: 2 }]);
  });

  test.each<[string, () => Promise<void>]>([
    ['is missing', () => remove(checkpointPaths.head)],
    ['is an older checkpoint', async () => put(checkpointPaths.head, (await stored(1))!)],
  ])('reports a rollback when the head of the chain %s', async (_, change) => {
    for (let count = 0; count < 2; count += 1) {
      await replica.act();
      await replica.checkpoints.write();
    }
    await replica.checkpoints.check();
    await change();
    await expect(replica.checkpoints.check()).rejects.toThrow(rolledBack);
    await replica.act();
    await expect(replica.checkpoints.write()).rejects.toThrow(rolledBack);
    expect(replica.rollbacks).toBe(2);
  });

  test.each([1, 2])('reports a rollback when the chain is replaced by another of length %d', async (more) => {
    await replica.act();
    await replica.checkpoints.write();
    await replaceChain(more);
    await expect(replica.checkpoints.write()).rejects.toThrow(rolledBack);
    expect(replica.rollbacks).toBe(1);
  });

  test('accepts a replaced chain after an unseal, and forwards it from its head', async () => {
    for (let count = 0; count < 3; count += 1) {
      await replica.act();
      await replica.checkpoints.write();
    }
    await replaceChain(2);
    await expect(replica.checkpoints.write()).rejects.toThrow(rolledBack);
    replica.checkpoints.use(key);
    replica.lines.length = 0;
    await replica.act();
    expect(await replica.checkpoints.write()).toBe(3);
    expect(replica.rollbacks).toBe(1);
    expect(replica.lines.flatMap(({ place }) => ('checkpoint' in place ? [place.checkpoint] : []))).toEqual([2, 3]);
  });

  test.each([
    [minRetentionSeconds - 1, 1],
    [minRetentionSeconds, 0],
  ])(
    'accepts that a checkpoint is missing only if it was last seen a day ago (%d seconds)',
    async (pause, rollbacks) => {
      const watching = new Replica(memory, 'BBBBBBBBBBA');
      await replica.act();
      await replica.checkpoints.write();
      await watching.checkpoints.check();
      clock.advance(pause);
      await replica.act();
      await replica.checkpoints.write();
      await remove(checkpointPaths.at(1));
      await watching.checkpoints.check().catch(() => undefined);
      expect(watching.rollbacks).toBe(rollbacks);
      // A checkpoint that was just seen must never be missing.
      await remove(checkpointPaths.at(2));
      await expect(watching.checkpoints.check()).rejects.toThrow(rolledBack);
    },
  );

  test('does not report a rollback when the responses to two reads arrive out of order', async () => {
    await replica.act();
    await replica.checkpoints.write();
    const held = Promise.withResolvers<void>();
    const slow: Store = {
      range: (request) => memory.range(request),
      transact: async (transaction) => {
        const answer = await memory.transact(transaction);
        if (!isWrite(transaction) && !isHeld) {
          isHeld = true;
          await held.promise;
        }
        return answer;
      },
    };
    let isHeld = false;
    const watching = new Replica(slow, 'BBBBBBBBBBA');
    const registered = { replica: 'CCCCCCCCCCA', through: 0, backlog: undefined, modRevision: 1 };
    const early = watching.checkpoints.cover({ registered, through: 1, hash: 'A'.repeat(43) });
    for (let turn = 0; turn < 10; turn += 1) await Promise.resolve();
    expect(isHeld).toBe(true);
    await replica.act();
    await replica.checkpoints.write();
    await watching.checkpoints.write();
    held.resolve();
    expect(await early).toBe(false);
    await watching.checkpoints.write();
    expect([watching.rollbacks, watching.checkpoints.chain.last]).toEqual([0, 2]);
  });

  test('reports a rollback when the instance key did not sign the head', async () => {
    const foreign = new Replica(memory, 'BBBBBBBBBBA');
    foreign.checkpoints.use(generateSigningKey('P-256'));
    await foreign.act();
    await foreign.checkpoints.write();
    await replica.act();
    await expect(replica.checkpoints.write()).rejects.toThrow(
      expect.objectContaining({ code: 'internal', reason: 'checkpoint_changed' }),
    );
    expect(replica.rollbacks).toBe(1);
  });

  test('covers records added during an in-flight write when finishing, and then drops the key', async () => {
    await replica.act();
    store.choose = ({ transaction }) => (isWrite(transaction) ? 'delayed' : 'none');
    const under = replica.checkpoints.write();
    for (let turn = 0; turn < 10; turn += 1) await Promise.resolve();
    store.choose = () => 'none';
    await replica.act();
    const finished = replica.checkpoints.finish();
    store.release();
    await Promise.all([under, finished]);
    expect((await chain()).map(({ au }) => au[0]?.[1])).toEqual([1, 2]);
    await replica.act();
    expect(await replica.checkpoints.write()).toBeUndefined();
  });

  test('drops the key even if the store does not respond, unless a new key was set meanwhile', async () => {
    await replica.act();
    store.choose = () => 'lost';
    await expect(replica.checkpoints.finish()).rejects.toThrow(unavailable);
    store.choose = () => 'none';
    expect(await replica.checkpoints.write()).toBeUndefined();
    replica.checkpoints.use(key);
    const finished = replica.checkpoints.finish();
    replica.checkpoints.use({ ...key });
    await finished;
    await replica.act();
    expect(await replica.checkpoints.write()).toBe(2);
  });
});

/** Replaces the chain, as if a backup had been restored and other replicas had continued with the same instance key. */
async function replaceChain(length: number): Promise<void> {
  for (let n = 1; (await stored(n)) !== undefined; n += 1) await remove(checkpointPaths.at(n));
  await remove(checkpointPaths.head);
  const other = new Replica(memory, 'BBBBBBBBBBA');
  for (let count = 0; count < length; count += 1) {
    await other.act();
    await other.checkpoints.write();
  }
}

async function put(path: string, text: string): Promise<void> {
  await memory.transact({ compare: [], then: [{ do: 'put', key: path, value: new TextEncoder().encode(text) }] });
}

async function remove(path: string): Promise<void> {
  await memory.transact({ compare: [], then: [{ do: 'delete', key: path }] });
}

test('a checkpoint after a restore into lower revisions does not name a lower revision than the backup', async () => {
  const restored = { at: 2, backup_at: 1, ckpt: 0, id: 'A'.repeat(22), rev: 5000, v: 1 };
  await memory.transact({ compare: [], then: [{ do: 'put', key: 'sys/restored', value: canonicalBytes(restored) }] });
  await replica.act();
  await replica.checkpoints.write();
  const [head] = (await memory.range({ key: checkpointPaths.head })).entries;
  expect(verifyCheckpoint(Buffer.from(head!.value).toString(), getVerifyingKey(key)).rev).toBe(5000);
});
