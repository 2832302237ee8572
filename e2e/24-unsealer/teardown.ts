/** Removes everything that this story created. @module */
import { serviceNamespace } from '../04-durable/installation.ts';
import { uninstallService } from '../run/installation.ts';
import type { World } from '../run/world.ts';

export const shop = 'letterlock-unsealer-shop';

export function teardown(world: World): void {
  uninstallService(world, serviceNamespace, shop);
}
