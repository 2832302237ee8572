/**
 * Tests which replicas their peers unseal in Kubernetes, with a shared etcd and attestation by the API server.
 * @module
 */
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { setTimeout as pause } from 'node:timers/promises';
import { checkpointPaths } from '@letterlock/core';
import { serverImage, serverNamespace, serverPod, type ServerPodObject } from '@letterlock/core/testing';
import {
  bootFingerprint,
  certificatePem,
  createSelfSignedCertificate,
  generateOpeningKey,
  generateSigningKey,
  getSealingKey,
  randomIdentifier,
  readCertificate,
  signOperation,
  signRelease,
} from '@letterlock/crypto';
import { encodeBase64url, releaseAnnotations } from '@letterlock/protocol';
import { EtcdStore } from '../etcd/etcd-store.ts';
import { buildMilliseconds, EtcdServer } from '../etcd/testing/etcd-server.ts';
import { createPeerClient } from '../grpc/peer-client.ts';
import { createEtcdSettings, type EtcdSettings } from '../testing/etcd-settings.ts';
import { reservePort } from '../testing/ports.ts';
import { createServerPodsApi, type ServerPodsApi } from '../testing/server-pods-api.ts';
import {
  applyAdminOperation,
  createAdmin,
  nowSeconds,
  startTestServer,
  fetchUnsealStatus,
  type TestServer,
} from '../testing/test-server.ts';

jest.setTimeout(180_000);

const admins = ['alice', 'bob'].map((name) => createAdmin(name));
const unlisted = `sha256:${'6f'.repeat(32)}`;
let etcd: EtcdServer;
let settings: EtcdSettings;
let cluster: ServerPodsApi;
let ports: readonly number[];
const running = new Map<number, TestServer>();

beforeAll(async () => {
  etcd = await EtcdServer.start();
  settings = createEtcdSettings([etcd]);
  cluster = createServerPodsApi(...[0, 1, 2].map((ordinal) => serverPod(ordinal)));
  ports = [await reservePort(), await reservePort(), await reservePort()];
  await initialise(await start(0));
}, buildMilliseconds);
afterAll(async () => {
  for (const replica of running.values()) await replica.close();
  settings[Symbol.dispose]();
  await etcd.close();
});

async function start(ordinal: number): Promise<TestServer> {
  const flags = {
    ...settings.flags,
    'init-certificates': admins.map(({ pem }) => pem),
    'listen-grpc': `127.0.0.1:${ports[ordinal]}`,
    peers: ports.map((port) => `localhost:${port}`),
    kubernetes: 'in-cluster',
    'kubernetes-namespace': serverNamespace,
    'kubernetes-pod': `letterlock-server-${ordinal}`,
    'attest-kubernetes-container': 'server',
    'attest-kubernetes-images': [serverImage],
  };
  const server = await startTestServer(flags, { kubernetesApi: cluster.api });
  running.set(ordinal, server);
  return server;
}

async function initialise(server: TestServer): Promise<void> {
  const args = {
    admins: admins.map(({ pem }) => encodeBase64url(readCertificate(pem).der)),
    boot: server.bootFingerprint,
    k: 1,
  };
  const claims = { args, exp: nowSeconds() + 600, nonce: randomIdentifier(), op: 'init' } as const;
  const client = await server.connect();
  const body = { jws: signOperation(admins[0]!.sig, claims) };
  const response = await client.send({ method: 'POST', path: '/v1/sys/init', body });
  client.close();
  if (response.status !== 200) throw new Error(`Cannot initialise: ${response.body}`);
}

async function readUnreadyReasons({ healthOrigin }: TestServer): Promise<readonly string[]> {
  const response = (await (await fetch(`${healthOrigin}/readyz`)).json()) as { readonly reasons?: readonly string[] };
  return response.reasons ?? [];
}

async function until(what: string, condition: () => Promise<boolean> | boolean): Promise<void> {
  const deadline = performance.now() + 30_000;
  while (!(await condition())) {
    if (performance.now() > deadline) throw new Error(`Timed out waiting until ${what}`);
    await pause(50);
  }
}

const withImage = (pod: ServerPodObject, image: string): ServerPodObject => {
  const containerStatuses = pod.status.containerStatuses.map((each) => ({ ...each, imageID: `x@${image}` }));
  return { ...pod, status: { ...pod.status, containerStatuses } };
};

const listEvents = (name: string): readonly unknown[] =>
  cluster.api.requests
    .filter(({ path, method }) => method === 'POST' && path.endsWith('/events'))
    .map(({ body }) => body as { readonly involvedObject: { readonly name: string } })
    .filter(({ involvedObject }) => involvedObject.name === name);

/** Each test continues from the state that the previous one left. */
describe('replicas in Kubernetes', () => {
  test("show an admin a token that is bound to the process's boot keys", async () => {
    const [server] = [running.get(0)!];
    const { token, boot } = await fetchUnsealStatus(server, admins[0]!);
    expect(cluster.witness.tokens.get(token!)).toMatchObject({
      audience: `letterlock-boot:test.example:${boot}`,
      facts: { podName: 'letterlock-server-0', podUid: serverPod(0).metadata.uid },
    });
  });

  test('unseal a new replica whose image is on the allowlist', async () => {
    const server = await start(1);
    await until('it is unsealed', async () => (await readUnreadyReasons(server)).length === 0);
    expect(server.logged.join('\n')).toContain('Unsealed by a peer');
  });

  test('deny the key to a caller with the stolen API token of a replica that admins unsealed', async () => {
    const first = running.get(0)!;
    await until('it has stored its start record', () =>
      first.logged.join('\n').includes("Stored this replica's start record"),
    );
    const key = generateSigningKey();
    const enc = generateOpeningKey();
    const boot = bootFingerprint(key.thumbprint, getSealingKey(enc).thumbprint);
    const { namespace, name, uid } = serverPod(0).metadata;
    const own = { namespace, name, uid, serviceAccount: 'letterlock-server' };
    const token = cluster.witness.issue(own, `letterlock-boot:test.example:${boot}`);
    const der = createSelfSignedCertificate({
      key,
      commonName: 'thief',
      notBeforeSeconds: nowSeconds() - 60,
      notAfterSeconds: nowSeconds() + 600,
    });
    const pem = key.keyObject.export({ format: 'pem', type: 'pkcs8' });
    const address = `localhost:${ports[0]}`;
    const ask = createPeerClient({ address, certificate: certificatePem(der), key: pem });
    const refused = ask({ benc: { ...getSealingKey(enc).jwk }, token });
    await expect(refused).rejects.toMatchObject({ code: 'denied' });
    expect(first.logged.join('\n')).toContain('peer_start_granted');
  });

  test('leave a replica with an unlisted image sealed, and explain why in its log, readiness probe and pod events', async () => {
    cluster.put(withImage(serverPod(2), unlisted));
    const server = await start(2);
    await until('it says why', async () => (await readUnreadyReasons(server)).includes('image_not_listed'));
    expect(await readUnreadyReasons(server)).toEqual(['sealed', 'image_not_listed']);
    expect(server.logged.join('\n')).toContain('The image of this replica is not on the allowlist');
    const [event] = listEvents('letterlock-server-2');
    expect(event).toMatchObject({
      type: 'Warning',
      reason: 'ImageNotListed',
      message: expect.stringContaining(`${unlisted} is not on the allowlist, and the pod has no signed release`),
      involvedObject: { kind: 'Pod', namespace: serverNamespace, uid: serverPod(2).metadata.uid },
    });
    expect(listEvents('letterlock-server-1')).toEqual([]);
    expect(await readUnreadyReasons(running.get(0)!)).toEqual([]);
  });

  test('unseal that replica without a restart once admins add its image to the allowlist', async () => {
    const first = running.get(0)!;
    const client = await first.connect();
    const images = [serverImage, unlisted];
    expect(await applyAdminOperation(first, client, { op: 'images.set', args: { images } }, admins[1])).toMatchObject({
      status: 200,
    });
    client.close();
    await until('it is unsealed', async () => (await readUnreadyReasons(running.get(2)!)).length === 0);
  });

  test('unseal a signed release, and raise the lowest number only on a replica that runs that release', async () => {
    const key = generateSigningKey();
    const image = `sha256:${'7a'.repeat(32)}`;
    const release = signRelease(key, { agent: [unlisted], iat: 1, n: 2, server: [image], version: '2.0' });
    const apply = async (ordinal: number, operation: Parameters<typeof applyAdminOperation>[2]) => {
      const client = await running.get(ordinal)!.connect();
      return applyAdminOperation(running.get(ordinal)!, client, operation, admins[1]).finally(() => client.close());
    };
    await apply(0, { op: 'release_key.approve', args: { id: key.thumbprint } });
    await running.get(2)!.close();
    const pod = withImage(serverPod(2), image);
    const containerStatuses = pod.status.containerStatuses.map((each) => ({ ...each, containerID: 'containerd://2' }));
    const metadata = { ...pod.metadata, annotations: { [releaseAnnotations.server]: release } };
    cluster.put({ ...pod, metadata, status: { ...pod.status, containerStatuses } });
    const server = await start(2);
    await until('it is unsealed', async () => (await readUnreadyReasons(server)).length === 0);
    const raise = { op: 'min_release.raise', args: { keep_images: true, n: 2 } } as const;
    expect(await apply(0, raise)).toMatchObject({ status: 409, body: expect.stringContaining('no signed release') });
    expect(await apply(2, raise)).toMatchObject({ status: 200 });
  });

  test('refuse to unseal a pod of another StatefulSet', async () => {
    const pod = serverPod(2);
    const [owner] = pod.metadata.ownerReferences;
    const uid = '0b9d8f3e-61c2-4d0e-9a55-2f6f0c7b1a99';
    cluster.put({ ...pod, metadata: { ...pod.metadata, ownerReferences: [{ ...owner!, uid }] } });
    await running.get(2)!.close();
    const server = await start(2);
    await until('it was refused', () => server.logged.join('\n').includes('"code":"denied"'));
    expect(await readUnreadyReasons(server)).toEqual(['sealed']);
    expect(running.get(0)!.logged.join('\n')).toContain('attestation_owner');
  });

  test('refuse to unseal a restarted replica after a store rollback, even if revisions have advanced', async () => {
    await running.get(2)!.close();
    const pod = serverPod(2);
    const [container] = pod.status.containerStatuses;
    const containerStatuses = [{ ...container!, containerID: 'containerd://c0ffee9' }];
    cluster.put({ ...pod, status: { ...pod.status, containerStatuses } });
    const store = new EtcdStore({ endpoints: [etcd.endpoint], credentials: etcd.credentials, prefix: 'letterlock/' });
    const keys = [checkpointPaths.head, checkpointPaths.at(1)];
    expect((await store.range({ key: keys[1]! })).entries).toHaveLength(1);
    await store.transact({ compare: [], then: keys.map((key) => ({ do: 'delete', key })) });
    store.close();
    const server = await start(2);
    const others = [running.get(0)!, running.get(1)!];
    await until('both peers have sealed themselves, or one has unsealed the restarted replica', async () => {
      const reasons = await Promise.all([server, ...others].map(readUnreadyReasons));
      return reasons[0]!.length === 0 || reasons.slice(1).every((each) => each.includes('store_rolled_back'));
    });
    expect(await readUnreadyReasons(server)).toEqual(['sealed']);
  });
});
