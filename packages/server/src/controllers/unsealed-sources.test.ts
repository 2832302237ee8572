import { describe, expect, test } from '@jest/globals';
import type { KubernetesServices } from '../session/kubernetes-ports.ts';
import { createUnsealedSources } from './unsealed-sources.ts';

/** Creates the sources from fakes that record their calls. */
function sources(states: { readonly secret?: object; readonly wrap?: object } = {}) {
  const calls: string[] = [];
  const recordAs =
    (name: string) =>
    async (...words: readonly unknown[]) => {
      calls.push([name, ...words.filter((word) => typeof word === 'string')].join(' '));
    };
  const followers = (name: string) => ({
    podChanged: recordAs(`${name} changed`),
    podGone: recordAs(`${name} gone`),
    removeUnlistedPods: recordAs(`${name} listed`),
  });
  const services = {
    workloads: followers('workloads'),
    tokenWriters: followers('tokens'),
    bindingKeys: {
      destroy: recordAs('keys'),
      ensure: async () => ({ jwk: { kty: 'EC', crv: 'P-256', x: 'x', y: 'y', kid: 'k' }, keyId: 'k', generation: 2 }),
    },
    retained: { forget: recordAs('forget') },
    ledger: {
      getRecords: () => ({ keyset: 'a.b.c', chain: ['leaf'], deliveries: ['given'], keyRequests: ['asked'] }),
    },
    keySweeper: { step: async (users: readonly unknown[]) => users.length === 2 },
  } as unknown as KubernetesServices;
  const record = { ver: 3, at: 5, writer: 'w', recipients: ['r'], state: 'STORED' };
  const wrap = { state: 'OPENED', storedAt: 5, writer: 'w', recipient: 'r', exp: 9 };
  const secrets = { purge: recordAs('secrets'), observe: async () => ({ ...record, ...states.secret }) };
  const wraps = { purge: recordAs('wraps'), observe: async () => ({ ...wrap, ...states.wrap }) };
  return { calls, sources: createUnsealedSources(services, secrets as never, wraps as never, {} as never) };
}

describe('createUnsealedSources()', () => {
  test('forwards pod changes to both the workloads and the token writers', async () => {
    const { calls, sources: unsealed } = sources();
    await unsealed.podChanged({});
    await unsealed.podGone('u');
    await unsealed.podsListed(new Set(), 1);
    expect(calls).toEqual([
      'workloads changed',
      'tokens changed',
      'workloads gone u',
      'tokens gone u',
      'workloads listed',
      'tokens listed',
    ]);
  });

  test("destroys a binding's keys first and its retention record last during a purge", async () => {
    const { calls, sources: unsealed } = sources();
    await unsealed.purge({ namespace: 'shop', name: 'db', retainSeconds: 0, once: ['token'] });
    expect(calls).toEqual(['keys shop db', 'secrets k8s/shop/db', 'wraps k8s/shop/db/token', 'forget']);
  });

  test('returns the newest binding key with only its public JWK fields', async () => {
    await expect(sources().sources.ensurePublicKey('shop', 'db')).resolves.toEqual({
      jwk: { kty: 'EC', crv: 'P-256', x: 'x', y: 'y' },
      generation: 2,
    });
  });

  test("returns a pod's keyset, certificates, deliveries and key requests", () => {
    const shown = { keyset: 'a.b.c', chain: ['leaf'], deliveries: ['given'], keyRequests: ['asked'] };
    expect(sources().sources.getPodRecords('u')).toEqual(shown);
  });

  test('consults both secrets and wraps to find the keys that are still needed', async () => {
    await expect(sources().sources.sweepKeys()).resolves.toBe(true);
  });

  test('reads one-time secrets from the wraps, and other secrets from the versions', async () => {
    const { sources: unsealed } = sources();
    const once = await unsealed.observeSecret('p', 'Once');
    expect(once).toMatchObject({ version: 1, isTaken: true });
    const unlimited = await unsealed.observeSecret('p', 'Unlimited');
    expect(unlimited).toMatchObject({ version: 3, writer: 'w' });
    for (const there of [once, unlimited]) expect(there).not.toHaveProperty('gone');
  });

  test.each([
    { opens: 'Once', states: { wrap: { state: 'EXPIRED' } }, gone: 'UNOPENED' },
    { opens: 'Once', states: { wrap: { state: 'REVOKED' } }, gone: 'REVOKED' },
    { opens: 'Once', states: { wrap: { state: 'BURNED' } }, gone: 'BURNED' },
    { opens: 'Unlimited', states: { secret: { state: 'EXPIRED' } }, gone: 'EXPIRED' },
    { opens: 'Unlimited', states: { secret: { state: 'DESTROYED' } }, gone: 'DESTROYED' },
  ] as const)(
    'reports $gone for a secret with opens=$opens that is no longer stored',
    async ({ opens, states, gone }) => {
      await expect(sources(states).sources.observeSecret('p', opens)).resolves.toMatchObject({ gone });
    },
  );
});
