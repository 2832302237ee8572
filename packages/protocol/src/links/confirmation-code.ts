/**
 * Formats and parses confirmation codes (docs/protocol.md#the-confirmation-code). A code is not secret. It names one
 * guest's keys, for one link and one service.
 * @module
 * @mutated
 */
import { canonicalize } from '../encoding/jcs.ts';
import { domains } from '../limits.ts';

/** Crockford's base 32, which omits the letters that people confuse with digits. */
const alphabet = '0123456789ABCDEFGHJKMNPQRSTVWXYZ';
/** The number of characters in a code. Each character holds five bits, so a code has 80 bits. */
const codeCharacters = 16;

/** The values that a confirmation code covers. */
export interface CodeSubject {
  /** The link's token. */
  readonly link: string;
  /** The thumbprint of the guest's signing key. */
  readonly sig: string;
  /** The thumbprint of the guest's encryption key. */
  readonly enc: string;
  /** The service's fingerprint. */
  readonly service: string;
}

/** Returns the text whose SHA-256 hash `toConfirmationCode` turns into the code. */
export function buildCodeInput({ enc, link, service, sig }: CodeSubject): string {
  return `${domains.confirmationCode}${canonicalize({ enc, link, service, sig })}`;
}

/** Encodes the first 80 bits of a hash as a code, such as `7GQ4-M2XD-9KTB-W0RE`. */
export function toConfirmationCode(digest: Uint8Array): string {
  const bits = Array.from(digest, (byte) => byte.toString(2).padStart(8, '0')).join('');
  const readCharacter = (index: number): string => alphabet[Number.parseInt(bits.slice(index * 5, index * 5 + 5), 2)]!;
  return groupCharacters(Array.from({ length: codeCharacters }, (_, index) => readCharacter(index)).join(''));
}

/**
 * Normalises a code that a person typed. Case, white space and dashes are ignored, and O, I and L are read as digits.
 * @returns The code in the form of `toConfirmationCode`, or undefined if the text is not a complete code.
 */
export function parseConfirmationCode(input: string): string | undefined {
  const plain = input
    .toUpperCase()
    .replaceAll(/[\s\p{Pd}]/gu, '')
    .replaceAll('O', '0')
    .replaceAll(/[IL]/g, '1');
  return new RegExp(`^[${alphabet}]{${codeCharacters}}$`).test(plain) ? groupCharacters(plain) : undefined;
}

function groupCharacters(plain: string): string {
  return plain.replaceAll(/(.{4})(?=.)/g, '$1-');
}
