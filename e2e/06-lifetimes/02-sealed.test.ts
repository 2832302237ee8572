/**
 * Seals the service for longer than the certificates last. Running pods retain their files, new pods wait, and
 * everything resumes after unsealing.
 * @module
 */
import { setTimeout as pause } from 'node:timers/promises';
import { runAsAdmin, tryAsAdmin } from '../run/admin-pod.ts';
import { ownClusterStep } from '../run/own-cluster-step.ts';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import { readPassword, readerWorkload, listRunningPods, write } from '../run/workloads.ts';
import {
  admin,
  countAlarms,
  readTrustBundle,
  ci,
  crashAgent,
  readAgentMetric,
  readAgentHealth,
  readerCounts,
  countRestarts,
  sealedSeconds,
  service,
  shop,
  writeUntilBundle,
  writeAndRead,
} from './lifetimes.ts';

const sealedAt = 'lifetimes.sealed-at';
const restartsBefore = 'lifetimes.restarts';
const last = 'before-the-seal';

function demandFiles(world: World): void {
  for (const app of Object.keys(readerCounts))
    for (const pod of listRunningPods(world, shop, app)) {
      const found = readPassword(world, shop, pod);
      if (found !== last) throw new Error(`${pod} has ${found ?? 'no file'}`);
    }
}

export const steps: readonly Step[] = [
  {
    title: 'after an admin seals the service, a write fails with status 503',
    async run(world) {
      await writeAndRead(world, last);
      world.facts.set(restartsBefore, String(countRestarts(world)));
      runAsAdmin(world, admin, 'anna', 'seal');
      world.facts.set(sealedAt, String(Date.now()));
      const { status, stdout, stderr } = write(world, {
        by: { namespace: ci, pod: 'writer' },
        to: shop,
        password: 'while-sealed',
      });
      if (!stdout.endsWith(' 503')) throw new Error(`The write returned ${stdout}${stderr} (exit status ${status})`);
    },
  },
  {
    title: 'while the service is sealed, running pods retain their files and their agents report them as stale',
    async run(world) {
      await world.eventually('not every agent reported stale files', () =>
        listRunningPods(world, shop).every((pod) => readAgentHealth(world, pod).stale === true),
      );
      demandFiles(world);
    },
  },
  ownClusterStep({
    title: 'a pod retains its files if its agent is killed while the service is sealed',
    async run(world) {
      await crashAgent(world);
      demandFiles(world);
    },
  }),
  {
    title: 'while the service is sealed, a new pod is admitted but waits, and its binding and agent report why',
    async run(world) {
      world.apply([readerWorkload(await world.image('app'), shop, { name: 'late', replicas: 1 })]);
      await world.eventually('the binding did not report the reason Sealed', () =>
        world.kubectl(`-n ${shop} get lsb orders-db -o jsonpath={.status.conditions[*].reason}`).includes('Sealed'),
      );
      await world.eventually("the new pod's agent did not log why it is waiting", () => {
        const { stdout } = world.tryKubectl(`-n ${shop} logs -l app=late -c letterlock-agent --tail=50`);
        return /"because":"(?:Sealed|ServerUnreachable)"/.test(stdout);
      });
      const ready = world.kubectl(`-n ${shop} get deployment late -o jsonpath={.status.readyReplicas}`);
      if (ready !== '') throw new Error('The new pod is Ready although the service is sealed');
    },
  },
  {
    title: "after five minutes sealed, the agents' certificates have expired but the pods still have their files",
    seconds: sealedSeconds + 60,
    async run(world) {
      const until = Number(world.facts.get(sealedAt)) + sealedSeconds * 1000;
      await pause(Math.max(0, until - Date.now()));
      for (const pod of listRunningPods(world, shop, 'orders')) {
        const left = readAgentMetric(world, shop, pod, 'certificate_end_seconds') - Math.floor(Date.now() / 1000);
        if (left >= 0) throw new Error(`The certificate of ${pod} is valid for another ${left} s`);
      }
      demandFiles(world);
      world.note(`sealed for ${Math.round((Date.now() - Number(world.facts.get(sealedAt))) / 1000)} s`);
    },
  },
  {
    title: 'an admin unseals the service with letterlock unseal',
    async run(world) {
      const log = world.kubectl(`-n ${service} logs letterlock-server-0`);
      const boot = /"boot":"([A-Za-z0-9_-]{43})"/.exec(log)?.[1];
      if (boot === undefined) throw new Error("The server's log contains no boot fingerprint");
      runAsAdmin(world, admin, 'anna', `unseal --boot ${boot}`);
      await world.eventually('the service did not report that it is unsealed', () =>
        tryAsAdmin(world, admin, 'anna', 'status').stdout.includes('unsealed'),
      );
    },
  },
  {
    title: 'after unsealing, an update reaches the running pods and the waiting one without alarms or restarts',
    async run(world) {
      await world.eventually('no write succeeded', () => {
        const password = 'after-the-seal';
        return write(world, { by: { namespace: ci, pod: 'writer' }, to: shop, password }).stdout.endsWith(' 201');
      });
      await writeAndRead(world, 'next-update', { ...readerCounts, late: 1 });
      const [counted, started] = [
        await countAlarms(world),
        countRestarts(world) - Number(world.facts.get(restartsBefore)),
      ];
      world.note(`${counted} alarms, ${started} restarts`);
      if (counted !== 0 || started !== 0) throw new Error(`${counted} alarms, ${started} restarts`);
    },
  },
  {
    title: 'a third CA is published and starts signing while reads and writes succeed',
    async run(world) {
      const { seq } = readTrustBundle(world);
      world.note(`the trust bundle has sequence number ${seq}`);
      // By bundle 6, the first CA has been removed, and the third has been published and has started signing.
      await writeUntilBundle(world, 6, 120);
      await writeAndRead(world, 'after-the-second-rotation', { ...readerCounts, late: 1 });
    },
  },
  {
    title: 'the second CA rotation raises no enrolment alarm',
    async run(world) {
      const count = await countAlarms(world);
      if (count !== 0) throw new Error(`Expected no enrolment alarms, found ${count}`);
    },
  },
];
