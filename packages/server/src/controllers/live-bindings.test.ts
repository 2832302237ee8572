import { describe, expect, test } from '@jest/globals';
import { trimPod, type CachedPod } from '@letterlock/core';
import type { KubernetesObject } from '../kube/kubernetes-object.ts';
import { createBindingView } from './live-bindings.ts';
import { ObjectStore } from '../kube/object-store.ts';

interface Change {
  readonly pod?: object;
  readonly podMetadata?: object;
  readonly bindingMetadata?: object;
  readonly spec?: object;
  readonly isListed?: boolean;
  readonly isSharingEnabled?: boolean;
}

const metadata = { name: 'orders-1', namespace: 'shop', uid: 'u', resourceVersion: '1' };

/** Creates a view of one binding and one pod that it selects, with the given changes to either. */
function createView({ pod = {}, podMetadata = {}, bindingMetadata = {}, spec = {}, isListed = true, ...more }: Change) {
  const pods = new ObjectStore<CachedPod>();
  pods.put(
    trimPod({
      metadata: { ...metadata, labels: { app: 'orders' }, ...podMetadata },
      spec: { serviceAccountName: 'orders' },
      status: { phase: 'Running' },
      ...pod,
    }),
  );
  const binding = {
    metadata: { name: 'db', namespace: 'shop', uid: 'b', generation: 1, ...bindingMetadata },
    spec: {
      workload: { serviceAccountNames: ['orders'], podSelector: { matchLabels: { app: 'orders' } } },
      secrets: [{ name: 'db', keys: ['a'] }],
      ...spec,
    },
  } as unknown as KubernetesObject;
  const bindings = new ObjectStore<KubernetesObject>();
  bindings.put(binding);
  return createBindingView({
    bindings,
    pods,
    isCurrent: () => true,
    isListed: () => isListed,
    ...more,
  });
}

const timeOfDeath = '2026-01-01T00:00:00Z';

describe('the fields that share stored values', () => {
  const recipients = [{ name: 'dba', thumbprint: 'd' }];
  const allowCopyFrom = { binding: 'old', secret: 'db' };
  const spec = {
    workload: { serviceAccountNames: ['orders'], shareEarlierValuesWith: ['orders'] },
    recipients,
    secrets: [{ name: 'db', keys: ['a'], allowCopyFrom }],
  };

  test('are part of the view if sharing is enabled', () => {
    const binding = createView({ spec, isSharingEnabled: true }).findBinding('shop', 'db');
    expect(binding).toMatchObject({ sharedWith: ['orders'], recipients, secrets: [{ allowCopyFrom }] });
  });

  test('are ignored by default', () => {
    const world = createView({ spec });
    for (const binding of [world.findBinding('shop', 'db'), world.listBindings('shop')[0]]) {
      expect(binding).toMatchObject({ sharedWith: [], recipients: [] });
      expect(binding?.secrets).toEqual([{ name: 'db', keys: ['a'], opens: 'Unlimited' }]);
    }
  });

  test('do not include the readers of a Reader binding, which need no sharing', () => {
    const world = createView({ spec: { keyHeldBy: 'Reader', recipients } });
    expect(world.findBinding('shop', 'db')?.holders).toEqual(recipients);
  });
});

describe('createBindingView()', () => {
  test('returns the keepers that a pod’s agent trusts, and undefined without a list or a pod', () => {
    const keepers = ['A'.repeat(43)];
    const env = [{ name: 'LETTERLOCK_DELIVERY', value: JSON.stringify({ files: [], keepers }) }];
    const world = createView({ pod: { spec: { initContainers: [{ name: 'letterlock-agent', env }] } } });
    expect(world.keepersTrustedBy?.('u')).toEqual(keepers);
    expect(world.keepersTrustedBy?.('other')).toBeUndefined();
    expect(createView({}).keepersTrustedBy?.('u')).toBeUndefined();
  });

  test('selects a live pod that matches the namespace, ServiceAccount and labels of a binding', () => {
    const world = createView({});
    const live = world.findBinding('shop', 'db')!;
    expect(live.selectsPod('u')).toBe(true);
    expect(live.selectsPod('other')).toBe(false);
    expect(world.listBindings('shop').map(({ name }) => name)).toEqual(['db']);
    expect(world.listBindings('other')).toEqual([]);
  });

  test.each<{ name: string; change: Change }>([
    { name: 'in another namespace', change: { podMetadata: { namespace: 'other' } } },
    { name: 'with a different ServiceAccount', change: { pod: { spec: { serviceAccountName: 'other' } } } },
    { name: 'without a ServiceAccount', change: { pod: { spec: {} } } },
    { name: 'with a different label', change: { podMetadata: { labels: { app: 'other' } } } },
    { name: 'without labels', change: { podMetadata: { labels: undefined } } },
    { name: 'that is terminating', change: { podMetadata: { deletionTimestamp: timeOfDeath } } },
    { name: 'that has succeeded', change: { pod: { status: { phase: 'Succeeded' } } } },
    { name: 'that has failed', change: { pod: { status: { phase: 'Failed' } } } },
  ])('does not select a pod $name', ({ change }) => {
    expect(createView(change).findBinding('shop', 'db')!.selectsPod('u')).toBe(false);
  });

  test('does not select a pod whose mount would expose the files to a container that the binding excludes', () => {
    const volumeMounts = [{ name: 'letterlock-secrets', mountPath: '/run/letterlock' }];
    const containers = ['app', 'web'].map((name) => ({ name, volumeMounts }));
    const change = {
      pod: { spec: { serviceAccountName: 'orders', containers } },
      podMetadata: { annotations: { 'letterlock.dev/mounted-for': '' } },
    };
    const labelled = trimPod({
      metadata: { ...metadata, ...change.podMetadata, labels: { app: 'orders' } },
      ...change.pod,
    });
    const names = (world: ReturnType<typeof createView>) => [
      world.findBinding('shop', 'db')!.selectsPod('u'),
      world.findBindings(labelled).length,
      world.findMissedBindings(labelled).length,
    ];
    expect(names(createView({ ...change, spec: { delivery: { containers: ['app', 'web'] } } }))).toEqual([true, 1, 0]);
    expect(names(createView({ ...change, spec: { delivery: { containers: ['app'] } } }))).toEqual([false, 0, 1]);
  });

  const spec = { serviceAccountName: 'orders', containers: [] };
  test.each([
    {
      name: 'with a matching ServiceAccount and labels',
      namespace: 'shop',
      labels: { app: 'orders' },
      spec,
      is: ['db'],
    },
    { name: 'in another namespace', namespace: 'other', labels: { app: 'orders' }, spec, is: [] },
    { name: 'with a different label', namespace: 'shop', labels: { app: 'other' }, spec, is: [] },
    {
      name: 'without a ServiceAccount',
      namespace: 'shop',
      labels: { app: 'orders' },
      spec: { containers: [] },
      is: [],
    },
  ])('returns the bindings $is for a new pod $name', ({ namespace, labels, spec: podSpec, is }) => {
    const found = createView({}).bindingsFor(namespace, { metadata: { labels }, spec: podSpec });
    expect(found?.map(({ name }) => name)).toEqual(is);
  });

  test("returns a binding's mount path and containers, or undefined before the bindings are listed", () => {
    const pod = { metadata: { labels: { app: 'orders' } }, spec };
    const delivery = { mountPath: '/etc/orders', containers: ['app'] };
    expect(createView({ spec: { delivery } }).bindingsFor('shop', pod)).toMatchObject([delivery]);
    expect(createView({}).bindingsFor('shop', pod)).toMatchObject([{ mountPath: '/run/letterlock', containers: [] }]);
    expect(createView({ isListed: false }).bindingsFor('shop', pod)).toBeUndefined();
  });

  test.each<{ name: string; change: Change }>([
    { name: 'is terminating', change: { bindingMetadata: { deletionTimestamp: timeOfDeath } } },
    { name: 'is invalid', change: { spec: { workload: undefined } } },
    { name: 'has keyHeldBy: Pod but lists no keepers', change: { spec: { keyHeldBy: 'Pod' } } },
  ])('ignores a binding that $name', ({ change }) => {
    const world = createView(change);
    expect(world.findBinding('shop', 'db')).toBeUndefined();
    expect(world.listBindings('shop')).toEqual([]);
  });
});

describe('the changes that the view reports', () => {
  const buildBinding = (serviceAccountNames: readonly string[], change: object = {}): KubernetesObject => ({
    metadata: { name: 'db', namespace: 'shop', uid: 'b', generation: 1, resourceVersion: '1', ...change },
    spec: { workload: { serviceAccountNames }, secrets: [{ name: 'db', keys: ['a'] }] },
  });
  const buildPod = (change: object = {}): CachedPod => trimPod({ metadata: { ...metadata, ...change }, spec: {} });
  const [orders, billing] = ['orders', 'billing'].map((serviceAccount) => ({ namespace: 'shop', serviceAccount }));

  test.each<{
    name: string;
    change: (bindings: ObjectStore<KubernetesObject>, pods: ObjectStore<CachedPod>) => unknown;
    reported: readonly unknown[];
    /** The number of bindings that name the ServiceAccounts `orders` and `billing` afterwards. */
    counts: readonly number[];
  }>([
    {
      name: 'the old and the new ServiceAccount of an edited binding',
      change: (bindings) => bindings.put(buildBinding(['billing'], { generation: 2 })),
      reported: [orders, billing],
      counts: [0, 1],
    },
    {
      name: 'both ServiceAccounts of a binding that was recreated under the same name',
      change: (bindings) => bindings.put(buildBinding(['billing'], { uid: 'c' })),
      reported: [orders, billing],
      counts: [0, 1],
    },
    {
      name: 'the ServiceAccount of a terminating binding',
      change: (bindings) => bindings.put(buildBinding(['orders'], { deletionTimestamp: '2026-01-01T00:00:00Z' })),
      reported: [orders],
      counts: [0, 0],
    },
    {
      name: 'the ServiceAccount of a binding that a new list lacks',
      change: (bindings) => bindings.replaceAll([]),
      reported: [orders],
      counts: [0, 0],
    },
    {
      name: "nothing for a change of a binding's status",
      change: (bindings) => bindings.put(buildBinding(['orders'], { resourceVersion: '2' })),
      reported: [],
      counts: [1, 0],
    },
    {
      name: 'a changed pod',
      change: (_, pods) => pods.put(buildPod({ resourceVersion: '2' })),
      reported: [{ podUid: 'u' }],
      counts: [1, 0],
    },
    {
      name: 'a deleted pod',
      change: (_, pods) => pods.delete(buildPod()),
      reported: [{ podUid: 'u' }],
      counts: [1, 0],
    },
    {
      name: 'nothing for a pod that is listed again unchanged',
      change: (_, pods) => pods.replaceAll([buildPod()]),
      reported: [],
      counts: [1, 0],
    },
  ])('reports $name', ({ change, reported, counts }) => {
    const [bindings, pods] = [new ObjectStore<KubernetesObject>(), new ObjectStore<CachedPod>()];
    const view = createBindingView({ bindings, pods, isCurrent: () => true, isListed: () => true });
    bindings.put(buildBinding(['orders']));
    pods.put(buildPod());
    const changes: unknown[] = [];
    view.subscribe((each) => void changes.push(each));
    change(bindings, pods);
    expect(changes).toEqual(reported);
    expect(['orders', 'billing'].map((name) => view.listBindingsOf('shop', name).length)).toEqual(counts);
  });
});
