/** Reads pieces of a chosen length from a stream of bytes, and hashes everything that it has returned. @module */
import { createHash } from 'node:crypto';

export class ByteReader {
  readonly #source: AsyncIterator<Uint8Array>;
  readonly #hash = createHash('sha256');
  #rest: Uint8Array = new Uint8Array(0);
  #position = 0;

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#source = source[Symbol.asyncIterator]();
  }

  /** The number of bytes that have been returned. */
  get position(): number {
    return this.#position;
  }

  /** Returns the next `length` bytes, or fewer if the stream has no more. */
  async read(length: number): Promise<Buffer> {
    const parts: Uint8Array[] = [];
    for (let missing = length; missing > 0;) {
      if (this.#rest.length === 0) {
        const next = await this.#source.next();
        if (next.done === true) break;
        this.#rest = next.value;
      }
      const part = this.#rest.subarray(0, missing);
      this.#rest = this.#rest.subarray(part.length);
      parts.push(part);
      missing -= part.length;
    }
    const bytes = Buffer.concat(parts);
    this.#hash.update(bytes);
    this.#position += bytes.length;
    return bytes;
  }

  /** Returns the SHA-256 hash of the bytes that have been returned. */
  digest(): Buffer {
    return this.#hash.copy().digest();
  }

  /** Releases the stream. */
  async close(): Promise<void> {
    await this.#source.return?.();
  }
}
