/** Reads the public key to which backups are encrypted, and the private keys that open them. @module */
import { createPublicKey } from 'node:crypto';
import { readPemText, toOpeningKey, toSealingKey, getSealingKey } from '@letterlock/crypto';
import type { OpeningKey, SealingKey } from '@letterlock/crypto';
import { readKeys } from '../connection/connect.ts';
import { createUsageError } from '../errors/exit-status.ts';
import { readInputFile } from '../files/read-file.ts';
import { isCardUri } from '../pkcs11/pkcs11-uri.ts';
import type { Context } from '../program/context.ts';

const maxKeyBytes = 65_536;
const createAdvice =
  'create a backup key with "letterlock key generate --single --out backup.key" and "letterlock key certificate --key backup.key --out backup.crt"';

/**
 * Reads the public key from a certificate, a PEM public key, a key file or a smart card.
 * @throws A usage error if the source has no key that can encrypt.
 */
export async function readRecipient(context: Context, source: string): Promise<SealingKey> {
  if (!isCardUri(source)) {
    const { bytes } = readInputFile(source, maxKeyBytes, 'the backup key');
    try {
      // Search the bytes, because a string with a private key could not be erased.
      if (!Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).includes('PRIVATE KEY-----'))
        return parseRecipient(readPemText(bytes));
    } finally {
      bytes.fill(0);
    }
  }
  return getSealingKey((await readKeys(context, source, { needsPrivate: false })).openingKeys[0]);
}

/**
 * Parses a PEM certificate or public key. A certificate's names and dates are ignored.
 * @throws A usage error if the text has no key that can encrypt.
 */
export function parseRecipient(pem: string): SealingKey {
  try {
    return toSealingKey(createPublicKey(pem));
  } catch {
    throw createUsageError(
      'Cannot use the backup key: it is not a PEM certificate or public key of type P-256, P-384, X25519 or RSA',
      createAdvice,
    );
  }
}

/** Reads every private key of the chosen key file or smart card that can decrypt, or none if no key is chosen. */
export async function readBackupKeys(context: Context): Promise<readonly OpeningKey[]> {
  const { keyPath } = await context.settings();
  if (keyPath === undefined) return [];
  const { signingKey, openingKeys } = await readKeys(context, keyPath);
  if (signingKey.device !== undefined || signingKey.kind === 'Ed25519') return openingKeys;
  // `letterlock key certificate` publishes the signing key, so a backup for that certificate is encrypted to it.
  return [...openingKeys, toOpeningKey(signingKey.keyObject)];
}
