/**
 * Tests that the audit trail in the store still verifies after a purge, wherever the process is killed.
 * @module
 */
import { beforeEach, describe, expect, test } from '@jest/globals';
import { AuditVerifier, generateSigningKey, type AuditReport } from '@letterlock/crypto';
import { MemoryStore } from '../store/memory-store.ts';
import type { Store } from '../store/store.ts';
import { CrashingStore, killed } from '../store/testing/crashing-store.ts';
import { FakeBarrier } from '../store/testing/fake-barrier.ts';
import { FixedClock } from '../store/testing/fixed-clock.ts';
import { AuditTrail } from './audit-trail.ts';
import { checkpointPaths } from './checkpoint-paths.ts';
import { Checkpoints } from './checkpoints.ts';
import { buildServiceFacts } from './record.ts';
import { Retention } from './retention.ts';
import { FakeSink } from './testing/fake-sink.ts';

const key = generateSigningKey('P-256');
const facts = buildServiceFacts('wrap.open', 'wrap/id', 'request');
const barrier = new FakeBarrier();
const text = new TextDecoder();
const minute = 60;
const keep = 4 * minute;
const slack = 2 * minute;

let clock: FixedClock;
let memory: MemoryStore;

class Replica {
  readonly name: string;
  readonly trail: AuditTrail;
  readonly checkpoints: Checkpoints;
  readonly retention: Retention;
  readonly #store: Store;

  constructor(name: string, store: Store = memory) {
    this.name = name;
    this.#store = store;
    const trail = new AuditTrail({ replica: name, barrier, clock });
    const sink = new FakeSink();
    const checkpoints = new Checkpoints({ store, trail, clock, sink, rolledBack: () => undefined });
    checkpoints.use(key);
    const ageOf = ({ t }: { readonly t: number }): number => clock.nowSeconds() - t;
    this.retention = new Retention({ store, barrier, trail, checkpoints, ageOf, retention: keep, slack });
    this.trail = trail;
    this.checkpoints = checkpoints;
  }

  /** Writes three records, with a void sequence number between them. */
  async act(): Promise<void> {
    await this.trail.record(this.#store, facts);
    this.trail.settle(this.trail.prepare(facts), 'not_applied');
    for (let count = 0; count < 2; count += 1) await this.trail.record(this.#store, facts);
  }

  async sweep(): Promise<number> {
    let deleted = 0;
    for await (const count of this.retention.sweep()) deleted += count;
    return deleted;
  }

  /** Announces a purge, checkpoints the announcement, and deletes. */
  async purge(): Promise<void> {
    await this.checkpoints.write();
    await this.sweep();
    await this.checkpoints.write();
    await this.sweep();
  }
}

let first: Replica;
let second: Replica;

/** Verifies the records and checkpoints in the store, as an offline reader of the ordered lines would. */
async function verifyStore(...replicas: readonly Replica[]): Promise<AuditReport> {
  const verifier = new AuditVerifier(key.thumbprint);
  for (const { name: file, trail } of replicas) {
    for (let seq = 1; seq <= trail.lastSeq; seq += 1) {
      const record = await trail.read(memory, seq);
      if (record !== undefined) verifier.add(text.decode(record), { file, line: seq });
    }
  }
  const { checkpoints } = new Replica('READERAAAAA');
  for (let n = 1; n <= 50; n += 1) {
    const line = await checkpoints.chain.readLine(n);
    if (line !== undefined) verifier.add(line, { file: 'checkpoints', line: n });
  }
  return verifier.report();
}

async function begin(minutes = 8): Promise<void> {
  clock = new FixedClock();
  memory = new MemoryStore();
  first = new Replica('FIRSTAAAAAA');
  second = new Replica('SECONDAAAAA');
  for (let count = 0; count < minutes; count += 1) {
    for (const replica of [first, second]) {
      await replica.act();
      await replica.checkpoints.write();
    }
    clock.advance(minute);
  }
}
beforeEach(() => begin());

describe('Retention', () => {
  test('does not purge early because of checkpoints from a temporarily wrong clock', async () => {
    // A few minutes after the others, write one checkpoint from the future and one from long ago.
    for (const by of [365 * 86_400, -365 * 86_400]) {
      clock.step(by);
      await first.act();
      await first.checkpoints.write();
      clock.step(-by);
      await first.act();
      await first.checkpoints.write();
    }
    const young = first.trail.lastSeq;
    clock.advance(keep - minute);
    await first.purge();
    expect(await first.trail.read(memory, 1)).toBeUndefined();
    expect(await first.trail.read(memory, young)).toBeDefined();
    expect(await first.trail.read(memory, young - 1)).toBeDefined();
    clock.advance(keep + slack);
    await first.act();
    await first.checkpoints.write();
    await first.purge();
    expect(await first.trail.read(memory, young)).toBeUndefined();
    expect((await verifyStore(first, second)).findings).toEqual([]);
  });

  test('deletes expired records once the purge is checkpointed, and leaves a chain that starts at a checkpoint', async () => {
    expect(await verifyStore(first, second)).toMatchObject({ findings: [], records: 48, checkpoints: 16 });
    expect(await first.sweep()).toBe(0);
    expect(await first.sweep()).toBe(0);
    expect(await verifyStore(first, second)).toMatchObject({ findings: [], records: 49, uncovered: 1 });
    await first.checkpoints.write();
    expect(await first.sweep()).toBeGreaterThan(0);
    const report = await verifyStore(first, second);
    // There are two checkpoints a minute, and the chain now starts at the last expired one.
    expect(report).toMatchObject({ findings: [], records: 19, checkpoints: 8, uncovered: 0 });
    expect(report.begins).toEqual({ n: 10, t: clock.nowSeconds() - keep });
  });

  test('lets any replica purge again once the slack is exceeded', async () => {
    await first.purge();
    const { lastSeq } = second.trail;
    clock.advance(slack - 1);
    await second.purge();
    expect(second.trail.lastSeq).toBe(lastSeq);
    clock.advance(1);
    await second.purge();
    const report = await verifyStore(first, second);
    expect(report).toMatchObject({ findings: [], uncovered: 0, begins: { n: 14 } });
    clock.advance(slack);
    await first.purge();
    expect(await verifyStore(first, second)).toMatchObject({ findings: [], uncovered: 0, begins: { n: 17 } });
  });

  test('lets several replicas purge concurrently', async () => {
    const replicas = [first, second, new Replica('THIRDAAAAAA')] as const;
    await Promise.all(replicas.map(({ checkpoints }) => checkpoints.write()));
    await Promise.all(replicas.map((replica) => replica.purge()));
    expect(await verifyStore(...replicas)).toMatchObject({ findings: [], begins: { n: 10 }, uncovered: 0 });
  });

  test('purges only once when just the first checkpoint has expired', async () => {
    await begin(0);
    await first.act();
    await first.checkpoints.write();
    clock.advance(keep + slack);
    await second.purge();
    const left = await verifyStore(first, second);
    expect(left).toMatchObject({ findings: [], begins: { n: 1 }, records: 1 });
    await second.purge();
    expect(await verifyStore(first, second)).toEqual(left);
  });

  test('retains records that no checkpoint covers, however old they are', async () => {
    const killed3 = new Replica('KILLEDAAAAA');
    await killed3.act();
    await killed3.checkpoints.write();
    await killed3.act();
    clock.advance(100 * keep);
    await first.act();
    await first.purge();
    expect(await verifyStore(first, second, killed3)).toMatchObject({ findings: [], records: 7, uncovered: 3 });
  });

  test.each([
    { name: 'forged', value: async () => Buffer.from('a checkpoint by somebody else') },
    // This would make the records look older than they are.
    {
      name: 'replaced by an older one',
      value: async () => (await memory.range({ key: checkpointPaths.at(3) })).entries[0]!.value,
    },
  ])('deletes nothing when a checkpoint is $name', async (changed) => {
    const value = await changed.value();
    await memory.transact({ compare: [], then: [{ do: 'put', key: checkpointPaths.at(8), value }] });
    const { size } = memory;
    await expect(first.sweep()).rejects.toMatchObject({ code: 'internal', reason: 'checkpoint_changed' });
    expect(memory.size).toBe(size);
  });

  test('leaves a verifiable store when killed at any store call, and another replica finishes the purge', async () => {
    let kills = 0;
    for (let call = 0, hasCompleted = false; !hasCompleted; call += 1) {
      await begin();
      const crashing = new CrashingStore(memory, { call, when: 'after' });
      const dying = new Replica('DYINGAAAAAA', crashing);
      hasCompleted = (await crashing.run(() => dying.purge())) !== killed;
      kills += hasCompleted ? 0 : 1;
      expect(await verifyStore(first, second, dying)).toMatchObject({ findings: [] });
      clock.advance(slack);
      await second.purge();
      expect(await verifyStore(first, second, dying)).toMatchObject({ findings: [], begins: { n: 14 } });
    }
    expect(kills).toBeGreaterThan(40);
  });
});
