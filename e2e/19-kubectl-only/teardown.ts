/** Removes everything that this story created. @module */
import { deleteNamespaces } from '../run/installation.ts';
import type { World } from '../run/world.ts';

export { removeSharedInstallation as sharedTeardown } from '../run/shared-installation.ts';

export const shop = 'kubectl-only';

export function teardown(world: World): void {
  deleteNamespaces(world, shop);
}
