import { beforeEach, describe, expect, test } from '@jest/globals';
import { decodeClockRecord, encodeClockRecord, readCheckpointTime, type ClockRecord } from './clock-record.ts';
import { GuardedClock, graceSeconds, outageSeconds, toleratedSeconds } from './guarded-clock.ts';
import { FixedClock } from './testing/fixed-clock.ts';

const year = 365 * 86_400;
const day = 86_400;
const pollEverySeconds = 5;
const start = 1_790_000_000;

/** The store contents that all replicas share. */
let record: ClockRecord | undefined;
let checkpointAt: number | undefined;

/** A simulated replica, with its own machine clock, that polls the shared store. */
class Replica {
  readonly machine: FixedClock;
  readonly clock: GuardedClock;

  constructor(name: string, shows = start) {
    this.machine = new FixedClock(shows);
    this.machine.advance(7);
    this.clock = new GuardedClock(this.machine, name);
    this.look();
  }

  look(): void {
    const due = this.clock.poll({ record, checkpointAt });
    if (due === undefined) return;
    record = decodeClockRecord(encodeClockRecord(due));
    this.clock.markRecordStored();
  }

  get reason(): string | undefined {
    return this.clock.doubt?.reason;
  }
  /** How far deletions lag behind the wall clock, or undefined while they are paused. */
  get lateSeconds(): number | undefined {
    const certain = this.clock.certainSeconds();
    return certain === undefined ? undefined : this.clock.nowSeconds() - certain;
  }
}

/** Advances real time for the given replicas, which poll the store as it passes. */
function run(seconds: number, ...replicas: readonly Replica[]): void {
  const every = Math.max(pollEverySeconds, Math.floor(seconds / 200));
  for (let passed = 0; passed < seconds; passed += every) {
    for (const { machine } of replicas) machine.advance(every);
    for (const replica of replicas) replica.look();
  }
}

beforeEach(() => {
  record = undefined;
  checkpointAt = undefined;
});

describe('GuardedClock of a single replica', () => {
  test('has no certain time before the first poll', () => {
    const clock = new GuardedClock(new FixedClock(), 'AAAAAAAAAAA');
    expect(clock.certainSeconds()).toBeUndefined();
    expect(clock.doubt).toBeUndefined();
  });

  test('trusts the clock in a new installation', () => {
    const one = new Replica('AAAAAAAAAAA');
    run(3600, one);
    expect(one).toMatchObject({ reason: undefined, lateSeconds: 0 });
  });

  test.each([
    { name: 'a year ahead', by: year },
    { name: 'ahead by just more than the tolerance', by: toleratedSeconds + 1 },
    { name: 'a year back', by: -year },
  ])('immediately doubts a clock that was set $name, and recovers when it is corrected', ({ by }) => {
    const one = new Replica('AAAAAAAAAAA');
    run(60, one);
    one.machine.step(by);
    expect(one.clock.certainSeconds()).toBeUndefined();
    expect(one.clock.doubt).toEqual({ reason: 'clock_set', aheadSeconds: by });
    run(20, one);
    one.machine.step(-by);
    expect(one).toMatchObject({ reason: undefined, lateSeconds: 0 });
  });

  test('does not expire anything early after a small step forward', () => {
    const one = new Replica('AAAAAAAAAAA');
    one.machine.step(toleratedSeconds);
    expect(one).toMatchObject({ reason: undefined, lateSeconds: toleratedSeconds });
    run(3600, one);
    expect(one.lateSeconds).toBe(toleratedSeconds);
  });

  test('trusts a changed clock only after a day without contradiction', () => {
    const one = new Replica('AAAAAAAAAAA');
    one.machine.step(3 * day);
    one.look();
    run(graceSeconds - 600, one);
    expect(one.reason).toBe('clock_set');
    run(1200, one);
    expect(one).toMatchObject({ reason: undefined, lateSeconds: 0 });
  });

  test('restarts the grace period when the clock is set again', () => {
    const one = new Replica('AAAAAAAAAAA');
    one.machine.step(3 * day);
    run(graceSeconds - 600, one);
    one.machine.step(year);
    run(1200, one);
    expect(one.reason).toBe('clock_set');
  });
});

describe('GuardedClock after a restart', () => {
  beforeEach(() => {
    run(600, new Replica('AAAAAAAAAAA'));
  });

  test('delays deletions by the downtime until a day has passed', () => {
    const one = new Replica('BBBBBBBBBBB', start + 600 + 900);
    expect(one.reason).toBeUndefined();
    expect(one.lateSeconds).toBeGreaterThanOrEqual(900);
    expect(one.lateSeconds).toBeLessThanOrEqual(900 + 60);
    run(graceSeconds + 600, one);
    expect(one.lateSeconds).toBe(0);
  });

  test.each([
    { name: 'years ahead', shows: start + 3 * year },
    { name: 'further ahead than an outage can explain', shows: start + 600 + outageSeconds + 60 },
    { name: 'in 1970', shows: 100 },
  ])('doubts a clock that starts $name, and trusts it once it is corrected', ({ shows }) => {
    const one = new Replica('BBBBBBBBBBB', shows);
    run(120, one);
    expect(one).toMatchObject({ reason: 'store', lateSeconds: undefined });
    one.machine.step(start + 800 - one.machine.nowSeconds());
    one.look();
    expect(one.reason).toBeUndefined();
    expect(one.lateSeconds).toBeLessThan(400);
  });

  test('accumulates the grace period on a machine that is off every night', () => {
    let shows = start + 600 + day / 2;
    const reasons: (string | undefined)[] = [];
    for (let night = 0; night < 3; night += 1) {
      const one = new Replica(`${night}BBBBBBBBBB`, shows);
      run(10 * 3600, one);
      reasons.push(one.reason);
      shows = one.machine.nowSeconds() + 14 * 3600;
    }
    expect(reasons).toEqual(['store', 'store', undefined]);
  });

  test('does not resume the grace period for a clock that is far ahead of the last report', () => {
    const one = new Replica('BBBBBBBBBBB', start + 600 + day / 2);
    run(graceSeconds - 1200, one);
    const next = new Replica('CCCCCCCCCCC', one.machine.nowSeconds() + year);
    run(3600, next);
    expect(next.reason).toBe('store');
  });
});

describe('GuardedClock with other replicas', () => {
  test('pauses deletions while a replica whose clock is a year ahead is running', () => {
    const one = new Replica('AAAAAAAAAAA');
    run(600, one);
    const wrong = new Replica('BBBBBBBBBBB', start + year);
    expect(wrong.clock.certainSeconds()).toBeUndefined();
    run(20, one, wrong);
    expect(one.clock.doubt).toMatchObject({ reason: 'replica' });
    expect(one.clock.certainSeconds()).toBeUndefined();
    run(3 * day, one, wrong);
    expect(wrong.clock.certainSeconds()).toBeUndefined();
    run(300, one);
    expect(one).toMatchObject({ reason: undefined, lateSeconds: 0 });
  });

  test('trusts its clock as soon as another replica confirms it', () => {
    const one = new Replica('AAAAAAAAAAA');
    run(600, one);
    const other = new Replica('BBBBBBBBBBB', one.machine.nowSeconds() + 20);
    one.machine.advance(20);
    run(120, one, other);
    expect(other.lateSeconds).toBe(0);
    // Simulate sleep: the monotonic clock stands still, and then the wall clock jumps.
    run(600, one);
    other.machine.step(600);
    expect(other.reason).toBe('clock_set');
    run(120, one, other);
    expect(other).toMatchObject({ reason: undefined, lateSeconds: 0 });
  });

  test('does not trust two clocks that were set together', () => {
    const both = [new Replica('AAAAAAAAAAA'), new Replica('BBBBBBBBBBB')];
    run(600, ...both);
    for (const { machine } of both) machine.step(year);
    run(3600, ...both);
    expect(both.map(({ reason }) => reason)).toEqual(['clock_set', 'clock_set']);
  });

  test("doubts the first replica's clock when a second replica disagrees", () => {
    const wrong = new Replica('AAAAAAAAAAA', start + year);
    run(600, wrong);
    const right = new Replica('BBBBBBBBBBB', start + 600);
    run(20, wrong, right);
    expect([wrong, right].map(({ clock }) => clock.certainSeconds())).toEqual([undefined, undefined]);
  });
});

describe('GuardedClock with replicas of earlier releases', () => {
  test('delays deletions by the time since the last checkpoint, without raising a doubt', () => {
    checkpointAt = start - 5 * day;
    const one = new Replica('AAAAAAAAAAA');
    expect(one.reason).toBeUndefined();
    expect(one.lateSeconds).toBeGreaterThanOrEqual(5 * day);
    run(graceSeconds + 600, one);
    expect(one.lateSeconds).toBe(0);
  });

  test('detects from their checkpoints that its clock is ahead', () => {
    checkpointAt = start;
    const one = new Replica('AAAAAAAAAAA', start + year);
    checkpointAt = start + 60;
    run(60, one);
    expect(one.clock.doubt).toMatchObject({ reason: 'replica' });
  });
});

describe('decoding the times in the store', () => {
  test.each([
    { name: 'a missing value', value: undefined },
    { name: 'invalid JSON', value: Buffer.from('{') },
    { name: 'an unknown record version', value: Buffer.from('{"v":2}') },
  ])('returns undefined for $name', ({ value }) => {
    expect(decodeClockRecord(value)).toBeUndefined();
    expect(readCheckpointTime(value)).toBeUndefined();
  });

  test('reads the time of a checkpoint', () => {
    const payload = Buffer.from(JSON.stringify({ t: start })).toString('base64url');
    expect(readCheckpointTime(Buffer.from(`e30.${payload}.AA`))).toBe(start);
  });
});

describe('isOutvoted()', () => {
  test.each([
    { name: 'only the one wrong clock of three', offsets: [0, 0, year], outvoted: [false, false, true] },
    {
      name: 'a clock that is behind, although it matches the store',
      offsets: [0, year, year],
      outvoted: [true, false, false],
    },
    { name: 'neither of two clocks that disagree', offsets: [0, year], outvoted: [false, false] },
    { name: 'none of three clocks that all disagree', offsets: [0, day, year], outvoted: [false, false, false] },
    { name: 'no clock that is only slightly off', offsets: [0, 0, 200], outvoted: [false, false, false] },
  ])('is true for $name', ({ offsets, outvoted }) => {
    const replicas = offsets.map((offset, index) => new Replica(`replica-${index}`, start + offset));
    run(120, ...replicas);
    expect(replicas.map(({ clock }) => clock.isOutvoted(300))).toEqual(outvoted);
  });
});
