/**
 * Changes a certificate's bytes or structure, and signs the result again. Without the new signature, every verifier
 * would reject the result for its signature, and the test would not reach the parser's own checks.
 * @module
 */
import { sign } from 'node:crypto';
import type { SigningKey } from '@letterlock/crypto';

/** A DER element. `content` is a list for a constructed element, and for the OCTET STRING of an extension. */
export interface Element {
  tag: number;
  content: Uint8Array | Element[];
  /** Whether to encode the length with one byte more than DER allows. */
  isPadded?: boolean;
}

/** Parses a valid certificate into a tree that a test may change. */
export function parseTree(der: Uint8Array): Element {
  return parseElements(der, false)[0]!;
}

/** Returns the children of the element at a path of indexes. */
export function getChildren(root: Element, ...path: readonly number[]): Element[] {
  return path.reduce((children, index) => children[index]!.content as Element[], root.content as Element[]);
}

/** Lists every element below `root`, each as the list that contains it and its index in that list. */
export function listPlaces({ content }: Element): readonly (readonly [Element[], number])[] {
  if (!Array.isArray(content)) return [];
  return content.flatMap((child, index) => [[content, index] as const, ...listPlaces(child)]);
}

/** Encodes a tree, with lengths that match its current content. */
export function encodeTree({ tag, content, isPadded = false }: Element): Buffer {
  const bytes = Array.isArray(content) ? Buffer.concat(content.map((child) => encodeTree(child))) : content;
  const digits = bytes.length < 0x100 ? [bytes.length] : [bytes.length >> 8, bytes.length & 0xff];
  const isShort = bytes.length < 0x80;
  const padded = isPadded && !isShort ? [0, ...digits] : digits;
  const length = isShort && !isPadded ? digits : [0x80 | padded.length, ...padded];
  return Buffer.concat([Uint8Array.of(tag, ...length), bytes]);
}

/** Builds a certificate around the bytes to sign, which need not be valid DER. */
export function signBody(body: Uint8Array, key: SigningKey): Uint8Array {
  const algorithm = Buffer.from('300a06082a8648ce3d040302', 'hex');
  const signature = encodeTree({ tag: 3, content: Uint8Array.of(0, ...sign('sha256', body, key.keyObject)) });
  return encodeTree({ tag: 0x30, content: Buffer.concat([body, algorithm, signature]) });
}

function parseElements(bytes: Uint8Array, isInExtensions: boolean): Element[] {
  if (bytes.length === 0) return [];
  const [tag = 0, first = 0] = bytes;
  const start = first < 0x80 ? 2 : 2 + (first & 0x7f);
  const length = first < 0x80 ? first : bytes.subarray(2, start).reduce((sum, byte) => sum * 256 + byte, 0);
  const inner = Uint8Array.from(bytes.subarray(start, start + length));
  const isParent = (tag & 0x20) !== 0 || (isInExtensions && tag === 4);
  const content = isParent ? parseElements(inner, tag !== 4 && (isInExtensions || tag === 0xa3)) : inner;
  return [{ tag, content }, ...parseElements(bytes.subarray(start + length), isInExtensions)];
}
