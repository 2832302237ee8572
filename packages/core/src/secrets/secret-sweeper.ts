/** Deletes the envelopes of expired versions, and counts the remaining versions for the quota. @module */
import { commitChange, buildServiceFacts, type AuditedStore } from '../audit/index.ts';
import { LivePass, type LiveCounts, type SweepReport } from '../envelopes/live-counts.ts';
import type { CallOptions, Entry, Found, StoreChanges } from '../store/index.ts';
import { versions, type VersionRecord } from './secret-record.ts';
import { buildRemovalChange, getVersionState } from './stored-versions.ts';

export interface SecretSweeperOptions extends AuditedStore {
  readonly live: LiveCounts;
}

/** The longest pause between two scans. Only a scan finds a record that was damaged without being written. */
const maxPauseSeconds = 300;

export class SecretSweeper {
  readonly #options: SecretSweeperOptions;
  readonly #pass: LivePass<'expired' | 'damaged'>;
  #isFollowing = false;
  #isScanning = false;
  /** The monotonic time at which the next scan is due, unless a version expires earlier. */
  #dueAtSeconds = -Infinity;
  /** The earliest expiry time among the versions that the latest scan has found. */
  #nextExpirySeconds = Infinity;

  constructor(options: SecretSweeperOptions) {
    this.#options = options;
    this.#pass = new LivePass(options.store, options.live, { expired: 0, damaged: 0 });
  }

  /**
   * Makes `sweep` skip the scan until a version changes or expires, or five minutes have passed. Disposing of the result
   * makes every call scan again.
   */
  follow(changes: StoreChanges): Disposable {
    const wake = (): void => void (this.#dueAtSeconds = -Infinity);
    const subscription = changes.subscribe([versions.prefix(this.#options.barrier)], { changed: wake, missed: wake });
    wake();
    this.#isFollowing = true;
    return {
      [Symbol.dispose]: () => {
        this.#isFollowing = false;
        subscription[Symbol.dispose]();
      },
    };
  }

  /**
   * Checks one page of stored versions, and deletes the envelopes of those that have expired. In the report, `expired`
   * counts deleted envelopes, and `damaged` counts unreadable records, which should raise an alert.
   * @throws 'unavailable'
   */
  async sweep(page: CallOptions & { readonly limit: number }): Promise<SweepReport<'expired' | 'damaged'>> {
    const { barrier, clock } = this.#options;
    if (!this.#isScanning) {
      const isDue = clock.monotonicSeconds() >= this.#dueAtSeconds || clock.nowSeconds() >= this.#nextExpirySeconds;
      if (this.#isFollowing && !isDue) return { expired: 0, damaged: 0, visited: 0, isPassComplete: true };
      // Reset these before the first read, so that a change during the scan causes another scan.
      this.#dueAtSeconds = clock.monotonicSeconds() + maxPauseSeconds;
      this.#nextExpirySeconds = Infinity;
      this.#isScanning = true;
    }
    const report = await this.#pass.sweep(versions.prefix(barrier), page, (entry) => this.#visit(entry));
    this.#isScanning = !report.isPassComplete;
    return report;
  }

  async #visit(entry: Entry): Promise<'expired' | 'damaged' | undefined> {
    const { barrier, clock, live } = this.#options;
    let found: Found<VersionRecord>;
    try {
      found = versions.found(barrier, entry);
    } catch {
      // The alert about a damaged record fires only while scans keep finding the record.
      this.#dueAtSeconds = -Infinity;
      return 'damaged';
    }
    const { value: record } = found;
    const isStored = record.state === 'STORED';
    live.visit(entry.key, isStored ? record : undefined);
    if (isStored) this.#nextExpirySeconds = Math.min(this.#nextExpirySeconds, record.exp ?? Infinity);
    const certainSeconds = clock.certainSeconds();
    if (!isStored || certainSeconds === undefined) return undefined;
    const { st, at } = getVersionState(record, certainSeconds);
    if (st !== 'EXPIRED') return undefined;
    return (await this.#expire(found, at)) ? 'expired' : undefined;
  }

  /**
   * Deletes an expired version's envelope, and retains the version's record as proof that it expired.
   * @returns False if the version was changed concurrently.
   */
  async #expire({ value: record, unchanged }: Found<VersionRecord>, at: number): Promise<boolean> {
    const { store, barrier, audit, live } = this.#options;
    const { ended, change } = buildRemovalChange(barrier, record, unchanged, { at, state: 'EXPIRED' });
    const facts = buildServiceFacts('secret.expire', `secret/${record.path}#${record.ver}`, 'sweep');
    const { isApplied } = await commitChange(store, audit, [facts], change);
    if (isApplied) live.release(ended, unchanged.key);
    return isApplied;
  }
}
