import { describe, expect, test } from '@jest/globals';
import { readBinding, type Binding } from './binding.ts';
import { decideBinding } from './decide-binding.ts';
import type { Condition, ObservedBinding } from './observed-binding.ts';

const prefix = 'spiffe://prod.example/ns/shop/sa/';
const dba = { name: 'dba', thumbprint: 'd' };
const withKeeper = { keyHeldBy: 'Pod', keepers: [{ name: 'keeper', thumbprint: 'k' }], recipients: [dba] };
const write = 'letterlock secret write db --binding shop/orders-db';

/** Returns the conditions of a binding whose secret was written for the ServiceAccount `orders`, by type. */
function decide(spec: object, change: Partial<ObservedBinding> = {}): Readonly<Record<string, Condition>> {
  const binding = readBinding({
    metadata: { namespace: 'shop', name: 'orders-db', uid: 'u', generation: 1 },
    spec: { workload: { serviceAccountNames: ['orders'] }, secrets: [{ name: 'db', keys: ['password'] }], ...spec },
  }) as Binding;
  const { status } = decideBinding(binding, {
    nowSeconds: 1_790_000_000,
    publicKey: { kty: 'EC', crv: 'P-256', x: 'x', y: 'y' },
    keyGeneration: 1,
    secrets: [{ name: 'db', version: 1, recipients: [`${prefix}orders`] }],
    formerKeyX: 'x',
    recipients: [],
    conditions: [],
    recipientPrefix: prefix,
    isSharingEnabled: true,
    ...change,
  });
  return Object.fromEntries(status.conditions.map((condition) => [condition.type, condition]));
}

const writtenFor = (...recipients: readonly string[]) => ({ secrets: [{ name: 'db', version: 1, recipients }] });

describe('a ServiceAccount that was added after the write', () => {
  const workload = { serviceAccountNames: ['orders', 'worker'], shareEarlierValuesWith: ['worker'] };

  test('needs no new write if earlier values are shared with it', () => {
    expect(decide({ workload })).toMatchObject({ Populated: { status: 'True' }, Shared: { status: 'True' } });
  });

  test('gets a command that adds it to the ServiceAccounts that already share', () => {
    const { Populated } = decide({ workload: { ...workload, serviceAccountNames: ['orders', 'worker', 'cron'] } });
    expect(Populated).toMatchObject({
      reason: 'RewriteNeeded',
      message: `db was written before a ServiceAccount was added to the binding (cron). Write new values with "${write}", or check who added the ServiceAccount and share the stored values as a user who may create pods: kubectl -n shop patch secretbinding orders-db --type merge -p '{"spec":{"workload":{"shareEarlierValuesWith":["worker","cron"]}}}'`,
    });
  });

  test.each([
    { name: 'sharing is disabled', spec: {}, change: { isSharingEnabled: false } },
    { name: 'the secret opens once', spec: { secrets: [{ name: 'db', keys: ['a'], opens: 'Once' }] }, change: {} },
    { name: 'the version was encrypted to a keeper', spec: {}, change: writtenFor('k:k') },
  ])('needs a new write if $name', ({ spec, change }) => {
    const { Populated } = decide({ ...spec, workload: { ...workload, serviceAccountNames: ['worker'] } }, change);
    const message = `db was written before a ServiceAccount was added to the binding (worker): ${write}`;
    expect(Populated).toMatchObject({ reason: 'RewriteNeeded', message });
  });
});

describe('the Shared condition', () => {
  test.each([
    { name: 'shares nothing', spec: {} },
    { name: 'is for readers', spec: { keyHeldBy: 'Reader', recipients: [dba] } },
  ])('is absent if the binding $name', ({ spec }) => {
    expect(decide(spec, { isSharingEnabled: false })).not.toHaveProperty('Shared');
  });

  test.each([
    { field: 'spec.recipients', spec: { recipients: [dba] } },
    {
      field: 'spec.workload.shareEarlierValuesWith',
      spec: { workload: { serviceAccountNames: ['orders'], shareEarlierValuesWith: ['orders'] } },
    },
    {
      field: 'spec.secrets[].allowCopyFrom',
      spec: { secrets: [{ name: 'db', keys: ['a'], allowCopyFrom: { binding: 'old', secret: 'db' } }] },
    },
  ])('reports that $field is ignored if sharing is disabled', ({ field, spec }) => {
    expect(decide(spec, { isSharingEnabled: undefined })).toMatchObject({
      Ready: { status: 'True' },
      Shared: { status: 'False', reason: 'SharingDisabled', message: expect.stringContaining(`ignores ${field},`) },
    });
  });

  test('names a recipient that a keeper-held version was not encrypted to, without holding up the pods', () => {
    const message = `db was not encrypted to these recipients (dba). Verify the ids, then write it again: ${write} --to=k --to=d`;
    expect(decide(withKeeper, writtenFor('k:k'))).toMatchObject({
      Populated: { status: 'True' },
      Shared: { status: 'False', reason: 'RewriteNeeded', message },
    });
  });

  test.each([
    { name: 'was encrypted to the recipient', change: writtenFor('k:k', 'k:d'), status: 'True' },
    { name: 'was never written', change: { secrets: [{ name: 'db' }] }, status: 'True' },
    { name: 'opens once', change: { secrets: [{ name: 'db', version: 1, opensOnce: true }] }, status: 'True' },
    { name: 'cannot be observed while sealed', change: { secrets: undefined }, status: 'Unknown' },
  ])('is $status if a keeper-held secret $name', ({ change, status }) => {
    expect(decide(withKeeper, change)['Shared']?.status).toBe(status);
  });
});

test('a recipient does not count as a keeper that can serve the pods', () => {
  const { Populated, Accepted } = decide(withKeeper, writtenFor('k:d'));
  expect(Populated?.message).toContain("was not encrypted to any of the binding's keepers");
  expect(Accepted?.message).not.toContain('dba');
});
