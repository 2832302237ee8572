import { describe, expect, test } from '@jest/globals';
import { readBinding, type Binding } from './binding.ts';
import { decideBinding, decideInvalidBinding, withMissingKeys } from './decide-binding.ts';
import type { ObservedBinding, ObservedRecipient, Waiting } from './observed-binding.ts';

const object = {
  metadata: { namespace: 'shop', name: 'orders-db', uid: 'u', generation: 3 },
  spec: {
    workload: { serviceAccountNames: ['orders'], podSelector: { matchLabels: { app: 'orders' } } },
    keyHeldBy: 'Service',
    secrets: [{ name: 'db', keys: ['password'], maxBytes: 16_384, files: [{ path: 'db/password', key: 'password' }] }],
    writers: { identities: [{ name: 'bot', thumbprint: 't', secrets: ['*'], notAfter: '2027-01-01T00:00:00Z' }] },
    delivery: { onMissing: 'Wait', waitTimeout: '4m30s' },
  },
};
const binding = readBinding(object) as Binding;
const prefix = 'spiffe://prod.example/ns/shop/sa/';
const key = { kty: 'EC', crv: 'P-256', x: 'x1', y: 'y1' };
const at = 1_780_000_100;
const sent = { binding: 'orders-db', secret: 'db', ver: 7, at, opened: at };
const opened: ObservedRecipient = { waiting: undefined, deliveries: [sent], isUsingSecrets: true };
const empty: ObservedRecipient = { waiting: undefined, deliveries: [], isUsingSecrets: true };
const observed: ObservedBinding = {
  nowSeconds: 1_790_000_000,
  publicKey: key,
  keyGeneration: 1,
  secrets: [{ name: 'db', version: 7, writtenAtSeconds: 1_780_000_000, writer: 'w', recipients: [`${prefix}orders`] }],
  formerKeyX: 'x1',
  recipients: [opened],
  conditions: [],
  recipientPrefix: prefix,
};

function changed(change: object): unknown {
  return { ...object, spec: { ...object.spec, ...change } };
}

describe('readBinding()', () => {
  test('parses the fields that permissions and delivery depend on', () => {
    expect(binding).toMatchObject({
      serviceAccountNames: ['orders'],
      secrets: [{ name: 'db', opens: 'Unlimited' }],
      writers: { serviceAccounts: [], identities: [{ thumbprint: 't', notAfter: 1_798_761_600 }] },
      delivery: {
        files: [{ path: 'db/password', key: 'password', secret: 'db' }],
        on_missing: 'Wait',
        wait_timeout_seconds: 270,
      },
      deletionPolicy: 'Retain',
      readyWhen: 'Accepted',
    });
  });

  test.each([
    { fault: 'CrossNamespaceForbidden', change: { workload: { serviceAccountNames: ['other/orders'] } } },
    { fault: 'Unreadable', change: { workload: { serviceAccountNames: [] } } },
    { fault: 'Unreadable', change: { workload: undefined } },
    { fault: 'Unreadable', change: { keyHeldBy: 'Pod' } },
    { fault: 'Unreadable', change: { keyHeldBy: 'Pod', keepers: [], recipients: [{ name: 'a', thumbprint: 'b' }] } },
    { fault: 'TooLarge', change: { secrets: [{ name: 'db', keys: ['a'], maxBytes: 1_048_577 }] } },
    { fault: 'TooLarge', change: { secrets: [1, 2, 3].map((n) => ({ name: `s${n}`, maxBytes: 349_526 })) } },
    {
      fault: 'PathRepeated',
      change: { secrets: [1, 2].map((n) => ({ name: `s${n}`, files: [{ path: 'a', key: 'k' }] })) },
    },
    { fault: 'Unreadable', change: { delivery: { waitTimeout: '5 years' } } },
    { fault: 'Unreadable', change: { secrets: [{ name: 'db', files: [{ path: '../x', key: 'k' }] }] } },
    {
      fault: 'Unreadable',
      change: { writers: { identities: [{ thumbprint: 't', secrets: ['*'], notAfter: 'soon' }] } },
    },
  ])('refuses $change as $fault', ({ fault, change }) => {
    expect(readBinding(changed(change))).toEqual({ fault });
  });
});

describe('withMissingKeys()', () => {
  const [secret] = observed.secrets!;
  const missed = { ...sent, missing: ['password'] };
  test.each([
    { name: 'in the latest version', delivery: missed, missing: ['password'] },
    { name: 'in an earlier version', delivery: { ...missed, ver: 6 }, missing: undefined },
    { name: 'in another binding', delivery: { ...missed, binding: 'mail' }, missing: undefined },
    { name: 'in another secret', delivery: { ...missed, secret: 'token' }, missing: undefined },
    { name: 'that the binding does not require', delivery: { ...sent, missing: ['x is y'] }, missing: undefined },
    { name: 'absent from the delivery', delivery: sent, missing: undefined },
  ])('returns $missing for a missing-key report $name', ({ delivery, missing }) => {
    expect(withMissingKeys(binding, [secret!], [delivery])[0]?.missing).toEqual(missing);
  });
});

test('readBinding() parses the ttl of a one-time secret, and accepts secrets that total 1 MiB', () => {
  const keys = ['k'];
  const secrets = [
    { name: 'a', keys, opens: 'Once', ttl: '90m' },
    { name: 'b', keys },
  ];
  const once = readBinding(changed({ secrets })) as Binding;
  expect(once.secrets).toEqual([
    { name: 'a', keys, opens: 'Once', ttlSeconds: 5400 },
    { name: 'b', keys, opens: 'Unlimited' },
  ]);
  const full = readBinding(changed({ secrets: [1, 2].map((n) => ({ name: `s${n}`, keys, maxBytes: 524_288 })) }));
  expect(full).toMatchObject({ name: 'orders-db' });
});

describe('decideBinding()', () => {
  const findCondition = (change: Partial<ObservedBinding>, type: string, of: Binding = binding) =>
    decideBinding(of, { ...observed, ...change }).status.conditions.find((each) => each.type === type);

  test('reports a fully written binding as Ready, with its key and its secrets', () => {
    const { status, waiting } = decideBinding(binding, observed);
    expect(waiting).toBeUndefined();
    expect(status).toMatchObject({
      observedGeneration: 3,
      publicKey: key,
      recipientCount: 1,
      openedCount: 1,
      lastWrittenBy: 'w',
      lastWrittenAt: '2026-05-28T20:26:40Z',
      secrets: [
        {
          name: 'db',
          latestVersion: 7,
          writtenAt: '2026-05-28T20:26:40Z',
          writtenBy: 'w',
          pending: 0,
          delivered: 1,
          opened: 1,
        },
      ],
    });
    expect(status.conditions.map(({ type, status: is }) => `${type}=${is}`)).toEqual([
      'Ready=True',
      'Reconciling=False',
      'Stalled=False',
      'Accepted=True',
      'Populated=True',
      'Delivered=True',
    ]);
  });

  test.each([
    { reason: 'Sealed', change: { publicKey: undefined } },
    { reason: 'Sealed', change: { secrets: undefined } },
    { reason: 'NotWritten', change: { secrets: [{ name: 'db' }] } },
    { reason: 'NotWritten', change: { secrets: [{ name: 'db', version: 7, gone: 'DESTROYED' }] } },
    { reason: 'InstanceReplaced', change: { secrets: [{ name: 'db' }], formerKeyX: 'x0' } },
    { reason: 'RewriteNeeded', change: { secrets: [{ name: 'db', version: 7, recipients: [`${prefix}other`] }] } },
  ] as const)('reports $reason as the waiting reason and in the conditions (case %#)', ({ reason, change }) => {
    expect(decideBinding(binding, { ...observed, ...change }).waiting?.reason).toBe(reason);
    expect(findCondition(change, 'Populated')?.reason).toBe(reason);
    expect(findCondition(change, 'Delivered')?.reason).toBe(reason);
  });

  const holders = [
    { name: 'one', thumbprint: 'id1' },
    { name: 'two', thumbprint: 'id2' },
  ];
  const heldBy = (keyHeldBy: 'Pod' | 'Reader'): Binding =>
    readBinding(
      changed(
        keyHeldBy === 'Pod' ? { keyHeldBy, keepers: holders } : { keyHeldBy, recipients: holders, workload: undefined },
      ),
    ) as Binding;
  const command = 'letterlock secret write db --binding shop/orders-db';
  test.each([
    { by: 'Pod', name: 'to one of the keepers', recipients: ['k:id2'], waits: undefined },
    {
      by: 'Pod',
      name: 'to a keeper that is no longer listed',
      recipients: ['k:id0'],
      waits: `db was not encrypted to any of the binding's keepers: ${command}`,
    },
    {
      by: 'Pod',
      name: "to the service's key",
      recipients: [`${prefix}orders`],
      waits: `db was not encrypted to any of the binding's keepers: ${command}`,
    },
    { by: 'Reader', name: 'to every reader', recipients: ['k:id1', 'k:id2'], waits: undefined },
    {
      by: 'Reader',
      name: 'to only one of two readers',
      recipients: ['k:id1'],
      waits: `db was not encrypted to these readers of the binding (two): ${command}`,
    },
  ] as const)(
    'decides whether a rewrite is needed for keyHeldBy $by and a secret encrypted $name',
    ({ by, recipients, waits }) => {
      const secrets = [{ ...observed.secrets![0]!, recipients }];
      const facts = { ...observed, secrets, publicKey: undefined, keyGeneration: undefined, formerKeyX: undefined };
      const { waiting, status } = decideBinding(heldBy(by), facts);
      expect(waiting).toEqual(waits === undefined ? undefined : { reason: 'RewriteNeeded', message: waits });
      expect(status.conditions.find(({ type }) => type === 'Populated')?.status).toBe(
        waits === undefined ? 'True' : 'False',
      );
      expect(status).not.toHaveProperty('publicKey');
    },
  );

  test.each([
    { by: 'Pod', who: 'keepers' },
    { by: 'Reader', who: 'readers' },
  ] as const)('names the $who in Accepted for keyHeldBy $by, even while sealed', ({ by, who }) => {
    const change = { publicKey: undefined, formerKeyX: undefined, secrets: undefined };
    const message = `Writers encrypt to the ${who} that the binding names: one, two`;
    expect(findCondition(change, 'Accepted', heldBy(by))).toMatchObject({ status: 'True', message });
    expect(findCondition(change, 'Populated', heldBy(by))).toMatchObject({ status: 'Unknown', reason: 'Sealed' });
  });

  test('needs no keeper for a one-time secret with keyHeldBy Pod', () => {
    const once = { name: 'db', keys: ['password'], opens: 'Once' as const };
    const secrets = [{ ...observed.secrets![0]!, recipients: ['k:pod'] }];
    const of = { ...heldBy('Pod'), secrets: [once], holders: [] };
    expect(decideBinding(of, { ...observed, publicKey: undefined, secrets }).waiting).toBeUndefined();
    const message = 'Writers encrypt one-time secrets directly to the waiting pod';
    expect(findCondition({ publicKey: undefined, secrets }, 'Accepted', of)).toMatchObject({ status: 'True', message });
  });

  test('reports a binding for readers as Delivered as soon as it is written', () => {
    const secrets = [{ ...observed.secrets![0]!, recipients: ['k:id1', 'k:id2'] }];
    const change = { publicKey: undefined, formerKeyX: undefined, recipients: [] };
    expect(findCondition({ ...change, secrets }, 'Delivered', heldBy('Reader'))).toMatchObject({
      status: 'True',
      reason: 'ForReaders',
      message:
        'No pods receive this binding. Readers fetch its secrets with: letterlock secret read NAME --binding shop/orders-db',
    });
    const unwritten = { ...change, secrets: [{ name: 'db' }] };
    expect(findCondition(unwritten, 'Delivered', heldBy('Reader'))).toMatchObject({
      status: 'False',
      reason: 'NotWritten',
    });
  });

  test('continues to report InstanceReplaced until the secret is written', () => {
    const secrets = [{ name: 'db' }];
    const first = decideBinding(binding, { ...observed, secrets, formerKeyX: 'x0' });
    const { conditions } = first.status;
    expect(decideBinding(binding, { ...observed, secrets, conditions }).waiting).toEqual(first.waiting);
    const expired = [{ name: 'db', version: 1, gone: 'EXPIRED' as const }];
    expect(decideBinding(binding, { ...observed, secrets: expired, conditions }).waiting?.reason).toBe('NotWritten');
  });

  test('does not mistake a key rotation for a replaced instance', () => {
    const change = { secrets: [{ name: 'db' }], formerKeyX: 'x0', keyGeneration: 2 };
    expect(decideBinding(binding, { ...observed, ...change }).waiting?.reason).toBe('NotWritten');
  });

  const waiting: Waiting = { reason: 'KeysMissing', message: 'no' };
  test.each([
    { name: 'no pod', recipients: [], status: 'Unknown', reason: 'NoRecipients' },
    { name: 'a pod that lacks the secret', recipients: [opened, empty], status: 'False', reason: 'Delivering' },
    {
      name: 'a pod with an older version',
      recipients: [{ ...empty, deliveries: [{ ...sent, ver: 6 }] }],
      status: 'False',
      reason: 'Delivering',
    },
    {
      name: 'a pod with another binding’s secret',
      recipients: [{ ...empty, deliveries: [{ ...sent, binding: 'other' }] }],
      status: 'False',
      reason: 'Delivering',
    },
    { name: 'a pod that waits', recipients: [opened, { ...opened, waiting }], status: 'False', reason: 'KeysMissing' },
    {
      name: 'a pod that was sent the secret but has no files',
      recipients: [opened, { ...opened, isUsingSecrets: false }],
      status: 'False',
      reason: 'Delivering',
    },
    {
      name: 'a pod with a newer version than the controller observed',
      recipients: [{ ...empty, deliveries: [{ ...sent, ver: 8 }] }],
      status: 'True',
      reason: 'Delivered',
    },
    { name: 'the secret in every pod', recipients: [opened, opened], status: 'True', reason: 'Delivered' },
  ])('sets Delivered to $status ($reason) with $name', ({ recipients, status, reason }) => {
    expect(findCondition({ recipients }, 'Delivered')).toMatchObject({ status, reason });
  });

  test('counts pods that have the latest version, and those that opened it', () => {
    const delivered: ObservedRecipient = {
      ...empty,
      deliveries: [{ binding: 'orders-db', secret: 'db', ver: 7, at }],
    };
    const { status } = decideBinding(binding, { ...observed, recipients: [opened, delivered, empty] });
    expect(status).toMatchObject({ openedCount: 1, secrets: [{ pending: 1, delivered: 2, opened: 1 }] });
  });

  test('does not count an opening from before a one-time secret was rewritten', () => {
    const { ver: _, ...older } = { ...sent, at: 1_779_999_999 };
    const recipients = [{ ...empty, deliveries: [older] }];
    expect(decideBinding(binding, { ...observed, recipients }).status).toMatchObject({ openedCount: 0 });
    const newer = [{ ...empty, deliveries: [{ ...older, at }] }];
    expect(decideBinding(binding, { ...observed, recipients: newer }).status).toMatchObject({ openedCount: 1 });
  });

  test.each([
    { gone: 'UNOPENED', expected: 'No pod opened db in time, and it has expired' },
    { gone: 'BURNED', expected: 'A pod began to open db and did not finish in time, so it was destroyed' },
    { gone: 'EXPIRED', expected: 'db has expired' },
    { gone: 'DESTROYED', expected: 'db was destroyed' },
    { gone: 'REVOKED', expected: 'db was revoked' },
  ] as const)('explains the state $gone and suggests writing the secret again', ({ gone, expected }) => {
    const secrets = [{ name: 'db', version: 1, gone }];
    expect(decideBinding(binding, { ...observed, secrets }).waiting).toEqual({
      reason: 'NotWritten',
      message: `${expected}: letterlock secret write db --binding shop/orders-db`,
    });
  });

  test('names the keys that pods reported as missing, with the command that writes them', () => {
    const secrets = [{ ...observed.secrets![0]!, missing: ['password'] }];
    const message =
      'db was written without password, which the binding requires: letterlock secret update db --binding shop/orders-db';
    expect(findCondition({ secrets }, 'Populated')).toMatchObject({ status: 'False', reason: 'KeysMissing', message });
    expect(decideBinding(binding, { ...observed, secrets }).waiting?.reason).toBe('KeysMissing');
  });

  test('shows a writer identity by the name that the binding gives it', () => {
    const secrets = [{ ...observed.secrets![0]!, writer: 't' }];
    expect(decideBinding(binding, { ...observed, secrets }).status).toMatchObject({ lastWrittenBy: 'id:bot' });
  });

  test('reports OnceManyPods if two pods are selected for a one-time secret', () => {
    const once = { ...binding, secrets: [{ name: 'db', keys: ['password'], opens: 'Once' as const }] };
    expect(decideBinding(once, { ...observed, recipients: [opened, empty] }).waiting?.reason).toBe('OnceManyPods');
    expect(decideBinding(once, observed).waiting).toBeUndefined();
  });

  test('makes Ready wait for a write only if readyWhen asks for it', () => {
    const change = { secrets: [{ name: 'db' }] };
    expect(findCondition(change, 'Ready')?.status).toBe('True');
    expect(findCondition(change, 'Ready', { ...binding, readyWhen: 'Populated' })?.status).toBe('False');
  });

  test("changes lastTransitionTime only when a condition's status changes", () => {
    const before = decideBinding(binding, observed).status.conditions;
    const later = { nowSeconds: observed.nowSeconds + 60, conditions: before };
    expect(findCondition(later, 'Populated')?.lastTransitionTime).toBe('2026-09-21T14:13:20Z');
    expect(findCondition({ ...later, secrets: [{ name: 'db' }] }, 'Populated')?.lastTransitionTime).toBe(
      '2026-09-21T14:14:20Z',
    );
  });

  test('reports an invalid binding as Stalled', () => {
    const { status } = decideInvalidBinding('CrossNamespaceForbidden', {
      generation: 2,
      nowSeconds: 0,
      conditions: [],
    });
    expect(status.conditions.find(({ type }) => type === 'Stalled')).toMatchObject({
      status: 'True',
      reason: 'CrossNamespaceForbidden',
      lastTransitionTime: '1970-01-01T00:00:00Z',
    });
  });
});
