/**
 * Runs the work of woken items, a limited number at a time. Queued work starts only in a later turn of the event loop,
 * so that other requests are served in between, however many items one change wakes.
 * @module
 */

export class WakeQueue<T> {
  readonly #run: (item: T) => Promise<void>;
  readonly #maxRunning: number;
  readonly #queued = new Set<T>();
  /** The running items, each with the way in which it was woken again meanwhile. */
  readonly #running = new Map<T, 'no' | 'queued' | 'now'>();
  /** The number of running items that came from the queue. Counting the others too would let them starve the queue. */
  #runningFromQueue = 0;
  #isScheduled = false;

  /**
   * Creates an empty queue.
   * @param run - Does an item's work, and never rejects. It never runs twice at the same time for one item.
   */
  constructor(run: (item: T) => Promise<void>, maxRunning: number) {
    this.#run = run;
    this.#maxRunning = maxRunning;
  }

  /** The items that wait for their turn. */
  get queued(): ReadonlySet<T> {
    return this.#queued;
  }

  /** Queues an item, unless it is queued already. An item that is running will run again. */
  wake(item: T): void {
    const again = this.#running.get(item);
    if (again === 'no') this.#running.set(item, 'queued');
    if (again !== undefined) return;
    this.#queued.add(item);
    this.#schedule();
  }

  /** Runs an item ahead of the queue and regardless of the limit. Use it for events that concern only this item. */
  wakeNow(item: T): void {
    if (this.#running.has(item)) this.#running.set(item, 'now');
    else void this.#start(item, false);
  }

  /** Cancels an item's future runs. */
  remove(item: T): void {
    this.#queued.delete(item);
    if (this.#running.has(item)) this.#running.set(item, 'no');
  }

  #schedule(): void {
    if (this.#isScheduled || this.#queued.size === 0) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#isScheduled = false;
      for (const item of this.#queued) {
        if (this.#runningFromQueue >= this.#maxRunning) return;
        void this.#start(item, true);
      }
    });
  }

  async #start(item: T, isFromQueue: boolean): Promise<void> {
    this.#queued.delete(item);
    this.#running.set(item, 'no');
    if (isFromQueue) this.#runningFromQueue += 1;
    await this.#run(item);
    if (isFromQueue) this.#runningFromQueue -= 1;
    const again = this.#running.get(item);
    this.#running.delete(item);
    if (again === 'now') this.wakeNow(item);
    if (again === 'queued') this.#queued.add(item);
    this.#schedule();
  }
}
