/**
 * Queues the bindings and pods that a write to the store affects, while this replica is an unsealed leader. While the
 * store reports no changes, the follower polls it instead.
 * @module
 */
import type { Binding } from '@letterlock/core';
import type { ControllerOptions, StoreFeed, UnsealedSources } from './controller-ports.ts';
import type { PeriodicTask } from './periodic-tasks.ts';

export interface StoreFollowerOptions extends Pick<ControllerOptions, 'log'> {
  /** Queues the binding with this `namespace/name`. */
  readonly queueBinding: (key: string) => void;
  readonly queueAllBindings: () => void;
  /** Receives the UID of a pod whose records have changed. */
  readonly recordsChanged: (podUid: string) => void;
  /** Returns the seconds until the next resync. */
  readonly chooseResyncSeconds: () => number;
  /** Resolves when the previous follower's read has finished. It could otherwise overwrite newer cached records. */
  readonly previous: Promise<void>;
}

/**
 * The shortest intervals at which missed changes cause all records of pods to be read, and all bindings to be
 * reconciled. They limit the load on a store whose watch keeps failing.
 */
const reloadEveryMilliseconds = 2000;
const queueAllEveryMilliseconds = 15_000;

/** Follows the store for one period in which the replica both leads and is unsealed. */
export class StoreFollower implements Disposable {
  readonly #options: StoreFollowerOptions;
  readonly #feed: StoreFeed;
  #updating: Promise<void> | undefined;
  #isLoading = true;
  #isReloadDue = true;
  #isQueueAllDue = false;
  #reloadedMilliseconds = -Infinity;
  #queuedAllMilliseconds = -Infinity;
  #resyncAtMilliseconds = Infinity;

  constructor(sources: Pick<UnsealedSources, 'followStore'>, options: StoreFollowerOptions) {
    this.#options = options;
    this.#updating = options.previous.finally(() => (this.#updating = undefined));
    this.#feed = sources.followStore({
      bindingChanged: options.queueBinding,
      missed: () => {
        this.#isReloadDue = true;
        this.#isQueueAllDue = true;
      },
    });
  }

  /** Whether the first attempt to read the pods' records is unfinished. Until then, every pod seems to have nothing. */
  get isLoading(): boolean {
    return this.#isLoading;
  }

  /** Whether writes may have gone unreported, and the bindings have not been queued for that reason yet. */
  get isBehind(): boolean {
    return this.#isQueueAllDue;
  }

  /** Makes every later write to a binding's records queue the binding. Call it before reading those records. */
  track(binding: Binding): Promise<void> {
    return this.#feed.track(binding);
  }

  untrack(key: string): void {
    this.#feed.untrack(key);
  }

  checkLiveWraps(): Promise<void> {
    return this.#feed.checkLiveWraps();
  }

  /** Starts the work that is due. Call it at every tick of the controller. */
  tick(): void {
    const now = performance.now();
    if (this.#isQueueAllDue && now - this.#queuedAllMilliseconds >= queueAllEveryMilliseconds) {
      this.#isQueueAllDue = false;
      this.#queuedAllMilliseconds = now;
      this.#options.queueAllBindings();
    }
    this.#updating ??= this.#updateLedger(now).finally(() => (this.#updating = undefined));
  }

  /** Resolves when the read in progress has finished. */
  async settle(): Promise<void> {
    await this.#updating;
  }

  [Symbol.dispose](): void {
    this.#feed[Symbol.dispose]();
  }

  async #updateLedger(now: number): Promise<void> {
    const { log, recordsChanged, chooseResyncSeconds } = this.#options;
    const isDue = this.#isReloadDue || now >= this.#resyncAtMilliseconds;
    const mustReload = isDue && now - this.#reloadedMilliseconds >= reloadEveryMilliseconds;
    if (mustReload) {
      this.#isReloadDue = false;
      this.#reloadedMilliseconds = now;
      this.#resyncAtMilliseconds = now + chooseResyncSeconds() * 1000;
    }
    const changed = new Set<string>();
    try {
      await this.#feed.updateLedger(mustReload, changed);
    } catch (error) {
      this.#isReloadDue = true;
      log.warn({ error }, 'Could not read the records of secrets that were delivered to pods; retrying');
    }
    this.#isLoading = false;
    for (const uid of changed) recordsChanged(uid);
  }
}

/** Creates the task that notices when a binding's one-time secret is revoked or expires. */
export function createLiveWrapCheck(getFollower: () => StoreFollower | undefined): PeriodicTask {
  return {
    action: 'check the one-time secrets of SecretBindings',
    everyTicks: 50,
    run: async () => getFollower()?.checkLiveWraps(),
  };
}
