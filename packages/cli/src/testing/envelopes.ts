/** Public key files and SecretEnvelopes for tests that need no service. @module */
import {
  createIdentity,
  createSecretEnvelope,
  formatPublicKeyFile,
  verifyKeyset,
  type CreateSecretEnvelopeOptions,
  type SecretEnvelope,
} from '@letterlock/client';
import {
  generateOpeningKey,
  generateSigningKey,
  getSealingKey,
  getVerifyingKey,
  signEnvelopeKey,
} from '@letterlock/crypto';

export const envelopePlace = { namespace: 'shop', binding: 'orders-db', secret: 'db' };

/** Returns the public key file of a service that does not exist. */
export function createServiceKeyFile(): { readonly text: string; readonly fingerprint: string } {
  const [instanceKey, key] = [generateSigningKey('P-256'), getSealingKey(generateOpeningKey('P-256'))];
  const statement = signEnvelopeKey(instanceKey, { ek: { ...key.jwk }, iat: 1, seq: 1, td: 'prod.example' });
  const facts = { keyId: key.thumbprint, generation: 1, createdAt: 1, trustDomain: 'prod.example' };
  const envelopeKey = { ...facts, key, statement, instanceKey: getVerifyingKey(instanceKey) };
  return { text: formatPublicKeyFile({ keyHeldBy: 'Service', envelopeKey }), fingerprint: instanceKey.thumbprint };
}

/** Returns the public key file of `shop/orders-db` with one new keeper. */
export function createKeeperKeyFile(): string {
  const { namespace, binding } = envelopePlace;
  const holders = [verifyKeyset(createIdentity().keyset!)];
  return formatPublicKeyFile({ keyHeldBy: 'Pod', binding: { namespace, binding }, holders });
}

export function createTestEnvelope(change: Partial<CreateSecretEnvelopeOptions> = {}): Promise<SecretEnvelope> {
  const [publicKey, values] = [createServiceKeyFile().text, new Map([['password', 'value']])];
  return createSecretEnvelope({ ...envelopePlace, publicKey, values, writer: createIdentity(), ...change });
}
