/**
 * A store wrapper that lets a test inject a fault just before the next transaction.
 * @module
 */
import type {
  CallOptions,
  RangeRequest,
  RangeResponse,
  Store,
  Transaction,
  TransactionResponse,
} from '@letterlock/core';

export class ArmingStore implements Store {
  readonly #inner: Store;
  #injectFault: (() => void) | undefined;

  constructor(inner: Store) {
    this.#inner = inner;
  }

  /** Registers a function to call once, just before the next transaction is sent. */
  beforeNextTransaction(injectFault: () => void): void {
    this.#injectFault = injectFault;
  }

  range(request: RangeRequest, options?: CallOptions): Promise<RangeResponse> {
    return this.#inner.range(request, options);
  }

  transact(transaction: Transaction, options?: CallOptions): Promise<TransactionResponse> {
    // A transaction that only reads is not the write under test.
    if (transaction.then.every((operation) => operation.do === 'get'))
      return this.#inner.transact(transaction, options);
    this.#injectFault?.();
    this.#injectFault = undefined;
    return this.#inner.transact(transaction, options);
  }
}
