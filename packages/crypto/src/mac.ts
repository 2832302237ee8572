/**
 * HMAC-SHA-256: under a key that is padded once, and of the seal configuration (docs/protocol.md#8-seal-and-unseal), under a key that only the master key
 * gives.
 * @module
 */
import { hash, createHmac } from 'node:crypto';
import { decodeBase64url, encodeUtf8, labels } from '@letterlock/protocol';
import { sha256, equalConstantTime } from './bytes.ts';
import { deriveKey } from './hkdf.ts';
import { SecretBytes } from './secret-bytes.ts';

const blockBytes = 64;
const hashBytes = 32;
/** For the names of records and for nonces; more is made when it is needed. */
const usualDataBytes = 192;

/**
 * Two hashes take a seventh of the time of an Hmac object.
 * @source RFC 2104 §2
 */
export class MacKey implements Disposable {
  /** The key with the inner padding, then room for the data. */
  #inner: SecretBytes;
  /** The key with the outer padding, then room for the inner hash. */
  readonly #outer: SecretBytes;

  /** @param key - copied: the caller's to dispose of */
  constructor(key: SecretBytes) {
    const block = key.lengthBytes > blockBytes ? sha256(key.expose()) : key.expose();
    this.#inner = padded(block, 0x36, usualDataBytes);
    this.#outer = padded(block, 0x5c, hashBytes);
  }

  /** The MAC, 32 bytes in Node's shared pool: copy what is kept. @throws TypeError after disposal */
  of(data: Uint8Array): Buffer {
    const end = blockBytes + data.length;
    if (end > this.#inner.lengthBytes) this.#makeRoom(2 * end);
    const inner = this.#inner.expose();
    inner.set(data, blockBytes);
    const outer = this.#outer.expose();
    // Text comes from the library in a third of the time of a buffer.
    const innerHash = hash('sha256', inner.subarray(0, end), 'binary');
    for (let at = 0; at < hashBytes; at += 1) outer[blockBytes + at] = innerHash.charCodeAt(at);
    return Buffer.from(hash('sha256', outer, 'binary'), 'binary');
  }

  [Symbol.dispose](): void {
    this.#inner[Symbol.dispose]();
    this.#outer[Symbol.dispose]();
  }

  #makeRoom(lengthBytes: number): void {
    using small = this.#inner;
    const large = new Uint8Array(lengthBytes);
    large.set(small.expose().subarray(0, blockBytes));
    this.#inner = SecretBytes.take(large);
  }
}

/** HMAC-SHA-256(KDF(KEK, '', "cfg"), canonical text without `mac`), 43 characters. */
export function configurationMac(kek: SecretBytes, canonical: string): string {
  using key = deriveKey(kek, new Uint8Array(0), labels.configuration);
  return createHmac('sha256', key.expose()).update(encodeUtf8(canonical)).digest('base64url');
}

/** Whether `mac` is that of the canonical text. */
export function isConfigurationMac(kek: SecretBytes, canonical: string, mac: string): boolean {
  return equalConstantTime(decodeBase64url(configurationMac(kek, canonical)), decodeBase64url(mac));
}

function padded(key: Uint8Array, padding: number, roomBytes: number): SecretBytes {
  const bytes = new Uint8Array(blockBytes + roomBytes).fill(padding, 0, blockBytes);
  for (const [index, byte] of key.entries()) bytes[index] = byte ^ padding;
  return SecretBytes.take(bytes);
}
