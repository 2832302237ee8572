/** Reads the digests of one image from a command line, or from the saved output of `letterlock image digests`. @module */
import { asFields, isImageDigest } from '@letterlock/protocol';
import { createUsageError } from '../errors/exit-status.ts';
import { readTextFile } from '../files/read-file.ts';

const maxFileBytes = 65_536;
/** Matches everything except the digests in the table that `letterlock image digests` prints. */
const tableText = /^(?:digest|platform digests)\b:?|none: this is not a multi-platform index$/gm;

/**
 * Returns the digests in the order given, without duplicates. The first is the digest by which the image is pulled.
 * @param values - Digests, or files with the output of `letterlock image digests` in any of its formats.
 * @throws A usage error if a value is neither.
 */
export function readDigests(values: readonly string[], option: string): readonly string[] {
  const digests = values.flatMap((value) => {
    const found = value.includes('sha256:')
      ? [value]
      : parseOutput(readTextFile(value, maxFileBytes, `the digests for ${option}`));
    if (found.length > 0 && found.every((digest) => isImageDigest(digest))) return found;
    throw createUsageError(
      `Cannot use ${option}: expected digests ("sha256:" and 64 hexadecimal digits), or a file that lists only digests`,
      'print them with: skopeo inspect --raw docker://IMAGE | letterlock image digests --quiet',
    );
  });
  return [...new Set(digests)];
}

/** Splits the text strictly, so that the digests of the layers in an image manifest are never signed as images. */
function parseOutput(text: string): readonly string[] {
  try {
    const { digest, platformDigests } = asFields(JSON.parse(text));
    return Array.isArray(platformDigests) ? [digest, ...(platformDigests as readonly unknown[])].map(String) : [];
  } catch {
    return text
      .replaceAll(tableText, '')
      .split(/[\s,]+/)
      .filter(Boolean);
  }
}
