/**
 * Creates SecretEnvelope objects without contacting the service (docs/protocol.md#55-secretenvelopes).
 * @mutated
 * @module
 */
import { encryptEnvelope, readHeader, type SealingKey } from '@letterlock/crypto';
import {
  formatBindingPath,
  kubernetesGroup,
  limits,
  measureSecretEnvelope,
  ProblemError,
  readBindingPath,
  toSecretEnvelopeMembers,
  type Envelope,
  type SecretEnvelopeSpec,
} from '@letterlock/protocol';
import * as kinds from '../arguments/argument-kinds.ts';
import { checkArguments } from '../arguments/check-arguments.ts';
import { borrowBytes, type Content } from '../arguments/content-bytes.ts';
import { encodeBindingSecret, type BindingSecretName } from '../bindings/encrypt-binding-secret.ts';
import type { Identity } from '../identities/identity.ts';
import { parsePublicKeyFile, type PublicKeyFile } from './public-key-file.ts';

/** A SecretEnvelope as a Kubernetes object. Serialise it as JSON or YAML, and apply or commit it. */
export interface SecretEnvelope {
  readonly apiVersion: string;
  readonly kind: 'SecretEnvelope';
  readonly metadata: { readonly name: string; readonly namespace: string };
  readonly spec: SecretEnvelopeSpec;
}

export interface CreateSecretEnvelopeOptions extends BindingSecretName {
  /** The text of a public key file, from `letterlock envelope key` or `formatPublicKeyFile`. */
  readonly publicKey: string;
  /** The values by key. The keys must be exactly those that the binding lists for the secret. */
  readonly values: ReadonlyMap<string, Content>;
  /** The identity that signs. The binding must list it as a writer of the secret. */
  readonly writer: Identity;
  /**
   * The signing time, in seconds since 1970. The default is the local time. An envelope is stored only if it was signed
   * later than the secret's current value.
   */
  readonly iat?: number | undefined;
}

/** The result of `client.exportBindingSecret`, and the identity that called it. */
export interface ExportedEnvelope {
  readonly envelope: Envelope;
  readonly keys: readonly string[];
  readonly writer: Identity;
}

export const secretEnvelopeSignatures = {
  createSecretEnvelope: {
    options: kinds.options<CreateSecretEnvelopeOptions>({
      ...kinds.bindingSecretMembers,
      publicKey: kinds.text,
      values: kinds.values,
      writer: kinds.identity,
      iat: kinds.optional(kinds.count),
    }),
  },
  toSecretEnvelope: {
    exported: kinds.options<ExportedEnvelope>({
      envelope: kinds.envelope,
      keys: kinds.texts,
      writer: kinds.identity,
    }),
  },
};

/**
 * Encrypts values to the keys in a public key file, and signs them for one secret of one binding.
 * @returns The object, which is named `<binding>.<secret>`. The name is not signed, so you may change it.
 * @throws ProblemError 'bad_request' if the file is for another binding or holds an expired keyset, or 'too_large'.
 * @throws The errors of `parsePublicKeyFile`.
 */
export async function createSecretEnvelope(options: CreateSecretEnvelopeOptions): Promise<SecretEnvelope> {
  checkArguments('createSecretEnvelope', secretEnvelopeSignatures.createSecretEnvelope, [options]);
  const { namespace, binding, secret, values, writer, iat = Math.floor(Date.now() / 1000) } = options;
  const bnd = `${namespace}/${binding}`;
  const recipients = listRecipients(parsePublicKeyFile(options.publicKey), bnd, iat);
  // Values above the general limit for content would fail with a message that names that higher limit.
  const valueBytes = measureValues(values);
  if (valueBytes > limits.secretEnvelopeBytes) throw createTooLargeError(`its values alone have ${valueBytes}`);
  using content = encodeBindingSecret({ secrets: [] }, secret, values);
  const { envelope } = await encryptEnvelope({
    header: {
      kind: 'kv',
      mode: 'e2e',
      path: formatBindingPath(namespace, binding, secret),
      bnd,
      ver: iat,
      iat,
      rcp: recipients.map(({ id }) => `k:${id}`),
    },
    content,
    recipients: recipients.map(({ enc }) => enc),
    writer: writer.signingKey,
  });
  return toSecretEnvelope({ envelope, keys: [...values.keys()], writer });
}

/**
 * Converts an envelope that `client.exportBindingSecret` returned into a SecretEnvelope object.
 * @throws RangeError if the envelope is not for a binding's secret, or if `writer` did not sign it.
 * @throws ProblemError 'too_large'.
 */
export function toSecretEnvelope(exported: ExportedEnvelope): SecretEnvelope {
  checkArguments('toSecretEnvelope', secretEnvelopeSignatures.toSecretEnvelope, [exported]);
  const { envelope, keys, writer } = exported;
  const { header } = readHeader(envelope.hdr);
  const place = readBindingPath(header.path);
  if (place?.secret === undefined || header.wrt !== writer.id) {
    throw new RangeError(
      'Cannot create the SecretEnvelope: "envelope" must be a binding\'s secret that "writer" signed',
    );
  }
  const { namespace, binding, secret } = place;
  const writerKey = { ...writer.signingKey.jwk };
  const spec = { binding, secret, keys: keys.toSorted(), writerKey, ...toSecretEnvelopeMembers(envelope) };
  const sizeBytes = measureSecretEnvelope(spec);
  if (sizeBytes > limits.secretEnvelopeBytes) throw createTooLargeError(`it would have ${sizeBytes}`);
  // A dot cannot occur in a secret's name, so no two secrets get the same object name.
  const metadata = { name: `${binding}.${secret}`, namespace };
  return { apiVersion: `${kubernetesGroup}/v1alpha1`, kind: 'SecretEnvelope', metadata, spec };
}

function listRecipients(
  file: PublicKeyFile,
  bnd: string,
  nowSeconds: number,
): readonly { readonly id: string; readonly enc: SealingKey }[] {
  const intended = file.binding && `${file.binding.namespace}/${file.binding.binding}`;
  if (intended !== undefined && intended !== bnd) {
    const detail = `Cannot create the SecretEnvelope: the public key file is for ${intended}, not for ${bnd}`;
    throw new ProblemError('bad_request', { reason: 'public_key_other_binding', detail });
  }
  if (file.keyHeldBy === 'Service') return [{ id: file.envelopeKey.keyId, enc: file.envelopeKey.key }];
  const expired = file.holders.find(({ exp }) => exp !== undefined && exp <= nowSeconds);
  if (expired === undefined) return file.holders;
  const detail = `Cannot create the SecretEnvelope: the keyset of ${expired.id} in the public key file has expired`;
  throw new ProblemError('bad_request', { reason: 'keyset_expired', detail });
}

function measureValues(values: ReadonlyMap<string, Content>): number {
  let total = 0;
  for (const value of values.values()) {
    using borrowed = borrowBytes(value);
    total += borrowed.bytes.length;
  }
  return total;
}

function createTooLargeError(size: string): ProblemError {
  const detail = `Cannot create the SecretEnvelope: ${size} bytes, and the limit is ${limits.secretEnvelopeBytes}`;
  return new ProblemError('too_large', { reason: 'secret_envelope_size', detail });
}
