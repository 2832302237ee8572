import { expect, test } from '@jest/globals';
import { FakeApi } from '../kube/testing/fake-api.ts';
import { createFakeWorkloads } from '../testing/fake-workloads.ts';
import { reservePort } from '../testing/ports.ts';
import { TestAgent } from '../testing/test-agent.ts';
import { createIdentity, startTestServer } from '../testing/test-server.ts';

test('a server that stops finishes its agents’ watches instead of cutting them off', async () => {
  const canEnrol = Promise.withResolvers<unknown>();
  const { flags, ports, token, trustDomain } = createFakeWorkloads({ unsealed: canEnrol.resolve });
  const port = await reservePort();
  const server = await startTestServer(
    { ...flags, kubernetes: 'in-cluster', 'kubernetes-pod': 'letterlock-server-0', 'listen-grpc': `127.0.0.1:${port}` },
    { workloadPorts: ports, kubernetesApi: new FakeApi() },
  );
  await canEnrol.promise;
  const { sig: key, keyset } = createIdentity();
  const client = await server.connect();
  const enrolment = await client.prove(key, { method: 'POST', path: '/v1/workload/enrol', body: { keyset, token } });
  client.close();
  const { chain } = JSON.parse(enrolment.body) as { readonly chain: readonly string[] };
  const agent = new TestAgent({ port, trustDomain, key, chain });
  try {
    expect(await agent.call('Watch', {}, { onMessage: () => void server.close() })).toBe('ok');
  } finally {
    agent.close();
    await server.close();
  }
}, 60_000);
