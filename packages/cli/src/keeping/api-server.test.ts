import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import { startGateway } from '@letterlock/client/testing/gateway';
import type { ReadApi } from '@letterlock/keeper';
import { FakeApiServer } from '@letterlock/keeper/testing';
import { apiByKubectl, apiOfPod, isInPod } from './api-server.ts';

const pod = { metadata: { namespace: 'shop', name: 'orders-1' } };
const path = '/api/v1/namespaces/shop/pods/orders-1';
let cluster: FakeApiServer;
let folder: string;
const ends: (() => void)[] = [];

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'letterlock-api-'));
  cluster = new FakeApiServer();
  cluster.putPod(pod, pod, [{ msg: 'Enrolled' }]);
});
afterEach(() => {
  for (const end of ends.splice(0)) end();
  rmSync(folder, { recursive: true });
});

/** As a child process would answer. */
const byKubectl = async (): Promise<ReadApi> =>
  apiByKubectl(async ([verb, option, asked = '']) => {
    expect([verb, option]).toEqual(['get', '--raw']);
    if (cluster.isDenying) return { isOk: false, stdout: '', stderr: 'Error from server (Forbidden): forbidden' };
    const stdout = cluster.texts.get(asked);
    const stderr = 'Error from server (NotFound): pods "x" not found';
    return stdout === undefined ? { isOk: false, stdout: '', stderr } : { isOk: true, stdout, stderr: '' };
  });
const fromPod = async (): Promise<ReadApi> => {
  const { environment, close } = await cluster.serve(folder);
  ends.push(close);
  return apiOfPod(environment, folder);
};

test('reads from the API server after a load balancer has dropped the idle connections', async () => {
  const { environment, close } = await cluster.serve(folder);
  ends.push(close);
  using gateway = await startGateway(Number(environment['KUBERNETES_SERVICE_PORT']));
  const read = apiOfPod({ ...environment, KUBERNETES_SERVICE_PORT: String(gateway.port) }, folder);
  while (gateway.connections < 3) await Promise.all(Array.from({ length: 8 }, () => read(path)));
  gateway.drop('reset');
  expect(await read(path)).toBe(JSON.stringify(pod));
});

describe.each([
  { name: 'the fake', make: async () => cluster.read },
  { name: 'kubectl', make: byKubectl },
  { name: 'the token of a pod', make: fromPod },
])('reading the API server by $name', ({ make }) => {
  test('gives objects and logs as they are', async () => {
    const read = await make();
    expect(await read(path)).toBe(JSON.stringify(pod));
    expect(await read(`${path}/log?container=letterlock-agent&tailLines=10000`)).toBe('{"msg":"Enrolled"}\n');
  });

  test('gives nothing where there is nothing', async () => {
    const read = await make();
    expect(await read(`${path}0`)).toBeUndefined();
  });

  test('says that it may not', async () => {
    cluster.isDenying = true;
    const read = await make();
    await expect(read(path)).rejects.toMatchObject({ kind: 'denied' });
  });
});

test('an API server of another authority is not believed', async () => {
  const { environment } = await (async () => {
    const served = await cluster.serve(folder);
    ends.push(served.close);
    return served;
  })();
  const other = await new FakeApiServer().serve(folder);
  ends.push(other.close);
  await expect(apiOfPod(environment, folder)(path)).rejects.toMatchObject({ kind: 'unavailable' });
});

test.each([
  { name: 'a pod with a token', choice: {}, environment: {}, isIn: true },
  { name: 'a pod where a cluster is chosen', choice: { context: 'x' }, environment: {}, isIn: false },
  { name: 'a pod with a kubeconfig', choice: {}, environment: { KUBECONFIG: '/x' }, isIn: false },
  { name: 'a machine outside', choice: {}, environment: { KUBERNETES_SERVICE_HOST: '' }, isIn: false },
])('isInPod() tells $name', async ({ choice, environment, isIn }) => {
  const served = await cluster.serve(folder);
  ends.push(served.close);
  expect(isInPod(choice, { ...served.environment, ...environment }, folder)).toBe(isIn);
});
