/**
 * Parses the `spec` of a SecretEnvelope, and verifies that it was signed for the secret that the object names. A valid
 * signature proves only who signed. `decideEnvelope` checks whether that writer may write.
 * @mutated
 * @module
 */
import { hash43, importVerifyingKey, readEnvelope, verifyEnvelope, type ReadEnvelope } from '@letterlock/crypto';
import {
  limits,
  measureSecretEnvelope,
  readBindingPath,
  readSecretEnvelopeMembers,
  type Envelope,
  type PublicJwk,
  type SecretEnvelopeSpec,
} from '@letterlock/protocol';
import { findBindingOfPath } from '../envelopes/binding-slot.ts';
import {
  formatCreateCommand,
  formatWriteCommand,
  refuse,
  refuseDamaged,
  type EnvelopeTarget,
  type RefusedOutcome,
} from './envelope-outcome.ts';

/**
 * Who can decrypt an envelope.
 * - `new`: the service. The writer supplied the values.
 * - `exported`: the service. The values come from a stored version, and the header lists who may receive them.
 * - `holders`: the binding's keepers, readers or recipients.
 */
export type EnvelopeForm = 'new' | 'exported' | 'holders';

/** A SecretEnvelope whose signature is valid, and which was signed for the secret that its object names. */
export interface VerifiedEnvelope {
  readonly envelope: Envelope;
  readonly read: ReadEnvelope;
  readonly writerKey: PublicJwk;
  readonly form: EnvelopeForm;
  /** The names in `spec.keys`, which the signature does not cover. */
  readonly claimedKeys: readonly string[];
}

/**
 * Returns a hash of every member of a `spec` that verification reads. Two objects with the same digest hold the same
 * envelope. The header's hash would not prove that, because anyone can copy a header next to other content.
 */
export function digestEnvelopeSpec(spec: Partial<SecretEnvelopeSpec>): string {
  const { header, payload, slots, signature, writerKey } = spec;
  const key = Object.entries(writerKey ?? {}).toSorted(([one], [other]) => (one < other ? -1 : 1));
  return hash43(JSON.stringify([header, payload, slots, signature, key]));
}

/**
 * Returns the verified envelope, or the reason for refusing it.
 * @param holderIds - The ids of the binding's keepers, readers and recipients, unless the service holds its key.
 */
export function verifySpec(
  spec: SecretEnvelopeSpec,
  target: EnvelopeTarget,
  holderIds: readonly string[],
): VerifiedEnvelope | RefusedOutcome {
  const bytes = measureSecretEnvelope(spec);
  if (bytes > limits.secretEnvelopeBytes) {
    return refuse(
      'TooLarge',
      `The envelope's spec has ${bytes} bytes, and the limit is ${limits.secretEnvelopeBytes} bytes. Split the values into several secrets, or write them directly: ${formatWriteCommand(target)}`,
    );
  }
  let [envelope, read, writerKey]: [Envelope?, ReadEnvelope?, PublicJwk?] = [];
  try {
    envelope = readSecretEnvelopeMembers(spec);
    read = readEnvelope(envelope);
    const writer = importVerifyingKey(spec.writerKey);
    verifyEnvelope(read, writer);
    writerKey = writer.jwk;
  } catch {
    const cause =
      read === undefined
        ? 'its header, payload, slots and signature are malformed or do not belong together'
        : 'its signature does not match its content and spec.writerKey';
    return refuseDamaged(target, cause);
  }
  const { kind, exp, ver, iat, bnd, path } = read.header;
  const form = findForm(read, holderIds);
  const isForResource = kind === 'kv' && exp === undefined && ver === iat;
  if (!isForResource || bnd === undefined || bnd !== findBindingOfPath(path) || form === undefined) {
    return refuseDamaged(target, 'its header is not that of a SecretEnvelope');
  }
  const claimedKeys = Array.isArray(spec.keys) ? spec.keys : [];
  return findWrongTarget(path, target) ?? { envelope, read, writerKey, form, claimedKeys };
}

/** Returns undefined for an exported envelope that also has slots for identities. */
function findForm(
  { header: { mode, rcp }, slotKids }: ReadEnvelope,
  holderIds: readonly string[],
): EnvelopeForm | undefined {
  if (mode === 'svc') return slotKids.length === 1 ? 'exported' : undefined;
  // Most identities have separate keys for signing and encryption, so their ids differ from the key ids of their slots.
  // Only the binding can tell an identity with a single key, such as a smart card, from the envelope key.
  const [keyId = ''] = slotKids;
  return slotKids.length === 1 && rcp[0] === `k:${keyId}` && !holderIds.includes(keyId) ? 'new' : 'holders';
}

/** @param path - The path in the signed header. The header's parser has restricted its characters and length. */
function findWrongTarget(path: string, target: EnvelopeTarget): RefusedOutcome | undefined {
  const signed = readBindingPath(path)!;
  const fix = `or create an envelope for this secret: ${formatCreateCommand(target)}`;
  if (signed.namespace !== target.namespace) {
    return refuse(
      'WrongNamespace',
      `The envelope was signed for the namespace ${signed.namespace}, but it is in ${target.namespace}. Apply it in ${signed.namespace}, ${fix}`,
    );
  }
  if (signed.binding !== target.binding) {
    return refuse(
      'WrongBinding',
      `The envelope was signed for the binding ${signed.binding}, but spec.binding is ${target.binding}. Change spec.binding back, ${fix}`,
    );
  }
  if (signed.secret !== target.secret) {
    return refuse(
      'WrongSecret',
      `The envelope was signed for the secret ${signed.secret}, but spec.secret is ${target.secret}. Change spec.secret back, ${fix}`,
    );
  }
  return undefined;
}
