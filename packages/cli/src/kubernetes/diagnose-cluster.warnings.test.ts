import { describe, expect, test } from '@jest/globals';
import { fakeKubectl, buildServerPodObject, buildHealthyCluster } from '../testing/fake-cluster.ts';
import { diagnoseCluster } from './diagnose-cluster.ts';

const now = 1_800_000_000;
const healthy = buildHealthyCluster(now);
const path = (pod: string): string => `/api/v1/namespaces/ll/pods/${pod}:9090/proxy/readyz`;
const [first, second] = ['letterlock-server-0', 'letterlock-server-1'];
const pods = [buildServerPodObject(first), buildServerPodObject(second)];

async function diagnoseWarnings(documents: Readonly<Record<string, unknown>>) {
  const cluster = { ...healthy, objects: { ...healthy.objects, pods }, documents };
  const findings = await diagnoseCluster(fakeKubectl(cluster), () => now);
  return findings.filter(({ check }) => check === 'warnings').map(({ level, found }) => ({ level, found }));
}

describe('kubectl letterlock doctor', () => {
  test.each([
    {
      name: 'an outdated etcd',
      warnings: ['store_outdated'],
      found: 'this version of etcd does not enforce its quota on all writes',
    },
    { name: 'an audit sink that fails', warnings: ['audit_sink'], found: 'an audit sink is not accepting records' },
    { name: 'an unknown warning from a newer service', warnings: ['something_new'], found: 'something_new' },
  ])('shows $name, once for all replicas', async ({ warnings, found }) => {
    const document = { status: 'ready', warnings };
    expect(await diagnoseWarnings({ [path(first)]: document, [path(second)]: document })).toEqual([
      { level: 'warn', found },
    ]);
  });

  test('reports how many replicas were checked when none has a warning', async () => {
    expect(await diagnoseWarnings({ [path(first)]: { status: 'ready' } })).toEqual([
      { level: 'ok', found: 'none on the 1 of 2 replicas that responded' },
    ]);
  });

  test('uses a forwarded port for replicas that the API server cannot reach', async () => {
    const asked: string[] = [];
    const cluster = {
      ...healthy,
      objects: { ...healthy.objects, pods },
      documents: { [path(first)]: { status: 'ready' } },
    };
    const readForwarded = async (request: { readonly pod: string; readonly path: string }) => {
      if (request.path !== '/readyz') return undefined;
      asked.push(request.pod);
      return { status: 'ready', warnings: ['audit_sink'] };
    };
    const findings = await diagnoseCluster(Object.assign(fakeKubectl(cluster), { readForwarded }), () => now);
    expect(findings.filter(({ check }) => check === 'warnings')).toMatchObject([{ level: 'warn' }]);
    expect(asked).toEqual([second]);
  });

  test('reports nothing when no replica can be queried', async () => {
    expect(await diagnoseWarnings({})).toEqual([]);
  });
});
