/** Describes a SecretEnvelope for the person who creates or reviews it. @module */
import type { PublicKeyFile, VerifiedSecretEnvelope } from '@letterlock/client';
import type { KeyHolder } from '@letterlock/protocol';
import { formatNameAndId, formatRecipient } from '../identities/other-identities.ts';
import type { Context } from '../program/context.ts';
import type { Row } from '../terminal/output.ts';
import { formatTime } from '../terminal/time-text.ts';

/**
 * Returns who can open an envelope, judging by the envelope alone. It returns `unknown` for a single key that is its
 * own id, because both the envelope key and an identity on a smart card have that form.
 */
export function classifyOpeners({ serviceAccounts, encryptedTo }: VerifiedSecretEnvelope) {
  if (serviceAccounts !== undefined) return 'service';
  return encryptedTo.length === 1 && encryptedTo[0]!.id === encryptedTo[0]!.keyId ? 'unknown' : 'holders';
}

/** Checks whether an envelope is encrypted to exactly the keys in a public key file. */
export function isEncryptedTo({ encryptedTo }: VerifiedSecretEnvelope, file: PublicKeyFile): boolean {
  const expected =
    file.keyHeldBy === 'Service'
      ? [`${file.envelopeKey.keyId} ${file.envelopeKey.keyId}`]
      : file.holders.map(({ id, enc }) => `${id} ${enc.thumbprint}`);
  const actual = encryptedTo.map(({ id, keyId }) => `${id} ${keyId}`);
  return expected.toSorted().join() === actual.toSorted().join();
}

/**
 * Returns the labelled lines that describe an envelope.
 * @param keyHeldBy - Who holds the key, if a public key file or the binding says so.
 */
export function describeEnvelope(
  context: Pick<Context, 'knownIdentities' | 'output'>,
  envelope: VerifiedSecretEnvelope,
  keyHeldBy: KeyHolder | undefined,
): readonly Row[] {
  const { namespace, binding, secret, keys, writer, signedAt, encryptedTo, serviceAccounts } = envelope;
  const ids = encryptedTo.map(({ id }) => id);
  const openers = {
    service: [`the service, with the envelope key ${ids[0]}`],
    unknown: [`the key ${ids[0]}: the service's envelope key, unless the binding lists this id as a keeper or reader`],
    holders: ids.map((id) => formatNameAndId(context, id)),
  }[keyHeldBy === undefined ? classifyOpeners(envelope) : keyHeldBy === 'Service' ? 'service' : 'holders'];
  return [
    ['secret', secret],
    ['binding', `${namespace}/${binding}`],
    ['keys', keys.join(', ')],
    ['writer', formatNameAndId(context, writer)],
    ['signed', formatTime(signedAt)],
    ['opened by', openers],
    ['only for', serviceAccounts?.map((id) => formatRecipient(context, id))],
  ];
}
