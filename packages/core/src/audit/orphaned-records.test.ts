/**
 * Tests that one replica checkpoints the records of another that it assumes has stopped, and that verification stays
 * just as strict.
 * @module
 */
import { beforeEach, describe, expect, test } from '@jest/globals';
import {
  AuditVerifier,
  generateSigningKey,
  getVerifyingKey,
  verifyCheckpoint,
  type SigningKey,
} from '@letterlock/crypto';
import { MemoryStore } from '../store/memory-store.ts';
import { FakeBarrier } from '../store/testing/fake-barrier.ts';
import { FaultyStore } from '../store/testing/faulty-store.ts';
import { FixedClock } from '../store/testing/fixed-clock.ts';
import { auditPath, AuditTrail } from './audit-trail.ts';
import { checkpointPaths } from './checkpoint-paths.ts';
import { Checkpoints } from './checkpoints.ts';
import { commitChange, settleAll } from './commit-change.ts';
import { OrphanedRecords, quietSeconds } from './orphaned-records.ts';
import { FakeSink } from './testing/fake-sink.ts';
import { openFacts } from './testing/open-facts.ts';
import { putReplica, replicaKey, replicaRegister } from './replica-register.ts';

const key: SigningKey = generateSigningKey('P-256');
const text = new TextDecoder();

let clock: FixedClock;
let memory: MemoryStore;
let barrier: FakeBarrier;

/** A simulated replica with its own sink. `start` registers it and writes a first record, as an unseal does. */
class Replica {
  readonly name: string;
  readonly trail: AuditTrail;
  readonly checkpoints: Checkpoints;
  readonly left: OrphanedRecords;
  readonly sink = new FakeSink();
  readonly lines = this.sink.lines;
  readonly damaged: unknown[] = [];
  readonly store = new FaultyStore(memory);

  constructor(name: string) {
    const { store, sink } = this;
    this.name = name;
    this.trail = new AuditTrail({ replica: name, barrier, clock });
    this.trail.settled.onRecord(({ seq, bytes }) => sink.take({ place: { seq }, text: text.decode(bytes) }));
    this.checkpoints = new Checkpoints({ store, trail: this.trail, clock, sink, rolledBack: () => undefined });
    this.checkpoints.use(key);
    const { trail, checkpoints } = this;
    const damaged = (error: unknown): void => void this.damaged.push(error);
    this.left = new OrphanedRecords({ store, trail, checkpoints, clock, sink, flush: async () => {}, damaged });
  }

  async start(): Promise<this> {
    await this.store.transact({ compare: [], then: this.trail.registration });
    this.trail.registered();
    await this.act();
    return this;
  }

  async act(count = 1): Promise<void> {
    for (let index = 0; index < count; index += 1) await this.trail.record(this.store, openFacts);
  }

  /** Takes a sequence number without sending the transaction, as if the process were killed in between. */
  leaveOpen() {
    return this.trail.prepare(openFacts);
  }

  /** Polls for stopped replicas, lets time pass, and polls again. */
  async coverAfter(seconds = quietSeconds): Promise<readonly string[]> {
    await this.left.cover();
    clock.advance(seconds);
    return this.left.cover();
  }
}

let killed: Replica;
let other: Replica;

beforeEach(async () => {
  clock = new FixedClock();
  memory = new MemoryStore();
  barrier = new FakeBarrier();
  killed = await new Replica('KILLEDAAAAA').start();
  other = await new Replica('OTHERAAAAAA').start();
});

function linesOf(...replicas: readonly Replica[]): readonly (readonly string[])[] {
  return replicas.map(({ lines }) => lines.map((line) => line.text));
}
function verify(files: readonly (readonly string[])[]) {
  const verifier = new AuditVerifier(key.thumbprint);
  for (const [index, lines] of files.entries()) {
    for (const [at, line] of lines.entries()) verifier.add(line, { file: `${index}`, line: at + 1 });
  }
  return verifier.report();
}
async function register(): Promise<readonly string[]> {
  const { entries } = await memory.range({ prefix: replicaRegister, limit: 10 });
  return entries.map(({ key: at, value }) => `${at.slice(replicaRegister.length)} ${text.decode(value)}`);
}

/**
 * Delays the next transaction that writes the key `held`, until `release` is called.
 * @returns A promise that resolves when that transaction is waiting.
 */
function holdPut({ store }: Replica, held: string): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  store.choose = ({ transaction }) => {
    if (transaction?.then.some((operation) => operation.do === 'put' && operation.key === held) !== true) return 'none';
    store.choose = () => 'none';
    resolve();
    return 'delayed';
  };
  return promise;
}

describe('OrphanedRecords', () => {
  test("checkpoints a stopped replica's remaining records and removes it from the register", async () => {
    await killed.checkpoints.write();
    await killed.act(3);
    expect(await register()).toEqual(['KILLEDAAAAA 1', 'OTHERAAAAAA 0']);
    expect(await other.coverAfter()).toEqual(['KILLEDAAAAA']);
    await other.checkpoints.write();
    expect(await register()).toEqual(['OTHERAAAAAA 1']);
    expect(verify(linesOf(killed, other))).toMatchObject({ findings: [], records: 5, uncovered: 0, checkpoints: 3 });
    expect(await other.left.cover()).toEqual([]);
  });

  test('checkpoints the records of a replica that never wrote a checkpoint', async () => {
    await killed.act(2);
    expect(await other.coverAfter()).toEqual(['KILLEDAAAAA']);
    const { value } = (await memory.range({ key: checkpointPaths.head })).entries[0]!;
    expect(verifyCheckpoint(text.decode(value), getVerifyingKey(key)).au).toEqual([
      ['KILLEDAAAAA', 3, expect.any(String)],
    ]);
  });

  test("forwards the stopped replica's lines to its own sinks, in order", async () => {
    await killed.act(70);
    killed.lines.length = 0;
    await other.coverAfter();
    await other.checkpoints.write();
    const places = other.lines.flatMap(({ place }) => ('of' in place ? [place.seq] : []));
    expect(places).toEqual(Array.from({ length: 71 }, (_, index) => index + 1));
    expect(verify(linesOf(other))).toMatchObject({ findings: [], uncovered: 0 });
  });

  test('fills an open sequence number, so that the delayed transaction can never be applied', async () => {
    const open = killed.leaveOpen();
    await killed.act(2);
    expect(await other.coverAfter()).toEqual(['KILLEDAAAAA']);
    await other.checkpoints.write();
    expect(verify(linesOf(killed, other))).toMatchObject({ findings: [], records: 5, uncovered: 0 });
    expect(other.lines.map((line) => line.text)).toContainEqual(expect.stringContaining('"replica_ended"'));
    const late = await memory.transact({ compare: [open.compare], then: [open.put], otherwise: [open.get] });
    expect(late.succeeded).toBe(false);
    expect(settleAll(killed.trail, [open], late.entries)).toBe('taken');
  });

  test('does not fill a number that is listed as void or that follows the last record', async () => {
    killed.trail.settle(killed.leaveOpen(), 'not_applied');
    await killed.act();
    killed.leaveOpen();
    await other.coverAfter();
    await other.checkpoints.write();
    expect(verify(linesOf(killed, other))).toMatchObject({ findings: [], records: 3, voids: 1, uncovered: 0 });
  });

  test('waits long enough for a running replica to checkpoint its own records', async () => {
    await killed.act();
    expect(await other.coverAfter(quietSeconds - 1)).toEqual([]);
    await killed.checkpoints.write();
    await killed.act();
    expect(await other.coverAfter(1)).toEqual([]);
    expect(await other.coverAfter(quietSeconds - 2)).toEqual([]);
  });

  test('counts the wait from the first uncovered record, not from the last checkpoint', async () => {
    await killed.checkpoints.write();
    await other.coverAfter(quietSeconds * 10);
    await killed.act();
    expect(await other.coverAfter(quietSeconds - 1)).toEqual([]);
    expect(await other.coverAfter(1)).toEqual(['KILLEDAAAAA']);
  });

  test('lets only one of two replicas checkpoint the records', async () => {
    const third = await new Replica('THIRDAAAAAA').start();
    await killed.act();
    for (const replica of [other, third]) await replica.left.cover();
    clock.advance(quietSeconds);
    // Both replicas see the same state, and the store lets only one of them succeed.
    const covered = await Promise.all([other, third].map((replica) => replica.left.cover()));
    expect(covered.flat().filter((name) => name === 'KILLEDAAAAA')).toHaveLength(1);
    for (const replica of [other, third]) await replica.checkpoints.write();
    expect(verify(linesOf(killed, other, third)).findings).toEqual([]);
  });

  test('signs all records on a retry, including those that it has already forwarded', async () => {
    const third = await new Replica('THIRDAAAAAA').start();
    await killed.act(3);
    await other.left.cover();
    clock.advance(quietSeconds);
    const sent = holdPut(other, checkpointPaths.head);
    const covering = other.left.cover();
    await sent;
    await third.checkpoints.write();
    other.store.release();
    expect(await covering).not.toContain('KILLEDAAAAA');
    expect(await other.left.cover()).toEqual(['KILLEDAAAAA']);
    await other.checkpoints.write();
    expect(verify(linesOf(killed, other, third))).toMatchObject({ findings: [], records: 6, uncovered: 0 });
  });

  test('unregisters a replica that was silent for an hour, which registers again if it is running', async () => {
    await killed.checkpoints.write();
    await other.checkpoints.write();
    await other.coverAfter(3599);
    expect(await register()).toEqual(['KILLEDAAAAA 1', 'OTHERAAAAAA 1']);
    await other.coverAfter(1);
    expect(await register()).toEqual(['OTHERAAAAAA 1']);
    await killed.checkpoints.write();
    expect(await register()).toEqual(['KILLEDAAAAA 1', 'OTHERAAAAAA 1']);
  });

  test('never unregisters an idle running replica, whose next record would be lost in a crash', async () => {
    await other.checkpoints.write();
    for (let minute = 0; minute < 130; minute += 1) {
      await killed.checkpoints.write();
      await other.left.cover();
      expect(await register()).toContain('KILLEDAAAAA 1');
      clock.advance(60);
    }
  });

  test('unregisters a replica on a clean exit, but not one with uncovered records', async () => {
    await killed.checkpoints.write();
    await killed.checkpoints.leave();
    await other.act();
    await other.checkpoints.leave();
    expect(await register()).toEqual(['OTHERAAAAAA 0']);
  });

  test.each([
    {
      name: 'a record',
      damage: (value: Uint8Array) => ({ do: 'put', key: barrier.getKey(auditPath('KILLEDAAAAA', 70)), value }) as const,
      detail: 'Cannot read audit record 70 of replica KILLEDAAAAA',
      covered: ['LATERAAAAAA'],
    },
    {
      name: 'a negative number in the register',
      damage: () => ({ ...putReplica('KILLEDAAAAA', 0), value: Buffer.from('-1') }),
      detail: 'Cannot read sys/ckpt/of/KILLEDAAAAA',
      covered: ['LATERAAAAAA'],
    },
    {
      name: 'a backlog in the register that lies beyond the covered records',
      damage: () => ({ ...putReplica('KILLEDAAAAA', 0), value: Buffer.from('0 2') }),
      detail: 'Cannot read sys/ckpt/of/KILLEDAAAAA',
      covered: ['LATERAAAAAA'],
    },
    {
      name: 'an invalid replica id in the register',
      damage: () => putReplica('A', 0),
      detail: 'Cannot read sys/ckpt/of/A',
      covered: ['KILLEDAAAAA', 'LATERAAAAAA'],
    },
  ])('reports $name as corrupt, does not sign it, and continues with the other replicas', async (row) => {
    await new Replica('LATERAAAAAA').start();
    await killed.act(80);
    const put = row.damage(new Uint8Array(100));
    await memory.transact({ compare: [], then: [put] });
    expect(await other.coverAfter()).toEqual(row.covered);
    expect(other.damaged.at(-1)).toMatchObject({ reason: 'storage_integrity', detail: row.detail });
    const last = await other.checkpoints.chain.readClaims(row.covered.length);
    expect(last?.au).toEqual([['LATERAAAAAA', 1, expect.any(String)]]);
    expect(await other.checkpoints.chain.readClaims(row.covered.length + 1)).toBeUndefined();
    // The corrupt entry stays in the store for investigation.
    expect((await memory.range({ key: put.key })).entries).toHaveLength(1);
  });

  test('does not mistake an unresponsive store for a corrupt record', async () => {
    await killed.act();
    other.store.choose = () => 'lost';
    await expect(other.left.cover()).rejects.toMatchObject({ code: 'unavailable' });
    expect(other.damaged).toEqual([]);
  });
});

describe("lines that a stopped replica's sinks had not written", () => {
  /** Runs the given replicas' periodic work for a number of minutes. */
  async function live(minutes: number, ...replicas: readonly Replica[]): Promise<void> {
    for (let minute = 0; minute < minutes; minute += 1) {
      for (const replica of replicas) {
        await replica.checkpoints.write();
        await replica.left.cover();
      }
      clock.advance(60);
    }
  }

  test("reach another replica's sinks, even though checkpoints cover them all", async () => {
    killed.sink.stick();
    await killed.act(70);
    await killed.checkpoints.write();
    expect(await register()).toEqual(['KILLEDAAAAA 71 2', 'OTHERAAAAAA 0']);
    await live(5, other);
    expect(verify(linesOf(killed, other))).toMatchObject({ findings: [], records: 72, uncovered: 0, repeated: 0 });
    expect(await register()).toEqual(['OTHERAAAAAA 1']);
  });

  test('are forwarded with the later checkpoints when no other replica was running to forward those', async () => {
    await other.checkpoints.write();
    killed.sink.stick();
    for (let minute = 0; minute < 5; minute += 1) {
      await killed.act();
      await killed.checkpoints.write();
    }
    await killed.checkpoints.finish();
    await killed.checkpoints.leave();
    expect(await register()).toEqual(['KILLEDAAAAA 6 2 1', 'OTHERAAAAAA 1']);
    const next = await new Replica('NEXTAAAAAAA').start();
    next.sink.stick();
    await live(8, next);
    next.sink.repair();
    const report = verify(linesOf(killed, other, next));
    expect(report).toMatchObject({ findings: [], checkpoints: 7, uncovered: 0 });
    expect(new Set(linesOf(next)[0]).size).toBe(next.lines.length);
  });

  test("stay in the register until another replica's sinks have written them, and are forwarded only once", async () => {
    killed.sink.stick();
    await killed.act(3);
    await killed.checkpoints.write();
    await killed.act();
    other.sink.stick();
    await live(10, other);
    expect(await register()).toEqual(['KILLEDAAAAA 5 2 1', 'OTHERAAAAAA 1 2 1']);
    // The second replica stops too, and a third delivers the lines of both.
    const next = await new Replica('NEXTAAAAAAA').start();
    await live(5, next);
    expect(verify(linesOf(killed, other, next))).toMatchObject({ findings: [], uncovered: 0 });
    expect(await register()).toEqual(['NEXTAAAAAAA 1']);
    other.sink.repair();
    expect(new Set(linesOf(other)[0]).size).toBe(other.lines.length);
  });

  test('are not taken over while the replica is running, however slow its sinks are', async () => {
    killed.sink.stick();
    await killed.act();
    await live(70, killed, other);
    expect(other.lines.filter(({ place }) => 'of' in place)).toEqual([]);
    killed.sink.repair();
    await killed.checkpoints.write();
    expect(await register()).toEqual(['KILLEDAAAAA 2', 'OTHERAAAAAA 1']);
    await killed.checkpoints.leave();
    expect(await register()).toEqual(['OTHERAAAAAA 1']);
  });

  test('include a record that another replica checkpointed before it was settled', async () => {
    killed.trail.settle(killed.leaveOpen(), 'unknown');
    await killed.act();
    await other.coverAfter();
    await killed.checkpoints.write();
    expect(await register()).toEqual(['KILLEDAAAAA 3 2', 'OTHERAAAAAA 0']);
    await killed.checkpoints.leave();
    expect(await register()).toHaveLength(2);
  });
});

describe('a running replica that was assumed to have stopped', () => {
  test('continues after the checkpoint that covers its records', async () => {
    await killed.act(4);
    await other.coverAfter();
    await killed.act(2);
    await killed.checkpoints.write();
    await other.checkpoints.write();
    await killed.act();
    await killed.checkpoints.write();
    expect(verify(linesOf(killed, other))).toMatchObject({ findings: [], records: 9, uncovered: 0, checkpoints: 4 });
    expect(await register()).toEqual(['KILLEDAAAAA 8', 'OTHERAAAAAA 1']);
  });

  test('continues when its own checkpoint was still in flight', async () => {
    await killed.act(2);
    killed.store.choose = ({ transaction }) =>
      transaction?.then.some((operation) => operation.do === 'put' && operation.key === checkpointPaths.head) === true
        ? 'late'
        : 'none';
    await expect(killed.checkpoints.write()).rejects.toMatchObject({ code: 'unavailable' });
    await other.coverAfter();
    await killed.store.deliverLate();
    killed.store.choose = () => 'none';
    await killed.act();
    await killed.checkpoints.write();
    await other.checkpoints.write();
    expect(verify(linesOf(killed, other))).toMatchObject({ findings: [], uncovered: 0 });
  });

  test('does not register an outdated sequence number, which would get its records covered twice', async () => {
    await killed.checkpoints.write();
    clock.advance(1800);
    const sent = holdPut(killed, replicaKey(killed.name));
    const writing = killed.checkpoints.write();
    await sent;
    await killed.act(2);
    expect(await other.coverAfter()).toEqual(['KILLEDAAAAA']);
    killed.store.release();
    await writing;
    expect(await register()).toEqual(['OTHERAAAAAA 0']);
  });

  test('reports a change as not applied when another replica filled its sequence number', async () => {
    const { store, trail } = killed;
    const put = { do: 'put', key: 'changed', value: new Uint8Array(1) } as const;
    store.choose = ({ transaction }) => (transaction?.then.includes(put) === true ? 'delayed' : 'none');
    const change = commitChange(store, trail, [openFacts], { compare: [], then: [put] });
    store.choose = () => 'none';
    await killed.act();
    await other.coverAfter();
    store.release();
    expect(await change).toMatchObject({ isApplied: false });
    expect((await memory.range({ key: 'changed' })).entries).toEqual([]);
    await trail.settleOpen(store, { limit: 10 });
    await killed.checkpoints.write();
    await other.checkpoints.write();
    expect(verify(linesOf(killed, other))).toMatchObject({ findings: [], uncovered: 0 });
  });
});

describe('verifying records that another replica checkpointed', () => {
  beforeEach(async () => {
    killed.leaveOpen();
    await killed.act(3);
    await other.coverAfter();
    await other.checkpoints.write();
  });

  test.each([
    {
      name: 'a missing record',
      kind: 'gap',
      change: (line: string) => (/"seq":4,/.test(line) ? undefined : line),
    },
    {
      name: 'a missing placeholder record',
      kind: 'gap',
      change: (line: string) => (line.includes('replica_ended') ? undefined : line),
    },
    {
      name: 'a modified record',
      kind: 'changed',
      change: (line: string) => line.replace(/"req":"request-1"(?=.*"seq":4,)/, '"req":"request-2"'),
    },
    {
      name: 'a missing checkpoint',
      kind: 'checkpoint_missing',
      change: (line: string) =>
        line === other.lines.find(({ place }) => 'checkpoint' in place)?.text ? undefined : line,
    },
  ])('detects $name', ({ kind, change }) => {
    const files = linesOf(killed, other).map((lines) =>
      lines.map((line) => change(line)).filter((line) => line !== undefined),
    );
    expect(verify(linesOf(killed, other)).findings).toEqual([]);
    expect(verify(files).findings.map((finding) => finding.kind)).toContain(kind);
  });
});
