/** A tenant whose pods hold the key of their secrets: two keepers pass it on, and a person outside writes. @module */
import { asPerson, idOf, type Keeping } from '../run/keepers.ts';
import { sharedNamespace } from '../run/shared-installation.ts';
import { bindingObject, readers } from '../run/workloads.ts';
import type { World } from '../run/world.ts';

export const serviceNamespace = sharedNamespace;
export const shop = 'letterlock-kept-shop';
/** Also their namespaces. */
export const keepers = ['letterlock-keeper-a', 'letterlock-keeper-b'] as const;
export const keeping: Keeping = { service: serviceNamespace, binding: `${shop}/orders-db` };

/** The binding of the other stories, with keepers in the place of the service. */
export function keptBinding(world: World): object {
  const person = { name: 'person', thumbprint: idOf(world, 'person'), secrets: ['*'] };
  return bindingObject(
    shop,
    { namespace: shop, name: 'nobody' },
    {
      keyHeldBy: 'Pod',
      keepers: keepers.map((name) => ({ name, thumbprint: idOf(world, name) })),
      writers: { identities: [person] },
    },
  );
}

export async function writePassword(world: World, password: string): Promise<void> {
  const words = `secret write db --binding ${keeping.binding} --from-env-file -`;
  await asPerson(world, serviceNamespace, words, `username=orders\npassword=${password}\n`);
}

export const scaleOrders = async (world: World, replicas: number): Promise<void> =>
  world.apply([readers(await world.image('app'), shop, { replicas })]);
