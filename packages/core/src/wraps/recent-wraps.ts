/**
 * Caches the last known state of recent wraps, so that the next request for one can try its transaction without reading
 * first. An entry may be stale, so no response is ever based on it.
 * @module
 */
import { isLive } from './reduce-wrap.ts';
import type { SeenWrap, WrapRecord } from './wrap-record.ts';

/**
 * The cache size, at about 1.5 KiB per wrap. Most readers arrive within seconds, and a later one costs one extra read.
 */
const maxCachedWraps = 2048;

/** The cache of recent wraps. Create a new one after each unseal. */
export class RecentWraps {
  readonly #known = new Map<string, SeenWrap>();

  /** Removes and returns a cached wrap, so that a request that fails on stale state reads the store next time. */
  take(id: string): SeenWrap | undefined {
    const known = this.#known.get(id);
    this.#known.delete(id);
    return known;
  }

  /** Caches a wrap's state. Finished wraps are not cached, because no request changes them any more. */
  remember(record: WrapRecord, revision: number): void {
    this.#known.delete(record.id);
    if (!isLive(record.state)) return;
    this.#known.set(record.id, { record, revision });
    if (this.#known.size > maxCachedWraps) this.#known.delete(this.#known.keys().next().value!);
  }
}
