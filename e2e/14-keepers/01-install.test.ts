/** Installs the chart, and a tenant that runs its own keepers. @module */
import { namespaceObject } from '../run/installation.ts';
import { scaleKeeper, startKeeper } from '../run/keepers.ts';
import { sharedInstallSteps } from '../run/shared-installation.ts';
import type { Step } from '../run/story.ts';
import { account } from '../run/workloads.ts';
import { keepers, keeping, buildKeeperBinding, shop } from './tenant.ts';

export const steps: readonly Step[] = [
  ...sharedInstallSteps,
  {
    title: 'the service holds no key for a binding with two keepers, and each keeper starts in its own namespace',
    async run(world) {
      world.apply([namespaceObject(shop)]);
      for (const name of [...keepers, 'person']) world.letterlock(`key generate --out ${name}.key`);
      world.apply([account(shop, 'orders'), buildKeeperBinding(world)]);
      world.kubectl(`-n ${shop} wait --for=condition=Ready secretbinding/orders-db --timeout=40s`);
      const key = world.kubectl(`-n ${shop} get lsb orders-db -o jsonpath={.status.publicKey}`);
      if (key !== '') throw new Error(`The service has a key for the binding: ${key}`);
      for (const name of keepers) await startKeeper(world, name, keeping);
      for (const name of keepers) scaleKeeper(world, name, 1);
    },
  },
];
