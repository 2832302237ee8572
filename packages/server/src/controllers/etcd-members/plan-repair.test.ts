import { describe, expect, test } from '@jest/globals';
import { buildClosedPermit, buildNewClusterPermit, listEtcdPeers } from '@letterlock/protocol';
import type { ListedMember } from '../../etcd/member-list.ts';
import { planRepair, type Observed } from './plan-repair.ts';

const peers = listEtcdPeers(5, 'ns');
const voters = peers.map(({ peerUrl }, at) => ({ id: `${at}`, peerUrl, isLearner: false, hasStarted: true }));
const permit = buildClosedPermit('now');
const last = 'letterlock-etcd-4';
const plan = (observed: Partial<Observed>) =>
  planRepair({ peers, permit, listed: voters, emptyErrors: new Map(), ...observed });
const withLast = (change: Partial<ListedMember>) => voters.with(4, { ...voters[4]!, ...change });
const emptySince = (id: string, ...names: readonly string[]) =>
  new Map(names.map((name) => [name, buildClosedPermit(id).members]));

describe('planRepair()', () => {
  test('does nothing for a healthy cluster', () => {
    expect(plan({})).toBeUndefined();
  });

  test.each([
    { name: 'is missing', found: undefined },
    { name: 'allows a new cluster', found: buildNewClusterPermit(peers, 'token') },
    { name: 'forces a new cluster', found: { ...permit, forceNewCluster: 'true' as const } },
  ])('closes a permit that $name before it changes any member', ({ found }) => {
    expect(plan({ permit: found, emptyErrors: emptySince('now', last) })).toEqual({ do: 'close' });
  });

  test('removes a member whose error quotes the current permit', () => {
    expect(plan({ emptyErrors: emptySince('now', last) })).toEqual({ do: 'remove', name: last, id: '4' });
  });

  test('does not remove a member whose error is older than the permit, because it may have joined since', () => {
    expect(plan({ emptyErrors: emptySince('earlier', last) })).toBeUndefined();
  });

  test('removes a second empty member before it adds the first', () => {
    const emptyErrors = emptySince('now', 'letterlock-etcd-3', last);
    expect(plan({ listed: voters.slice(0, 4), emptyErrors })).toMatchObject({ do: 'remove', id: '3' });
  });

  test('adds a missing member only if its volume is empty', () => {
    const listed = voters.slice(0, 4);
    expect(plan({ listed })).toBeUndefined();
    expect(plan({ listed, emptyErrors: emptySince('earlier', last) })).toEqual({ do: 'add', ...peers[4] });
  });

  test('names only the member that has never started in the permit', () => {
    const step = plan({ listed: withLast({ isLearner: true, hasStarted: false }) });
    const members = step?.do === 'permit' ? step.permit.members : '';
    expect(members.match(/[\w-]+(?==)/g)).toEqual(['member-0', 'member-1', 'member-2', 'member-3', last]);
  });

  test('promotes a learner only after the permit is closed', () => {
    const listed = withLast({ isLearner: true });
    expect(plan({ listed, permit: { ...permit, members: `${last}=https://x:1` } })).toEqual({ do: 'close' });
    expect(plan({ listed })).toEqual({ do: 'promote', name: last, id: '4' });
  });

  test('removes a learner that has lost its volume again', () => {
    const observed = { listed: withLast({ isLearner: true }), emptyErrors: emptySince('now', last) };
    expect(plan(observed)).toMatchObject({ do: 'remove' });
  });
});
