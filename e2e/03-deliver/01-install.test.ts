/** Installs the chart with only its required values: the admins' certificates and the images. @module */
import { waitForDoctor } from '../run/doctor.ts';
import { installSteps } from '../run/install-steps.ts';
import { prepareRequiredValues, namespaceObject } from '../run/installation.ts';
import type { Step } from '../run/story.ts';
import { account, bindingObject, ci, serviceNamespace, shop } from './workloads.ts';

export const steps: readonly Step[] = [
  ...installSteps(serviceNamespace, prepareRequiredValues),
  {
    title: 'doctor warns when agent.image.digest is not set',
    async run(world) {
      await waitForDoctor(world, ({ stdout }) => stdout.includes('agent.image.digest is empty'));
    },
  },
  {
    title: 'a new binding becomes Ready with a public key, and its namespace receives the trust bundle',
    async run(world) {
      world.apply([namespaceObject(shop), namespaceObject(ci)]);
      world.apply([account(shop, 'orders'), account(ci, 'deployer'), account(ci, 'stranger'), bindingObject]);
      world.kubectl(`-n ${shop} wait --for=condition=Ready secretbinding/orders-db --timeout=30s`);
      const key = world.kubectl(`-n ${shop} get lsb orders-db -o jsonpath={.status.publicKey.crv}`);
      if (key !== 'P-256') throw new Error(`Expected the curve P-256, got ${key}`);
      await world.eventually(
        'the namespace had no trust bundle',
        () => world.tryKubectl(`-n ${shop} get configmap letterlock-trust`).status === 0,
      );
    },
  },
];
