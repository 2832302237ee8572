import { describe, expect, test } from '@jest/globals';
import { buildClosedPermit } from '@letterlock/protocol';
import { getField } from '../kube/kubernetes-object.ts';
import { FakeApi } from '../kube/testing/fake-api.ts';
import { createFirstPermit } from './etcd-permit.ts';

const configMaps = '/api/v1/namespaces/ns/configmaps';
const createdAt = (seconds: number) => () => ({
  metadata: { creationTimestamp: new Date(Date.UTC(2026, 0, 1) + seconds * 1000).toISOString() },
});
const readPermit = async (api: FakeApi) =>
  getField(await api.send({ method: 'GET', path: `${configMaps}/letterlock-etcd-permit` }), 'data');

describe('createFirstPermit()', () => {
  test.each([
    { name: 'no claim exists yet', claims: [], state: 'new' },
    { name: 'neither a claim nor the StatefulSet exists yet', claims: [], isEarly: true, state: 'new' },
    { name: 'the StatefulSet has created some of its claims', claims: [0, 1], state: 'new' },
    { name: "an API server's clock dates a claim one second early", claims: [-1, 0, 0], state: 'new' },
    { name: 'an earlier installation left all claims', claims: [-86_400, -60, -60], state: 'existing' },
    { name: 'an earlier installation left one claim', claims: [-2, 0, 0], state: 'existing' },
    { name: 'claims exist before the StatefulSet', claims: [0, 0, 0], isEarly: true, state: 'existing' },
  ])('writes the state $state when $name', async ({ claims, isEarly, state }) => {
    const api = new FakeApi();
    if (isEarly !== true) api.responses.set('/apis/apps/v1/namespaces/ns/statefulsets/letterlock-etcd', createdAt(0));
    for (const [at, seconds] of claims.entries())
      api.responses.set(`/api/v1/namespaces/ns/persistentvolumeclaims/data-letterlock-etcd-${at}`, createdAt(seconds));
    await createFirstPermit(api, 'ns', 3);
    expect(await readPermit(api)).toMatchObject({ state });
  });

  test('leaves the permit of an earlier cluster closed', async () => {
    const api = new FakeApi();
    const data = buildClosedPermit('old');
    await api.send({ method: 'POST', path: configMaps, body: { metadata: { name: 'letterlock-etcd-permit' }, data } });
    await createFirstPermit(api, 'ns', 3);
    expect(await readPermit(api)).toEqual(data);
  });
});
