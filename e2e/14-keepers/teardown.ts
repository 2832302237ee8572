/** Removes what this story made. @module */
import { deleteNamespaces } from '../run/installation.ts';
import type { World } from '../run/world.ts';
import { removeChanger } from './changed-pod.ts';
import { keepers, shop } from './tenant.ts';

export { removeSharedInstallation as sharedTeardown } from '../run/shared-installation.ts';

export function teardown(world: World): void {
  removeChanger(world);
  deleteNamespaces(world, shop, ...keepers);
}
