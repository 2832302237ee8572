/** What each service has shown before, so that another answer does not pass unnoticed. @module */
import { array, hash, integer, type Reader } from '@letterlock/protocol';
import { recordOf, SharedFile } from './json-file.ts';
import type { Warn } from './own-folder.ts';

type Content<T> = Readonly<Record<string, Readonly<Record<string, T>>>>;

/** What one service has shown, by name. */
export interface Seen<T> {
  get(name: string): T | undefined;
  set(name: string, value: T): void;
}

/** Fingerprint of the service → name → value. */
export class SeenFile<T> {
  readonly path: string;
  readonly #file: SharedFile<Content<T>>;
  readonly #isNews: (value: T, before: T) => boolean;

  /** @param isNews - whether a value takes the place of the one that is there */
  constructor(path: string, value: Reader<T>, isNews: (value: T, before: T) => boolean, warn?: Warn) {
    this.path = path;
    this.#file = new SharedFile(path, recordOf(recordOf(value)), {}, warn);
    this.#isNews = isNews;
  }

  of(fingerprint: string): Seen<T> {
    const valueIn = (all: Content<T>, name: string): T | undefined => own(own(all, fingerprint) ?? {}, name);
    return {
      get: (name) => valueIn(this.#file.read(), name),
      set: (name, value) =>
        this.#file.change((all) => {
          const before = valueIn(all, name);
          if (before !== undefined && !this.#isNews(value, before)) return all;
          return { ...all, [fingerprint]: { ...own(all, fingerprint), [name]: value } };
        }),
    };
  }

  /** Removes the value that is stored under a name, if there is one. */
  forget(fingerprint: string, name: string): void {
    this.#file.change((all) => {
      const { [name]: forgotten, ...others } = own(all, fingerprint) ?? {};
      return forgotten === undefined ? all : { ...all, [fingerprint]: others };
    });
  }
}

/** The highest version of each secret, by path: an older one must not pass for the latest after a rollback. */
export const seenVersions = (path: string, warn?: Warn): SeenFile<number> =>
  new SeenFile(path, integer(1), (version, before) => version > before, warn);

/** Whom this user has accepted as keepers or readers of SecretBindings, by `namespace/name`: what is written for one is encrypted to them alone. */
export const seenHolders = (path: string, warn?: Warn): SeenFile<readonly string[]> =>
  new SeenFile(path, array(hash, Infinity, 1), (ids, before) => ids.join() !== before.join(), warn);

/** A member of its own: a path could be called like one that every object has. */
function own<T>(record: Readonly<Record<string, T>>, name: string): T | undefined {
  return Object.hasOwn(record, name) ? record[name] : undefined;
}
