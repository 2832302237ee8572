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

/** The range of the random time that is added after the first timeout, and the most to which that range doubles. */
const timeoutSpread = { initialMilliseconds: 4000, maxMilliseconds: 40_000 };

export class Backoff {
  readonly #options: BackoffOptions;
  #failures = 0;
  #timeouts = 0;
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
    this.#timeouts = 0;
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

  /**
   * Records an attempt that timed out. A refusal costs the service little, but a timeout suggests that the service is
   * overloaded, and it recovers only if the pods together try less often than it can respond.
   * @returns The delay of `recordFailure`, plus a random time whose range doubles with each timeout.
   */
  recordTimeout(): number {
    const { initialMilliseconds, maxMilliseconds } = timeoutSpread;
    const range = Math.min(maxMilliseconds, initialMilliseconds * 2 ** this.#timeouts);
    this.#timeouts += 1;
    return this.recordFailure() + randomInt(range + 1);
  }
}
