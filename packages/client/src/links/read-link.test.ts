/** Checks that the owner of a link refuses what a compromised service could send. @module */
import { describe, expect, test } from '@jest/globals';
import { getSealingKey, getVerifyingKey, hash43, SecretBytes, signJws, signReceipt } from '@letterlock/crypto';
import { typ, type GuestClaims, type LinkDescriptor, type LinkResponse } from '@letterlock/protocol';
import { createIdentity, verifyKeyset, type Identity } from '../identities/identity.ts';
import type { Reply } from '../session/session.ts';
import { decryptForLink, encryptForLink } from './link-envelopes.ts';
import { deriveLinkNames, readLink, type Link } from './read-link.ts';

const [owner, guest, service] = [createIdentity(), createIdentity(), createIdentity()];
const descriptor: LinkDescriptor = {
  exp: 2,
  iat: 1,
  kind: 'send',
  salt: 'A'.repeat(22),
  sig: { ...owner.signingKey.jwk },
  v: 1,
};
const otherDescriptor = { ...descriptor, label: 'other' };
const { id } = deriveLinkNames(descriptor);
const otherId = deriveLinkNames(otherDescriptor).id;
const eh = hash43('header');

const signAck = (change: Partial<GuestClaims>, by: Identity = guest): string =>
  signJws({ typ: typ.guest, key: by.signingKey, claims: { act: 'ack', eh, id, ...change } });

function read(change: Partial<LinkResponse>): Promise<Link> {
  const rcpt = signReceipt(service.signingKey, { at: 1, eh, id, ph: eh, rev: 1, st: 'OPENED' });
  const value = {
    ack: signAck({}),
    at: 1,
    chosen: guest.keyset!,
    descriptor,
    guests: [],
    rcpt,
    st: 'OPENED',
    until: 2,
    ...change,
  };
  const server = { fingerprint: service.id, instanceKey: getVerifyingKey(service.signingKey) };
  return readLink({ value, server, nonce: undefined } as unknown as Reply<LinkResponse>, id);
}

describe('readLink()', () => {
  test('gives another code to the same signing key with another encryption key', async () => {
    const enc = { ...service.openingKeys[0].jwk };
    const swapped = signJws({
      typ: typ.keyset,
      key: guest.signingKey,
      claims: { enc, iat: 1, seq: 1, sig: { ...guest.signingKey.jwk } },
    });
    const { guests } = await read({ guests: [guest.keyset!, swapped] });
    expect(guests[0]!.code).not.toBe(guests[1]!.code);
  });

  test.each<{ name: string; change: Partial<LinkResponse>; reason: string }>([
    { name: "another link's descriptor", change: { descriptor: otherDescriptor }, reason: 'link_id' },
    { name: 'a page without TLS', change: { page: 'http://secrets.example.com/' }, reason: 'link_page' },
    { name: 'a state that the receipt contradicts', change: { st: 'REVOKED' }, reason: 'receipt_state' },
    { name: "the service's own acknowledgement", change: { ack: signAck({}, service) }, reason: 'signature_invalid' },
    {
      name: 'an open request as acknowledgement',
      change: { ack: signAck({ act: 'open' }) },
      reason: 'link_acknowledgement',
    },
    {
      name: "another link's acknowledgement",
      change: { ack: signAck({ id: otherId }) },
      reason: 'link_acknowledgement',
    },
    {
      name: "another envelope's acknowledgement",
      change: { ack: signAck({ eh: guest.id }) },
      reason: 'link_acknowledgement',
    },
  ])('refuses $name', async ({ change, reason }) => {
    await expect(read(change)).rejects.toMatchObject({ name: 'IntegrityError', reason });
  });
});

describe('decryptForLink()', () => {
  const self = { id: owner.id, enc: getSealingKey(owner.openingKeys[0]) };
  test.each([
    { name: "the owner's secret of another link", linkId: otherId, writer: owner, reason: 'link_envelope' },
    { name: 'a secret that the service wrote', linkId: id, writer: service, reason: 'envelope_writer' },
  ])('refuses $name', async ({ linkId, writer, reason }) => {
    const envelope = await encryptForLink({ id: linkId, descriptor }, SecretBytes.random(4), writer, self);
    const opening = decryptForLink({ id, descriptor }, envelope, verifyKeyset(owner.keyset!).sig, owner);
    await expect(opening).rejects.toMatchObject({ name: 'IntegrityError', reason });
  });
});
