import { describe, expect, test } from '@jest/globals';
import { buildClosedPermit } from '@letterlock/protocol';
import { getField } from '../kube/kubernetes-object.ts';
import { FakeApi } from '../kube/testing/fake-api.ts';
import { createFirstPermit } from './etcd-permit.ts';

const configMaps = '/api/v1/namespaces/ns/configmaps';
const createdIn = (year: number) => () => ({ metadata: { creationTimestamp: `${year}-01-01T00:00:00Z` } });
const readPermit = async (api: FakeApi) =>
  getField(await api.send({ method: 'GET', path: `${configMaps}/letterlock-etcd-permit` }), 'data');

describe('createFirstPermit()', () => {
  test.each([
    { name: 'no volume exists yet', years: [], state: 'new' },
    { name: 'the StatefulSet has created some of its volumes', years: [2026, 2026], state: 'new' },
    { name: 'all volumes are older than the installation', years: [2025, 2025, 2025], state: 'new' },
    { name: 'an earlier installation left one volume', years: [2025, 2026, 2026], state: 'existing' },
  ])('writes the state $state when $name', async ({ years, state }) => {
    const api = new FakeApi();
    api.responses.set('/apis/apps/v1/namespaces/ns/statefulsets/letterlock-etcd', createdIn(2026));
    for (const [at, year] of years.entries())
      api.responses.set(`/api/v1/namespaces/ns/persistentvolumeclaims/data-letterlock-etcd-${at}`, createdIn(year));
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
