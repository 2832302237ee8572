/** Repairs a cluster of real etcd processes. The tests run in order, and share the cluster. @module */
import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import {
  buildClosedPermit,
  buildNewClusterPermit,
  findEmptyVolumeError,
  listEtcdPodNames,
  type EtcdPermit,
} from '@letterlock/protocol';
import { contentTypes } from '../../kube/api-client.ts';
import { getField } from '../../kube/kubernetes-object.ts';
import { FakeApi } from '../../kube/testing/fake-api.ts';
import { connectMember, type EtcdMember } from '../../etcd/etcd-member.ts';
import { probeMembers } from '../../etcd/member-health.ts';
import { buildMilliseconds, etcdProgram } from '../../etcd/testing/etcd-server.ts';
import { PermittedMember } from '../../etcd/testing/permitted-member.ts';
import { openMemberList } from '../../etcd/member-list.ts';
import { repairOnce } from './repair-members.ts';

jest.setTimeout(120_000);

const api = new FakeApi();
const path = '/api/v1/namespaces/ns/configmaps/letterlock-etcd-permit';
const [key, value] = [Buffer.from('canary'), Buffer.from('alive')];
let peers: PermittedMember[];
let clients: EtcdMember[];

const readPermit = async () => getField(await api.send({ method: 'GET', path }), 'data') as EtcdPermit;
const writePermit = (data: EtcdPermit) =>
  api.send({
    method: 'PATCH',
    path,
    query: { fieldManager: 'letterlock-etcd' },
    contentType: contentTypes.apply,
    body: { metadata: { name: 'letterlock-etcd-permit' }, data },
  });
const readHealth = async () => (await probeMembers(clients, '')).map(({ isUp }) => isUp);

/** Restarts exited members as a kubelet does, and runs two replicas' repairs at once, until every member serves. */
async function repairAll(): Promise<readonly string[]> {
  const steps: string[] = [];
  using members = openMemberList(peers[0]!.endpoint, undefined);
  const repair = () =>
    repairOnce({ api, namespace: 'ns', peers, members }).then(
      (step) => step?.do,
      () => 'failed',
    );
  let triedWith = '';
  for (;;) {
    const permit = await readPermit();
    // Each start costs CPU time, and would have the same result with the same permit.
    const isNew = JSON.stringify(permit) !== triedWith;
    for (const peer of peers) if (!peer.isRunning && (isNew || permit.members.includes(peer.name))) peer.start(permit);
    triedWith = JSON.stringify(permit);
    const taken = await Promise.all([repair(), repair()]);
    steps.push(
      ...new Set(taken.filter((step) => step !== undefined && step !== 'failed' && step !== 'wait').map(String)),
    );
    if (taken.every((step) => step === undefined) && (await readHealth()).every(Boolean)) return steps;
    await pause(250);
  }
}

async function readCanary(at: number): Promise<string | undefined> {
  return (await clients[at]!.range({ key })).kvs[0]?.value.toString();
}

beforeAll(async () => {
  const program = etcdProgram();
  peers = await Promise.all(listEtcdPodNames(3).map((name) => PermittedMember.create(program, name)));
  clients = peers.map(({ endpoint }) => connectMember({ endpoint, credentials: undefined, timeoutMilliseconds: 3000 }));
  api.responses.set('/api/v1/namespaces/ns/pods', () => ({ items: peers.map(({ pod }) => pod) }));
}, buildMilliseconds);
afterAll(async () => {
  for (const client of clients) client.close();
  await Promise.all(peers.map((peer) => peer.loseVolume()));
});

describe('the bundled etcd', () => {
  test('does not start an empty member when there is no permit', async () => {
    peers[2]!.start(undefined);
    await peers[2]!.exited;
    expect(findEmptyVolumeError(peers[2]!.pod)).toContain('error setting up initial cluster');
  });

  test('closes the permit of a new cluster at its first quorum, and still lets a late member join', async () => {
    const permit = buildNewClusterPermit(peers, 'first');
    await writePermit(permit);
    for (const peer of peers.slice(0, 2)) peer.start(permit);
    using members = openMemberList(peers[0]!.endpoint, undefined);
    while (!(await repairOnce({ api, namespace: 'ns', peers, members }).catch(() => undefined))) await pause(100);
    expect(await readPermit()).toMatchObject({ state: 'existing' });
    expect(await repairAll()).not.toContain('remove');
    await clients[0]!.transact({ success: [{ request_put: { key, value } }] });
  });

  test('brings back a member that lost its volume, under a new ID', async () => {
    using members = openMemberList(peers[0]!.endpoint, undefined);
    const readId = async () => (await members.read()).find(({ peerUrl }) => peerUrl === peers[2]!.peerUrl)?.id;
    const before = await readId();
    await peers[2]!.loseVolume();
    expect(await repairAll()).toEqual(['remove', 'add', 'permit', 'close', 'promote']);
    expect(await readId()).not.toBe(before);
    expect(await readCanary(2)).toBe('alive');
  });

  test('does not remove a member that another replica replaced after the permit was read', async () => {
    using members = openMemberList(peers[0]!.endpoint, undefined);
    const closed = await readPermit();
    const message = `"error":"error setting up initial cluster: ${closed.members}"`;
    const stalePod = {
      metadata: { name: peers[2]!.name },
      status: { containerStatuses: [{ state: { terminated: { message } } }] },
    };
    const pods = '/api/v1/namespaces/ns/pods';
    const listPods = api.responses.get(pods)!;
    api.responses.set(pods, () => ({ items: [stalePod] }));
    const remove = jest.fn(async () => {});
    const read = async () => {
      await writePermit(buildClosedPermit('later'));
      return members.read();
    };
    await repairOnce({ api, namespace: 'ns', peers, members: { ...members, read, remove } });
    api.responses.set(pods, listPods);
    expect(remove).not.toHaveBeenCalled();
  });

  test('forms no cluster from two empty members, which say what to do', async () => {
    const lost = peers.slice(1);
    for (const peer of lost) await peer.loseVolume();
    for (const peer of lost) peer.start(await readPermit());
    await Promise.all(lost.map(({ exited }) => exited));
    for (const { pod } of lost) expect(findEmptyVolumeError(pod)).toContain('run kubectl letterlock doctor');
  });

  test('continues from the one surviving member when an operator forces it', async () => {
    await writePermit({ ...(await readPermit()), forceNewCluster: 'true' });
    await peers[0]!.kill();
    await repairAll();
    expect(await readPermit()).toMatchObject({ forceNewCluster: 'false' });
    expect([await readCanary(1), await readCanary(2)]).toEqual(['alive', 'alive']);
  });
});
