/** Removes everything that this story created. @module */
import { serviceNamespace } from '../04-durable/installation.ts';
import { uninstallService } from '../run/installation.ts';
import type { World } from '../run/world.ts';

export const shop = 'admins-shop';
export const keptShop = 'admins-kept-shop';
export const publishedShop = 'admins-published-shop';
export const keeperNamespace = 'admins-keeper';

export function teardown(world: World): void {
  uninstallService(world, serviceNamespace, shop, keptShop, publishedShop, keeperNamespace);
}
