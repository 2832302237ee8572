/**
 * Takes one, two and all volumes away from the bundled etcd, replaces its certificates, and checks that a canary secret
 * survives.
 * @module
 */
import { deepStrictEqual, notStrictEqual } from 'node:assert';
import { buildNewClusterPermit, listEtcdPeers } from '@letterlock/protocol';
import {
  checkShares,
  createDurableValues,
  helm,
  initialise,
  listPods,
  members,
  namespaceFlag,
  serviceNamespace,
  waitForServers,
  withValues,
} from '../04-durable/installation.ts';
import { checkNewPodReads, ci, objects, shop, writePassword } from '../04-durable/workloads.ts';
import { waitForDoctor } from '../run/doctor.ts';
import { chart, helmUninstall, namespaceObject, release, waitForWebhookTrust } from '../run/installation.ts';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';

const canary = 'canary-28';
const etcdPods = '-l app.kubernetes.io/component=etcd';

function waitForMembers(world: World, seconds: number): Promise<void> {
  const areReady = (): boolean => listPods(world, 'etcd').filter(({ isReady }) => isReady).length === members.length;
  return world.eventually('not every etcd member was Ready', areReady, seconds);
}

function loseVolumes(world: World, pods: readonly string[]): void {
  world.kubectl(`${namespaceFlag} delete pvc ${pods.map((pod) => `data-${pod}`).join(' ')} --wait=false`);
  world.kubectl(`${namespaceFlag} delete pod ${pods.join(' ')}`);
}

/** Waits until `doctor` exits with this status and prints all of these lines. */
async function waitForFindings(world: World, status: number, ...lines: readonly RegExp[]): Promise<void> {
  const { stdout: output } = await waitForDoctor(
    world,
    (outcome) => outcome.status === status && lines.every((line) => line.test(outcome.stdout)),
  );
  for (const line of output.split('\n').filter((each) => /etcd|pod CA/.test(each))) world.note(line);
}

async function reportRecovery(world: World, from: string, seconds: number): Promise<void> {
  const started = performance.now();
  await waitForMembers(world, seconds);
  world.note(`time to recover from ${from}: ${Math.round((performance.now() - started) / 1000)} s`);
}

export const steps: readonly Step[] = [
  {
    title: 'a new installation forms its etcd cluster, and stores a canary secret',
    seconds: 600,
    async run(world) {
      world.recycleVolumes();
      helm(world, 'install --take-ownership', await createDurableValues(world));
      await waitForMembers(world, 120);
      const isWaiting = (): boolean =>
        world.tryKubectl(`${namespaceFlag} logs letterlock-server-0`).stdout.includes('"state":"uninitialised"');
      await world.eventually('the first server did not start', isWaiting, 90);
      const fingerprint = await initialise(world);
      await waitForServers(world);
      await checkShares(world, fingerprint);
      await waitForWebhookTrust(world);
      world.apply([namespaceObject(shop), namespaceObject(ci), ...objects(await world.image('app')).slice(0, -1)]);
      world.kubectl(`-n ${ci} wait --for=condition=Ready pod/writer --timeout=60s`, { seconds: 70 });
      await writePassword(world, canary);
    },
  },
  {
    title: 'a member that loses its volume rejoins by itself',
    seconds: 240,
    async run(world) {
      loseVolumes(world, [members[2]]);
      await reportRecovery(world, 'one lost volume', 180);
    },
  },
  {
    title: 'doctor finds the members, the quota, the certificates and the CA in order',
    run: (world) =>
      waitForFindings(
        world,
        0,
        /^ok +etcd members: 3 of 3/m,
        /^ok +etcd quota/m,
        /^ok +etcd certificates/m,
        /^ok +pod CA/m,
      ),
  },
  {
    title: "the runbook's commands replace etcd's certificates, and the servers reconnect without a restart",
    seconds: 600,
    async run(world) {
      const readCa = (): string =>
        world.kubectl(`${namespaceFlag} get secret letterlock-etcd-client-tls -o jsonpath={.data.ca\\.crt}`);
      const listServers = (): string[] => listPods(world, 'server').map(({ uid, restarts }) => `${uid} ${restarts}`);
      const [caBefore, serversBefore] = [readCa(), listServers()];
      const secrets = ['member', 'client', 'member-tls', 'client-tls'].map((name) => `letterlock-etcd-${name}`);
      world.kubectl(`${namespaceFlag} delete secret ${secrets.join(' ')}`);
      world.kubectl(`${namespaceFlag} delete job -l app.kubernetes.io/component=etcd-certificates`);
      helm(world, 'upgrade', withValues(world, {}));
      world.kubectl(`${namespaceFlag} delete pod ${etcdPods}`);
      await reportRecovery(world, 'replacing the certificates', 180);
      notStrictEqual(readCa(), caBefore);
      await waitForServers(world, 180);
      await checkNewPodReads(world, 'new-certificates', canary);
      await waitForFindings(world, 0, /^ok +etcd members: 3 of 3/m, /^ok +etcd certificates/m);
      deepStrictEqual(listServers(), serversBefore);
    },
  },
  {
    title: 'when the other two members lose their volumes, they wait, and doctor fails',
    async run(world) {
      loseVolumes(world, members.slice(0, 2));
      await waitForFindings(world, 1, /^FAIL +etcd members: no quorum is possible/m);
    },
  },
  {
    title: "the runbook's commands continue from the member that rejoined, and a new pod reads the canary",
    seconds: 480,
    async run(world) {
      const patch = '{"data":{"forceNewCluster":"true"}}';
      world.kubectl(`${namespaceFlag} patch configmap letterlock-etcd-permit --type merge -p ${patch}`);
      world.kubectl(`${namespaceFlag} delete pod ${etcdPods}`);
      await reportRecovery(world, 'two lost volumes', 300);
      await waitForServers(world);
      await checkNewPodReads(world, 'survivor', canary);
      await waitForFindings(world, 0, /^ok +etcd members: 3 of 3/m);
    },
  },
  {
    title: 'when all volumes are lost, no empty cluster forms, even after an upgrade that replaces every object',
    seconds: 300,
    async run(world) {
      world.recycleVolumes();
      loseVolumes(world, members);
      // The finished Job would not run again otherwise.
      world.kubectl(`${namespaceFlag} delete job -l app.kubernetes.io/component=etcd-certificates`);
      const flags = '--values values.json --force-replace --server-side=false';
      world.helm(`upgrade ${release} ${chart} --namespace ${serviceNamespace} ${flags}`);
      world.kubectl(
        `${namespaceFlag} wait --for=condition=Complete job -l app.kubernetes.io/component=etcd-certificates`,
      );
      world.kubectl(`${namespaceFlag} delete pod ${etcdPods}`);
      await waitForFindings(world, 1, /^FAIL +etcd members: every volume is empty/m);
      const log = world.kubectl(`${namespaceFlag} logs ${members[0]} --tail=1`);
      if (!log.includes('run kubectl letterlock doctor')) throw new Error(`The member did not say what to do: ${log}`);
    },
  },
  {
    title: 'installing again over old claims forms a new cluster only when an operator permits it',
    seconds: 240,
    async run(world) {
      helmUninstall(world, serviceNamespace);
      helm(world, 'install --take-ownership', withValues(world, {}));
      await waitForFindings(world, 1, /^FAIL +etcd members: every volume is empty/m);
      const { state, members: peers } = buildNewClusterPermit(listEtcdPeers(members.length, serviceNamespace), '');
      const patch = JSON.stringify({ data: { state, members: peers } });
      world.kubectl(`${namespaceFlag} patch configmap letterlock-etcd-permit --type merge -p ${patch}`);
      world.kubectl(`${namespaceFlag} delete pod ${etcdPods}`);
      await waitForMembers(world, 120);
    },
  },
];
