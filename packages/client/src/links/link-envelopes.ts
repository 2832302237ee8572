/**
 * Encrypts and decrypts the envelopes of a link, for the link's owner.
 * @module
 * @mutated
 */
import {
  decryptJwe,
  decryptPayload,
  encryptEnvelope,
  readEnvelope,
  verifyEnvelope,
  type SealingKey,
  type SecretBytes,
  type VerifyingKey,
} from '@letterlock/crypto';
import { buildLinkHeader, isLinkHeader, typ, type Envelope } from '@letterlock/protocol';
import { MissingKeyError, verifyIntegrity } from '../errors.ts';
import type { Identity } from '../identities/identity.ts';
import { createLinkError, type Link } from './read-link.ts';

type LinkName = Pick<Link, 'id' | 'descriptor'>;

/** Encrypts a plaintext, which begins with its line of metadata, for one reader of a link. */
export async function encryptForLink(
  { id, descriptor }: LinkName,
  plaintext: SecretBytes,
  writer: Identity,
  reader: { readonly id: string; readonly enc: SealingKey },
): Promise<Envelope> {
  const header = buildLinkHeader(id, descriptor, reader.id);
  const input = { header, content: plaintext, recipients: [reader.enc], writer: writer.signingKey };
  return (await encryptEnvelope(input)).envelope;
}

/**
 * Verifies that `writer` wrote an envelope for this link and its owner, and decrypts the envelope. Without the check of
 * the header, the service could pass off another of the owner's secrets, and the owner would send it to the guest.
 * @throws IntegrityError or MissingKeyError.
 */
export function decryptForLink(
  { id, descriptor }: LinkName,
  envelope: Envelope | undefined,
  writer: VerifyingKey | undefined,
  owner: Identity,
): Promise<SecretBytes> {
  return verifyIntegrity('secret', async () => {
    if (envelope === undefined || writer === undefined) throw createLinkError('link_envelope', 'its secret is missing');
    const read = readEnvelope(envelope);
    verifyEnvelope(read, writer);
    if (!isLinkHeader(read.header, buildLinkHeader(id, descriptor, owner.id)))
      throw createLinkError('link_envelope', 'the secret belongs to something else');
    const key = owner.openingKeys.find(({ thumbprint }) => thumbprint === read.slotKids[0]);
    if (key === undefined) throw new MissingKeyError();
    using fileKey = (await decryptJwe(envelope.slots[0]!, { typ: typ.slot, key })).plaintext;
    return await decryptPayload({ payload: envelope.payload, fileKey, header: read.header, eh: read.eh });
  });
}
