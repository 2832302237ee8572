/**
 * Records what each service has reported to this machine, such as secret versions and a binding's keepers. The CLI then
 * notices if the service later returns an older version or substitutes a keeper.
 * @module
 */
import { array, hash, integer, type Reader } from '@letterlock/protocol';
import { createRecordReader, SharedFile } from './json-file.ts';
import type { Warn } from './own-folder.ts';

type Content<T> = Readonly<Record<string, Readonly<Record<string, T>>>>;

/**
 * The values that this machine has recorded for one service, such as the highest version of each secret. The key is a
 * name, such as the secret's path.
 */
export interface Seen<T> {
  get(name: string): T | undefined;
  set(name: string, value: T): void;
}

/** The file's content at the start of a batch, and the values that were set since, by fingerprint and name. */
interface Batch<T> {
  readonly stored: Content<T>;
  readonly pending: Map<string, Map<string, T>>;
}

/**
 * A JSON file that stores values, keyed first by the service's fingerprint and then by a name such as a secret's path.
 */
export class SeenFile<T> {
  readonly path: string;
  readonly #file: SharedFile<Content<T>>;
  readonly #shouldReplace: (value: T, before: T) => boolean;
  #batch: Batch<T> | undefined;

  /** @param shouldReplace - Decides whether a new value replaces the stored one. */
  constructor(path: string, value: Reader<T>, shouldReplace: (value: T, before: T) => boolean, warn?: Warn) {
    this.path = path;
    this.#file = new SharedFile(path, createRecordReader(createRecordReader(value)), {}, warn);
    this.#shouldReplace = shouldReplace;
  }

  forService(fingerprint: string): Seen<T> {
    const get = (name: string): T | undefined =>
      this.#batch?.pending.get(fingerprint)?.get(name) ??
      getOwn(getOwn(this.#batch?.stored ?? this.#file.read(), fingerprint) ?? {}, name);
    const set = (name: string, value: T): void => {
      if (this.#batch === undefined) return this.#store(fingerprint, new Map([[name, value]]));
      const { pending } = this.#batch;
      if (this.#isNewer(value, get(name)))
        pending.set(fingerprint, (pending.get(fingerprint) ?? new Map<string, T>()).set(name, value));
    };
    return { get, set };
  }

  /**
   * Reads the file once, and holds new values in memory until the returned function stores them. Without a batch, each
   * value costs a rewrite of the whole file, so the time for many secrets would grow quadratically.
   */
  startBatch(): () => void {
    const batch: Batch<T> = { stored: this.#file.read(), pending: new Map() };
    this.#batch = batch;
    return () => {
      this.#batch = undefined;
      for (const [fingerprint, values] of batch.pending) this.#store(fingerprint, values);
    };
  }

  #store(fingerprint: string, values: ReadonlyMap<string, T>): void {
    this.#file.change((all) => {
      const stored = getOwn(all, fingerprint) ?? {};
      const newer = [...values].filter(([name, value]) => this.#isNewer(value, getOwn(stored, name)));
      return newer.length === 0 ? all : { ...all, [fingerprint]: { ...stored, ...Object.fromEntries(newer) } };
    });
  }

  #isNewer(value: T, before: T | undefined): boolean {
    return before === undefined || this.#shouldReplace(value, before);
  }

  /** Copies a service's values to its new fingerprint. Values that are already stored there stay. */
  copyService(from: string, to: string): void {
    this.#file.change((all) => {
      const values = getOwn(all, from);
      return values === undefined ? all : { ...all, [to]: { ...values, ...getOwn(all, to) } };
    });
  }

  /** Removes the value that is stored under a name, if there is one. */
  forget(fingerprint: string, name: string): void {
    this.#file.change((all) => {
      const { [name]: forgotten, ...others } = getOwn(all, fingerprint) ?? {};
      return forgotten === undefined ? all : { ...all, [fingerprint]: others };
    });
  }
}

/**
 * Opens the file that records the highest version seen of each secret, keyed by path. The record stops an older version
 * from being accepted as the latest after a rollback.
 */
export const openSeenVersions = (path: string, warn?: Warn): SeenFile<number> =>
  new SeenFile(path, integer(1), (version, before) => version > before, warn);

/**
 * Opens the file that records the keepers or readers that this user has accepted for each SecretBinding, keyed by
 * `namespace/name`. Later writes to a binding are encrypted only for those keepers or readers.
 */
export const openSeenHolders = (path: string, warn?: Warn): SeenFile<readonly string[]> =>
  new SeenFile(path, array(hash, Infinity, 1), (ids, before) => ids.join() !== before.join(), warn);

/**
 * Returns an object's own property, and ignores inherited properties, because a secret's path may be a word such as
 * `constructor`.
 */
function getOwn<T>(record: Readonly<Record<string, T>>, name: string): T | undefined {
  return Object.hasOwn(record, name) ? record[name] : undefined;
}
