/** Exponential backoff with an upper limit, and with jitter so that pods do not all retry at once. @module */
import { randomInt } from 'node:crypto';

export interface BackoffOptions {
  readonly initialMilliseconds: number;
  readonly maxMilliseconds: number;
  /**
   * The longest random time that is added to the first delay after a success. Many pods can lose the same replica at
   * once, and the first delay alone is too short to spread them out. Default: 0.
   */
  readonly spreadMilliseconds?: number;
}

export class Backoff {
  readonly #options: BackoffOptions;
  #failures = 0;
  #hasSucceeded = false;

  constructor(options: BackoffOptions) {
    this.#options = options;
  }

  get failures(): number {
    return this.#failures;
  }

  /** Records a success. */
  reset(): void {
    this.#failures = 0;
    this.#hasSucceeded = true;
  }

  /**
   * Records a failure.
   * @returns The delay before the next attempt, in milliseconds. Half of the delay is fixed and half is random.
   */
  recordFailure(): number {
    const { initialMilliseconds, maxMilliseconds, spreadMilliseconds = 0 } = this.#options;
    const delay = Math.min(maxMilliseconds, initialMilliseconds * 2 ** Math.min(this.#failures, 30));
    const spread = this.#hasSucceeded && this.#failures === 0 ? randomInt(spreadMilliseconds + 1) : 0;
    this.#failures += 1;
    return Math.ceil(delay / 2) + randomInt(Math.floor(delay / 2) + 1) + spread;
  }
}
