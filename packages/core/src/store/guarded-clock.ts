/**
 * Protects data from being deleted early because of a wrong clock. Data is deleted for its age only when evidence
 * beyond this machine's wall clock confirms the time. Deletion pauses while the clock has jumped, is far from the
 * latest time in the store, or disagrees with another replica's clock.
 * @module
 */
import type { ClockRecord } from './clock-record.ts';
import type { Clock, MachineClock } from './store.ts';

/**
 * The largest difference between two clocks that still counts as agreement. Clocks that use NTP differ by much less.
 * For comparison, the service tolerates an error of 300 seconds in a client's clock.
 */
export const toleratedSeconds = 60;
/**
 * The longest plausible outage of all replicas. A starting replica does not trust its clock if that clock is ahead of
 * the latest time in the store by more than this duration. The clock becomes trusted once another replica's clock
 * agrees with it, or once it has run for a day without jumping.
 */
export const outageSeconds = 3600;
/**
 * The time for which an untrusted clock must run steadily, with no other replica disagreeing, before it is trusted
 * again. This gives an operator a day to correct a wrong clock.
 */
export const graceSeconds = 86_400;
/**
 * The interval at which a replica writes its clock's time to the store, so that other replicas can compare their clocks
 * with it. The replica writes sooner when another replica appears, and when it starts or stops trusting its own clock.
 */
const reportEverySeconds = 60;
/** The time after which a replica is assumed to have stopped if it has not written its clock's time to the store. */
const silentSeconds = 3 * reportEverySeconds;

/**
 * The reason why the server's wall clock is not trusted.
 * - `clock_set`: the wall clock jumped.
 * - `store`: the clock is far from the latest time in the store.
 * - `replica`: another replica's clock shows a different time.
 */
export type DoubtReason = 'clock_set' | 'store' | 'replica';
export interface ClockDoubt {
  readonly reason: DoubtReason;
  /**
   * The number of seconds by which this server's clock is ahead of the time that it was compared with, such as another
   * replica's clock. Negative if this server's clock is behind.
   */
  readonly aheadSeconds: number;
}

/** The times in the store against which a server checks its own clock. */
export interface TimeInStore {
  readonly record: ClockRecord | undefined;
  /**
   * The time in the last audit checkpoint. Replicas that run earlier releases do not write their clocks' times to the
   * store, so checkpoints are the only evidence of what those clocks show.
   */
  readonly checkpointAt: number | undefined;
}

interface ClockReport {
  readonly at: number;
  /** The time at which this replica first saw the other replica's clock report, in monotonic seconds. */
  readonly seenAt: number;
  readonly aheadSeconds: number;
}

/**
 * The name under which the time in the last audit checkpoint is tracked. That time is treated like a time that another
 * replica reported, with this name in place of a replica id.
 */
const checkpointSource = 'checkpoint';

/**
 * A clock that detects when the machine's wall clock may be wrong, and provides a time that is safe for deleting data.
 *
 * The class tracks the offset between the wall clock and the monotonic clock. Nobody can set the monotonic clock, so a
 * changed offset reveals that the wall clock was set. However, the monotonic clock stops while a machine sleeps
 * (nodejs/node#47724), so a long sleep looks like a jump until another replica confirms the time.
 */
export class GuardedClock implements Clock {
  readonly #machine: MachineClock;
  readonly #replica: string;
  /**
   * The expected value of the wall clock minus the monotonic clock, which stays constant unless the wall clock is set.
   * Undefined until the wall clock has been found consistent with the times in the store.
   */
  #expectedOffset: number | undefined;
  /**
   * The offset to add to the monotonic clock to get the latest time that is confirmed to be in the past. This offset
   * never exceeds `#expectedOffset`, and is undefined until `poll` is first called.
   */
  #certainOffset: number | undefined;
  #steady = { offset: 0, since: 0 };
  readonly #others = new Map<string, ClockReport>();
  #polledAt = 0;
  #lastReport: { readonly at: number; readonly isSure: boolean } | undefined;

  constructor(machine: MachineClock, replica: string) {
    this.#machine = machine;
    this.#replica = replica;
  }

  nowSeconds(): number {
    return this.#machine.nowSeconds();
  }

  monotonicSeconds(): number {
    return this.#machine.monotonicSeconds();
  }

  certainSeconds(): number | undefined {
    return this.doubt === undefined ? this.#certainSeconds() : undefined;
  }

  /**
   * The reason why the wall clock is not trusted, which pauses the deletion of expired data. Undefined if the clock is
   * trusted. It is also undefined before the first poll, although nothing may be deleted then either.
   */
  get doubt(): ClockDoubt | undefined {
    const own = this.#ownDoubt();
    if (own !== undefined) return own;
    const aheadSeconds = this.#aheadOfOther;
    return aheadSeconds === undefined ? undefined : { reason: 'replica', aheadSeconds };
  }

  /**
   * Returns whether most replicas agree on a time that differs from this clock by more than `seconds`. With fewer than
   * three replicas, the result is always false, because nothing shows which of two clocks is wrong.
   */
  isOutvoted(seconds: number): boolean {
    return Math.abs(this.measureAheadOfMajority()) > seconds;
  }

  /** Returns by how many seconds this clock is ahead of the time on which most replicas agree, or 0 if there is none. */
  measureAheadOfMajority(): number {
    const now = this.monotonicSeconds();
    const votes = [...this.#others]
      .filter(([name, { seenAt }]) => name !== checkpointSource && now - seenAt < silentSeconds)
      .map(([, { aheadSeconds }]) => aheadSeconds);
    const countNear = (vote: number): number =>
      votes.filter((each) => Math.abs(each - vote) <= toleratedSeconds).length;
    return votes.find((vote) => countNear(vote) > (votes.length + 1) / 2) ?? 0;
  }

  /**
   * Checks this server's clock against the times in the store. Call this method every few seconds.
   * @returns The clock record to write to the store, or undefined if this replica need not report its clock yet.
   */
  poll({ record, checkpointAt }: TimeInStore): ClockRecord | undefined {
    const now = this.monotonicSeconds();
    const isFirst = this.#certainOffset === undefined;
    if (isFirst) this.#initialize(record, checkpointAt);
    this.#acceptIfPlausible(record === undefined);
    const hasNewReplica = this.#compareReports(record, checkpointAt, isFirst);
    this.#polledAt = now;
    this.#advanceGracePeriod(now);
    const isSure = this.#ownDoubt() === undefined;
    const isDue = this.#lastReport === undefined || now - this.#lastReport.at >= reportEverySeconds;
    return isDue || hasNewReplica || this.#lastReport?.isSure !== isSure
      ? this.#buildRecord(record, isSure)
      : undefined;
  }

  /** Tells the clock that the record returned by `poll` has been written to the store. */
  markRecordStored(): void {
    this.#lastReport = { at: this.monotonicSeconds(), isSure: this.#ownDoubt() === undefined };
  }

  /**
   * The number of seconds by which this server's clock is ahead of the first replica whose clock disagrees with it, or
   * undefined if all replicas' clocks agree.
   */
  get #aheadOfOther(): number | undefined {
    return [...this.#others.values()].find(({ aheadSeconds }) => aheadSeconds !== 0)?.aheadSeconds;
  }

  get #offset(): number {
    return this.nowSeconds() - this.monotonicSeconds();
  }

  #ownDoubt(): ClockDoubt | undefined {
    if (this.#certainOffset === undefined) return undefined;
    const aheadSeconds = this.#offset - (this.#expectedOffset ?? this.#certainOffset);
    if (this.#expectedOffset === undefined) return { reason: 'store', aheadSeconds };
    return Math.abs(aheadSeconds) > toleratedSeconds ? { reason: 'clock_set', aheadSeconds } : undefined;
  }

  #certainSeconds(): number | undefined {
    if (this.#certainOffset === undefined || this.#expectedOffset === undefined) return undefined;
    const ahead = this.#offset - this.#expectedOffset;
    // Ignore a difference of one second, because the wall clock and the monotonic clock are rounded down to whole
    // seconds at different moments.
    return this.nowSeconds() - (this.#expectedOffset - this.#certainOffset) - (ahead > 1 ? ahead : 0);
  }

  /**
   * Sets the initial offsets between the wall clock and the monotonic clock, when `poll` is first called. If the store
   * contains no timestamp yet, the wall clock is trusted, because the store then has no data that could expire too
   * early.
   */
  #initialize(record: ClockRecord | undefined, checkpointAt: number | undefined): void {
    const now = this.monotonicSeconds();
    const newest = record?.t ?? checkpointAt;
    this.#certainOffset = newest === undefined ? this.#offset : newest - now;
    const last = Math.max(...(record?.of ?? []).map(({ at }) => at));
    // A clock that has jumped is trusted again after it has run for a day without another jump. Resume counting that
    // day from the progress saved in the store. Otherwise, a machine that is switched off every night would never reach
    // a full day.
    const resumesGracePeriod = this.nowSeconds() >= last && this.nowSeconds() - last <= graceSeconds;
    this.#steady = { offset: this.#offset, since: now - (resumesGracePeriod ? (record?.wait ?? 0) : 0) };
  }

  /**
   * Trusts the wall clock if it is plausibly close to the latest time in the store. A gap between the two times does
   * not prove that the clock is wrong, because all replicas may have been stopped for that long. Until the clock is
   * confirmed, the deletion of expired data is delayed by the length of the gap.
   * @param hasNoClockRecord - True if an earlier release wrote the store. The latest time in such a store is the time
   * of its last change, so a gap of any length is plausible.
   */
  #acceptIfPlausible(hasNoClockRecord: boolean): void {
    if (this.#expectedOffset !== undefined || this.#certainOffset === undefined) return;
    const passed = this.#offset - this.#certainOffset;
    if (passed < -toleratedSeconds || (passed > outageSeconds && !hasNoClockRecord)) return;
    this.#expectedOffset = this.#offset;
    this.#certainOffset = Math.min(this.#certainOffset, this.#expectedOffset);
  }

  /**
   * Compares this clock with the times that the other replicas have written to the store.
   * @returns Whether a replica has appeared since the last poll.
   */
  #compareReports(record: ClockRecord | undefined, checkpointAt: number | undefined, isFirst: boolean): boolean {
    const now = this.monotonicSeconds();
    const reports = new Map((record?.of ?? []).map((each) => [each.rep, each]));
    reports.delete(this.#replica);
    if (checkpointAt !== undefined) reports.set(checkpointSource, { rep: checkpointSource, at: checkpointAt, sure: 0 });
    for (const replica of this.#others.keys()) if (!reports.has(replica)) this.#others.delete(replica);
    let hasNewReplica = false;
    for (const { rep, at, sure } of reports.values()) {
      const before = this.#others.get(rep);
      hasNewReplica ||= before === undefined && !isFirst;
      if (before?.at === at) {
        if (now - before.seenAt >= silentSeconds) this.#others.set(rep, { ...before, aheadSeconds: 0 });
        continue;
      }
      // On the first poll, another replica's clock report may be of any age, so an old time in it does not show that
      // the clocks disagree. The time in an audit checkpoint gets a larger tolerance, because a store outage may have
      // delayed the checkpoint.
      const aheadSeconds = isFirst ? 0 : this.#aheadOf(at, rep === checkpointSource ? outageSeconds : toleratedSeconds);
      this.#others.set(rep, { at, seenAt: now, aheadSeconds });
      if (!isFirst && aheadSeconds === 0 && sure === 1) this.#trust(this.#offset);
    }
    return hasNewReplica;
  }

  /**
   * Returns the number of seconds by which this server's clock is ahead of the time `at` that another replica reported.
   * Returns 0 if the clocks agree, which means that this server's clock showed roughly that time at some point since
   * the other replicas' times were last read.
   */
  #aheadOf(at: number, lateSeconds: number): number {
    const now = this.nowSeconds();
    const earliest = now - (this.monotonicSeconds() - this.#polledAt) - lateSeconds;
    return at < earliest || at > now + toleratedSeconds ? now - at : 0;
  }

  #advanceGracePeriod(now: number): void {
    const isSteady = Math.abs(this.#offset - this.#steady.offset) <= toleratedSeconds;
    if (!isSteady || this.#aheadOfOther !== undefined) this.#steady = { offset: this.#offset, since: now };
    else if (now - this.#steady.since >= graceSeconds) this.#trust(this.#steady.offset);
  }

  #trust(offset: number): void {
    this.#expectedOffset = offset;
    this.#certainOffset = offset;
  }

  #buildRecord(record: ClockRecord | undefined, isSure: boolean): ClockRecord {
    const now = this.monotonicSeconds();
    const others = (record?.of ?? []).filter(({ rep }) => {
      const seenAt = this.#others.get(rep)?.seenAt;
      return seenAt !== undefined && now - seenAt < silentSeconds;
    });
    const own = { at: this.nowSeconds(), rep: this.#replica, sure: isSure ? 1 : 0 };
    const certain = isSure ? this.#certainSeconds() : undefined;
    const isWaiting = !isSure || this.#certainOffset !== this.#expectedOffset;
    return {
      of: [...others, own],
      t: certain ?? record?.t ?? Math.max(0, this.#certainOffset! + now),
      v: 1,
      ...(isWaiting ? { wait: now - this.#steady.since } : {}),
    };
  }
}
