/** Sets up a binding whose key is held by its pods, and the keeper that passes the key to them. @module */
import { asPerson, readKeyId, scaleKeeper, startKeeper, type KeeperTarget } from '../run/keepers.ts';
import { account, bindingObject, readPassword, podSpec } from '../run/workloads.ts';
import type { World } from '../run/world.ts';
import { serviceNamespace } from './installation.ts';
import { ci, shop } from './workloads.ts';

export const keeper = 'letterlock-durable-keeper';
const name = 'orders-own';
const keeping: KeeperTarget = { service: serviceNamespace, binding: `${shop}/${name}` };

/**
 * Creates the binding, starts its keeper, and writes the password as a person outside the cluster.
 * @param flags - Additional flags for `letterlock keeper manifest`.
 */
export async function setUpKeeper(world: World, password: string, flags: readonly string[] = []): Promise<void> {
  for (const each of ['person', keeper]) world.letterlock(`key generate --out ${each}.key`);
  const binding = bindingObject(
    shop,
    { namespace: ci, name: 'deployer' },
    {
      workload: { serviceAccountNames: ['own'] },
      keyHeldBy: 'Pod',
      keepers: [{ name: 'keeper', thumbprint: readKeyId(world, keeper) }],
      writers: { identities: [{ name: 'person', thumbprint: readKeyId(world, 'person'), secrets: ['*'] }] },
    },
  );
  world.apply([account(shop, 'own'), { ...binding, metadata: { name, namespace: shop } }]);
  world.kubectl(`-n ${shop} wait --for=condition=Ready secretbinding/${name} --timeout=40s`);
  // This binding's pods are bare pods, so the keeper has no template to compare them with.
  await startKeeper(world, keeper, keeping, ['--without-template', ...flags]);
  scaleKeeper(world, keeper, 1);
  const words = `secret write db --binding ${keeping.binding} --from-env-file -`;
  await asPerson(world, serviceNamespace, words, `username=orders\npassword=${password}\n`);
}

/** Creates a pod, and waits until it has decrypted the password with the key from the keeper. */
export async function checkNewPodGetsKey(world: World, pod: string, password: string): Promise<void> {
  const metadata = { name: pod, namespace: shop, annotations: { 'letterlock.dev/inject': 'true' } };
  world.apply([{ apiVersion: 'v1', kind: 'Pod', metadata, spec: podSpec(await world.image('app'), 'own') }]);
  await world.eventually(`${pod} did not get the password`, () => readPassword(world, shop, pod) === password, 90);
}
