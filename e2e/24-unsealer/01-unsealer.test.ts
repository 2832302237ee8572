/**
 * An unsealer brings the service back with nobody present, and leaves it sealed after a deliberate seal. It trusts the
 * servers only through a signed release.
 * @module
 */
import { match, strictEqual } from 'node:assert';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { generateSigningKey, signRelease } from '@letterlock/crypto';
import {
  createDurableValues,
  helm,
  listPods,
  namespaceFlag,
  servers,
  waitForServers,
} from '../04-durable/installation.ts';
import { namespaceObject } from '../run/installation.ts';
import { readNextCommand, runAs, startReader, waitForPodPassword, writePassword } from '../run/people.ts';
import type { Step } from '../run/story.ts';
import { account, bindingObject } from '../run/workloads.ts';
import type { World } from '../run/world.ts';
import { copyStore, replaceStore } from './store-copy.ts';
import { shop } from './teardown.ts';

const releaseKey = generateSigningKey();
const deployment = 'deployment/letterlock-unsealer';
const storage = ['etcd', 'kube-apiserver'] as const;
const clients = ['kubelet', 'kube-scheduler', 'kube-controller-manager', 'kube-proxy', 'coredns'] as const;

function authorise(world: World, certificate: string): void {
  const output = runAs(world, 'anna', `quorum add-unsealer ${certificate}`);
  runAs(world, 'ben', readNextCommand(output));
}

async function stopServers(world: World): Promise<void> {
  world.kubectl(`${namespaceFlag} scale statefulset/letterlock-server --replicas=0`);
  await world.eventually('the servers did not stop', () => listPods(world, 'server').length === 0, 90);
}

function startServers(world: World): void {
  world.kubectl(`${namespaceFlag} scale statefulset/letterlock-server --replicas=${servers.length}`);
}

async function stopUnsealer(world: World): Promise<void> {
  world.kubectl(`${namespaceFlag} scale ${deployment} --replicas=0`);
  const list = `${namespaceFlag} get pods -l app.kubernetes.io/component=unsealer -o name`;
  await world.eventually('the unsealer did not stop', () => world.kubectl(list) === '');
}

async function waitForListening(world: World): Promise<void> {
  const isListening = (pod: string): boolean =>
    world.tryKubectl(`${namespaceFlag} logs ${pod}`).stdout.includes('"msg":"Listening"');
  await world.eventually('not every server was listening', () => servers.every(isListening), 180);
}

/** Waits until the last line of the unsealer's log matches. */
async function waitForUnsealer(world: World, pattern: RegExp): Promise<void> {
  const read = (): string => world.tryKubectl(`${namespaceFlag} logs ${deployment} --tail=1`).stdout;
  await world
    .eventually(`the unsealer did not log ${String(pattern)}`, () => pattern.test(read()), 90)
    .catch((error: Error) => Promise.reject(new Error(`${error.message}: ${read()}`)));
}

const readDoctor = (world: World): string => world.tryKubectl('letterlock doctor', { seconds: 120 }).stdout;
const formatSince = (start: number): string => `${((Date.now() - start) / 1000).toFixed(1)} s`;

export const steps: readonly Step[] = [
  {
    title: "the chart's unsealer waits until a quorum authorises it, and then pins its share",
    seconds: 600,
    async run(world) {
      const values = (await createDurableValues(world)) as { readonly etcd: object };
      const [server, agent] = [[await world.imageDigest('server')], [await world.imageDigest('agent')]];
      world.letterlock('unsealer init');
      world.kubectl(`${namespaceFlag} create secret generic letterlock-unsealer --from-file unsealer.key`);
      helm(world, 'install --take-ownership', {
        ...values,
        etcd: { ...values.etcd, replicas: 1 },
        release: { images: signRelease(releaseKey, { n: 1, version: '1.0.0', iat: 1, server, agent }) },
        unsealer: { enabled: true, image: await world.image('server'), releaseKeys: [releaseKey.thumbprint] },
      });
      await world.image('app');
      await waitForListening(world);
      runAs(world, 'anna', 'init --certificates anna.crt ben.crt carla.crt --threshold 2');
      await waitForServers(world);
      for (const admin of ['ben', 'carla']) runAs(world, admin, 'share check');
      await waitForUnsealer(world, /"blocked".*quorum add-unsealer/);
      authorise(world, 'unsealer.crt');
      await waitForUnsealer(world, /"ready"/);
      match(readDoctor(world), /^ok +unsealer: 1 of 1/m);
    },
  },
  {
    title: 'a pod receives a canary, and nobody may run a command in the unsealer',
    seconds: 240,
    async run(world) {
      world.letterlock('key generate --out writer.key');
      const thumbprint = world.letterlock('key show --key writer.key --quiet').trim();
      const writers = { identities: [{ name: 'writer', thumbprint, secrets: ['db'] }] };
      world.apply([
        namespaceObject(shop),
        account(shop, 'orders'),
        bindingObject(shop, { namespace: shop, name: 'none' }, { writers }),
      ]);
      world.kubectl(`-n ${shop} wait --for=condition=Ready secretbinding/orders-db --timeout=90s`, { seconds: 95 });
      writePassword(world, shop, 'canary');
      await startReader(world, shop, 'running', 'canary');
      match(world.tryKubectl(`${namespaceFlag} exec ${deployment} -- /nodejs/bin/node -v`).stderr, /letterlock-exec/);
    },
  },
  {
    title: 'after all servers restart, a new pod gets the canary with no admin, and a running pod gets updates',
    seconds: 420,
    async run(world) {
      await stopServers(world);
      const start = Date.now();
      startServers(world);
      await startReader(world, shop, 'after-restart', 'canary');
      world.note(`a new pod had the canary ${formatSince(start)} after the servers were recreated`);
      world.kubectl(`-n ${shop} delete pod after-restart --wait=false`);
      await waitForServers(world);
      writePassword(world, shop, 'second');
      await waitForPodPassword(world, shop, 'running', 'second');
    },
  },
  {
    title: 'after a cold start of the whole cluster, a new pod gets the secret with no admin',
    seconds: 480,
    skipReason: (world) => (world.isOwnCluster ? undefined : 'it stops the programs of the cluster'),
    async run(world) {
      const ids = world
        .kubectl('get pods -A --field-selector=status.phase=Running -o jsonpath={..containerID}')
        .split(' ');
      for (const program of [...clients, ...storage]) world.stop(program);
      const killed = ids.filter((id) => {
        try {
          world.killContainer(id);
          return true;
        } catch {
          // The pods' statuses also list containers that have already exited.
          return false;
        }
      });
      const start = Date.now();
      // The other programs exit if the API server is not ready when they start, and the harness does not restart them.
      await Promise.all(storage.map((program) => world.start(program)));
      for (const program of clients) await world.start(program);
      await startReader(world, shop, 'after-cold-start', 'second');
      world.note(
        `a new pod had the secret ${formatSince(start)} after the start; ${killed.length} containers were killed`,
      );
      world.kubectl(`-n ${shop} delete pod after-cold-start --wait=false`);
      await waitForServers(world, 180);
      // The log is that of the new container, so it shows that the unsealer itself has restarted and unsealed.
      match(world.kubectl(`${namespaceFlag} logs ${deployment}`), /"event":"unsealed"/);
      const restarts = '{.items[*].status.containerStatuses[*].restartCount}';
      match(
        world.kubectl(`${namespaceFlag} get pods -l app.kubernetes.io/component=unsealer -o jsonpath=${restarts}`),
        /^[1-9]/,
      );
    },
  },
  {
    title: 'a seal while the unsealer is down holds after all servers restart on an earlier copy of the store',
    seconds: 360,
    async run(world) {
      await stopUnsealer(world);
      // This copy is as new as the unsealer's last checkpoint, so only the hold can stop the unsealer.
      const copy = await copyStore(world);
      match(runAs(world, 'anna', 'seal'), /^unsealer +unsealer holds$/m);
      await stopServers(world);
      await replaceStore(world, copy);
      startServers(world);
      world.kubectl(`${namespaceFlag} scale ${deployment} --replicas=1`);
      await waitForListening(world);
      await waitForUnsealer(world, /"holding".*an admin sealed the service\."/);
      await sleep(5000);
      strictEqual(listPods(world, 'server').filter(({ isReady }) => isReady).length, 0);
      match(runAs(world, 'anna', 'unsealer status', { status: 6 }), /^state +holding$/m);
      match(readDoctor(world), /^FAIL +unsealer: letterlock-unsealer is holding/m);
    },
  },
  {
    title: 'the hold is lifted once admins have unsealed',
    seconds: 240,
    async run(world) {
      runAs(world, 'anna', 'unseal --restored', { status: 6 });
      runAs(world, 'ben', 'unseal --restored');
      await waitForUnsealer(world, /"ready"/);
      await waitForServers(world);
    },
  },
  {
    title: 'after a restore of older data, the unsealer waits for the admins, and then unseals by itself again',
    seconds: 700,
    async run(world) {
      world.letterlock('key generate --single --out backup.key');
      world.letterlock('key certificate --key backup.key --name backup --out backup.crt');
      world.kubectl('letterlock backup --to backup.crt --out older.backup', { seconds: 120 });
      writePassword(world, shop, 'lost');
      // A seal and an unseal make sure that the unsealer has seen a newer checkpoint than the backup's.
      runAs(world, 'anna', 'seal');
      await waitForUnsealer(world, /"holding"/);
      runAs(world, 'anna', 'unseal', { status: 6 });
      runAs(world, 'ben', 'unseal');
      await waitForUnsealer(world, /"ready"/);

      world.kubectl('letterlock restore older.backup --key backup.key --yes', { seconds: 300 });
      await waitForListening(world);
      await waitForUnsealer(world, /"holding"/);
      strictEqual(listPods(world, 'server').filter(({ isReady }) => isReady).length, 0);
      runAs(world, 'anna', 'unseal --restored', { status: 6 });
      runAs(world, 'ben', 'unseal --restored');
      await waitForUnsealer(world, /"ready"/);

      await stopServers(world);
      startServers(world);
      await startReader(world, shop, 'after-restore', 'second');
      await waitForServers(world);
    },
  },
  {
    title: 'an unsealer outside the cluster unseals through kubectl, and confirms a seal',
    seconds: 420,
    async run(world) {
      await stopUnsealer(world);
      world.letterlock('unsealer init --name outside');
      authorise(world, 'outside.crt');
      const flags = `--key outside.key --state outside.json --release-key=${releaseKey.thumbprint}`;
      const outside = world.startKubectl(
        `letterlock unsealer run ${flags} ${namespaceFlag.replace('-n', '--service-namespace')}`.split(' '),
      );
      const exited = once(outside, 'close');
      let log = '';
      for (const stream of [outside.stdout, outside.stderr])
        stream.on('data', (chunk: Buffer) => (log += chunk.toString()));
      try {
        await world.eventually('the unsealer was not ready', () => log.includes('ready:'));
        await stopServers(world);
        startServers(world);
        await startReader(world, shop, 'after-outside', 'second');
        await waitForServers(world);
        match(log, /unsealed letterlock-server-/);
        match(runAs(world, 'anna', 'seal'), /^unsealer +outside holds$/m);
      } catch (error) {
        throw new Error(`${(error as Error).message}\n${log}`, { cause: error });
      } finally {
        outside.kill();
        await exited;
      }
    },
  },
];
