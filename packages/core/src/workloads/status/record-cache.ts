/**
 * Caches the stored records of one kind, indexed by pod. A refresh decrypts only the records that have changed.
 * @module
 */
import { iterateEntries, type RecordKind, type EncryptedStore, type StoreChange } from '../../store/index.ts';

interface CachedRecord<R> {
  readonly revision: number;
  readonly record: R;
}

export class RecordCache<R extends { readonly uid: string }> {
  readonly #place: EncryptedStore;
  readonly #kind: Pick<RecordKind<R, R>, 'prefix' | 'open'>;
  #byKey = new Map<string, CachedRecord<R>>();
  readonly #byPod = new Map<string, Map<string, R>>();

  constructor(place: EncryptedStore, kind: Pick<RecordKind<R, R>, 'prefix' | 'open'>) {
    this.#place = place;
    this.#kind = kind;
  }

  /** The prefix of the records' store keys. */
  get prefix(): string {
    return this.#kind.prefix(this.#place.barrier);
  }

  listForPod(podUid: string): Iterable<R> {
    return this.#byPod.get(podUid)?.values() ?? [];
  }

  all(): readonly R[] {
    return [...this.#byKey.values()].map(({ record }) => record);
  }

  /**
   * Reloads the records from the store. Calls must not overlap.
   * @param changed - Receives the UIDs of the pods whose records changed.
   * @throws 'unavailable', 'internal'
   */
  async refresh(changed = new Set<string>()): Promise<void> {
    const { store, barrier } = this.#place;
    const found = new Map<string, CachedRecord<R>>();
    for await (const entry of iterateEntries(store, this.prefix)) {
      const before = this.#byKey.get(entry.key);
      const isSame = before?.revision === entry.modRevision;
      found.set(entry.key, isSame ? before : { revision: entry.modRevision, record: this.#kind.open(barrier, entry) });
    }
    for (const [key, { record }] of this.#byKey) if (!found.has(key)) this.#drop(key, record, changed);
    for (const [key, cached] of found) if (this.#byKey.get(key) !== cached) this.#put(key, cached.record, changed);
    this.#byKey = found;
  }

  /**
   * Applies a reported change to one record, unless a refresh has read a later state. Do not call it during a refresh.
   * @param changed - Receives the UID of the pod whose record changed.
   * @throws 'internal'
   */
  apply({ key, value, revision }: StoreChange, changed: Set<string>): void {
    const before = this.#byKey.get(key);
    if (before !== undefined && before.revision >= revision) return;
    if (value === undefined) {
      this.#byKey.delete(key);
      if (before !== undefined) this.#drop(key, before.record, changed);
      return;
    }
    const record = this.#kind.open(this.#place.barrier, { key, value });
    this.#byKey.set(key, { revision, record });
    this.#put(key, record, changed);
  }

  #put(key: string, record: R, changed: Set<string>): void {
    const records = this.#byPod.get(record.uid) ?? new Map<string, R>();
    this.#byPod.set(record.uid, records.set(key, record));
    changed.add(record.uid);
  }

  #drop(key: string, { uid }: R, changed: Set<string>): void {
    const records = this.#byPod.get(uid);
    records?.delete(key);
    if (records?.size === 0) this.#byPod.delete(uid);
    changed.add(uid);
  }
}
