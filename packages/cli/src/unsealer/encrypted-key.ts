/** Reads and writes the file that holds an unsealer's key encrypted with AWS KMS. @module */
import { formatKeyFile, parseKeyFile, type Identity, type KeyFile } from '@letterlock/client';
import { matching, oneOf, openObject, text, type JcsValue } from '@letterlock/protocol';
import { createUsageError } from '../errors/exit-status.ts';
import { readTextFile } from '../files/read-file.ts';
import { writeFileAtomically } from '../files/write-file.ts';
import type { KmsKey } from './aws-kms.ts';

const encryptedKeyFile = openObject({
  type: oneOf('letterlock-aws-kms-key'),
  arn: text(2048),
  ciphertext: matching(/^[A-Za-z0-9+/]+={0,2}$/, 'base64'),
});
/** The region becomes part of a host name, so it must be a plain label. */
const arnForm = /^arn:aws[a-z-]*:kms:([a-z0-9-]+):\d{12}:(?:key|alias)\/[\w/-]+$/;
const maxFileBytes = 16_384;
/** The most that the Encrypt operation of AWS KMS accepts. */
const maxPlaintextBytes = 4096;

/**
 * Parses the ARN of a KMS key or alias.
 * @throws A usage error if the text is not such an ARN.
 */
export function parseKmsKey(arn: string): KmsKey {
  const region = arnForm.exec(arn)?.[1];
  if (region !== undefined) return { arn, region };
  throw createUsageError(
    'Cannot use the KMS key: its name is not the ARN of a key or an alias',
    'an ARN looks like arn:aws:kms:eu-west-1:111122223333:alias/letterlock-unsealer',
  );
}

/** Encrypts a key with AWS KMS, and writes the result to a new file. */
export async function writeEncryptedKey(
  path: string,
  keys: KeyFile,
  kmsKey: KmsKey,
  signal: AbortSignal,
): Promise<void> {
  using plaintext = formatKeyFile(keys);
  if (plaintext.expose().length > maxPlaintextBytes) {
    throw createUsageError(
      `Cannot encrypt the key: it is larger than the ${maxPlaintextBytes} bytes that AWS KMS accepts`,
      'create a key with "letterlock unsealer init"',
    );
  }
  const { encryptWithKms } = await import('./aws-kms.ts');
  const { arn, ciphertext } = await encryptWithKms(kmsKey, plaintext, signal);
  const file = { type: 'letterlock-aws-kms-key', arn, ciphertext: Buffer.from(ciphertext).toString('base64') };
  writeFileAtomically(path, `${JSON.stringify(file, undefined, 2)}\n`);
}

/** Reads an encrypted key file, and has AWS KMS decrypt it. The decrypted key exists only in memory. */
export async function readEncryptedKey(path: string, signal: AbortSignal): Promise<Identity> {
  const { arn, ciphertext } = parseFile(readTextFile(path, maxFileBytes, 'the encrypted key'), path);
  const kmsKey = parseKmsKey(arn);
  const { decryptWithKms } = await import('./aws-kms.ts');
  using plaintext = await decryptWithKms(kmsKey, Buffer.from(ciphertext, 'base64'), signal);
  const keys = parseKeyFile(plaintext);
  return { id: keys.signingKey.thumbprint, ...keys };
}

function parseFile(content: string, path: string): ReturnType<typeof encryptedKeyFile> {
  try {
    return encryptedKeyFile(JSON.parse(content) as JcsValue, '');
  } catch {
    throw createUsageError(
      `Cannot use ${path}: it is not a key that was encrypted with AWS KMS`,
      'create one with "letterlock unsealer encrypt-key", or give a plain key file with --key',
    );
  }
}
