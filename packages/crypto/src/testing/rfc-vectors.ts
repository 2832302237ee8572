/**
 * Loads RFC test vectors from the repository's vectors/rfc folder.
 * @module
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

export interface SignatureVector {
  readonly name: string;
  readonly key?: Readonly<Record<string, string>>;
  readonly compact: string;
  readonly payload: string;
  /** Why our algorithm allowlist rejects this vector. Absent if it is accepted. */
  readonly refused?: string;
}

export interface EncryptionVector {
  readonly name: string;
  readonly key?: Readonly<Record<string, string>>;
  readonly contentKey?: string;
  readonly compact: string;
  readonly plaintext: string;
  readonly refused: string;
}

const folder = join(import.meta.dirname, '../../../../vectors/rfc');

/** Loads the vectors of one RFC by name, such as `rfc7515`. */
export function rfcVectors(name: string): unknown {
  return JSON.parse(readFileSync(join(folder, `${name}.json`), 'utf8'));
}
