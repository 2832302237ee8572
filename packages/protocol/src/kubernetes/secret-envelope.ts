/**
 * Defines the `spec` of a SecretEnvelope, the custom resource that holds an encrypted and signed value of a binding's
 * secret, so that the value can be committed to Git.
 * @module
 */
import { envelope, type Envelope } from '../api/bodies.ts';
import { encodeUtf8 } from '../encoding/jcs.ts';

/** The `spec` of a SecretEnvelope. Only `header`, `payload` and `slots` are covered by the signature. */
export interface SecretEnvelopeSpec {
  readonly binding: string;
  readonly secret: string;
  /** The names of the values, such as `password`. They are for reviewers, and for bindings whose values are opaque. */
  readonly keys: readonly string[];
  /** The writer's public signing key as a JWK. The signed header names its thumbprint. */
  readonly writerKey: Readonly<Record<string, string>>;
  readonly header: string;
  readonly payload: string;
  readonly slots: readonly string[];
  readonly signature: string;
}

type EnvelopeMembers = Pick<SecretEnvelopeSpec, 'header' | 'payload' | 'slots' | 'signature'>;

/** Returns the members of a SecretEnvelope's `spec` that hold an envelope. */
export function toSecretEnvelopeMembers({ hdr, payload, slots, sig }: Envelope): EnvelopeMembers {
  return { header: hdr, payload, slots, signature: sig };
}

/**
 * Returns the envelope in a SecretEnvelope's `spec`. It does not verify the signature.
 * @throws 'bad_encoding' if a member is missing or malformed.
 */
export function readSecretEnvelopeMembers({ header, payload, slots, signature }: EnvelopeMembers): Envelope {
  return envelope({ hdr: header, payload, sig: signature, slots, v: 1 }, '');
}

/** Returns the size of a SecretEnvelope's `spec` as JSON, which must not exceed `limits.secretEnvelopeBytes`. */
export function measureSecretEnvelope(spec: SecretEnvelopeSpec): number {
  return encodeUtf8(JSON.stringify(spec)).length;
}
