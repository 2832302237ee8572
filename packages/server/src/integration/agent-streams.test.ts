/**
 * Tests that changes through one replica reach an agent's stream on another, with a real etcd. The first resync comes
 * minutes after a test's timeout, so only a notification can make a test pass.
 * @module
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { liveBinding } from '@letterlock/core/testing';
import { encryptEnvelope, importSealingKey } from '@letterlock/crypto';
import { buildMilliseconds, EtcdServer } from '../etcd/testing/etcd-server.ts';
import type { KubernetesServices } from '../session/kubernetes-ports.ts';
import { createEtcdSettings } from '../testing/etcd-settings.ts';
import { createFakeWorkloads } from '../testing/fake-workloads.ts';
import { replaceAdmins } from '../testing/replace-admins.ts';
import type { TestClient } from '../testing/test-client.ts';
import {
  applyAdminOperation,
  createIdentity,
  giveShare,
  initialise,
  nowSeconds,
  startTestServer,
  type TestServer,
} from '../testing/test-server.ts';
import { createGrpcSettings, enrolPod } from '../testing/watching-agents.ts';

const resources = new AsyncDisposableStack();
const fake = createFakeWorkloads();
const writer = createIdentity();
let etcd: EtcdServer;
let version = 0;

interface Replica {
  readonly server: TestServer;
  readonly port: number;
  readonly services: KubernetesServices;
  readonly client: TestClient;
}
/** The replica that takes the writes, and the replica that serves the streams. */
let writing: Replica;
let serving: Replica;

async function startReplica(unseal: (server: TestServer) => Promise<unknown>): Promise<Replica> {
  const [store, grpc] = [resources.use(createEtcdSettings([etcd])), resources.use(await createGrpcSettings())];
  const unsealed = Promise.withResolvers<KubernetesServices | undefined>();
  const server = await startTestServer(
    { ...store.flags, ...grpc.flags, ...fake.flags },
    { workloadPorts: { ...fake.ports, unsealed: unsealed.resolve } },
  );
  resources.defer(() => server.close());
  await unseal(server);
  const services = (await unsealed.promise)!;
  const client = resources.adopt(await server.connect(), (each) => each.close());
  return { server, port: grpc.port, services, client };
}

beforeAll(async () => {
  etcd = resources.adopt(await EtcdServer.start(), (each) => each.close());
  fake.bindings.put(
    liveBinding({ writers: { serviceAccounts: [], identities: [{ thumbprint: writer.id, secrets: ['*'] }] } }),
  );
  writing = await startReplica((server) => initialise(server, 1));
  serving = await startReplica((server) => giveShare(server, writing.server.admins[0]!));
  const body = { keyset: writer.keyset, evidence: { t: 'binding', ns: 'shop', name: 'orders-db' } };
  await writing.client.prove(writer.sig, { method: 'POST', path: '/v1/identities', body });
}, buildMilliseconds);
afterAll(() => resources.disposeAsync());

async function write(): Promise<void> {
  const { services, client } = writing;
  const [bnd, rcp] = ['shop/orders-db', [`spiffe://${fake.trustDomain}/ns/shop/sa/orders`]];
  const { envelope: body } = await encryptEnvelope({
    header: { kind: 'kv', mode: 'svc', path: `k8s/${bnd}/db`, bnd, ver: (version += 1), iat: nowSeconds(), rcp },
    content: Buffer.from('content'),
    recipients: [importSealingKey((await services.bindingKeys.ensure('shop', 'orders-db')).jwk)],
    writer: writer.sig,
  });
  expect((await client.prove(writer.sig, { method: 'POST', path: '/v1/secrets/write', body })).status).toBe(201);
}

/** Opens a stream, and waits for its initial state, which consists of two events. */
async function openStream({ port }: Replica = serving) {
  const pod = await enrolPod(writing.server, fake);
  const agent = resources.use(pod.watch(port));
  await agent.received(2);
  return { ...agent, uid: pod.uid };
}

test('announces each version that is written through another replica', async () => {
  const agent = await openStream();
  for (const count of [3, 4, 5]) {
    await write();
    await expect(agent.received(count)).resolves.toBeUndefined();
  }
});

test('closes the stream of a pod that another replica has revoked, and no other stream', async () => {
  const [revoked, other] = [await openStream(), await openStream()];
  await writing.services.workloads.podGone(revoked.uid);
  expect(await revoked.closed).toBe('bad_proof');
  await write();
  await other.received(3);
});

test('closes the streams when the service is sealed through another replica', async () => {
  const agent = await openStream();
  await applyAdminOperation(writing.server, writing.client, { op: 'seal', args: {} });
  expect(await agent.closed).toBe('sealed');
});

test('announces versions on a stream that was opened before the admins and the keys changed', async () => {
  await serving.server.close();
  await writing.server.close();
  const { admins } = writing.server;
  writing = await startReplica((server) => giveShare(server, admins[0]!));
  const agent = await openStream(writing);
  await replaceAdmins(Object.create(writing.server, { admins: { value: admins } }) as TestServer, writing.client);
  await write();
  await expect(agent.received(3)).resolves.toBeUndefined();
});
