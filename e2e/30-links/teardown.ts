/** Removes everything that this story created. @module */
import { serviceNamespace } from '../04-durable/installation.ts';
import { uninstallService } from '../run/installation.ts';
import type { World } from '../run/world.ts';

/** The namespace that `web.from` admits. It stands in for that of an ingress controller. */
export const edge = 'links-edge';
export const outside = 'links-outside';

export function teardown(world: World): void {
  uninstallService(world, serviceNamespace, edge, outside);
}
