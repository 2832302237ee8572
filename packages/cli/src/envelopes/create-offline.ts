/** Creates a SecretEnvelope from a public key file and values, without any connection. @module */
import { dirname } from 'node:path';
import {
  createSecretEnvelope,
  type BindingSecretName,
  type SecretEnvelope,
  type VerifiedSecretEnvelope,
} from '@letterlock/client';
import { isProblemError, lifetimes, type KeyHolder } from '@letterlock/protocol';
import { parseKeyHeldBy } from '../binding-write/choose-holders.ts';
import { readOrCreateIdentity } from '../connection/default-key.ts';
import { CommandError } from '../errors/exit-status.ts';
import type { Context } from '../program/context.ts';
import { eraseValues, readSecretValues, type ValueSources } from '../secrets/secret-values.ts';
import { formatTime } from '../terminal/time-text.ts';
import { checkPublicKey } from './check-public-key.ts';
import { readPublicKey } from './public-key.ts';

export interface OfflineOptions extends ValueSources {
  readonly publicKey: string;
  readonly keyHeldBy: string | undefined;
  readonly out: string | undefined;
}

/**
 * Reads the values, and encrypts and signs them.
 * @param previous - The envelope that the new one replaces.
 * @throws CommandError if the public key file is unusable or does not suit the binding.
 */
export async function createOffline(
  context: Context,
  place: BindingSecretName,
  options: OfflineOptions,
  previous: VerifiedSecretEnvelope | undefined,
): Promise<{ readonly envelope: SecretEnvelope; readonly keyHeldBy: KeyHolder }> {
  const { text: publicKey, file } = await readPublicKey(context, options.publicKey);
  const folders = ['.', dirname(options.out ?? '.')];
  checkPublicKey(context, place, file, { stated: parseKeyHeldBy(options), previous, folders });
  const values = await readSecretValues(context, options);
  try {
    const writer = await readOrCreateIdentity(context);
    const iat = chooseSigningTime(context, previous);
    const envelope = await createSecretEnvelope({ ...place, publicKey, values, writer, iat });
    const dropped = previous?.keys.filter((key) => !values.has(key)) ?? [];
    if (dropped.length > 0) {
      context.output.warn(
        `The replaced envelope also had the keys ${dropped.join(', ')}. To change some keys and keep the others, give "--from-version latest" instead of --public-key.`,
      );
    }
    return { envelope, keyHeldBy: file.keyHeldBy };
  } catch (error) {
    if (!isProblemError(error) || error.code !== 'bad_request') throw error;
    const next = `write the binding's own file with "letterlock envelope key --binding ${place.namespace}/${place.binding}"`;
    throw new CommandError('usage', error.message, next, error);
  } finally {
    eraseValues(values);
  }
}

/**
 * Returns a signing time that is later than that of the replaced envelope, because the service refuses any other. A
 * time far in the future is not followed, because the service would not store the new envelope until then.
 */
function chooseSigningTime(context: Context, previous: VerifiedSecretEnvelope | undefined): number {
  const nowSeconds = context.now();
  if (previous === undefined || previous.signedAt < nowSeconds) return nowSeconds;
  if (previous.signedAt <= nowSeconds + lifetimes.issuedAtSkew) return previous.signedAt + 1;
  context.output.warn(
    `The replaced envelope was signed at ${formatTime(previous.signedAt)}, but this machine's time is ${formatTime(nowSeconds)}. If this machine's clock is wrong, correct it and create the envelope again.`,
  );
  return nowSeconds;
}
