/**
 * An in-memory cache of one resource's objects, indexed by key, UID and namespace.
 * @module
 */
import { getObjectKey, type IdentifiedObject } from './kubernetes-object.ts';

/** Receives an object's previous and new version. One of them is undefined if the object was added or removed. */
export type ObjectListener<T> = (before: T | undefined, after: T | undefined) => void;

export class ObjectStore<T extends IdentifiedObject> {
  readonly #byKey = new Map<string, T>();
  readonly #byUid = new Map<string, T>();
  readonly #byNamespace = new Map<string, Map<string, T>>();
  readonly #listeners: ObjectListener<T>[] = [];

  /** Calls the listener after each change to the cache. Both versions that it receives have the same UID. */
  onChange(listener: ObjectListener<T>): void {
    this.#listeners.push(listener);
  }

  /**
   * Adds an index that follows the cache.
   * @param listTerms - Returns the terms under which an object is found.
   * @returns A function that returns the objects with a term.
   */
  createIndex(listTerms: (object: T) => readonly string[]): (term: string) => Iterable<T> {
    const index = new Map<string, Map<string, T>>();
    const update: ObjectListener<T> = (before, after) => {
      const { uid } = (after ?? before)!.metadata;
      const terms = after === undefined ? [] : listTerms(after);
      for (const term of before === undefined ? [] : listTerms(before)) {
        if (terms.includes(term)) continue;
        index.get(term)?.delete(uid);
        if (index.get(term)?.size === 0) index.delete(term);
      }
      for (const term of terms) index.set(term, (index.get(term) ?? new Map<string, T>()).set(uid, after!));
    };
    for (const object of this.all()) update(undefined, object);
    this.onChange(update);
    return (term) => index.get(term)?.values() ?? [];
  }

  /**
   * Adds or replaces an object.
   * @returns The object that had the same name: either its previous version or an earlier object with another UID.
   */
  put(object: T): T | undefined {
    const { uid, namespace = '' } = object.metadata;
    const key = getObjectKey(object);
    const before = this.#byKey.get(key);
    if (before !== undefined && before.metadata.uid !== uid) this.delete(before);
    this.#byKey.set(key, object);
    this.#byUid.set(uid, object);
    const others = this.#byNamespace.get(namespace) ?? new Map<string, T>();
    this.#byNamespace.set(namespace, others.set(uid, object));
    for (const listener of this.#listeners) listener(before?.metadata.uid === uid ? before : undefined, object);
    return before;
  }

  delete(object: T): void {
    const { uid, namespace = '' } = object.metadata;
    const cached = this.#byUid.get(uid);
    this.#byKey.delete(getObjectKey(object));
    this.#byUid.delete(uid);
    const objects = this.#byNamespace.get(namespace);
    objects?.delete(uid);
    if (objects?.size === 0) this.#byNamespace.delete(namespace);
    if (cached !== undefined) for (const listener of this.#listeners) listener(cached, undefined);
  }

  /** Replaces the whole cache, and returns its previous contents by key. */
  replaceAll(objects: readonly T[]): ReadonlyMap<string, T> {
    const before = new Map(this.#byKey);
    const uids = new Set(objects.map(({ metadata }) => metadata.uid));
    for (const object of before.values()) if (!uids.has(object.metadata.uid)) this.delete(object);
    for (const object of objects) this.put(object);
    return before;
  }

  /** Returns the object with this key, which is `namespace/name`, or only the name for a cluster-scoped object. */
  get(key: string): T | undefined {
    return this.#byKey.get(key);
  }

  byUid(uid: string): T | undefined {
    return this.#byUid.get(uid);
  }

  in(namespace: string): Iterable<T> {
    return this.#byNamespace.get(namespace)?.values() ?? [];
  }

  all(): Iterable<T> {
    return this.#byKey.values();
  }
}
