import { beforeEach, describe, expect, test } from '@jest/globals';
import type { KeyRequest } from '@letterlock/client';
import { agentImageDigest, makePod, podOf, reviewedPod } from '@letterlock/core/testing';
import { agentStartupCommand } from '@letterlock/protocol';
import { KeeperError } from '../keeper-error.ts';
import { FakeApiServer, replicaSet } from '../testing/fake-api-server.ts';
import type { Loose } from './check-agent.ts';
import { ClusterWitness } from './cluster-witness.ts';

const place = { namespace: 'shop', binding: 'orders-db' };
const binding = { spec: { workload: { serviceAccountNames: ['orders'] } } };
const { podName: name, podUid: uid } = reviewedPod;
const request = { pod: { name, uid }, keyset: { id: 'K' } } as KeyRequest;
const template = makePod();
const hash = 'controller-revision-hash';
let cluster: FakeApiServer;

beforeEach(() => void (cluster = new FakeApiServer()));

function show(metadata: object, change: object = {}): void {
  const pod = podOf({ metadata });
  const spec = pod['spec'] as { readonly initContainers: readonly object[] };
  const startupProbe = { exec: { command: agentStartupCommand } };
  const initContainers = spec.initContainers.map((each) => ({ ...each, startupProbe }));
  const log = [{ msg: 'Enrolled', key: 'K' }];
  cluster.putPod(
    { metadata: { namespace: 'shop', name } },
    { ...pod, spec: { ...spec, initContainers, ...change } },
    log,
  );
}

const judge = (options: object = {}) =>
  new ClusterWitness({ read: cluster.read, images: async () => [agentImageDigest], ...options }).judge(
    place,
    binding,
    request,
  );
const ownerOf = (apiVersion: string, kind: string, change: object = {}): Loose => ({
  apiVersion,
  kind,
  name: 'orders',
  uid: 'u',
  controller: true,
  ...change,
});
const whole = { metadata: { uid: 'u' }, spec: { template } };
const revisionOf = (kind: string, change: object = {}): object => ({
  metadata: { uid: 'r', ownerReferences: [ownerOf('apps/v1', kind, change)] },
  data: { spec: { template: { ...template, $patch: 'replace', spec: { ...template.spec, hostAliases: null } } } },
});

describe('a pod and its template', () => {
  test.each([
    { kind: 'ReplicaSet', api: 'apps/v1', at: 'replicasets/orders', object: whole },
    { kind: 'Job', api: 'batch/v1', at: 'jobs/orders', object: whole },
    { kind: 'ReplicationController', api: 'v1', at: 'replicationcontrollers/orders', object: whole },
    {
      kind: 'StatefulSet',
      api: 'apps/v1',
      at: 'controllerrevisions/orders-5f',
      object: revisionOf('StatefulSet'),
      revision: 'orders-5f',
    },
    {
      kind: 'DaemonSet',
      api: 'apps/v1',
      at: 'controllerrevisions/orders-5f',
      object: revisionOf('DaemonSet'),
      revision: '5f',
    },
  ])('are compared for a $kind', async ({ kind, api, at, object, revision }) => {
    const metadata = {
      ownerReferences: [ownerOf('x/v1', 'Other', { controller: false }), ownerOf(api, kind)],
      labels: { [hash]: revision },
    };
    const path = `/${api === 'v1' ? 'api' : 'apis'}/${api}/namespaces/shop/${at}`;
    show(metadata);
    expect(await judge()).toMatchObject({ reason: 'template_unknown' });
    cluster.texts.set(path, JSON.stringify(object));
    expect(await judge()).toBeUndefined();
    show(metadata, { containers: [{ name: 'app', image: 'app:2' }] });
    expect(await judge()).toEqual({ reason: 'pod_changed', says: 'it is not as its template: container app: image' });
    // Another one has its name since.
    cluster.texts.set(path, JSON.stringify(object).replaceAll('"uid":"u"', '"uid":"x"'));
    expect(await judge()).toMatchObject({ reason: 'template_unknown' });
  });

  test.each([
    { name: 'nobody', ownerReferences: undefined },
    { name: 'an owner that is no controller', ownerReferences: [{ ...replicaSet, controller: false }] },
    { name: 'a kind that is not known', ownerReferences: [{ ...replicaSet, kind: 'Workflow' }] },
    { name: 'a kind of another group', ownerReferences: [{ ...replicaSet, apiVersion: 'x.example/v1' }] },
    { name: 'a name that leads elsewhere', ownerReferences: [{ ...replicaSet, name: `x/../${replicaSet.name}` }] },
  ])('are not known of a pod of $name, which is served where its owner wants that', async ({ ownerReferences }) => {
    show({ ownerReferences });
    cluster.texts.set(
      '/apis/apps/v1/namespaces/shop/replicasets/x/../orders-7c9d',
      JSON.stringify({ metadata: replicaSet, spec: { template } }),
    );
    expect(await judge()).toMatchObject({ reason: 'template_unknown' });
    expect(await judge({ withoutTemplate: true })).toBeUndefined();
  });

  test('are not known to a keeper that may not read them, which says so and fails no other pod', async () => {
    show({ ownerReferences: [replicaSet] });
    const read = async (path: string) => {
      if (path.includes('replicasets')) throw new KeeperError('denied', 'Cannot read it', 'apply the manifest');
      return cluster.read(path);
    };
    expect(await judge({ read })).toEqual({ reason: 'template_unknown', says: 'Cannot read it: apply the manifest' });
    const gone = async () => Promise.reject(new KeeperError('unavailable', 'Cannot ask'));
    const isPod = (path: string): boolean => path.includes('/pods/');
    await expect(
      judge({ read: async (path: string) => (isPod(path) ? cluster.read(path) : gone()) }),
    ).rejects.toMatchObject({
      kind: 'unavailable',
    });
  });
});
