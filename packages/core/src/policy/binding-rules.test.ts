import { describe, expect, test } from '@jest/globals';
import { hash43 } from '@letterlock/crypto';
import type { Grant } from '@letterlock/protocol';
import type { Caller, CallerWorkload } from '../proof/index.ts';
import { provenCaller } from '../proof/testing/proof-fixture.ts';
import { decide, permit } from './decide.ts';
import { explain } from './explain.ts';
import { FakeBindings, liveBinding } from './testing/fake-bindings.ts';
import type { LiveBinding } from './live-binding.ts';
import type { Action } from './actions.ts';

const id = hash43('caller');
const nowSeconds = 1_790_000_000;
const path = 'k8s/shop/orders-db/db';
const pod: CallerWorkload = {
  td: 'prod.example',
  ns: 'shop',
  sa: 'orders',
  pod: '0f4a1c7e-2b39-4c52-9c0e-5a1f7d3e8b60',
  by: 'svid',
};
const deployer: CallerWorkload = { ...pod, ns: 'ci', sa: 'deployer', pod: 'ffffffff-2b39-4c52-9c0e-5a1f7d3e8b60' };
const reader: Partial<Caller> = { factor: 'svid', workload: pod };
const writer: Partial<Caller> = { factor: 'svid-token', workload: deployer };
const read = { act: 'secret.read', path } as const;
const write = { act: 'secret.write', id: 'w', path, writer: id } as const;
/** A grant of every verb on the reserved root, which must have no effect. */
const grants: readonly Grant[] = [{ who: id, verbs: ['wrap', 'write', 'read', 'list', 'destroy'], path: 'k8s' }];

function decideReason(
  action: Action,
  caller: Partial<Caller>,
  change: Partial<LiveBinding> | 'stale' | 'none' = {},
): string {
  const bindings = new FakeBindings(...(typeof change === 'string' ? [] : [liveBinding(change)]));
  if (change === 'stale') bindings.isStale = true;
  const decision = decide(action, provenCaller({ id, ...caller }, undefined), { grants, nowSeconds, bindings });
  return decision.permitted ? 'permitted' : `${decision.problem.code} ${decision.reason}`;
}

const keptBy = (thumbprint: string) => ({ keyHeldBy: 'Pod' as const, holders: [{ name: 'keeper', thumbprint }] });

describe("passing a binding's keys to pods", () => {
  const pass = { act: 'key.pass', path: 'k8s/shop/orders-db' } as const;

  test('is permitted to its keepers', () => {
    expect(decideReason(pass, {}, keptBy(id))).toBe('permitted');
  });

  test.each([
    { name: 'an identity that is not a keeper', change: keptBy('x') },
    { name: 'its readers', change: { ...keptBy(id), keyHeldBy: 'Reader' as const } },
    { name: 'a pod', caller: reader, change: keptBy(id) },
  ])('is refused to $name', ({ caller = {}, change }) => {
    expect(decideReason(pass, caller, change)).toBe('denied keeper_not_listed');
  });
});

describe("reading a binding's secret", () => {
  test('is permitted to a pod that the binding selects', () => {
    expect(decideReason(read, reader)).toBe('permitted');
  });

  test.each([
    { name: 'a pod that gets its key from a keeper', caller: reader, change: keptBy('x') },
    { name: 'a keeper', caller: {}, change: keptBy(id) },
    { name: 'a reader who holds the key', caller: {}, change: { ...keptBy(id), keyHeldBy: 'Reader' as const } },
  ])('is permitted to $name', ({ caller, change }) => {
    expect(decideReason(read, caller, change)).toBe('permitted');
  });

  test.each<{
    name: string;
    caller?: Partial<Caller>;
    change?: Partial<LiveBinding> | 'none';
    action?: Action;
    reason: string;
  }>([
    { name: 'a person with a grant', caller: {}, reason: 'binding_selects_not' },
    {
      name: 'a pod of another ServiceAccount',
      caller: { workload: { ...pod, sa: 'payments' } },
      reason: 'binding_selects_not',
    },
    { name: 'a pod of another namespace', caller: { workload: { ...pod, ns: 'bank' } }, reason: 'binding_selects_not' },
    {
      name: 'a key that was registered with a token',
      caller: { workload: { ...pod, by: 'token' } as const },
      reason: 'binding_selects_not',
    },
    { name: 'a writer', caller: writer, reason: 'binding_selects_not' },
    {
      name: 'a pod that the selector does not select',
      change: { selectsPod: () => false },
      reason: 'binding_selects_not',
    },
    { name: 'a pod after the binding was deleted', change: 'none' as const, reason: 'no_binding' },
    { name: 'a pod where readers hold the key', change: { keyHeldBy: 'Reader' }, reason: 'binding_selects_not' },
    { name: 'a person who is not a keeper', caller: {}, change: keptBy('x'), reason: 'binding_selects_not' },
    {
      name: "an unselected pod that uses a keeper's key",
      caller: { workload: { ...pod, sa: 'payments' } },
      change: keptBy(id),
      reason: 'binding_selects_not',
    },
    {
      name: 'a request for a secret that the binding does not list',
      change: { secrets: [] },
      reason: 'secret_not_in_binding',
    },
    {
      name: 'a request for the path of the binding itself',
      action: { ...read, path: 'k8s/shop/orders-db' },
      reason: 'binding_path',
    },
    { name: 'a request for a path below a secret', action: { ...read, path: `${path}/x` }, reason: 'binding_path' },
    { name: 'a request for the reserved root', action: { ...read, path: 'k8s' }, reason: 'binding_path' },
  ])('is refused to $name with not_found', ({ caller = reader, change = {}, action = read, reason }) => {
    expect(decideReason(action, caller, change)).toBe(`not_found ${reason}`);
  });

  test('is refused as unavailable while the watch is down, and so is writing', () => {
    expect(decideReason(read, reader, 'stale')).toBe('unavailable watch_down');
    expect(decideReason(write, writer, 'stale')).toBe('unavailable watch_down');
  });

  test('is refused outside Kubernetes', () => {
    const decision = decide(read, provenCaller({ id, ...reader }, undefined), { grants, nowSeconds });
    expect(decision).toMatchObject({ permitted: false, reason: 'no_binding' });
  });
});

describe("writing a binding's secret", () => {
  const identityWriter = (change: object = {}) => ({
    writers: { serviceAccounts: [], identities: [{ thumbprint: id, secrets: ['*'], ...change }] },
  });
  const serviceAccount = (change: object = {}) => ({
    writers: {
      serviceAccounts: [{ namespace: 'ci', name: 'deployer', secrets: ['db'], factor: 'Sidecar' as const, ...change }],
      identities: [],
    },
  });
  const byToken: Partial<Caller> = { factor: 'token', workload: { ...deployer, by: 'token' } };

  test.each([
    { name: 'a listed ServiceAccount with both factors', caller: writer, change: serviceAccount() },
    {
      name: 'a ServiceAccount that is listed for all secrets',
      caller: writer,
      change: serviceAccount({ secrets: ['*'] }),
    },
    {
      name: 'a Token writer that presents only its token',
      caller: byToken,
      change: serviceAccount({ factor: 'Token' }),
    },
    {
      name: 'a Token writer that presents both factors',
      caller: writer,
      change: serviceAccount({ factor: 'Token' }),
    },
    { name: 'a listed identity', caller: {}, change: identityWriter() },
    {
      name: 'a listed identity in its last valid second',
      caller: {},
      change: identityWriter({ notAfter: nowSeconds + 1 }),
    },
  ])('is permitted to $name', ({ caller, change }) => {
    expect(decideReason(write, caller, change)).toBe('permitted');
  });

  test.each([
    {
      name: 'a Sidecar writer with a certificate but no token',
      caller: { ...writer, factor: 'svid' } as const,
      change: serviceAccount(),
      reason: 'second_factor_missing',
    },
    {
      name: 'a Token writer with a certificate but no token',
      caller: { ...writer, factor: 'svid' } as const,
      change: serviceAccount({ factor: 'Token' }),
      reason: 'second_factor_missing',
    },
    {
      name: 'a Sidecar writer with a token but no certificate',
      caller: byToken,
      change: serviceAccount(),
      reason: 'sidecar_required',
    },
    {
      name: 'a ServiceAccount that is not listed',
      caller: writer,
      change: serviceAccount({ name: 'other' }),
      reason: 'writer_not_listed',
    },
    {
      name: 'a ServiceAccount of the same name in another namespace',
      caller: writer,
      change: serviceAccount({ namespace: 'shop' }),
      reason: 'writer_not_listed',
    },
    {
      name: 'a ServiceAccount that is listed for another secret',
      caller: writer,
      change: serviceAccount({ secrets: ['web'] }),
      reason: 'writer_not_listed',
    },
    {
      name: 'a reader',
      caller: { factor: 'svid-token', workload: pod } as const,
      change: serviceAccount(),
      reason: 'writer_not_listed',
    },
    { name: 'a person with a grant', caller: {}, change: serviceAccount(), reason: 'writer_not_listed' },
    {
      name: 'another identity',
      caller: {},
      change: identityWriter({ thumbprint: hash43('x') }),
      reason: 'writer_not_listed',
    },
    {
      name: 'an identity whose entry has expired',
      caller: {},
      change: identityWriter({ notAfter: nowSeconds }),
      reason: 'writer_not_listed',
    },
    {
      name: 'an identity listed for another secret',
      caller: {},
      change: identityWriter({ secrets: ['web'] }),
      reason: 'writer_not_listed',
    },
    {
      name: 'a versioned write of a one-time secret',
      caller: writer,
      change: { secrets: [{ name: 'db', opens: 'Once' as const }] },
      reason: 'opens_differs',
    },
  ])('is refused to $name', ({ caller, change, reason }) => {
    expect(decideReason(write, caller, change)).toBe(`denied ${reason}`);
  });

  test('as a wrap is permitted only for a one-time secret', () => {
    const wrap = { act: 'wrap.store', id: 'w', path, writer: id } as const;
    expect(decideReason(wrap, writer, { secrets: [{ name: 'db', opens: 'Once' }] })).toBe('permitted');
    expect(decideReason(wrap, writer)).toBe('denied opens_differs');
  });

  test('as a wrap is refused if the binding has several ServiceAccounts', () => {
    const wrap = { act: 'wrap.store', id: 'w', path, writer: id } as const;
    const change = { secrets: [{ name: 'db', opens: 'Once' as const }], serviceAccountNames: ['orders', 'web'] };
    expect(decideReason(wrap, writer, change)).toBe('denied once_for_several');
  });
});

describe('a recipient of a binding', () => {
  const recipients = [{ name: 'me', thumbprint: id }];

  test.each(['Service', 'Pod'] as const)('may read but not write or pass keys, with keyHeldBy: %s', (keyHeldBy) => {
    const change = { keyHeldBy, recipients };
    expect(decideReason(read, {}, change)).toBe('permitted');
    expect(decideReason(write, {}, change)).toBe('denied writer_not_listed');
    expect(decideReason({ act: 'key.pass', path: 'k8s/shop/orders-db' }, {}, change)).toBe('denied keeper_not_listed');
  });

  test('gives no access to other identities, or to a pod that has the same key', () => {
    const others = [{ name: 'other', thumbprint: 'x' }];
    expect(decideReason(read, {}, { recipients: others })).toBe('not_found binding_selects_not');
    expect(decideReason(read, writer, { recipients })).toBe('not_found binding_selects_not');
  });
});

describe('building a version from a stored one', () => {
  const prepare = { act: 'secret.prepare', path } as const;
  const listed = { writers: { serviceAccounts: [], identities: [{ thumbprint: id, secrets: ['db'] }] } };

  test('is permitted only to a writer of the secret', () => {
    expect(decideReason(prepare, {}, listed)).toBe('permitted');
    expect(decideReason(prepare, {}, { recipients: [{ name: 'me', thumbprint: id }] })).toBe(
      'denied writer_not_listed',
    );
    expect(decideReason(prepare, { isAdmin: true }, listed)).toBe('denied admin_handles_no_content');
  });

  test('is refused for a path outside the bindings', () => {
    expect(decideReason({ ...prepare, path: 'team-a/db' }, {}, listed)).toBe('denied binding_path');
  });
});

describe('listing, versions and destroying', () => {
  const list = { act: 'secret.list', path: 'k8s/shop/orders-db' } as const;
  const versions = { act: 'secret.versions', path } as const;

  test.each([
    { name: "the binding's reader", caller: reader, reason: 'permitted' },
    { name: "the binding's writer", caller: writer, reason: 'permitted' },
    { name: 'a person with a grant', caller: {}, reason: 'denied writer_not_listed' },
  ])('listing names and versions is $reason for $name', ({ caller, reason }) => {
    expect([decideReason(list, caller), decideReason(versions, caller)]).toEqual([reason, reason]);
  });

  test('refuses to list a path above a binding', () => {
    expect(decideReason({ ...list, path: 'k8s/shop' }, writer)).toBe('denied binding_path');
  });

  test("a grant does not allow destroying or revoking a binding's secret", () => {
    expect(decideReason({ act: 'secret.destroy', path }, writer)).toBe('denied binding_destroys');
    const world = { grants, nowSeconds };
    const revoke = permit<'wrap.revoke'>({ act: 'wrap.revoke', id: 'w' }, provenCaller({ id }, undefined), world);
    expect(revoke.allows('destroy', path)).toBe(false);
    expect(revoke.mayList('k8s')).toBe(false);
  });

  test('an explanation says that grants do not count', () => {
    const explained = explain({ who: id, verb: 'read', path, known: { isAdmin: false }, grants, nowSeconds });
    expect(explained.allowed).toBe(false);
    expect(explained.reason).toContain('not from grants');
  });
});

describe('receivesAs()', () => {
  const receives = (caller: Partial<Caller>, binding: Partial<LiveBinding> = {}, bnd = 'shop/orders-db') =>
    permit<'wrap.open'>({ act: 'wrap.open', id: 'w' }, provenCaller({ id, ...caller }, undefined), {
      grants: [],
      nowSeconds,
      bindings: new FakeBindings(liveBinding(binding)),
    }).findRecipientName(bnd);

  test('returns the workload selector of a selected pod', () => {
    expect(receives(reader)).toBe('spiffe://prod.example/ns/shop/sa/orders');
  });

  test.each([
    { name: 'a pod that is not selected', binding: { selectsPod: () => false } },
    { name: 'another binding', bnd: 'shop/other' },
    { name: 'a writer', caller: writer },
    { name: 'a person', caller: {} },
    { name: 'a binding whose key is held by readers', binding: { keyHeldBy: 'Reader' as const } },
  ])('returns undefined for $name', ({ caller = reader, binding = {}, bnd }) => {
    expect(receives(caller, binding, bnd)).toBeUndefined();
  });
});
