/**
 * Encrypts a binding's secret in the name of the service. The result is an ordinary envelope, so agents of every
 * release can read it. A pod that relies on keepers refuses it, because no keeper has passed its key.
 * @module
 */
import { encryptEnvelope, type SealingKey, type SecretBytes, type SigningKey } from '@letterlock/crypto';
import type { EnvelopeHeader } from '@letterlock/protocol';
import { findBindingOfPath } from '../envelopes/binding-slot.ts';

/**
 * Encrypts content as a version of a binding's secret, and signs it with the service's instance key.
 * @param options - `rcp` lists the ServiceAccounts that may receive the version, and `to` is the public key to which
 * the envelope's only slot is encrypted.
 * @throws 'too_large'
 */
export function encryptAsService(
  instanceKey: SigningKey,
  options: Pick<EnvelopeHeader, 'path' | 'ver' | 'iat' | 'rcp'> & {
    readonly exp?: number | undefined;
    readonly content: SecretBytes;
    readonly to: SealingKey;
    readonly fileKey?: SecretBytes;
  },
): ReturnType<typeof encryptEnvelope> {
  const { path, ver, iat, exp, rcp, content, to, fileKey } = options;
  return encryptEnvelope({
    header: { kind: 'kv', mode: 'svc', path, ver, iat, exp, rcp, bnd: findBindingOfPath(path) },
    content,
    recipients: [to],
    writer: instanceKey,
    fileKey,
  });
}
