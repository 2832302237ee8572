/**
 * Finds the bindings and pods whose statuses depend on a write to the store, by any replica. Only the replica that
 * writes the statuses needs it. No permission may depend on it.
 * @module
 */
import { formatBindingPath } from '@letterlock/protocol';
import type { Binding } from '../binding/binding.ts';
import { toKeySegment, versions } from '../secrets/secret-record.ts';
import type { Compare, EncryptedStore, StoreChange, StoreChanges } from '../store/index.ts';
import { findLiveWrap, placePath, placesParent } from '../wraps/bound-wrap.ts';
import { bindingKeysParent, getGenerationsPrefix } from '../workloads/binding-keys/binding-key-record.ts';
import { retainedRecords } from '../workloads/binding-keys/retained-bindings.ts';
import type { WorkloadLedger } from '../workloads/status/workload-ledger.ts';

export interface StatusFeedOptions extends EncryptedStore {
  readonly changes: StoreChanges;
  /** The cache of the pods' records, which the feed keeps up to date. */
  readonly ledger: WorkloadLedger;
}

export interface StatusListener {
  /** Receives the `namespace/name` of a tracked binding whose secrets, keys or retention record have changed. */
  readonly bindingChanged: (binding: string) => void;
  /** Called when writes may have gone unreported, and about once a second while the store reports none. */
  readonly missed: () => void;
}

/** etcd accepts at most 128 conditions in a transaction. */
const comparesPerTransaction = 100;

/** Follows the store from its creation until it is disposed of. */
export class StatusFeed implements Disposable {
  readonly #options: StatusFeedOptions;
  readonly #listener: StatusListener;
  readonly #subscription: Disposable;
  /** The store keys and prefixes of each tracked binding. The store hides names, so a key does not reveal its binding. */
  readonly #keysByBinding = new Map<string, readonly string[]>();
  readonly #bindingsByKey = new Map<string, string>();
  /** The conditions that each binding's deliverable one-time secrets are unchanged. */
  readonly #liveWraps = new Map<string, readonly Compare[]>();
  /** The latest change to each pod record that the ledger does not have yet. */
  #podChanges = new Map<string, StoreChange>();

  /** @throws 'sealed' */
  constructor(options: StatusFeedOptions, listener: StatusListener) {
    this.#options = options;
    this.#listener = listener;
    const { barrier, changes, ledger } = options;
    const podPrefixes = ledger.listPrefixes();
    const bindingPrefixes = [
      versions.prefix(barrier),
      retainedRecords.prefix(barrier),
      ...[bindingKeysParent, placesParent].map((parent) => `${barrier.getKey(parent)}/`),
    ];
    this.#subscription = changes.subscribe([...podPrefixes, ...bindingPrefixes], {
      changed: (change) => {
        if (podPrefixes.some((prefix) => change.key.startsWith(prefix))) this.#podChanges.set(change.key, change);
        else this.#reportBinding(change.key);
      },
      missed: listener.missed,
    });
  }

  /**
   * Reports every later change to a binding's records. Call it each time before reading those records.
   * @throws 'unavailable', 'internal'
   */
  async track({ namespace, name, secrets }: Pick<Binding, 'namespace' | 'name' | 'secrets'>): Promise<void> {
    const { barrier } = this.#options;
    const binding = `${namespace}/${name}`;
    const keys = [getGenerationsPrefix(barrier, binding), retainedRecords.getKey(barrier, { ns: namespace, name })];
    const oncePaths: string[] = [];
    for (const secret of secrets) {
      const path = formatBindingPath(namespace, name, secret.name);
      if (secret.opens === 'Once') oncePaths.push(path);
      keys.push(
        secret.opens === 'Once' ? barrier.getKey(placePath(path)) : versions.prefix(barrier, toKeySegment(path)),
      );
    }
    this.untrack(binding);
    this.#keysByBinding.set(binding, keys);
    for (const key of keys) this.#bindingsByKey.set(key, binding);
    const live: Compare[] = [];
    for (const path of oncePaths) {
      const unchanged = await findLiveWrap(this.#options, path);
      if (unchanged !== undefined) live.push(unchanged);
    }
    if (live.length > 0 && this.#keysByBinding.has(binding)) this.#liveWraps.set(binding, live);
  }

  /** Stops reporting the binding with this `namespace/name`. */
  untrack(binding: string): void {
    for (const key of this.#keysByBinding.get(binding) ?? []) this.#bindingsByKey.delete(key);
    this.#keysByBinding.delete(binding);
    this.#liveWraps.delete(binding);
  }

  /**
   * Reports the bindings with a one-time secret that was opened, was revoked or has expired. These changes must be
   * polled: their records share a prefix with those of all other one-time secrets, and a subscription to that prefix
   * would slow down every wrap. One transaction checks a hundred secrets.
   * @throws 'unavailable'
   */
  async checkLiveWraps(): Promise<void> {
    const all = [...this.#liveWraps].flatMap(([binding, live]) => live.map((unchanged) => ({ binding, unchanged })));
    for (let start = 0; start < all.length; start += comparesPerTransaction) {
      const batch = all.slice(start, start + comparesPerTransaction);
      const compare = batch.map(({ unchanged }) => unchanged);
      const otherwise = compare.map(({ key }) => ({ do: 'get', key }) as const);
      const { succeeded, entries } = await this.#options.store.transact({ compare, then: [], otherwise });
      if (succeeded) continue;
      for (const [index, { binding, unchanged }] of batch.entries())
        if (entries[index]?.modRevision !== unchanged.revision) this.#listener.bindingChanged(binding);
    }
  }

  /**
   * Applies the reported changes of the pods' records to the ledger. Calls must not overlap.
   * @param mustReload - Whether to read all records from the store instead. That is necessary at first, after `missed`,
   * and after a call has failed.
   * @param changed - Receives the UIDs of the pods whose records changed, even if the call fails later.
   * @throws 'unavailable', 'internal'
   */
  async updateLedger(mustReload: boolean, changed: Set<string>): Promise<void> {
    const { ledger } = this.#options;
    const changes = this.#podChanges;
    this.#podChanges = new Map();
    if (mustReload) await ledger.refresh(changed);
    else for (const change of changes.values()) ledger.apply(change, changed);
  }

  [Symbol.dispose](): void {
    this.#subscription[Symbol.dispose]();
  }

  #reportBinding(key: string): void {
    const binding = this.#bindingsByKey.get(key) ?? this.#bindingsByKey.get(key.slice(0, key.lastIndexOf('/') + 1));
    if (binding !== undefined) this.#listener.bindingChanged(binding);
  }
}
