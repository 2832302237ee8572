/**
 * Remembers what the latest wraps were when this process last changed or read them, so that the next request of the same wrap can try its change without
 * looking first. It may be long out of date, so nothing is answered from it.
 * @module
 */
import { isLive } from './reduce-wrap.ts';
import type { SeenWrap, WrapRecord } from './wrap-record.ts';

/** A reader comes within seconds or when it comes; of a thousand and more wraps between, a read more does not matter. About 1.5 KiB each. */
const rememberedWraps = 2048;

/** One for the time between an unseal and the next seal. */
export class RecentWraps {
  readonly #known = new Map<string, SeenWrap>();

  /** @returns undefined when it is not known. It is forgotten with this, so that whoever fails on it looks the next time. */
  take(id: string): SeenWrap | undefined {
    const known = this.#known.get(id);
    this.#known.delete(id);
    return known;
  }

  /** Wraps that have ended are not kept: nothing changes them any more. */
  remember(record: WrapRecord, revision: number): void {
    this.#known.delete(record.id);
    if (!isLive(record.state)) return;
    this.#known.set(record.id, { record, revision });
    if (this.#known.size > rememberedWraps) this.#known.delete(this.#known.keys().next().value!);
  }
}
