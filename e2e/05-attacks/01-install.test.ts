/** Installs the chart, a binding, legitimate pods, and two pods in which the test acts as the agent. @module */
import { namespaceObject } from '../run/installation.ts';
import { sharedInstallSteps } from '../run/shared-installation.ts';
import type { Step } from '../run/story.ts';
import { account, bindingObject, waitForPassword, readerWorkload, writerPod } from '../run/workloads.ts';
import { ci, shop, writes } from './names.ts';
import { buildBlockedPod, waitForAgent } from './blocked-agents.ts';

export const steps: readonly Step[] = [
  ...sharedInstallSteps,
  {
    title: 'a binding becomes Ready, alongside ServiceAccounts that it does not list',
    async run(world) {
      world.apply([namespaceObject(shop), namespaceObject(ci)]);
      const accounts = ['deployer', 'stranger', 'orders'].map((name) => account(ci, name));
      world.apply([account(shop, 'orders'), ...accounts, bindingObject(shop, { namespace: ci, name: 'deployer' })]);
      world.kubectl(`-n ${shop} wait --for=condition=Ready secretbinding/orders-db --timeout=50s`);
    },
  },
  {
    title: 'a writer, a reader and two pods whose agents cannot reach the service are injected',
    seconds: 240,
    async run(world) {
      const image = await world.image('app');
      const pods = [
        writerPod(image, ci, 'writer', 'deployer'),
        buildBlockedPod(image, 'victim'),
        buildBlockedPod(image, 'namesake', 'orders'),
      ];
      world.apply([...pods, readerWorkload(image, shop, { replicas: 1 })]);
      world.kubectl(`-n ${ci} wait --for=condition=Ready pod/writer --timeout=90s`, { seconds: 100 });
      for (const pod of ['victim', 'namesake']) await waitForAgent(world, pod);
    },
  },
  {
    title: 'a secret from the legitimate writer reaches its reader',
    async run(world) {
      writes.begin(world);
      world.kubectl(`-n ${shop} wait --for=condition=Available deployment/orders --timeout=90s`, { seconds: 100 });
      await waitForPassword(world, { namespace: shop, count: 1, password: 'kept' });
    },
  },
];
