/**
 * Reaches the service for the commands of admins, which must work while the servers are sealed and must contact each
 * replica. Without an address, the route leads through kubectl to every server pod.
 * @module
 */
import type { Context } from '../program/context.ts';
import {
  checkFingerprint,
  createConnected,
  readIdentity,
  resolveTrustedFingerprint,
  type Connected,
} from './connect.ts';
import { openAdminClusterRoute, type AdminRoute, type AdminRouteOptions } from './admin-cluster-route.ts';
import { createClusterAccess } from './cluster-route.ts';
import { isAdminRouteThroughKubectl } from './route.ts';
import { readService } from './service.ts';

/**
 * Opens a route to every replica. An address from a flag, a variable or a profile has priority. Without one, the route
 * leads through kubectl if the command runs as `kubectl letterlock` or if no address is remembered.
 * @throws CommandError if there is no route, or if no server pod can be reached.
 */
export async function openAdminRoute(context: Context, options: AdminRouteOptions): Promise<AdminRoute> {
  const { trust } = await context.settings();
  if (trust !== undefined) checkFingerprint(trust);
  if (await isAdminRouteThroughKubectl(context, options, options.prefersAddress)) {
    const opening = openAdminClusterRoute(context, createClusterAccess(options), options);
    return context.progress('Connecting through kubectl', opening);
  }
  const service = await readService(context);
  return {
    service,
    resolveFingerprint: () => resolveTrustedFingerprint(context, service, { isRestored: options.isRestored ?? false }),
    [Symbol.dispose]: () => undefined,
  };
}

/** A client with an admin's key, and the route that it uses. */
export interface ConnectedAdmin extends Connected {
  readonly route: AdminRoute;
}

/**
 * Connects to the service with the chosen key, over the route that `openAdminRoute` chooses.
 * @throws CommandError if there is no key or route, or if the service does not have the trusted fingerprint.
 */
export async function connectAsAdmin(context: Context, options: AdminRouteOptions): Promise<ConnectedAdmin> {
  const identity = await readIdentity(context);
  const route = await openAdminRoute(context, options);
  try {
    return { ...createConnected(context, route, identity, await route.resolveFingerprint()), route };
  } catch (error) {
    route[Symbol.dispose]();
    throw error;
  }
}
