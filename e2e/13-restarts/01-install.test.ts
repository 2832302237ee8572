/** The chart, and a Deployment whose binding says that an update restarts it. @module */
import { installSteps } from '../run/install-steps.ts';
import { namespaceObject, valuesOf } from '../run/installation.ts';
import type { Step } from '../run/story.ts';
import { account, writerPod } from '../run/workloads.ts';
import { application, binding, ci, leastReadyUntil, serviceNamespace, shop, writePassword } from './applications.ts';

export const steps: readonly Step[] = [
  ...installSteps(serviceNamespace, async (world, namespace) => {
    const values = await valuesOf(world, namespace);
    return {
      ...values,
      // The Secret does not exist. Pods still start, because the image is already on the node.
      agent: { ...values.agent, imagePullSecrets: [{ name: 'agent-pull' }] },
      restarts: { evict: true },
      // The other stories use the default port, so this one shows that pods are injected on another.
      webhook: { port: 10_260 },
    };
  }),
  {
    title: 'three replicas read the first password when they start',
    seconds: 150,
    async run(world) {
      const image = await world.image('app');
      world.apply([namespaceObject(shop), namespaceObject(ci)]);
      world.apply([
        account(shop, 'orders'),
        account(ci, 'deployer'),
        binding,
        writerPod(image, ci, 'writer', 'deployer'),
      ]);
      world.kubectl(`-n ${shop} wait --for=condition=Ready secretbinding/orders-db --timeout=40s`);
      world.kubectl(`-n ${ci} wait --for=condition=Ready pod/writer --timeout=60s`, { seconds: 70 });
      writePassword(world, 'first');
      world.apply([application(image, 'orders')]);
      await leastReadyUntil(world, 'orders', 'first', 90);
    },
  },
];
