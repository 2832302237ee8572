/** Installs the chart, and starts the pods of a tenant whose secret has two versions. @module */
import { installSteps } from '../run/install-steps.ts';
import { namespaceObject, prepareValues } from '../run/installation.ts';
import { withClient } from '../run/sdk-client.ts';
import type { Step } from '../run/story.ts';
import { account } from '../run/workloads.ts';
import {
  buildBinding,
  buildKeptDeployment,
  buildPod,
  evidenceOf,
  holder,
  keeper,
  secretOf,
  service,
  shop,
  valuesOf,
  waitForValues,
} from './tenant.ts';

export const steps: readonly Step[] = [
  ...installSteps(service, prepareValues),
  {
    title: 'a pod receives the second version of a secret',
    async run(world) {
      for (const name of ['person', 'editor', 'dba', keeper]) world.letterlock(`key generate --out ${name}.key`);
      world.apply([namespaceObject(shop)]);
      world.apply([
        account(shop, 'orders'),
        account(shop, 'intruder'),
        buildBinding(world, 'main', ['orders']),
        buildBinding(world, 'copy', ['orders', 'intruder']),
        buildBinding(world, 'kept', ['orders'], { spec: { keyHeldBy: 'Pod', keepers: [holder(world, keeper)] } }),
      ]);
      world.kubectl(`-n ${shop} wait --for=condition=Ready lsb --all --timeout=50s`);
      const image = await world.image('app');
      world.apply([
        ...['main', 'copy'].map((binding) => buildPod(image, 'orders', binding)),
        buildKeptDeployment(image),
        ...['main', 'copy'].map((binding) => buildPod(image, 'intruder', binding)),
      ]);
      await withClient(world, { service, key: 'person' }, async (client) => {
        await client.register(evidenceOf('main'));
        for (const [index, password] of ['first', 'second'].entries()) {
          const values = valuesOf({ username: 'orders', password });
          await client.writeBindingSecret({ ...secretOf('main'), ver: index + 1, values });
        }
      });
      await waitForValues(world, 'orders.main', 'orders:second');
    },
  },
];
