/** Runs the owner's and the guest's side of each kind of link against the real service. @module */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { signJws } from '@letterlock/crypto';
import { decodeUtf8, encodeUtf8, limits, parseLinkUrl, type VisitLinkResponse } from '@letterlock/protocol';
import type { LetterlockClient } from '../client.ts';
import { connectToPage, createGuestKeys, LinkVisit, type GuestKeys } from '../guest/index.ts';
import { createIdentity, type IdentityOptions } from '../identities/identity.ts';
import { startTestServer, type TestServer } from '../testing.ts';
import type { Link } from './read-link.ts';

let server: TestServer;
let alice: LetterlockClient;
const otherKinds: readonly IdentityOptions[] = [
  { signingKind: 'Ed25519', openingKind: 'X25519' },
  { signingKind: 'P-384', openingKind: 'P-384' },
  { signingKind: 'RSA', isSingleKey: true },
];
const others = otherKinds.map((options) => ({ kind: options.signingKind, identity: createIdentity(options) }));

beforeAll(async () => {
  server = await startTestServer({
    flags: { 'listen-web': '127.0.0.1:0' },
    identities: others.map(({ identity }) => identity),
    grants: others.map(({ identity }) => ({ who: identity.id, path: 'team-b', verbs: ['wrap'] })),
  });
  alice = server.client(await server.createIdentity('alice', [{ path: 'team-a', verbs: ['wrap'] }]));
});
afterAll(() => server.close());

/** Visits a link. `change` alters each response, as a compromised service could. */
function visit({ url }: Link, change = (response: VisitLinkResponse): VisitLinkResponse => response): LinkVisit {
  const { pageUrl, token } = parseLinkUrl(url!)!;
  const transport = connectToPage(pageUrl);
  return new LinkVisit(token, async (request) => change(await transport(request)));
}

async function sendAndConfirm(owner = alice): Promise<{ readonly link: Link; readonly keys: GuestKeys }> {
  const link = await owner.createSendLink({ content: 'hunter2', name: 'db.txt' });
  const keys = await createGuestKeys();
  await owner.confirmLink(link.id, { code: (await visit(link).offer(keys)).code! });
  return { link, keys };
}

async function receive(link: Link, keys: GuestKeys): Promise<string> {
  const { envelope, view } = await visit(link).fetchEnvelope(keys);
  return decodeUtf8((await visit(link).decrypt(keys, view.descriptor, envelope)).content);
}

describe('a send link', () => {
  test('delivers the secret to the confirmed guest, and gives both sides a receipt', async () => {
    const { link, keys } = await sendAndConfirm();
    const { envelope, view } = await visit(link).fetchEnvelope(keys);
    const secret = await visit(link).decrypt(keys, view.descriptor, envelope);
    expect({ ...secret, content: decodeUtf8(secret.content) }).toMatchObject({ content: 'hunter2', name: 'db.txt' });
    const receipt = { id: link.id, st: 'OPENED', eh: secret.envelopeHash };
    expect(await visit(link).acknowledge(keys, secret.envelopeHash)).toMatchObject({ receipt });
    expect(await alice.linkStatus(link.id)).toMatchObject({ receipt, acknowledgement: expect.any(String) });
    await expect(visit(link).fetchEnvelope(keys)).rejects.toMatchObject({ code: 'gone', members: { st: 'OPENED' } });
  });

  test('gives nothing to a stranger who opened the link first', async () => {
    const link = await alice.createSendLink({ content: 'hunter2' });
    const [stranger, bob] = [await createGuestKeys(), await createGuestKeys()];
    await visit(link).offer(stranger);
    await expect(visit(link).fetchEnvelope(stranger)).rejects.toMatchObject({ code: 'conflict' });
    const { code } = await visit(link).offer(bob);
    await alice.confirmLink(link.id, { code: code!.toLowerCase().replaceAll('-', ' ') });
    await expect(visit(link).fetchEnvelope(stranger)).rejects.toMatchObject({ code: 'already_claimed' });
    expect(await visit(link).view(stranger)).toMatchObject({ you: 'unknown', receipt: undefined });
    expect(await receive(link, bob)).toBe('hunter2');
  });

  test('confirms nobody if the code belongs to the same keys at another link', async () => {
    const [link, other] = [await alice.createSendLink({ content: 'a' }), await alice.createSendLink({ content: 'b' })];
    const keys = await createGuestKeys();
    await visit(link).offer(keys);
    const { code } = await visit(other).offer(keys);
    await expect(alice.confirmLink(link.id, { code: code! })).rejects.toMatchObject({ reason: 'code_mismatch' });
    expect((await alice.linkStatus(link.id)).state).toBe('WAITING');
  });

  test('confirms nobody if the guest saw another service', async () => {
    const link = await alice.createSendLink({ content: 'a' });
    const sik = { ...createIdentity().signingKey.jwk };
    const { code } = await visit(link, (response) => ({ ...response, sik })).offer(await createGuestKeys());
    await expect(alice.confirmLink(link.id, { code: code! })).rejects.toMatchObject({ reason: 'code_mismatch' });
  });

  test('accepts the same confirmation again, and delivers again until the guest acknowledges', async () => {
    const { link, keys } = await sendAndConfirm();
    const { chosen } = await alice.linkStatus(link.id);
    expect((await alice.confirmLink(link.id, { code: chosen!.code })).state).toBe('READY');
    expect([await receive(link, keys), await receive(link, keys)]).toEqual(['hunter2', 'hunter2']);
  });

  test('reports to both sides that the limit of guests is reached', async () => {
    const link = await alice.createSendLink({ content: 'a' });
    for (let count = 0; count < limits.guestsPerLink; count += 1) await visit(link).offer(await createGuestKeys());
    await expect(visit(link).offer(await createGuestKeys())).rejects.toMatchObject({ members: { limit: 'guests' } });
    expect([(await visit(link).view()).isFull, (await alice.linkStatus(link.id)).isFull]).toEqual([true, true]);
  });

  test('refuses an envelope that the owner wrote for the same guest at another link', async () => {
    const { link, keys } = await sendAndConfirm();
    const other = await alice.createSendLink({ content: 'other' });
    const { envelope } = await visit(link).fetchEnvelope(keys);
    const decrypting = visit(other).decrypt(keys, other.descriptor, envelope);
    await expect(decrypting).rejects.toMatchObject({ reason: 'envelope_for_other_link' });
  });

  test("refuses to decrypt with a descriptor that is not the link's", async () => {
    const { link, keys } = await sendAndConfirm();
    const { envelope } = await visit(link).fetchEnvelope(keys);
    const decrypting = visit(link).decrypt(keys, { ...link.descriptor, name: 'mallory' }, envelope);
    await expect(decrypting).rejects.toMatchObject({ reason: 'descriptor_hash' });
  });

  test("refuses another link's receipt", async () => {
    const [one, other] = [await sendAndConfirm(), await sendAndConfirm()];
    const rcpt = (await visit(other.link).view(other.keys)).receipt!.jws;
    const viewing = visit(one.link, (response) => ({ ...response, rcpt })).view(one.keys);
    await expect(viewing).rejects.toMatchObject({ reason: 'receipt_id' });
  });
});

describe('a request link', () => {
  const secret = { content: encodeUtf8('sk-123'), type: 'text/plain' };

  test('accepts one submission, which the owner opens until it is acknowledged', async () => {
    const link = await alice.createRequestLink({ label: 'API key for billing' });
    await expect(alice.openLink(link.id)).rejects.toMatchObject({ code: 'conflict' });
    const { descriptor } = await visit(link).view();
    expect(descriptor).toMatchObject({ kind: 'request', label: 'API key for billing', name: 'alice' });
    expect((await visit(link).submit(await createGuestKeys(), descriptor, secret)).receipt?.st).toBe('STORED');
    const second = visit(link).submit(await createGuestKeys(), descriptor, secret);
    await expect(second).rejects.toMatchObject({ code: 'already_claimed' });
    (await alice.openLink(link.id))[Symbol.dispose]();
    using opened = await alice.openLink(link.id);
    expect([decodeUtf8(opened.content.expose()), opened.type]).toEqual(['sk-123', 'text/plain']);
    expect((await alice.acknowledgeLink(link.id)).receipt?.st).toBe('OPENED');
    await expect(alice.openLink(link.id)).rejects.toMatchObject({ code: 'gone' });
  });

  test('encrypts to no key but the one that the link pins', async () => {
    const link = await alice.createRequestLink();
    const descriptor = { ...link.descriptor, enc: { ...createIdentity().openingKeys[0].jwk } };
    const forged = { code: 'bad_envelope', reason: 'descriptor_hash' };
    await expect(visit(link, (response) => ({ ...response, descriptor })).view()).rejects.toMatchObject(forged);
    await expect(visit(link).submit(await createGuestKeys(), descriptor, secret)).rejects.toMatchObject(forged);
    expect((await alice.linkStatus(link.id)).state).toBe('WAITING');
  });

  test('reports no success unless the service signs a receipt for the submission', async () => {
    const link = await alice.createRequestLink();
    const withoutReceipt = visit(link, ({ rcpt: _rcpt, ...response }) => response);
    const submitting = withoutReceipt.submit(await createGuestKeys(), link.descriptor, secret);
    await expect(submitting).rejects.toMatchObject({ reason: 'receipt_missing' });
  });

  test('accepts the largest secret, and refuses a larger one before sending it', async () => {
    const link = await alice.createRequestLink();
    const submit = async (length: number): Promise<unknown> =>
      visit(link).submit(await createGuestKeys(), link.descriptor, { content: new Uint8Array(length) });
    await expect(submit(limits.contentBytes - 2)).rejects.toMatchObject({ code: 'too_large' });
    await submit(limits.contentBytes - 3);
    using opened = await alice.openLink(link.id);
    expect(opened.content.lengthBytes).toBe(limits.contentBytes - 3);
  });

  test.each(others)('works in both directions for an owner with $kind keys', async ({ identity }) => {
    const owner = server.client(identity);
    const { link: sent, keys } = await sendAndConfirm(owner);
    const link = await owner.createRequestLink();
    await visit(link).submit(keys, link.descriptor, secret);
    using opened = await owner.openLink(link.id);
    expect([await receive(sent, keys), decodeUtf8(opened.content.expose())]).toEqual(['hunter2', 'sk-123']);
  });
});

describe('without a web listener', () => {
  let plain: TestServer;
  beforeAll(async () => {
    plain = await startTestServer();
  });
  afterAll(() => plain.close());

  test('refuses to create a link that nobody could open', async () => {
    const owner = plain.client(await plain.createIdentity('alice', [{ path: 'team-a', verbs: ['wrap'] }]));
    await expect(owner.createRequestLink()).rejects.toThrow(/web listener is off.*listen\.web/);
  });

  test("confirms an invitation's guest through the API", async () => {
    const [admin, anonymous, carol] = [plain.client(plain.admin), plain.client(), createIdentity({ name: 'carol' })];
    const link = await admin.createInvitation({ label: 'carol', grants: [{ path: 'team-a', verbs: ['read'] }] });
    const invited = new LinkVisit(link.token, (request) => anonymous.visitLink(request));
    const sign = (typ: Parameters<typeof signJws>[0]['typ'], claims: Parameters<typeof signJws>[0]['claims']): string =>
      signJws({ typ, key: carol.signingKey, claims });
    const guest = { id: carol.id, keyset: carol.keyset!, sign };
    const confirmed = await admin.confirmLink(link.id, { code: (await invited.offer(guest)).code! });
    expect(confirmed.chosen?.keyset.id).toBe(carol.id);
    expect(await invited.acknowledge(guest)).toMatchObject({ state: 'OPENED', you: 'chosen' });
    expect(await admin.listLinks()).toMatchObject([{ id: link.id, kind: 'invite', st: 'OPENED' }]);
  });
});

test('each listener serves only its own kinds of link', async () => {
  const [request, invitation] = [await alice.createRequestLink(), await server.client(server.admin).createInvitation()];
  await expect(server.client().visitLink({ token: request.token })).rejects.toMatchObject({ code: 'not_found' });
  await expect(connectToPage(server.pageUrl!)({ token: invitation.token })).rejects.toMatchObject({
    code: 'not_found',
  });
});
