/**
 * A small, strict DER parser. It accepts only definite, minimal lengths and low tag numbers.
 * @module
 */

/** One DER element, with its tag and its content bytes. */
export interface DerElement {
  readonly tag: number;
  readonly content: Uint8Array;
}

/**
 * The identifier bytes of the ASN.1 types that certificates use.
 * @source X.690
 */
export const derTags = {
  boolean: 0x01,
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  objectIdentifier: 0x06,
  utf8String: 0x0c,
  printableString: 0x13,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
  set: 0x31,
  version: 0xa0,
  extensions: 0xa3,
} as const;

/**
 * Parses a sequence of consecutive DER elements.
 * @throws TypeError if the bytes are not valid DER.
 */
export function readDer(bytes: Uint8Array): readonly DerElement[] {
  const elements: DerElement[] = [];
  let at = 0;
  while (at < bytes.length) {
    const tag = bytes[at]!;
    if ((tag & 0x1f) === 0x1f) throw new TypeError('DER: high tag number');
    const { length, headerEnd } = readLength(bytes, at + 1);
    const end = headerEnd + length;
    if (end > bytes.length) throw new TypeError('DER: truncated');
    elements.push({ tag, content: bytes.subarray(headerEnd, end) });
    at = end;
  }
  return elements;
}

/**
 * Parses the children of a constructed element.
 * @throws TypeError if the element is missing, malformed or has a different tag.
 */
export function readChildren(element: DerElement | undefined, tag: number): readonly DerElement[] {
  return readDer(readContent(element, tag));
}

/**
 * Returns the content bytes of an element.
 * @throws TypeError if the element is missing or has a different tag.
 */
export function readContent(element: DerElement | undefined, tag: number): Uint8Array {
  if (element?.tag !== tag) throw new TypeError('DER: unexpected element');
  return element.content;
}

/**
 * Parses a boolean, which DER encodes as 0x00 or 0xff.
 * @throws TypeError
 */
export function readBoolean(element: DerElement): boolean {
  const content = readContent(element, derTags.boolean);
  if (content.length !== 1 || (content[0] !== 0 && content[0] !== 0xff)) throw new TypeError('DER: invalid boolean');
  return content[0] === 0xff;
}

/**
 * Parses a non-negative integer below 2^31.
 * @throws TypeError
 */
export function readSmallInteger(element: DerElement | undefined): number {
  const content = readContent(element, derTags.integer);
  const isMinimal = content.length === 1 || !(content[0] === 0 && content[1]! < 0x80);
  if (content.length === 0 || content.length > 4 || content[0]! >= 0x80 || !isMinimal) {
    throw new TypeError('DER: invalid integer');
  }
  return content.reduce((value, byte) => value * 256 + byte, 0);
}

/**
 * Parses an object identifier into dotted notation.
 * @throws TypeError
 */
export function readObjectIdentifier(element: DerElement | undefined): string {
  const content = readContent(element, derTags.objectIdentifier);
  const arcs: number[] = [];
  let value = 0;
  for (const [index, byte] of content.entries()) {
    const isFirst = index === 0 || content[index - 1]! < 0x80;
    if ((isFirst && byte === 0x80) || value > 2 ** 40) throw new TypeError('DER: invalid object identifier');
    value = value * 128 + (byte & 0x7f);
    if (byte < 0x80) {
      arcs.push(value);
      value = 0;
    }
  }
  const first = arcs.shift();
  if (first === undefined || content.at(-1)! >= 0x80) throw new TypeError('DER: invalid object identifier');
  const root = Math.min(Math.floor(first / 40), 2);
  return [root, first - root * 40, ...arcs].join('.');
}

function readLength(bytes: Uint8Array, at: number): { readonly length: number; readonly headerEnd: number } {
  const first = bytes[at] ?? 0xff;
  if (first < 0x80) return { length: first, headerEnd: at + 1 };
  const count = first & 0x7f;
  let length = 0;
  for (let index = 1; index <= count; index += 1) length = length * 256 + (bytes[at + index] ?? Number.NaN);
  const minimum = count === 1 ? 0x80 : 256 ** (count - 1);
  // This also rejects a truncated length, which is NaN, and an indefinite length, which is 0 here.
  if (!(length >= minimum)) throw new TypeError('DER: invalid length');
  return { length, headerEnd: at + 1 + count };
}
