/** Removes everything that this story created. @module */
import { serviceNamespace } from '../04-durable/installation.ts';
import { ci, shop } from '../04-durable/workloads.ts';
import { uninstallService } from '../run/installation.ts';
import type { World } from '../run/world.ts';

export function teardown(world: World): void {
  uninstallService(world, serviceNamespace, shop, ci);
}
