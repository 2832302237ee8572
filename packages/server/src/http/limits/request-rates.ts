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
/** The number of bytes in a body that count as one further request. Only a submitted secret is larger than this. */
const bytesPerRequest = 16_384;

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
    this.#count(address, 1);
  }

  /**
   * Counts the size of a request that `admit` has counted. Call it before parsing the body, because the cost of parsing
   * grows with the size.
   * @throws 'rate' if the body is large, and the source or all sources together have reached their limit.
   */
  admitBody(address: string, bytes: number): void {
    if (bytes >= bytesPerRequest) this.#count(address, Math.floor(bytes / bytesPerRequest));
  }

  #count(address: string, requests: number): void {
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
          ? 'This address has sent too many requests, or too much data, within one minute: wait, and try again'
          : 'The service is receiving too many requests for links: wait, and try again',
        retryAfterSeconds: this.#since + windowSeconds - now,
      });
    }
    // A source never counts for more than its own limit, so it still takes ten sources to use up the total.
    const counted = Math.min(requests, this.#perMinute - count);
    this.#counts.set(source, count + counted);
    this.#total += counted;
  }
}
