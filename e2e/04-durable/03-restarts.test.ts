/**
 * Stops some or all of the replicas and etcd members. No written secret may be lost, and admins are needed only when no
 * unsealed replica remains.
 * @module
 */
import { problems } from '@letterlock/protocol';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import { demandAsAdmin, waitForServers, namespaceFlag, listPods, servers, type Server } from './installation.ts';
import { checkNewPodGetsKey } from './keeper.ts';
import { waitForReaders, checkNewPodReads, startReading, writePassword } from './workloads.ts';

/** Deletes a server pod, and waits until a peer has unsealed its replacement. */
async function replaceServer(world: World, server: Server, deleteFlags: string): Promise<void> {
  const uid = listPods(world, 'server').find(({ name }) => name === server)?.uid;
  world.kubectl(`${namespaceFlag} delete pod ${server} ${deleteFlags}`.trim());
  const from = Date.now();
  await world.eventually(
    `the replacement of ${server} did not become Ready`,
    () => listPods(world, 'server').some((pod) => pod.name === server && pod.uid !== uid && pod.isReady),
    90,
  );
  world.note(`Ready after ${((Date.now() - from) / 1000).toFixed(1)} s`);
  const log = world.kubectl(`${namespaceFlag} logs ${server}`);
  if (!log.includes('"Unsealed by a peer"')) throw new Error(`${server} was not unsealed by a peer:\n${log}`);
}

/** A read and a write. A server that has lost its store must fail both rather than invent a response. */
const storeCommands = [
  'grant list',
  'grant put --who spiffe://cluster.local/ns/nowhere/sa/nobody --verbs list --path nowhere',
] as const;

export const steps: readonly Step[] = [
  {
    title: 'a deleted server pod is replaced, and a peer unseals the replacement',
    run: (world) => replaceServer(world, servers[1], ''),
  },
  {
    title: 'a force-killed server pod is replaced, and a peer unseals the replacement',
    run: (world) => replaceServer(world, servers[1], '--grace-period=0 --force'),
  },
  {
    title: 'a new pod reads a secret that was written before the server was killed',
    run: (world) => checkNewPodReads(world, 'after-kill', 'first'),
  },
  {
    title: 'during a rolling restart of the servers, no read fails and new pods get their secret',
    seconds: 420,
    async run(world) {
      const before = new Set(listPods(world, 'server').map(({ uid }) => uid));
      const stop = startReading(world);
      world.kubectl(`${namespaceFlag} rollout restart statefulset/letterlock-server`);
      let rounds = 0;
      await world.eventually(
        'the rollout did not finish',
        async () => {
          rounds += 1;
          await checkNewPodReads(world, `during-restart-${rounds}`, 'first');
          const replaced = listPods(world, 'server').filter(({ uid, isReady }) => isReady && !before.has(uid));
          return replaced.length === servers.length;
        },
        240,
      );
      await waitForServers(world);
      const { reads, failures } = await stop();
      world.note(`${reads} reads, ${failures} failed; ${rounds} new pods`);
      if (reads === 0 || failures > 0) throw new Error(`${failures} of ${reads} reads failed`);
    },
  },
  {
    title: 'after the rolling restart, the keeper still gives a new pod the key of an earlier secret',
    run: (world) => checkNewPodGetsKey(world, 'own-after-restart', 'own'),
  },
  {
    title: 'a secret written after the rolling restart reaches every reader',
    async run(world) {
      await writePassword(world, 'second');
      await waitForReaders(world, 'second');
    },
  },
  {
    title: 'when etcd loses its quorum, no server is Ready and each fails reads and writes as unavailable',
    seconds: 300,
    async run(world) {
      for (const words of storeCommands) await demandAsAdmin(world, 'anna', words);
      world.kubectl(`${namespaceFlag} scale statefulset/letterlock-etcd --replicas=1`);
      await world.eventually(
        'the servers were still Ready',
        () => listPods(world, 'server').every(({ isReady }) => !isReady),
        120,
      );
      for (const pod of servers) {
        for (const words of storeCommands) {
          const output = await demandAsAdmin(world, 'anna', words, { pods: [pod], status: 7 });
          // The command exits with the same status if it cannot reach the server, so check the message too.
          if (!output.includes(problems.unavailable.title))
            throw new Error(`${pod} did not report "unavailable" for ${words}: ${output}`);
        }
      }
      // Pods retain the files that were already delivered.
      await waitForReaders(world, 'second');
    },
  },
  {
    title: 'when etcd regains its quorum, the servers recover without an admin',
    seconds: 250,
    async run(world) {
      world.kubectl(`${namespaceFlag} scale statefulset/letterlock-etcd --replicas=3`);
      world.kubectl(`${namespaceFlag} rollout status statefulset/letterlock-etcd --timeout=90s`, { seconds: 100 });
      await waitForServers(world, 120);
      await checkNewPodReads(world, 'after-quorum', 'second');
    },
  },
  {
    title: 'after all replicas are killed, the service stays sealed until two admins submit their shares',
    seconds: 300,
    async run(world) {
      world.kubectl(`${namespaceFlag} delete pod ${servers.join(' ')} --grace-period=0 --force`);
      await world.eventually(
        'not every server logged that it is sealed',
        () =>
          servers.every((pod) => world.tryKubectl(`${namespaceFlag} logs ${pod}`).stdout.includes('"state":"sealed"')),
        120,
      );
      await waitForReaders(world, 'second');
      const first = await demandAsAdmin(world, 'ben', 'unseal', { status: 6 });
      if (!first.includes('1 of 2')) throw new Error(first);
      world.note(first.split('\n')[0] ?? '');
      if (listPods(world, 'server').some(({ isReady }) => isReady))
        throw new Error('A server became Ready after only one share');
      await demandAsAdmin(world, 'carla', 'unseal');
      await waitForServers(world);
    },
  },
  {
    title: 'after unsealing, a new pod reads the earlier secret and running pods receive updates',
    seconds: 240,
    async run(world) {
      await checkNewPodReads(world, 'after-unseal', 'second');
      await writePassword(world, 'third');
      await waitForReaders(world, 'third');
    },
  },
];
