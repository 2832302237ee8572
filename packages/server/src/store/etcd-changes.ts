/**
 * Reports the changes in etcd through a watch, and checks twice a second that the watch keeps up with the store. A
 * watch that breaks or falls behind is never resumed. A new watch replaces it, and the subscribers read their data
 * again. A lost connection, a compaction and a member that is cut off therefore all take the same path.
 * @module
 */
import { ChangeSubscribers, type ChangeListener, type StoreChanges } from '@letterlock/core';
import type { Logger } from 'pino';
import { repeat, type RunningTask } from '../process/background.ts';
import type { EtcdWatch, EtcdWatchOptions } from '../etcd/etcd-watch.ts';

/** The prefixes to watch, and the functions that receive the watch's results. */
export type WatchRequest = Pick<EtcdWatchOptions, 'prefixes' | 'started' | 'changed' | 'failed'>;

export interface EtcdChangesOptions {
  /** Opens a watch on the member that currently serves this replica's calls. */
  readonly openWatch: (request: WatchRequest) => EtcdWatch;
  /** Returns the store's revision from a linearizable read, which a member that is cut off cannot answer. */
  readonly readRevision: (signal: AbortSignal) => Promise<number>;
  readonly log: Logger;
}

/** The pause between checks. A stalled watch is noticed by the second check after a write, so within a second. */
const checkEveryMilliseconds = 450;
/** The number of checks for which a new watch may be connecting before it is replaced. */
const maxChecksToStart = 10;

export class EtcdChanges implements StoreChanges {
  readonly #options: EtcdChangesOptions;
  readonly #subscribers = new ChangeSubscribers();
  readonly #checking: RunningTask;
  #watch: EtcdWatch | undefined;
  #watchedPrefixes = '';
  /** The store's revision at the previous check. The watch must have reached it by the next check. */
  #dueRevision = 0;
  /** The number of checks since a watch last worked, and since the current watch was opened. */
  #checksWithoutWatch = 0;
  #checksSinceOpened = 0;
  #hasLoggedFailure = false;

  constructor(options: EtcdChangesOptions) {
    this.#options = options;
    this.#checking = repeat({
      everyMilliseconds: checkEveryMilliseconds,
      run: (signal) => this.#check(signal),
      onError: (error) => this.#fail(error),
    });
  }

  subscribe(prefixes: readonly string[], listener: ChangeListener): Disposable {
    const subscription = this.#subscribers.subscribe(prefixes, listener);
    if (this.#subscribers.prefixes.join() !== this.#watchedPrefixes) this.#checking.runNow();
    return subscription;
  }

  async close(): Promise<void> {
    await this.#checking();
    this.#closeWatch();
  }

  async #check(signal: AbortSignal): Promise<void> {
    const { prefixes } = this.#subscribers;
    if (prefixes.join() !== this.#watchedPrefixes) this.#closeWatch();
    if (prefixes.length === 0) return;
    const watch = this.#watch ?? this.#openWatch(prefixes);
    if (watch.revision === undefined) {
      if ((this.#checksWithoutWatch += 1) % 2 === 0) this.#subscribers.missed();
      if ((this.#checksSinceOpened += 1) > maxChecksToStart) throw new Error('etcd did not start the watch in time');
      return;
    }
    const revision = await this.#options.readRevision(signal);
    if (watch !== this.#watch) return;
    // Judge the watch only after the read. If this process was busy, the watch's responses have been handled by now.
    if (watch.revision < this.#dueRevision) throw new Error('The watch has fallen behind the store');
    if (this.#hasLoggedFailure && this.#dueRevision > 0) {
      this.#hasLoggedFailure = false;
      this.#options.log.info('Watching etcd for changes again');
    }
    this.#dueRevision = revision;
    if (watch.revision < revision) watch.requestProgress();
  }

  #openWatch(prefixes: readonly string[]): EtcdWatch {
    this.#watchedPrefixes = prefixes.join();
    this.#dueRevision = 0;
    this.#checksSinceOpened = 0;
    this.#watch = this.#options.openWatch({
      prefixes,
      started: () => {
        this.#checksWithoutWatch = 0;
        this.#subscribers.missed();
      },
      changed: (change) => this.#subscribers.changed(change),
      failed: (error) => this.#fail(error),
    });
    return this.#watch;
  }

  #closeWatch(): void {
    this.#watch?.close();
    this.#watch = undefined;
    this.#watchedPrefixes = '';
  }

  #fail(error: unknown): void {
    const hadStarted = this.#watch?.revision !== undefined;
    this.#closeWatch();
    if (hadStarted) this.#subscribers.missed();
    if (!this.#hasLoggedFailure)
      this.#options.log.warn({ error }, 'Lost the watch on etcd; polling for changes until it is back');
    this.#hasLoggedFailure = true;
  }
}
