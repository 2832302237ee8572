import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { delimiter } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { createIdentity } from '@letterlock/client';
import { KeptBinding, keptBinding, type KeptPod } from '@letterlock/client/testing/kept-binding';
import { agentImageDigest } from '@letterlock/core/testing';
import { writeKeyFile } from '../files/key-file.ts';
import { installedDigests } from '../keeping/choose-witness.ts';
import { FakeApiServer } from '@letterlock/keeper/testing';
import { fakeKubectl, soundCluster } from '../testing/fake-cluster.ts';
import { makeHome, runCli, startCli, words, type Home } from '../testing/run-cli.ts';

jest.setTimeout(120_000);

const keeper = createIdentity();
const { namespace, binding: name } = keptBinding;
const image = `--agent-image ${agentImageDigest}`;
let world: KeptBinding;
let home: Home;
let environment: Record<string, string>;

beforeAll(async () => {
  world = await KeptBinding.start([keeper]);
  await world.write('db', 1, 'first');
});
afterAll(() => world[Symbol.asyncDispose]());
beforeEach(() => {
  home = makeHome();
  writeKeyFile(home.path('keeper.key'), keeper, false);
  environment = {
    PATH: [home.path('bin'), process.env['PATH']].join(delimiter),
    LETTERLOCK_ADDRESS: world.server.origin.replace('127.0.0.1', 'localhost'),
    LETTERLOCK_TRUST: world.server.fingerprint!,
    LETTERLOCK_KEY: 'keeper.key',
  };
});
afterEach(() => home[Symbol.dispose]());

/** The cluster as kubectl shows it: the binding, and the pod with the agent that the service injects. */
function showCluster(pod: KeptPod): void {
  const cluster = new FakeApiServer();
  const writers = { identities: [world.writer, keeper].map(({ id }) => ({ thumbprint: id, secrets: ['*'] })) };
  const keepers = [{ name: 'keeper', thumbprint: keeper.id }];
  const bindingSpec = { keyHeldBy: 'Pod', keepers, workload: { serviceAccountNames: ['orders'] }, writers };
  cluster.putBinding({ metadata: { namespace, name }, spec: bindingSpec } as never);
  cluster.admitPod({ name: pod.name, uid: pod.uid, key: pod.identity.id, understandsPlans: false });
  cluster.putInstallation(agentImageDigest);
  cluster.writeKubectl(home.path('bin'));
}

/** Reads the lines of a program, one after the other. */
function linesOf(child: ChildProcess): () => Promise<unknown> {
  const lines = createInterface(child.stdout!)[Symbol.asyncIterator]();
  return async () => JSON.parse((await lines.next()).value as string) as unknown;
}

describe('letterlock keep', () => {
  test('passes keys on until it is told to end, a line for each pod', async () => {
    using pod = await world.addPod('orders-1');
    showCluster(pod);
    const child = startCli(words(`keep --binding ${namespace}/${name} -o json`), { home, environment });
    const next = linesOf(child);
    expect(await next()).toMatchObject({ binding: 'shop/orders-db', event: 'keeping' });
    expect(await next()).toMatchObject({
      binding: 'shop/orders-db',
      event: 'passed',
      pod: 'orders-1',
      key: pod.identity.id,
      secrets: [{ name: 'db', ver: 1 }],
    });
    expect(await pod.read('db')).toBe('first');
    child.kill('SIGTERM');
    expect(await once(child, 'exit')).toEqual([0, null]);
  });

  test('is what a writer does who waits for pods', async () => {
    const { fake } = world;
    const binding = fake.bindings.bindingOf(namespace, name)!;
    const identities = [{ thumbprint: keeper.id, secrets: ['*'] }];
    fake.bindings.put({ ...binding, writers: { serviceAccounts: [], identities } });
    using pod = await world.addPod('orders-2');
    showCluster(pod);
    const line = `secret write db --binding shop/orders-db --generate password:32 --to ${keeper.id} --wait-for-pods -o json`;
    const child = startCli(words(line), { home, environment });
    const next = linesOf(child);
    expect(await next()).toMatchObject({ ver: 2, recipients: [keeper.id] });
    expect(await next()).toMatchObject({ event: 'keeping' });
    expect(await next()).toMatchObject({ event: 'passed', pod: 'orders-2', secrets: [{ name: 'db', ver: 2 }] });
    expect(await pod.read('db', 2)).toHaveLength(32);
    child.kill('SIGINT');
    expect(await once(child, 'exit')).toEqual([0, null]);
  });

  test('says what it waits for, and goes on', async () => {
    const child = startCli(words(`keep --binding shop/other ${image}`), { home, environment });
    const [line] = (await once(createInterface(child.stdout!), 'line')) as [string];
    expect(line).toMatch(/ {2}shop\/other {2}waits: /);
    child.kill('SIGINT');
    expect(await once(child, 'exit')).toEqual([0, null]);
  });

  test.each([
    { line: 'keep', message: 'no binding is given' },
    { line: `keep --binding orders-db ${image}`, message: 'need NAMESPACE/NAME' },
    { line: 'keep --binding shop/orders-db --agent-image latest', message: 'need the digest of an image' },
  ])('refuses $line', async ({ line, message }) => {
    const { status, stderr } = await runCli(words(line), { home, environment });
    expect({ status, stderr }).toEqual({ status: 2, stderr: expect.stringContaining(message) });
  });
});

describe('installedDigests()', () => {
  const clusterWith = (configuration: string) => {
    const cluster = soundCluster(0);
    const configmap = [{ metadata: { name: 'letterlock-server' }, data: { 'letterlock.yaml': configuration } }];
    return fakeKubectl({ ...cluster, objects: { ...cluster.objects, configmap } });
  };

  test('gives what the installed chart lists', async () => {
    const configuration = `kubernetes:\n  agent:\n    digests:\n      - ${agentImageDigest}\n`;
    expect(await installedDigests(clusterWith(configuration))).toEqual([agentImageDigest]);
  });

  test('believes no image where the chart lists none', async () => {
    await expect(installedDigests(clusterWith('kubernetes: {}\n'))).rejects.toMatchObject({
      exit: 'usage',
      next: expect.stringContaining('--agent-image'),
    });
  });
});
