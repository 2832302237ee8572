import { describe, expect, test } from '@jest/globals';
import { chooseHolders, type WriterKnowledge } from './choose-holders.ts';
import type { BindingLookup, ClusterBinding } from './look-up-binding.ts';

type Known = Partial<WriterKnowledge>;

const choose = (known: Known): ReturnType<typeof chooseHolders> =>
  chooseHolders({
    place: { namespace: 'shop', binding: 'orders', secret: 'db' },
    named: undefined,
    stated: undefined,
    remembered: undefined,
    lookup: { outcome: 'no-cluster' },
    waitsForPods: false,
    ...known,
  });
const found = (binding: Partial<ClusterBinding>): BindingLookup => ({
  outcome: 'found',
  binding: { keyHeldBy: 'Pod', holders: ['a', 'b'], onceSecrets: [], spec: { keyHeldBy: 'Pod' }, ...binding },
});
const failed: BindingLookup = { outcome: 'failed', reason: 'kubectl timed out' };
const noAccess: BindingLookup = { outcome: 'no-access', reason: 'it is forbidden' };
const recipients = [{ name: 'rita', thumbprint: 'r' }];
const heldByService = found({ keyHeldBy: 'Service', holders: [] });

describe('chooseHolders()', () => {
  test.each<{ name: string; known: Known; keyHeldBy?: string; ids?: readonly string[]; warning?: string }>([
    { name: 'trusts the service without any cluster', known: {} },
    { name: 'trusts the service and warns without access', known: { lookup: noAccess }, warning: 'it is forbidden' },
    { name: 'rules out the service for a writer that waits for pods', known: { waitsForPods: true }, keyHeldBy: 'Pod' },
    { name: 'uses --to although kubectl fails', known: { named: ['c'], lookup: failed }, ids: ['c'] },
    { name: 'uses the holders in the cluster', known: { lookup: found({}) }, keyHeldBy: 'Pod', ids: ['a', 'b'] },
    { name: 'uses the service when the cluster says so', known: { lookup: heldByService }, keyHeldBy: 'Service' },
    {
      name: 'uses the service when the user says so and kubectl fails',
      known: { stated: 'Service', lookup: failed },
      keyHeldBy: 'Service',
    },
    {
      name: 'uses remembered holders and warns when kubectl fails',
      known: { remembered: ['a'], lookup: failed },
      ids: ['a'],
      warning: 'kubectl timed out',
    },
    {
      name: 'drops a remembered holder that the cluster no longer lists, and adds no new one',
      known: { remembered: ['a', 'c'], lookup: found({}) },
      keyHeldBy: 'Pod',
      ids: ['a'],
      warning: 'c cannot read this version',
    },
    {
      name: 'adds no new recipient of a binding with keepers to the remembered holders',
      known: { remembered: ['a'], lookup: found({ holders: ['a', 'b', 'r'], spec: { keyHeldBy: 'Pod', recipients } }) },
      keyHeldBy: 'Pod',
      ids: ['a'],
    },
    {
      name: 'adds no new reader to the remembered holders',
      known: {
        remembered: ['a'],
        lookup: found({ keyHeldBy: 'Reader', holders: ['a', 'r'], spec: { keyHeldBy: 'Reader', recipients } }),
      },
      keyHeldBy: 'Reader',
      ids: ['a'],
    },
    {
      name: 'keeps remembered holders when a cluster shows keyHeldBy: Service',
      known: { remembered: ['a'], lookup: heldByService },
      ids: ['a'],
    },
    {
      name: 'rules out the service for a secret that waits for its pod',
      known: { waitsForPods: true, lookup: found({ holders: [], onceSecrets: ['db'] }) },
      keyHeldBy: 'Pod',
    },
  ])('$name', ({ known, keyHeldBy, ids, warning }) => {
    const chosen = choose(known);
    expect([chosen.keyHeldBy, chosen.ids]).toEqual([keyHeldBy, ids]);
    expect(chosen.warnings?.join() ?? '').toMatch(warning ?? /^$/);
  });

  test.each<{ name: string; known: Known; exit: string }>([
    { name: 'kubectl fails', known: { lookup: failed }, exit: 'unavailable' },
    { name: 'the cluster lacks the binding', known: { lookup: { outcome: 'not-found', reason: '' } }, exit: 'gone' },
    { name: 'the user expects keepers and has no access', known: { stated: 'Pod', lookup: noAccess }, exit: 'denied' },
    { name: 'the user expects readers and has no cluster', known: { stated: 'Reader' }, exit: 'usage' },
    { name: 'the user waits for pods without access', known: { waitsForPods: true, lookup: noAccess }, exit: 'denied' },
    { name: 'the cluster contradicts the user', known: { stated: 'Service', lookup: found({}) }, exit: 'integrity' },
    { name: 'all remembered holders were removed', known: { remembered: ['c'], lookup: found({}) }, exit: 'usage' },
    { name: 'the secret is for one pod', known: { lookup: found({ onceSecrets: ['db'] }) }, exit: 'usage' },
  ])('refuses to write when $name', ({ known, exit }) => {
    expect(() => choose(known)).toThrow(expect.objectContaining({ exit }));
  });
});
