/** Installs the chart, and a Deployment whose binding restarts its pods when the secret changes. @module */
import { installSteps } from '../run/install-steps.ts';
import { namespaceObject, prepareValues } from '../run/installation.ts';
import type { Step } from '../run/story.ts';
import { account, writerPod } from '../run/workloads.ts';
import { application, binding, ci, waitForPassword, serviceNamespace, shop, writePassword } from './applications.ts';

export const steps: readonly Step[] = [
  ...installSteps(serviceNamespace, async (world, namespace) => {
    const values = await prepareValues(world, namespace);
    return {
      ...values,
      // The Secret does not exist. Pods still start, because the image is already on the node.
      agent: { ...values.agent, imagePullSecrets: [{ name: 'agent-pull' }] },
      restarts: { evict: true },
      // The other stories use the default port, so this one checks that injection also works on a different one.
      webhook: { port: 10_260 },
    };
  }),
  {
    title: 'the three pods of a Deployment read the first password when they start',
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
      await waitForPassword(world, 'orders', 'first', 90);
    },
  },
];
