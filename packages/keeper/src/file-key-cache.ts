/** Holds the opened keys of one binding's secrets, so that pods which start together share one read. @module */
import type { FileKey } from '@letterlock/client';

export class FileKeyCache {
  readonly #read: (secret: string) => Promise<FileKey>;
  readonly #keys = new Map<string, Promise<FileKey>>();
  readonly #evicted: Promise<FileKey>[] = [];

  /** @param read - Opens the latest version of a secret. */
  constructor(read: (secret: string) => Promise<FileKey>) {
    this.#read = read;
  }

  /**
   * Returns the cached key if it has at least this version, and otherwise the key of the latest version. Reads of one
   * secret never overlap, because a slow response would then look like a rollback.
   */
  async get(secret: string, minVersion: number): Promise<FileKey> {
    const cached = this.#keys.get(secret);
    if (cached !== undefined) {
      const key = await cached;
      if (key.ver >= minVersion) return key;
      if (this.#keys.get(secret) === cached) this.evict(secret);
    }
    return this.#keys.get(secret) ?? this.#startReading(secret);
  }

  /** Stops handing out a key. It stays usable until `eraseEvicted`, because a delivery may still hold it. */
  evict(secret: string): void {
    const key = this.#keys.get(secret);
    if (key !== undefined) this.#evicted.push(key);
    this.#keys.delete(secret);
  }

  evictAllExcept(secrets: ReadonlySet<string>): void {
    for (const secret of this.#keys.keys()) if (!secrets.has(secret)) this.evict(secret);
  }

  /** Overwrites the evicted keys. Call it only while no delivery is in progress. */
  eraseEvicted(): void {
    for (const reading of this.#evicted.splice(0)) reading.then((key) => key[Symbol.dispose]()).catch(() => undefined);
  }

  #startReading(secret: string): Promise<FileKey> {
    const reading = this.#read(secret);
    this.#keys.set(secret, reading);
    reading.catch(() => this.#keys.get(secret) === reading && this.#keys.delete(secret));
    return reading;
  }
}
