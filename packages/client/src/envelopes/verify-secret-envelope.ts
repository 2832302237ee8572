/**
 * Verifies a SecretEnvelope object without contacting the service, and without decrypting it.
 * @mutated
 * @module
 */
import { importVerifyingKey, isSecretMapKey, readEnvelope, verifyEnvelope } from '@letterlock/crypto';
import {
  limits,
  measureSecretEnvelope,
  readBindingPath,
  readSecretEnvelopeMembers,
  translateProblem,
  type SecretEnvelopeSpec,
} from '@letterlock/protocol';
import * as kinds from '../arguments/argument-kinds.ts';
import { checkArguments } from '../arguments/check-arguments.ts';
import type { BindingSecretName } from '../bindings/encrypt-binding-secret.ts';
import { IntegrityError } from '../errors.ts';

/** The metadata of a SecretEnvelope. The writer's signature covers everything except `keys`. */
export interface VerifiedSecretEnvelope extends BindingSecretName {
  /** The id of the identity that signed. Anyone can sign an envelope, so check that the binding lists this id. */
  readonly writer: string;
  /** The signing time, in seconds since 1970. */
  readonly signedAt: number;
  readonly keys: readonly string[];
  /**
   * The keys that can open the envelope. `id` names a keeper, a reader or the envelope key, and `keyId` is the
   * thumbprint of the encryption key. The two are equal for the envelope key, and for an identity that has only one key.
   */
  readonly encryptedTo: readonly { readonly id: string; readonly keyId: string }[];
  /** For an envelope that was exported from a value that the service holds: the ServiceAccounts that may receive it. */
  readonly serviceAccounts?: readonly string[];
  readonly sizeBytes: number;
}

export const verificationSignatures = { verifySecretEnvelope: { manifest: kinds.object } };

/**
 * Verifies a SecretEnvelope's signature, and that the object names the namespace, binding and secret that were signed.
 * @param manifest - The parsed object. It may omit `metadata.namespace`, which tools such as Kustomize add.
 * @throws IntegrityError if the object is malformed, damaged, oversized, or signed for another target.
 */
export function verifySecretEnvelope(manifest: object): VerifiedSecretEnvelope {
  checkArguments('verifySecretEnvelope', verificationSignatures.verifySecretEnvelope, [manifest]);
  const { metadata, spec } = manifest as {
    metadata?: { namespace?: unknown } | null;
    spec?: SecretEnvelopeSpec | null;
  };
  if (typeof spec !== 'object' || spec === null) throw createError('envelope_malformed', 'it has no spec');
  const sizeBytes = measureSecretEnvelope(spec);
  if (sizeBytes > limits.secretEnvelopeBytes)
    throw createError('envelope_size', `it has ${sizeBytes} bytes, and the limit is ${limits.secretEnvelopeBytes}`);
  const { header, slotKids } = readVerified(spec);
  const { namespace, binding, secret } = readBindingPath(header.path) ?? {};
  const isForGit = header.kind === 'kv' && header.ver === header.iat && header.exp === undefined;
  if (!namespace || !binding || !secret || header.bnd !== `${namespace}/${binding}` || !isForGit)
    throw createError('envelope_form', 'its content was not signed as a SecretEnvelope');
  const differing = (
    [
      ['metadata.namespace', metadata?.namespace ?? namespace, namespace],
      ['spec.binding', spec.binding, binding],
      ['spec.secret', spec.secret, secret],
    ] as const
  ).find(([, stated, signed]) => stated !== signed);
  if (differing !== undefined) {
    const why = `it was signed for the secret ${secret} of ${namespace}/${binding}, but its ${differing[0]} is different`;
    throw createError('envelope_target', why);
  }
  const keys: unknown = spec.keys;
  if (!Array.isArray(keys) || !keys.every((key) => typeof key === 'string' && isSecretMapKey(key)))
    throw createError('envelope_malformed', 'its spec.keys is not a list of key names');
  const ids = header.mode === 'svc' ? slotKids : header.rcp.map((entry) => entry.slice('k:'.length));
  return {
    namespace,
    binding,
    secret,
    writer: header.wrt,
    signedAt: header.iat,
    keys: spec.keys,
    encryptedTo: slotKids.map((keyId, index) => ({ id: ids[index]!, keyId })),
    ...(header.mode === 'svc' ? { serviceAccounts: header.rcp } : {}),
    sizeBytes,
  };
}

function readVerified(spec: SecretEnvelopeSpec): ReturnType<typeof readEnvelope> {
  return translateProblem(
    () => {
      const read = readEnvelope(readSecretEnvelopeMembers(spec));
      verifyEnvelope(read, importVerifyingKey(spec.writerKey));
      return read;
    },
    (cause) => createError('envelope_damaged', 'its content is incomplete, or was changed after it was signed', cause),
  );
}

function createError(reason: string, why: string, cause?: unknown): IntegrityError {
  return new IntegrityError(reason, `Cannot accept the SecretEnvelope: ${why}`, cause);
}
