import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { delimiter } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { createIdentity, type Identity } from '@letterlock/client';
import { KeptBinding, keptBinding, type KeptPod } from '@letterlock/client/testing/kept-binding';
import { agentImageDigest } from '@letterlock/core/testing';
import { signRelease } from '@letterlock/crypto';
import { formatPins } from '@letterlock/keeper';
import { FakeApiServer, testPins } from '@letterlock/keeper/testing';
import { startHttpsApiServer } from '@letterlock/keeper/testing/https-api-server';
import { failedProofsPerMinute, releaseAnnotations } from '@letterlock/protocol';
import { writeKeyFile } from '../../files/key-file.ts';
import { createHome, runCli, startCli, splitCommandLine, type Home } from '../../testing/run-cli.ts';

jest.setTimeout(120_000);

const keeper = createIdentity();
const { namespace, binding: name } = keptBinding;
const keep = `keep --binding ${namespace}/${name}`;
let world: KeptBinding;
let cluster: FakeApiServer;
let home: Home;
let environment: Record<string, string>;
const children: ChildProcess[] = [];

beforeAll(async () => {
  world = await KeptBinding.start([keeper]);
  await world.write('db', 1, 'first');
});
afterAll(() => world[Symbol.asyncDispose]());
beforeEach(() => {
  home = createHome();
  writeKeyFile(home.path('keeper.key'), keeper, false);
  writeFileSync(home.path('pins.json'), formatPins(testPins));
  environment = {
    PATH: [home.path('bin'), process.env['PATH']].join(delimiter),
    LETTERLOCK_ADDRESS: world.server.origin.replace('127.0.0.1', 'localhost'),
    LETTERLOCK_TRUST: world.server.fingerprint!,
    LETTERLOCK_KEY: 'keeper.key',
  };
  cluster = new FakeApiServer();
  putBinding([keeper]);
  cluster.writeKubectl(home.path('bin'));
});
afterEach(() => {
  for (const child of children.splice(0)) child.kill('SIGKILL');
  home[Symbol.dispose]();
});

function putBinding(keepers: readonly Identity[]): void {
  const metadata = { namespace, name, uid: 'uid-of-the-binding', creationTimestamp: '2026-01-01T00:00:00Z' };
  const spec = {
    keyHeldBy: 'Pod',
    keepers: keepers.map(({ id }) => ({ name: 'keeper', thumbprint: id })),
    workload: { serviceAccountNames: ['orders'] },
    writers: { identities: [world.writer, keeper].map(({ id }) => ({ thumbprint: id, secrets: ['*'] })) },
  };
  cluster.putBinding({ metadata, spec });
}

/** Adds a pod to the service and to the cluster, and installs the chart for kubectl. */
async function addPod(podName: string, understandsPlans = true): Promise<KeptPod> {
  const pod = await world.addPod(podName);
  cluster.admitPod({ name: podName, uid: pod.uid, key: pod.identity.id, understandsPlans });
  cluster.putInstallation(agentImageDigest);
  cluster.writeKubectl(home.path('bin'));
  return pod;
}

/** Returns a function that resolves with the stream's next line that matches a pattern. */
function readLines(stream: Readable): (pattern?: RegExp) => Promise<string> {
  const lines = createInterface(stream)[Symbol.asyncIterator]();
  return async (pattern = /./) => {
    for (let next = await lines.next(); next.done !== true; next = await lines.next()) {
      if (pattern.test(next.value)) return next.value;
    }
    throw new Error(`The program printed no line that matches ${pattern}`);
  };
}

function start(line: string, variables: Readonly<Record<string, string>> = {}) {
  const child = startCli(splitCommandLine(line), { home, environment: { ...environment, ...variables } });
  children.push(child);
  const [nextLine, nextNote] = [readLines(child.stdout!), readLines(child.stderr!)];
  return {
    nextLine,
    nextNote,
    nextEvent: async (pattern?: RegExp) => JSON.parse(await nextLine(pattern)) as unknown,
    stop: (signal: NodeJS.Signals) => (child.kill(signal), once(child, 'exit')),
  };
}

async function findProbes(nextNote: (pattern: RegExp) => Promise<string>): Promise<() => Promise<number[]>> {
  const [port] = /\d+$/.exec(await nextNote(/readyz on port/))!;
  const probe = async (path: string) => (await fetch(`http://127.0.0.1:${port}/${path}`, { method: 'HEAD' })).status;
  return () => Promise.all(['livez', 'readyz'].map(probe));
}

describe('letterlock keep', () => {
  test('passes keys and a plan with a kubeconfig and no home folder, also through a gateway with TLS 1.2', async () => {
    using pod = await addPod('orders-1');
    using api = await startHttpsApiServer(cluster.texts, 'TLSv1.2');
    api.writeKubeconfig(home.path('kubeconfig'));
    const missing = home.path('keeper.key/missing');
    const { nextEvent, nextNote, stop } = start(
      `${keep} --kubeconfig kubeconfig --context test --injection-settings pins.json --health-port 0 -o json`,
      { HOME: missing, XDG_CONFIG_HOME: missing, XDG_STATE_HOME: missing },
    );
    expect(await nextEvent()).toMatchObject({ binding: 'shop/orders-db', event: 'keeping' });
    expect(await nextEvent(/"passed"/)).toMatchObject({
      binding: 'shop/orders-db',
      pod: 'orders-1',
      key: pod.identity.id,
      secrets: [{ name: 'db', ver: 1 }],
      plan: 1,
    });
    expect(await pod.read('db')).toBe('first');
    expect(await (await findProbes(nextNote))()).toEqual([200, 200]);
    expect(await stop('SIGTERM')).toEqual([0, null]);
  });

  test("trusts a signed agent, but not the chart's unsigned one, with a release key and a lowest number", async () => {
    const { signingKey } = createIdentity();
    const digests = [agentImageDigest];
    const release = signRelease(signingKey, { agent: digests, iat: 1, n: 2, server: digests, version: '2' });
    using pod = await addPod('orders-signed');
    const { nextEvent } = start(`${keep} --release-key=${signingKey.thumbprint} --min-release=2 -o json`);
    expect(JSON.stringify(await nextEvent(/orders-signed/))).toContain('the pod has no signed release');
    const admitted = cluster.admitPod({ name: 'orders-signed', uid: pod.uid, key: pod.identity.id });
    admitted.metadata.annotations = { ...admitted.metadata.annotations, [releaseAnnotations.agent]: release };
    cluster.updatePod(admitted);
    cluster.writeKubectl(home.path('bin'));
    expect(await nextEvent(/"passed"/)).toMatchObject({ pod: 'orders-signed' });
    expect(await pod.read('db')).toBe('first');
  });

  test('runs after "secret write --wait-for-pods", with kubectl if there is no kubeconfig file', async () => {
    const { bindings } = world.fake;
    const identities = [world.writer, keeper].map(({ id }) => ({ thumbprint: id, secrets: ['*'] }));
    bindings.put({ ...bindings.findBinding(namespace, name)!, writers: { serviceAccounts: [], identities } });
    using pod = await addPod('orders-2', false);
    const { nextEvent, nextNote, stop } = start(
      `secret write db --binding shop/orders-db --generate password:32 --to ${keeper.id} --wait-for-pods -o json`,
    );
    expect(await nextEvent()).toMatchObject({ ver: 2, recipients: [keeper.id] });
    expect(await nextEvent()).toMatchObject({ event: 'keeping' });
    expect(await nextEvent(/"passed"/)).toMatchObject({ pod: 'orders-2', secrets: [{ name: 'db', ver: 2 }] });
    expect(await pod.read('db', 2)).toHaveLength(32);
    expect(await nextNote(/shop\/orders-2/)).toContain('older release');
    expect(await stop('SIGINT')).toEqual([0, null]);
  });

  test.each([
    { setting: 'as-groups', user: { as: 'deployer', 'as-groups': ['shop'] } },
    { setting: 'provideClusterInfo', user: { exec: { command: 'login', provideClusterInfo: true } } },
  ])('reads the cluster with kubectl if the kubeconfig uses $setting', async ({ setting, user }) => {
    const podName = `orders-${setting.toLowerCase()}`;
    using pod = await addPod(podName);
    // This kubeconfig names no cluster, so only the kubectl on PATH can find the pod.
    writeFileSync(home.path('kubeconfig'), JSON.stringify({ users: [{ name: 'me', user }] }));

    const { nextEvent } = start(`${keep} --injection-settings pins.json -o json`, { KUBECONFIG: 'kubeconfig' });

    expect(await nextEvent(/"passed"|"failed"/)).toMatchObject({ event: 'passed', pod: podName });
    expect(await pod.read('db')).toBeDefined();
  });

  test('stays live but not ready while the service refuses it', async () => {
    const { nextLine, nextNote, stop } = start(
      `keep --binding shop/other --agent-image ${agentImageDigest} --health-port 0`,
    );
    expect(await nextLine()).toMatch(/ {2}shop\/other {2}waits: /);
    expect(await (await findProbes(nextNote))()).toEqual([200, 503]);
    expect(await stop('SIGINT')).toEqual([0, null]);
  });

  test.each(['--injection-settings pins.json', '--without-cluster'])(
    'does not report success for the key of a writer that is not a keeper, with %s',
    async (options) => {
      writeKeyFile(home.path('writer.key'), world.writer, false);
      const { nextLine } = start(`${keep} --key writer.key ${options}`);
      expect(await nextLine()).toMatch(/waits: .* does not list this key/);
    },
  );

  test('starts as two replicas whose key is not registered yet', async () => {
    const { bindings } = world.fake;
    const newcomer = createIdentity();
    const binding = bindings.findBinding(namespace, name)!;
    bindings.put({ ...binding, holders: [...binding.holders!, { name: 'newcomer', thumbprint: newcomer.id }] });
    writeKeyFile(home.path('new.key'), newcomer, false);
    const replicas = [1, 2].map(() => start(`${keep} --key new.key --without-cluster`));
    for (const { nextLine, nextNote } of replicas) {
      expect(await nextLine(/keeps it/)).toContain('shop/orders-db');
      expect(await nextNote(/Warning/)).toContain('a compromised service can read them');
    }
  });

  test('names spec.keepers until the binding lists its key, and then starts although it was often refused', async () => {
    await using service = await KeptBinding.start([]);
    const address = service.server.origin.replace('127.0.0.1', 'localhost');
    const variables = { LETTERLOCK_ADDRESS: address, LETTERLOCK_TRUST: service.server.fingerprint! };
    // Use up the address's limit on failed proofs, as a keeper does that waits a minute for its binding.
    const stranger = service.client(createIdentity());
    for (let count = 0; count < failedProofsPerMinute; count += 1)
      await expect(stranger.fetchKeyset(keeper.id)).rejects.toMatchObject({ code: 'bad_proof' });
    const { nextLine } = start(`${keep} --without-cluster`, variables);
    expect(await nextLine()).toMatch(new RegExp(`waits: .* does not list this key.*spec\\.keepers.*${keeper.id}`));

    const { bindings } = service.fake;
    bindings.put({ ...bindings.findBinding(namespace, name)!, holders: [{ name: 'keeper', thumbprint: keeper.id }] });
    expect(await nextLine()).toContain('keeps it');

    bindings.put({ ...bindings.findBinding(namespace, name)!, holders: [] });
    expect(await nextLine()).toMatch(/waits: .* does not list this key/);
  });

  test('trusts no image if the installed chart lists none', async () => {
    cluster.putInstallation(agentImageDigest);
    for (const [path, text] of cluster.texts)
      cluster.texts.set(path, text.replace(`[\\"${agentImageDigest}\\"]`, '[]'));
    cluster.writeKubectl(home.path('bin'));
    const { status, stderr } = await runCli(splitCommandLine(keep), { home, environment });
    expect({ status, stderr }).toEqual({ status: 2, stderr: expect.stringContaining('--agent-image') });
  });

  test.each([
    { line: 'keep', message: 'no binding is given' },
    { line: 'keep --binding orders-db', message: 'expected NAMESPACE/NAME' },
    { line: `${keep} --agent-image latest`, message: 'expected the digest of an image' },
    { line: `${keep} --health-port 65536`, message: 'must be a number' },
    { line: `${keep} --injection-settings bin/kubectl`, message: 'settings' },
  ])('refuses $line', async ({ line, message }) => {
    const { status, stderr } = await runCli(splitCommandLine(line), { home, environment });
    expect({ status, stderr }).toEqual({ status: 2, stderr: expect.stringContaining(message) });
  });
});
