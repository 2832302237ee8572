/** Bytes that must not be seen: prints as "[redacted]", compares in constant time, is filled with zeros when disposed. @module */
import { randomFillSync, timingSafeEqual } from 'node:crypto';
import { inspect, types } from 'node:util';

const redacted = '[redacted]';

/** Secret bytes with a lifetime; `using key = SecretBytes.random(32)` zeroes them at the end of the block. */
export class SecretBytes implements Disposable {
  #bytes: Uint8Array | undefined;

  private constructor(bytes: Uint8Array) {
    // From JavaScript a string would come out as no bytes at all.
    if (!types.isUint8Array(bytes)) throw new TypeError('Cannot make secret bytes: bytes must be a Uint8Array');
    this.#bytes = bytes;
  }

  /** Fresh random bytes in memory of their own, outside Node's shared pool. */
  static random(lengthBytes: number): SecretBytes {
    // NaN and most texts would give no bytes.
    if (!Number.isSafeInteger(lengthBytes)) {
      throw new TypeError('Cannot make secret bytes: lengthBytes must be a whole number');
    }
    if (lengthBytes < 0) throw new RangeError('Cannot make secret bytes: lengthBytes must not be negative');
    return new SecretBytes(randomFillSync(new Uint8Array(lengthBytes)));
  }

  /** Takes ownership without a copy: the caller must not use the array afterwards. */
  static take(bytes: Uint8Array): SecretBytes {
    return new SecretBytes(bytes);
  }

  /** Copies; the original stays the caller's to erase. */
  static copy(bytes: Uint8Array): SecretBytes {
    return new SecretBytes(types.isUint8Array(bytes) ? new Uint8Array(bytes) : bytes);
  }

  get lengthBytes(): number {
    return this.expose().length;
  }

  /** The live bytes, not a copy. @throws TypeError after disposal. */
  expose(): Uint8Array {
    if (this.#bytes === undefined) throw new TypeError('Cannot use secret bytes: they were disposed of');
    return this.#bytes;
  }

  /** Compares content in constant time; the length is not a secret. */
  equals(other: SecretBytes): boolean {
    if (!(other instanceof SecretBytes)) throw new TypeError('Cannot compare secret bytes: other must be SecretBytes');
    const mine = this.expose();
    const theirs = other.expose();
    return mine.length === theirs.length && timingSafeEqual(mine, theirs);
  }

  toJSON(): string {
    return redacted;
  }

  toString(): string {
    return redacted;
  }

  /** For who prints it to see what it is. */
  [inspect.custom](): string {
    return '[redacted: expose() gives the bytes]';
  }

  [Symbol.dispose](): void {
    this.#bytes?.fill(0);
    this.#bytes = undefined;
  }
}
