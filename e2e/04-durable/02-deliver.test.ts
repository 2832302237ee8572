/** Checks that a durable installation accepts writes and delivers secrets to pods, as a transient one does. @module */
import { waitForDoctor } from '../run/doctor.ts';
import { networkPolicyStep } from '../run/own-cluster-step.ts';
import type { Step } from '../run/story.ts';
import { serviceNamespace, members, servers } from './installation.ts';
import { checkNewPodGetsKey, setUpKeeper } from './keeper.ts';
import { ci, waitForReaders, objects, shop, writePassword } from './workloads.ts';

export const steps: readonly Step[] = [
  {
    title: 'a binding becomes Ready, and a writer pod starts',
    async run(world) {
      world.apply(objects(await world.image('app')));
      world.kubectl(`-n ${shop} wait --for=condition=Ready secretbinding/orders-db --timeout=40s`);
      world.kubectl(`-n ${ci} wait --for=condition=Ready pod/writer --timeout=60s`, { seconds: 70 });
    },
  },
  {
    title: 'a secret written with both factors reaches every reader',
    async run(world) {
      await writePassword(world, 'first');
      await waitForReaders(world, 'first');
    },
  },
  networkPolicyStep({
    title: "the chart's NetworkPolicies let a pod reach the servers and the metrics ports, but not etcd",
    run(world) {
      const ports = [
        { pod: servers[0], open: [8443, 9443, 9090], closed: [] },
        { pod: members[0], open: [2381], closed: [2379, 2380] },
      ];
      for (const { pod, open, closed } of ports) {
        const address = world.kubectl(`-n ${serviceNamespace} get pod ${pod} -o jsonpath={.status.podIP}`);
        const reached = [...open, ...closed].filter(
          (port) => world.tryKubectl(`-n ${ci} exec writer -c app -- nc -w 2 ${address} ${port} -e true`).status === 0,
        );
        if (reached.join() !== open.join())
          throw new Error(`Expected to reach ports ${open.join()} of ${pod}, reached: ${reached.join()}`);
      }
    },
  }),
  networkPolicyStep({
    title:
      "kubectl letterlock doctor reads every replica's warnings although NetworkPolicies block the API server's proxy",
    async run(world) {
      await waitForDoctor(world, ({ stdout }) => stdout.includes('none on the 3 of 3 replicas that responded'));
    },
  }),
  {
    title: 'a keeper passes a pod the key of a secret that the service cannot read',
    seconds: 240,
    async run(world) {
      await setUpKeeper(world, 'own');
      await checkNewPodGetsKey(world, 'own-first', 'own');
    },
  },
];
