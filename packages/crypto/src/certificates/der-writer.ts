/**
 * Encodes the DER elements that certificates consist of.
 * @module
 */
import { derTags } from './der.ts';

/**
 * Encodes one DER element with the shortest form of its length.
 * @param parts - The element's content, in pieces.
 * @throws RangeError if the content has 64 KiB or more.
 * @source X.690 §8.1.3
 */
export function encodeElement(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  if (length > 0xffff) throw new RangeError('Cannot encode a DER element of 64 KiB or more');
  const lengthBytes = length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Uint8Array.of(tag, ...lengthBytes), ...parts]);
}

/** Encodes a SEQUENCE of elements that are already encoded. */
export function encodeSequence(...elements: readonly Uint8Array[]): Buffer {
  return encodeElement(derTags.sequence, ...elements);
}

/** Encodes an unsigned big-endian number as an INTEGER, in the fewest bytes that keep its sign positive. */
export function encodeUnsignedInteger(bytes: Uint8Array): Buffer {
  const start = bytes.findIndex((byte) => byte !== 0);
  const digits = start === -1 ? Uint8Array.of(0) : bytes.subarray(start);
  return encodeElement(derTags.integer, ...(digits[0]! >= 0x80 ? [Uint8Array.of(0)] : []), digits);
}

/** Encodes whole bytes as a BIT STRING. */
export function encodeBitString(bytes: Uint8Array): Buffer {
  return encodeElement(derTags.bitString, Uint8Array.of(0), bytes);
}

/**
 * Encodes an object identifier that is given in dotted notation.
 * @source X.690 §8.19
 */
export function encodeObjectIdentifier(dotted: string): Buffer {
  const [root = 0, second = 0, ...rest] = dotted.split('.').map(Number);
  const content = [root * 40 + second, ...rest].flatMap((arc) => {
    const bytes = [arc & 0x7f];
    for (let high = arc >>> 7; high > 0; high >>>= 7) bytes.unshift(0x80 | (high & 0x7f));
    return bytes;
  });
  return encodeElement(derTags.objectIdentifier, Uint8Array.from(content));
}

/**
 * Encodes Unix seconds as UTCTime until 2049, and as GeneralizedTime from 2050.
 * @throws RangeError for a time outside the years 1950 to 9999.
 * @source RFC 5280 §4.1.2.5
 */
export function encodeTime(seconds: number): Buffer {
  const date = new Date(seconds * 1000);
  const year = date.getUTCFullYear();
  if (!(year >= 1950 && year <= 9999)) throw new RangeError("A certificate's dates must be in the years 1950 to 9999");
  const digits = `${date.toISOString().replaceAll(/\D/g, '').slice(0, 14)}Z`;
  return year < 2050
    ? encodeElement(derTags.utcTime, Buffer.from(digits.slice(2)))
    : encodeElement(derTags.generalizedTime, Buffer.from(digits));
}
