/**
 * Parses `--release-key` and `--min-release`, with which admins, keepers and unsealers pin the signed releases that
 * they trust.
 * @module
 */
import type { ReleasePolicy } from '@letterlock/crypto';
import { limits } from '@letterlock/protocol';
import { createUsageError } from '../errors/exit-status.ts';

export interface ReleaseChoice {
  readonly releaseKey?: readonly string[] | undefined;
  readonly minRelease?: string | undefined;
  readonly withoutReleaseKey?: boolean | undefined;
}

/**
 * Combines the options with the values that were pinned earlier. An option that is not given leaves its value unchanged.
 * @returns Undefined if no release key is trusted.
 * @throws A usage error if a value is malformed, or the options contradict each other.
 */
export function chooseReleasePolicy(
  { releaseKey, minRelease, withoutReleaseKey }: ReleaseChoice,
  before?: ReleasePolicy,
): ReleasePolicy | undefined {
  if (withoutReleaseKey === true) {
    if (releaseKey === undefined && minRelease === undefined) return undefined;
    throw createUsageError('Cannot use --without-release-key with --release-key or --min-release', 'leave one out');
  }
  const keys = releaseKey === undefined ? before?.keys : readReleaseKeys(releaseKey);
  const minNumber =
    minRelease === undefined ? (before?.minNumber ?? 1) : parseReleaseNumber(minRelease, '--min-release');
  if (keys !== undefined) return { keys, minNumber };
  if (minRelease === undefined) return undefined;
  throw createUsageError('Cannot use --min-release: no release key is trusted', 'give one with --release-key');
}

/**
 * Returns the fingerprints of release keys without duplicates.
 * @throws A usage error if a value is not a fingerprint, or if there are too many.
 */
export function readReleaseKeys(values: readonly string[], name = '--release-key'): readonly string[] {
  // The last character of a 32-byte value has only four bits. A fingerprint with any other ending matches no key.
  if (!values.every((value) => /^[\w-]{42}[AEIMQUYcgkosw048]$/.test(value))) {
    throw createUsageError(
      `Cannot use ${name}: expected the fingerprint of a release key, which has 43 characters of base64url`,
      'the holder of the key prints it with: letterlock key show FILE --quiet',
    );
  }
  const keys = [...new Set(values)];
  if (keys.length <= limits.releaseKeys) return keys;
  throw createUsageError(`Cannot use ${name}: give at most ${limits.releaseKeys} release keys`);
}

/**
 * Parses a release number.
 * @throws A usage error unless the text is a positive whole number.
 */
export function parseReleaseNumber(text: string, name: string): number {
  if (/^[1-9]\d{0,14}$/.test(text)) return Number(text);
  throw createUsageError(
    `Cannot use ${name}: a release number is a whole number of at least 1, with at most 15 digits`,
    'give the number of the release, such as 12, and not its version',
  );
}
