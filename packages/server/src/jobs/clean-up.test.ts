import { beforeEach, describe, expect, test } from '@jest/globals';
import { ApiError, hasStatus, buildApiPath, type ResourceRef } from '../kube/api-client.ts';
import { cleanUp } from './clean-up.ts';
import { FakeApi } from '../kube/testing/fake-api.ts';

const group = 'letterlock.dev/v1alpha1';
const namespace = 'letterlock-system';
const names = {
  namespace,
  server: 'letterlock-server',
  secrets: ['letterlock-webhook-tls', 'letterlock-etcd-member-tls'],
  lease: 'letterlock-controller',
};
const ours = { managedFields: [{ manager: 'letterlock-controller', operation: 'Apply' }] };
const places = {
  server: { apiVersion: 'apps/v1', resource: 'statefulsets', namespace, name: names.server },
  secret: { apiVersion: 'v1', resource: 'secrets', namespace, name: 'letterlock-webhook-tls' },
  lease: { apiVersion: 'coordination.k8s.io/v1', resource: 'leases', namespace, name: names.lease },
  trust: { apiVersion: 'v1', resource: 'configmaps', namespace: 'shop', name: 'letterlock-trust' },
  retained: { apiVersion: 'v1', resource: 'configmaps', namespace: 'shop', name: 'letterlock-retained' },
  recipient: { apiVersion: group, resource: 'secretrecipients', namespace: 'shop', name: 'orders-1' },
  binding: { apiVersion: group, resource: 'secretbindings', namespace: 'shop', name: 'orders-db' },
} as const;

let api: FakeApi;

async function create({ name, ...place }: ResourceRef, metadata: object = {}): Promise<void> {
  await api.send({ method: 'POST', path: buildApiPath(place), body: { metadata: { name, ...metadata } } });
}

async function exists(place: ResourceRef): Promise<boolean> {
  try {
    await api.send({ method: 'GET', path: buildApiPath(place) });
    return true;
  } catch (error) {
    if (!hasStatus(error, 404)) throw error;
    return false;
  }
}

const readFinalizers = async (): Promise<unknown> =>
  ((await api.send({ method: 'GET', path: buildApiPath(places.binding) })) as { metadata: { finalizers?: unknown } })
    .metadata.finalizers;

beforeEach(() => {
  api = new FakeApi();
});

describe('cleanUp()', () => {
  test('deletes every object that the service created', async () => {
    await create(places.secret);
    await create(places.lease);
    await create(places.trust, ours);
    await create(places.retained, ours);
    await create(places.recipient);
    expect(await cleanUp({ api, ...names })).toEqual({
      secrets: 1,
      leases: 1,
      trusts: 1,
      retainedLists: 1,
      recipients: 1,
      bindings: 0,
    });
    for (const place of [places.secret, places.lease, places.trust, places.retained, places.recipient])
      expect(await exists(place)).toBe(false);
  });

  test("deletes etcd's permit, so that a later installation can form a new cluster", async () => {
    const permit = { ...places.secret, resource: 'configmaps', name: 'letterlock-etcd-permit' };
    await create(permit);
    await cleanUp({ api, ...names });
    expect(await exists(permit)).toBe(false);
  });

  test('deletes a trust ConfigMap that only the webhook wrote', async () => {
    await create(places.trust, { managedFields: [{ manager: 'letterlock-webhook', operation: 'Apply' }] });
    expect(await cleanUp({ api, ...names })).toMatchObject({ trusts: 1 });
  });

  test.each([
    { name: 'another Secret', place: { ...places.secret, name: 'other' }, metadata: {} },
    { name: 'another Lease', place: { ...places.lease, name: 'other' }, metadata: {} },
    { name: 'another ConfigMap', place: { ...places.trust, name: 'other' }, metadata: ours },
    {
      name: 'a ConfigMap with the trust ConfigMap’s name that another manager created',
      place: places.trust,
      metadata: { managedFields: [{ manager: 'kubectl', operation: 'Apply' }] },
    },
    { name: 'a binding', place: places.binding, metadata: {} },
  ])('does not delete $name', async ({ place, metadata }) => {
    await create(place, metadata);
    await cleanUp({ api, ...names });
    expect(await exists(place)).toBe(true);
  });

  test('deletes nothing while the service is installed', async () => {
    await create(places.server);
    await create(places.secret);
    expect(await cleanUp({ api, ...names })).toBeUndefined();
    expect(await exists(places.secret)).toBe(true);
  });

  test("removes Letterlock's finalizer from a binding, and leaves other finalizers", async () => {
    await create(places.binding, { finalizers: ['example.com/x', 'letterlock.dev/purge'] });
    expect(await cleanUp({ api, ...names })).toMatchObject({ bindings: 1 });
    expect(await readFinalizers()).toEqual(['example.com/x']);
  });

  test('releases a binding that was deleted after the service was uninstalled', async () => {
    await create(places.binding, { finalizers: ['letterlock.dev/purge'] });
    await api.send({ method: 'DELETE', path: buildApiPath(places.binding) });
    expect(await exists(places.binding)).toBe(true);
    await cleanUp({ api, ...names });
    expect(await exists(places.binding)).toBe(false);
  });

  test('deletes nothing when it runs a second time', async () => {
    await create(places.trust, ours);
    await cleanUp({ api, ...names });
    expect(await cleanUp({ api, ...names })).toEqual({
      secrets: 0,
      leases: 0,
      trusts: 0,
      retainedLists: 0,
      recipients: 0,
      bindings: 0,
    });
  });

  test('throws when the API server rejects a request', async () => {
    api.failure = new ApiError(403, 'Forbidden');
    await expect(cleanUp({ api, ...names })).rejects.toMatchObject({ status: 403 });
  });
});
