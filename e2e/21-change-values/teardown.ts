/** Removes everything that this story created. @module */
import { uninstallService } from '../run/installation.ts';
import type { World } from '../run/world.ts';
import { keepers, service, shop } from './team.ts';

export function teardown(world: World): void {
  uninstallService(world, service, shop, keepers);
}
