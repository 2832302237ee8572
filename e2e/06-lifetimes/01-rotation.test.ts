/**
 * Runs the service with two-minute certificates. Pods must go on reading and writing while the CA rotates, and a
 * crashed agent must recover.
 * @module
 */
import { runAsAdmin, startAdminPod } from '../run/admin-pod.ts';
import { helmApply, namespaceObject, prepareValues, waitForWebhookTrust } from '../run/installation.ts';
import { ownClusterStep } from '../run/own-cluster-step.ts';
import type { Step } from '../run/story.ts';
import { account, bindingObject, readerWorkload, listRunningPods, writerPod } from '../run/workloads.ts';
import {
  admin,
  countAlarms,
  readTrustBundle,
  ca,
  ci,
  crashAgent,
  readAgentMetric,
  leafSeconds,
  readerCounts,
  service,
  shop,
  writeUntilBundle,
  writeAndRead,
} from './lifetimes.ts';

export const steps: readonly Step[] = [
  {
    title: 'the server, agent and application images are built and imported',
    seconds: 240,
    async run(world) {
      for (const name of ['server', 'agent', 'app'] as const) world.note(await world.image(name));
    },
  },
  {
    title: 'Helm installs the chart with agent certificates that last two minutes',
    seconds: 240,
    async run(world) {
      helmApply(world, 'install', service, { ...(await prepareValues(world, service)), ca });
      await waitForWebhookTrust(world);
    },
  },
  {
    title: 'a secret from the writer reaches every reader',
    async run(world) {
      const image = await world.image('app');
      world.apply([shop, ci].map((name) => namespaceObject(name)));
      world.apply([
        account(shop, 'orders'),
        account(ci, 'deployer'),
        bindingObject(shop, { namespace: ci, name: 'deployer' }),
      ]);
      world.apply([
        writerPod(image, ci, 'writer', 'deployer'),
        ...Object.entries(readerCounts).map(([name, replicas]) => readerWorkload(image, shop, { name, replicas })),
      ]);
      world.kubectl(`-n ${ci} wait --for=condition=Ready pod/writer --timeout=60s`);
      await writeAndRead(world, 'first');
    },
  },
  {
    title: "the certificates of the readers' agents expire within two minutes",
    run(world) {
      for (const pod of listRunningPods(world, shop)) {
        const left = readAgentMetric(world, shop, pod, 'certificate_end_seconds') - Math.floor(Date.now() / 1000);
        if (left < 1 || left > leafSeconds) throw new Error(`The certificate of ${pod} expires in ${left} s`);
      }
    },
  },
  ownClusterStep({
    title: 'a killed agent restarts, enrols a new key and receives updates',
    async run(world) {
      await crashAgent(world);
      await writeAndRead(world, 'after-a-crash');
      const [pod] = listRunningPods(world, shop, 'crashing');
      const failures = readAgentMetric(world, shop, pod!, 'failures_total');
      // The service refuses the agent until the kubelet reports the restart. Long delays are tested in
      // packages/agent/src/integration/lock-out.test.ts.
      world.note(`enrolled after ${failures} refusals`);
    },
  }),
  {
    title: 'an admin checks their share while the service is unsealed',
    async run(world) {
      await startAdminPod(world, admin, ['anna']);
      const log = world.kubectl(`-n ${service} logs letterlock-server-0`);
      const fingerprint = /"fingerprint":"([A-Za-z0-9_-]{43})"/.exec(log)?.[1];
      if (fingerprint === undefined) throw new Error("The server's log contains no fingerprint");
      runAsAdmin(world, admin, 'anna', `share check --trust ${fingerprint}`);
    },
  },
  {
    title: 'the next CA is published before it signs, and reads and writes succeed throughout the rotation',
    async run(world) {
      await writeUntilBundle(world, 2, 100);
      if (readTrustBundle(world).caCount !== 2)
        throw new Error('The next CA was not published before it started signing');
      await writeUntilBundle(world, 3, 60);
      if (readTrustBundle(world).caCount !== 2)
        throw new Error('The old CA was removed while its certificates were still valid');
      await writeAndRead(world, 'after-the-first-rotation');
    },
  },
  {
    title: 'the crash and the CA rotation raise no enrolment alarm',
    async run(world) {
      const count = await countAlarms(world);
      if (count !== 0) throw new Error(`Expected no enrolment alarms, found ${count}`);
    },
  },
];
