/** Decides whether a command reaches the service at a configured address or through kubectl. @module */
import type { ServerInspection } from '@letterlock/client';
import { CommandError } from '../errors/exit-status.ts';
import { createKubectl, hasKubeconfig, type ClusterChoice } from '../kubernetes/kubectl.ts';
import type { NamespaceChoice } from '../kubernetes/namespace.ts';
import type { Context } from '../program/context.ts';
import { readService, type Service } from './service.ts';

/** A way to reach the service. Disposing it stops any port-forward. */
export interface Route extends Disposable {
  readonly service: Service;
  /** Set if the route leads through kubectl. `state` is the state of the replica that was reached. */
  readonly cluster?: Pick<ServerInspection, 'state'>;
  /** The verified fingerprint, if the route leads through kubectl to an unsealed replica. */
  readonly fingerprint?: string | undefined;
}

/**
 * Opens a route to the service. The first of these that applies is used:
 *
 * 1. An address from a flag, a variable or a profile.
 * 2. kubectl's cluster, if the command runs as `kubectl letterlock` or names a namespace.
 * 3. kubectl's cluster, if the command has --context or --kubeconfig and that cluster lets the user find the service.
 *    If addresses are remembered, the service must have one of their fingerprints.
 * 4. An address that `trust add` remembered.
 * 5. kubectl's cluster, if there is a kubeconfig.
 * @param cluster - The command's cluster options, or undefined if the command has nothing to do with a cluster.
 * @throws CommandError if there is no route, or if the service in the cluster cannot be reached or verified.
 */
export async function openRoute(context: Context, cluster?: NamespaceChoice): Promise<Route> {
  const { addresses, dial } = await context.settings();
  const choice = cluster ?? (context.isKubectlPlugin ? {} : undefined);
  if (choice === undefined || addresses.length > 0 || dial.length > 0) return openAddressRoute(context);
  if (!(await hasCluster(context, choice))) return openAddressRoute(context);
  const isClusterNamed = context.isKubectlPlugin || choice.namespace !== undefined;
  const mayUseRemembered = !isClusterNamed && context.knownServers.remembered().length > 0;
  if (mayUseRemembered && (choice.context ?? choice.kubeconfig) === undefined) return openAddressRoute(context);
  const { createClusterAccess, openClusterRoute } = await import('./cluster-route.ts');
  try {
    const opening = openClusterRoute(context, createClusterAccess(choice));
    const route = await context.progress('Connecting through kubectl', opening);
    return mayUseRemembered ? requireRemembered(context, route) : route;
  } catch (error) {
    // Never fall back after a failed verification, which the user must see.
    const isUnreached = error instanceof CommandError && error.exit !== 'integrity';
    if (mayUseRemembered && isUnreached) return openAddressRoute(context);
    throw error;
  }
}

/**
 * Decides whether a command for admins uses kubectl. For these commands, --context and --kubeconfig alone do not
 * override a remembered address, because they also name the cluster that attests the servers at that address.
 * @param prefersAddress - Whether a remembered address has priority even under `kubectl letterlock`.
 */
export async function isAdminRouteThroughKubectl(
  context: Context,
  choice: ClusterChoice,
  prefersAddress = false,
): Promise<boolean> {
  const { addresses, dial } = await context.settings();
  if (addresses.length > 0 || dial.length > 0) return false;
  const isRemembered = context.knownServers.remembered().length > 0;
  if (isRemembered && (prefersAddress || !context.isKubectlPlugin)) return false;
  return hasCluster(context, choice);
}

/** Closes the route and throws unless it leads to a remembered service, so that --context cannot bypass a pin. */
function requireRemembered({ knownServers }: Context, route: Route): Route {
  const { fingerprint } = route;
  if (fingerprint === undefined || knownServers.remembered().some((each) => each.fingerprint === fingerprint))
    return route;
  route[Symbol.dispose]();
  throw new CommandError(
    'integrity',
    `Cannot trust the service in kubectl's cluster: its fingerprint ${fingerprint} is not that of a remembered address`,
    "to use this cluster's service, run the command through the kubectl plugin; to use a remembered service, give --address",
  );
}

async function openAddressRoute(context: Context): Promise<Route> {
  return { service: await readService(context), [Symbol.dispose]: () => undefined };
}

/** Checks whether kubectl has a cluster to talk to. Without one, it would send its requests to localhost. */
export async function hasCluster({ environment, isKubectlPlugin }: Context, choice: NamespaceChoice): Promise<boolean> {
  // A missing file or context that the user has named must produce kubectl's error, not another service.
  if (hasKubeconfig(choice, environment) || (choice.kubeconfig ?? choice.context) !== undefined) return true;
  if (isKubectlPlugin && environment['KUBERNETES_SERVICE_HOST'] !== undefined) return true;
  // The kubectl of k3s and similar distributions has a kubeconfig of its own.
  const current = await createKubectl(choice)(['config', 'current-context']).catch(() => undefined);
  return current?.isOk === true;
}
