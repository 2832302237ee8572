/** A store wrapper that injects failures, delays and corruption. @module */
import { setTimeout as pause } from 'node:timers/promises';
import type { Entry, RangeRequest, Store } from '@letterlock/core';
import { ProblemError } from '@letterlock/protocol';

export class StoreFaultInjector {
  /** If set, every read fails with this reason. */
  readsFail: string | undefined;
  /** If set, every transaction fails with this reason. */
  transactionsFail: string | undefined;
  /** The delay before each call. */
  delayMilliseconds = 0;
  /** If set, every call waits until this promise resolves. */
  held: Promise<void> | undefined;
  /**
   * Decides whether to corrupt an entry before returning it.
   * @param request - The range request, or undefined in a transaction.
   */
  shouldCorrupt: (key: string, request: RangeRequest | undefined) => boolean = () => false;

  /** The wrapped store, for access without injected faults. */
  inner: Store | undefined;

  readonly wrap = (store: Store): Store => {
    this.inner = store;
    return this.#troubled(store);
  };

  readonly #troubled = (store: Store): Store => ({
    range: async (request, options) => {
      await this.#trouble(this.readsFail);
      const response = await store.range(request, options);
      const entries = response.entries.map((entry) =>
        this.shouldCorrupt(entry.key, request) ? corrupt(entry) : entry,
      );
      return { ...response, entries };
    },
    transact: async (transaction, options) => {
      await this.#trouble(this.transactionsFail);
      const response = await store.transact(transaction, options);
      const entries = response.entries.map((entry) =>
        entry !== undefined && this.shouldCorrupt(entry.key, undefined) ? corrupt(entry) : entry,
      );
      return { ...response, entries };
    },
  });

  async #trouble(reason: string | undefined): Promise<void> {
    if (this.held !== undefined) await this.held;
    if (this.delayMilliseconds > 0) await pause(this.delayMilliseconds);
    if (reason !== undefined) throw new ProblemError('unavailable', { reason });
  }
}

/** Flips one bit in the middle of an entry's value. */
function corrupt(entry: Entry): Entry {
  const value = entry.value.slice();
  const middle = value.length >> 1;
  value[middle] = (value[middle] ?? 0) ^ 1;
  return { ...entry, value };
}
