/**
 * Installs the chart in durable mode with its own etcd. The admins initialise the service from their own computers,
 * after which all three replicas serve requests.
 * @module
 */
import { namespaceObject, waitForWebhookTrust } from '../run/installation.ts';
import type { Step } from '../run/story.ts';
import { plainPod } from '../run/workloads.ts';
import {
  admins,
  checkShares,
  demandAsAdmin,
  createDurableValues,
  waitForServers,
  helm,
  initialise,
  namespaceFlag,
  members,
  listPods,
  servers,
} from './installation.ts';
import { ci, shop } from './workloads.ts';

export const steps: readonly Step[] = [
  {
    title: 'the server, agent, application and etcd images are built and imported',
    seconds: 240,
    async run(world) {
      for (const name of ['server', 'agent', 'app', 'etcd'] as const) world.note(await world.image(name));
    },
  },
  {
    title: 'Helm installs the chart in durable mode with three admins and a quorum of two',
    run: async (world) => helm(world, 'install --take-ownership', await createDurableValues(world)),
  },
  {
    title: 'three etcd members form a cluster with certificates generated outside Helm',
    run: (world) => {
      world.kubectl(`${namespaceFlag} rollout status statefulset/letterlock-etcd --timeout=120s`, { seconds: 125 });
      const bound = world.kubectl(`${namespaceFlag} get pvc -o jsonpath={.items[*].status.phase}`);
      if (bound !== members.map(() => 'Bound').join(' '))
        throw new Error(`Expected three bound volume claims, found: ${bound}`);
    },
  },
  {
    title: 'before initialisation, no server is Ready and the webhook refuses pods with the reason "uninitialised"',
    async run(world) {
      await world.eventually(
        'not every server logged that it is uninitialised',
        () =>
          servers.every((pod) => {
            const { stdout } = world.tryKubectl(`${namespaceFlag} logs ${pod}`);
            return stdout.includes('"state":"uninitialised"');
          }),
        90,
      );
      const ready = listPods(world, 'server').filter(({ isReady }) => isReady);
      if (ready.length > 0) throw new Error(`${ready.length} servers are Ready before initialisation`);
      await waitForWebhookTrust(world);
      world.apply([namespaceObject(shop), namespaceObject(ci)]);
      const pod = plainPod(await world.image('app'), shop, 'early', { 'letterlock.dev/inject': 'true' });
      const isRefused = (): boolean => {
        const { status, stderr } = world.tryKubectl('create -f -', { input: JSON.stringify(pod) });
        if (status === 0) throw new Error('The pod was created before initialisation');
        return stderr.includes('uninitialised');
      };
      // No pod is Ready before initialisation, so the Service also routes to servers whose webhook has not started yet.
      await world.eventually('the pod was not refused with the reason "uninitialised"', isRefused, 60);
    },
  },
  {
    title: 'an admin initialises the first replica, verifying it by the boot fingerprint in its log',
    async run(world) {
      world.facts.set('fingerprint', await initialise(world));
    },
  },
  {
    title: 'the first replica unseals the other two, and all three become Ready',
    run: (world) => waitForServers(world),
  },
  {
    title: "every admin checks their share from a computer that knows only the service's fingerprint",
    run: (world) => checkShares(world, world.facts.get('fingerprint')!),
  },
  {
    title: 'every admin pins the cluster, so that it can attest which pod a server process runs in',
    async run(world) {
      const image = await world.imageDigest('server');
      for (const admin of admins) await demandAsAdmin(world, admin, `trust cluster --image ${image}`);
    },
  },
];
