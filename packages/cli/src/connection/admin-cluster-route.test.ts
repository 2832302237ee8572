import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import { startTestServer, type TestServer } from '@letterlock/client/testing';
import { listReplicaAddresses } from '../admin/unseal-replicas.ts';
import { openLocalFiles, type Context } from '../program/context.ts';
import type { ClusterPin } from '../state/known-servers.ts';
import { createHome, type Home } from '../testing/run-cli.ts';
import { openAdminClusterRoute } from './admin-cluster-route.ts';
import type { ClusterAccess } from './cluster-route.ts';

let unsealed: TestServer;
let sealed: TestServer;
let home: Home;
beforeAll(async () => {
  [unsealed, sealed] = await Promise.all([startTestServer(), startTestServer()]);
  await sealed.client(sealed.admin).seal();
}, 60_000);
afterAll(() => Promise.all([unsealed.close(), sealed.close()]));
beforeEach(() => void (home = createHome()));
afterEach(() => home[Symbol.dispose]());

interface Cluster {
  /** For each replica, its server or kubectl's error. */
  readonly replicas: readonly (TestServer | string)[];
  readonly trust?: string;
  readonly isRestored?: boolean;
  /** The fingerprint that the chart pins. */
  readonly published?: string;
}

function setUp({ replicas, trust, isRestored = false, published = unsealed.fingerprint }: Cluster) {
  const annotations = {
    'letterlock.dev/namespace': 'platform',
    'letterlock.dev/replicas': String(replicas.length),
    'letterlock.dev/fingerprint': published,
  };
  const forwards = new Set<{ readonly asked: number | undefined; stop(): void }>();
  const access: ClusterAccess = {
    retryMilliseconds: [],
    kubectl: async () => ({ isOk: true, stdout: JSON.stringify({ metadata: { uid: 'u', annotations } }), stderr: '' }),
    async forward({ pod, localPort: asked }) {
      const server = replicas[Number(pod.at(-1))]!;
      if (typeof server === 'string') return { stderr: server };
      const { promise: exited, resolve } = Promise.withResolvers<void>();
      const forward = { asked, stop: () => (forwards.delete(forward), resolve()) };
      forwards.add(forward);
      return { localPort: Number(new URL(server.address).port), exited, [Symbol.dispose]: forward.stop };
    },
  };
  const context = {
    ...openLocalFiles({ config: home.config, state: home.state }),
    signal: new AbortController().signal,
    now: () => 1,
    settings: async () => ({ trust }),
    progress: (_: string, work: Promise<unknown>) => work,
    output: { warn: () => undefined },
  } as unknown as Context;
  return { open: () => openAdminClusterRoute(context, access, { isRestored }), forwards, context };
}

async function resolveFingerprint(cluster: Cluster): Promise<string> {
  using route = await setUp(cluster).open();
  return await route.resolveFingerprint();
}

function pinSealedService(more: { readonly cluster?: ClusterPin }): void {
  const server = { fingerprint: sealed.fingerprint, instance: 'i', trustDomain: 'test.example', pinnedAt: 1, ...more };
  setUp({ replicas: [] }).context.knownServers.put('https://localhost:8443', server);
}

const cluster: ClusterPin = {
  issuer: 'i',
  keys: [{ kid: 'k' }],
  namespace: 'platform',
  serviceAccount: 'letterlock-server',
  images: [],
  isReachable: true,
  pinnedAt: 1,
};

describe('openAdminClusterRoute()', () => {
  test('reaches every pod that responds, lists the others, and stops kubectl when it is disposed', async () => {
    const { open, forwards, context } = setUp({ replicas: [sealed, 'pod is not running', unsealed] });
    const route = await open();
    const replicas = await listReplicaAddresses(context, route.service);
    expect(replicas.map(({ shown }) => shown)).toEqual(['letterlock-server-2', 'letterlock-server-0']);
    expect(route.through?.unreached).toEqual(['letterlock-server-1']);
    route[Symbol.dispose]();
    expect(forwards.size).toBe(0);
  });

  test('forwards the same local port again when kubectl exits', async () => {
    const { open, forwards } = setUp({ replicas: [sealed] });
    using _ = await open();
    [...forwards][0]?.stop();
    await new Promise((resolve) => setTimeout(resolve, 0));
    expect([...forwards]).toMatchObject([{ asked: Number(new URL(sealed.address).port) }]);
  });

  test('fails with the reason of each pod if none responds', async () => {
    await expect(setUp({ replicas: ['pod is not running'] }).open()).rejects.toThrow('server-0: pod is not running');
  });

  test('refuses an unsealed service whose fingerprint the cluster does not publish', async () => {
    const refused = resolveFingerprint({ replicas: [unsealed], published: sealed.fingerprint });
    await expect(refused).rejects.toMatchObject({ exit: 'integrity' });
  });

  test('needs --trust only the first time for a sealed service', async () => {
    await expect(resolveFingerprint({ replicas: [sealed] })).rejects.toMatchObject({ exit: 'sealed' });
    await resolveFingerprint({ replicas: [sealed], trust: sealed.fingerprint });
    await expect(resolveFingerprint({ replicas: [sealed] })).resolves.toBe(sealed.fingerprint);
  });

  test('accepts the fingerprint that a sealed service reports only if a pinned cluster must attest it', async () => {
    pinSealedService({});
    const claim = { replicas: [sealed], published: sealed.fingerprint };
    await expect(resolveFingerprint(claim)).rejects.toMatchObject({ exit: 'sealed' });
    pinSealedService({ cluster });
    await expect(resolveFingerprint(claim)).resolves.toBe(sealed.fingerprint);
  });

  test('refuses another service in a known installation, unless --restored is given', async () => {
    pinSealedService({ cluster });
    await resolveFingerprint({ replicas: [unsealed] });
    await expect(resolveFingerprint({ replicas: [sealed] })).rejects.toMatchObject({ exit: 'integrity' });
    await expect(resolveFingerprint({ replicas: [sealed], isRestored: true })).resolves.toBe(sealed.fingerprint);
  });
});
