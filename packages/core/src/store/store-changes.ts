/**
 * Defines how a store reports changes to its keys, so that readers need not poll. A notification only says that there
 * is something new to read. No permission may depend on receiving one.
 * @module
 */
import type { Store } from './store.ts';

/** One write to a key, by any replica of any release. */
export interface StoreChange {
  readonly key: string;
  /** The stored bytes, or undefined if the key was deleted. */
  readonly value: Uint8Array | undefined;
  /** The revision of the transaction that wrote or deleted the key. */
  readonly revision: number;
}

/** Receives a store's changes. The functions must return quickly, and must not throw. */
export interface ChangeListener {
  /** Called after a write has been committed. The changes of one key arrive in order. */
  readonly changed: (change: StoreChange) => void;
  /**
   * Called when changes may have gone unreported. The listener must then read everything that it follows again. While
   * the store cannot report changes, this is called about once a second, so that the listener falls back to polling.
   */
  readonly missed: () => void;
}

export interface StoreChanges {
  /**
   * Reports the changes below some key prefixes until the result is disposed of. Subscribe first and read afterwards:
   * every later write then leads to a call of `changed` or `missed`. A new prefix can cause a call of `missed` for all
   * listeners, so subscribe once to each kind of record, not to single records.
   */
  subscribe(prefixes: readonly string[], listener: ChangeListener): Disposable;
}

/** The subscribers of a store. The source of the changes calls `changed` and `missed`. */
export class ChangeSubscribers implements StoreChanges, ChangeListener {
  readonly #subscriptions = new Set<{ readonly prefixes: readonly string[]; readonly listener: ChangeListener }>();
  #prefixes: readonly string[] = [];

  /** The prefixes of all subscriptions. None of them starts with another. */
  get prefixes(): readonly string[] {
    return this.#prefixes;
  }

  subscribe(prefixes: readonly string[], listener: ChangeListener): Disposable {
    const subscription = { prefixes, listener };
    this.#subscriptions.add(subscription);
    this.#collectPrefixes();
    return {
      [Symbol.dispose]: () => {
        this.#subscriptions.delete(subscription);
        this.#collectPrefixes();
      },
    };
  }

  changed(change: StoreChange): void {
    for (const { prefixes, listener } of this.#subscriptions) {
      if (isBelow(change.key, prefixes)) listener.changed(change);
    }
  }

  missed(): void {
    for (const { listener } of this.#subscriptions) listener.missed();
  }

  #collectPrefixes(): void {
    const all = [...new Set([...this.#subscriptions].flatMap(({ prefixes }) => prefixes))];
    this.#prefixes = all.filter((prefix) => !all.some((other) => other !== prefix && prefix.startsWith(other)));
  }
}

/**
 * Adds change notifications to a store that only this process writes to.
 * @returns The notifications, and the store that all writes must go through.
 */
export function announceWrites(store: Store): { readonly store: Store; readonly changes: StoreChanges } {
  const changes = new ChangeSubscribers();
  const transact: Store['transact'] = async (transaction, options) => {
    const { then, otherwise = [] } = transaction;
    let response;
    try {
      response = await store.transact(transaction, options);
    } catch (error) {
      // A transaction that failed may still have been applied.
      if ([...then, ...otherwise].some((each) => each.do !== 'get' && isBelow(each.key, changes.prefixes)))
        changes.missed();
      throw error;
    }
    for (const operation of response.succeeded ? then : otherwise) {
      if (operation.do === 'get' || !isBelow(operation.key, changes.prefixes)) continue;
      const value = operation.do === 'put' ? operation.value : undefined;
      changes.changed({ key: operation.key, value, revision: response.revision });
    }
    return response;
  };
  return { store: { range: (request, options) => store.range(request, options), transact }, changes };
}

function isBelow(key: string, prefixes: readonly string[]): boolean {
  for (const prefix of prefixes) if (key.startsWith(prefix)) return true;
  return false;
}
