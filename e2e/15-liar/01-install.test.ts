/** Installs a lying service, and shows that it can read a secret whose key it holds. @module */
import { createBinding } from '../liar/tenant.ts';
import { installSteps } from '../run/install-steps.ts';
import { namespaceObject } from '../run/installation.ts';
import { readKeyId, scaleKeeper, startKeeper } from '../run/keepers.ts';
import type { Step } from '../run/story.ts';
import { account } from '../run/workloads.ts';
import { createLiarValues, keeper, serviceNamespace, shop, withLiar } from './installation.ts';
import { scenarios, withWriter } from './tenant.ts';

export const steps: readonly Step[] = [
  ...installSteps(serviceNamespace, createLiarValues),
  {
    title: "a keeper starts for a tenant's bindings on the lying service",
    seconds: 240,
    async run(world) {
      for (const name of [keeper, 'person']) world.letterlock(`key generate --out ${name}.key`);
      const ids = { keeperId: readKeyId(world, keeper), writerId: readKeyId(world, 'person') };
      const all = Object.entries({ ...scenarios, changed: 'versions' } as const);
      world.apply([
        namespaceObject(shop),
        account(shop, 'orders'),
        ...all.map(([name, scenario]) => createBinding(shop, name, { ...ids, scenario })),
        createBinding(shop, 'control', { ...ids, scenario: 'versions', keyHeldBy: 'Service' }),
      ]);
      world.kubectl(`-n ${shop} wait --for=condition=Accepted secretbinding --all --timeout=50s`);
      const binding = all.flatMap(([name, scenario]) => (scenario === 'once' ? [] : `${shop}/${name}`)).join(' ');
      await startKeeper(world, keeper, { service: serviceNamespace, binding });
      scaleKeeper(world, keeper, 1);
    },
  },
  {
    title: 'as a control, the lying service obtains a secret whose key it holds',
    run: (world) =>
      withLiar(world, (liar) =>
        withWriter(world, async (write) => {
          const password = await write('control');
          if (!(await liar.listObtainedSecrets()).includes(password))
            throw new Error('The liar did not obtain the control secret');
        }),
      ),
  },
];
