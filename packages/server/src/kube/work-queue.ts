/**
 * A rate-limited queue of objects to reconcile, each identified by a string key. A key is queued at most once, runs at
 * most once a second, never runs concurrently with itself, and is retried with backoff. No key or namespace can starve
 * the others.
 * @module
 */

export interface WorkQueueOptions {
  /**
   * Processes a key.
   * @returns The seconds until the key must run again, or undefined to wait until it is added again.
   */
  readonly run: (key: string) => Promise<number | undefined>;
  readonly failed: (key: string, error: unknown) => void;
  /** Returns a key's namespace. The queue serves namespaces round-robin, however many keys each has. */
  readonly getNamespace: (key: string) => string;
  readonly nowMilliseconds: () => number;
  /** Returns whether the queue may start work now. It is checked at each tick and after each run. */
  readonly isOpen: () => boolean;
}

const everyMilliseconds = 1000;
const minBackoffMilliseconds = 1000;
const maxBackoffMilliseconds = 300_000;
const maxConcurrentRuns = 4;

export class WorkQueue {
  readonly #options: WorkQueueOptions;
  /** The time at which each key is due. Each tick moves the due keys to `#ready`. */
  readonly #waiting = new Map<string, number>();
  /**
   * The queue keys that are due to run, grouped by namespace. The namespaces, and the keys within each namespace, are
   * in the order in which they will run.
   */
  readonly #ready = new Map<string, Set<string>>();
  readonly #running = new Map<string, Promise<void>>();
  readonly #failures = new Map<string, number>();
  /** The start time of each run that began within the last second, by queue key, oldest first. */
  readonly #started = new Map<string, number>();
  /** No waiting key can start before this time, so a tick before it need not visit them. */
  #nextDueMilliseconds = Infinity;

  constructor(options: WorkQueueOptions) {
    this.#options = options;
  }

  /**
   * Queues an object's key for processing. The run starts after the delay, and at least one second after the previous
   * run for that key started.
   */
  add(key: string, delayMilliseconds = 0): void {
    if (this.#ready.get(this.#options.getNamespace(key))?.has(key) === true) return;
    const now = this.#options.nowMilliseconds();
    const earliest = (this.#started.get(key) ?? -Infinity) + everyMilliseconds;
    const at = Math.max(now + delayMilliseconds, earliest);
    this.#waiting.set(key, Math.min(at, this.#waiting.get(key) ?? Infinity));
    this.#nextDueMilliseconds = Math.min(at, this.#nextDueMilliseconds);
  }

  /**
   * Removes a deleted object from the queue. The time of its last run is retained, so that recreating the object cannot
   * bypass the limit of one run per second.
   */
  forget(key: string): void {
    this.#waiting.delete(key);
    this.#failures.delete(key);
    const namespace = this.#options.getNamespace(key);
    const keys = this.#ready.get(namespace);
    keys?.delete(key);
    if (keys?.size === 0) this.#ready.delete(namespace);
  }

  /** Starts processing the queued keys that are due. Call it frequently. */
  tick(): void {
    if (!this.#options.isOpen()) return;
    const now = this.#options.nowMilliseconds();
    this.#collectDue(now);
    while (this.#running.size < maxConcurrentRuns) {
      const key = this.#next();
      if (key === undefined) return;
      this.#started.delete(key);
      this.#started.set(key, now);
      this.#running.set(key, this.#run(key));
    }
  }

  async settle(): Promise<void> {
    await Promise.all(this.#running.values());
  }

  #collectDue(now: number): void {
    for (const [key, at] of this.#started) {
      if (at + everyMilliseconds > now) break;
      this.#started.delete(key);
    }
    if (now < this.#nextDueMilliseconds) return;
    this.#nextDueMilliseconds = Infinity;
    for (const [key, at] of this.#waiting) {
      if (at > now || this.#running.has(key)) {
        this.#nextDueMilliseconds = Math.min(at, this.#nextDueMilliseconds);
        continue;
      }
      this.#waiting.delete(key);
      const namespace = this.#options.getNamespace(key);
      const keys = this.#ready.get(namespace) ?? new Set<string>();
      this.#ready.set(namespace, keys.add(key));
    }
  }

  /** Takes the next queue key to run, and moves that key's namespace to the back, so that namespaces take turns. */
  #next(): string | undefined {
    const [first] = this.#ready;
    if (first === undefined) return undefined;
    const [namespace, keys] = first;
    const [key] = keys;
    this.#ready.delete(namespace);
    if (key !== undefined) keys.delete(key);
    if (keys.size > 0) this.#ready.set(namespace, keys);
    return key;
  }

  async #run(key: string): Promise<void> {
    try {
      const seconds = await this.#options.run(key);
      this.#failures.delete(key);
      if (seconds !== undefined) this.add(key, seconds * 1000);
    } catch (error) {
      const failures = (this.#failures.get(key) ?? 0) + 1;
      this.#failures.set(key, failures);
      this.#options.failed(key, error);
      this.add(key, Math.min(minBackoffMilliseconds * 2 ** (failures - 1), maxBackoffMilliseconds));
    } finally {
      this.#running.delete(key);
      // A run has finished, so start the next queued key now instead of at the next tick.
      this.tick();
    }
  }
}
