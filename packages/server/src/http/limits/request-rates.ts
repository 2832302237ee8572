/**
 * Limits the rate of unauthenticated requests, for each source and in total. All counts start again each minute, so the
 * total limit also bounds the memory.
 * @module
 * @mutated
 */
import type { MachineClock } from '@letterlock/core';
import { ProblemError } from '@letterlock/protocol';
import { getNetwork } from './failed-proofs.ts';

const windowSeconds = 60;
/** The limit for all sources together, as a multiple of the limit for one source. */
const totalFactor = 10;

export class RequestRates {
  readonly #clock: Pick<MachineClock, 'monotonicSeconds'>;
  readonly #perMinute: number;
  readonly #counts = new Map<string, number>();
  #total = 0;
  #since = -Infinity;

  /** @param perMinute - The number of requests that one IPv4 address or IPv6 /64 network may send in a minute. */
  constructor(clock: Pick<MachineClock, 'monotonicSeconds'>, perMinute: number) {
    this.#clock = clock;
    this.#perMinute = perMinute;
  }

  /**
   * Counts a request. A refused request is not counted, so a single source cannot use up the total.
   * @throws 'rate' if the source, or all sources together, have reached their limit.
   */
  admit(address: string): void {
    const now = this.#clock.monotonicSeconds();
    if (now >= this.#since + windowSeconds) {
      this.#counts.clear();
      this.#total = 0;
      this.#since = now;
    }
    const source = getNetwork(address);
    const count = this.#counts.get(source) ?? 0;
    const isSourceOver = count >= this.#perMinute;
    if (isSourceOver || this.#total >= this.#perMinute * totalFactor) {
      throw new ProblemError('rate', {
        reason: isSourceOver ? 'guest_rate' : 'guest_rate_total',
        detail: isSourceOver
          ? `This address has sent ${this.#perMinute} requests within one minute: wait, and try again`
          : 'The service is receiving too many requests for links: wait, and try again',
        retryAfterSeconds: this.#since + windowSeconds - now,
      });
    }
    this.#counts.set(source, count + 1);
    this.#total += 1;
  }
}
