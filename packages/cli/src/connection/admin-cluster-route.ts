/**
 * Reaches every server pod through kubectl, and finds this machine's pins for the service behind them.
 *
 * The services of different clusters share the same addresses, so `known-clusters.json` maps the installation to a
 * fingerprint, and the pins are stored under that fingerprint.
 * @module
 */
import type { ServerInspection } from '@letterlock/client';
import { CommandError } from '../errors/exit-status.ts';
import { findService, readFingerprint, type ClusterService } from '../kubernetes/find-service.ts';
import type { ClusterChoice, Kubectl } from '../kubernetes/kubectl.ts';
import type { Context } from '../program/context.ts';
import { readKnownCluster } from '../state/known-clusters.ts';
import { hasFingerprint, kubectlKeyPrefix } from '../state/known-servers.ts';
import { storeOrWarn } from '../state/own-folder.ts';
import { checkContinuity, verifyFingerprint, type ClusterAccess } from './cluster-route.ts';
import { followRotation } from './follow-rotation.ts';
import { openPodTunnels, type PodTunnels } from './pod-tunnels.ts';
import { buildService, type Service } from './service.ts';

export interface AdminRouteOptions extends ClusterChoice {
  /** Whether the admin confirmed with --restored that the store was restored from a backup. */
  readonly isRestored?: boolean;
  /** Whether a remembered address has priority over kubectl even under `kubectl letterlock`. */
  readonly prefersAddress?: boolean;
}

/** The cluster that a route leads through, and its server pods. */
export interface ReachedCluster extends Pick<PodTunnels, 'pods' | 'unreached'> {
  readonly choice: ClusterChoice;
  readonly kubectl: Kubectl;
  readonly installation: ClusterService;
}

/** A way to reach every replica. Disposing it stops any port-forwards. */
export interface AdminRoute extends Disposable {
  readonly service: Service;
  /** Set if the route leads through kubectl. */
  readonly through?: ReachedCluster;
  /**
   * Returns the fingerprint to trust.
   * @throws CommandError if this machine trusts no fingerprint for the service, or a different one.
   */
  resolveFingerprint(): Promise<string>;
}

/**
 * Forwards a port to every server pod in a cluster.
 * @throws CommandError if the service cannot be found, or if no pod can be reached.
 */
export async function openAdminClusterRoute(
  context: Context,
  access: ClusterAccess,
  { kubeconfig, context: name, isRestored = false }: AdminRouteOptions,
): Promise<AdminRoute> {
  const { kubectl, forward } = access;
  const installation = await findService(kubectl);
  const tunnels = await openPodTunnels({ service: installation, forward, signal: context.signal });
  const { pods, unreached } = tunnels;
  const [{ inspection }] = pods;
  return {
    service: {
      ...buildService({ origin: inspection.address, addresses: pods.map(({ dial }) => dial) }),
      podNames: new Map(pods.map((pod) => [pod.dial, pod.name])),
    },
    through: { choice: { kubeconfig, context: name }, kubectl, installation, pods, unreached },
    async resolveFingerprint() {
      const fingerprint = await chooseFingerprint(context, access, { installation, inspection, isRestored });
      if (inspection.fingerprint === fingerprint) createEntry(context, inspection, fingerprint);
      return fingerprint;
    },
    [Symbol.dispose]: () => tunnels[Symbol.dispose](),
  };
}

/** Pins the service of an installation, whose fingerprint the caller has verified. */
export function pinInstallation(
  context: Context,
  installation: ClusterService,
  inspection: ServerInspection,
  fingerprint: string,
): void {
  readKnownCluster(context, installation).record(fingerprint);
  createEntry(context, inspection, fingerprint);
}

async function chooseFingerprint(
  context: Context,
  access: ClusterAccess,
  found: { readonly installation: ClusterService; readonly inspection: ServerInspection; readonly isRestored: boolean },
): Promise<string> {
  const { installation, inspection, isRestored } = found;
  const { fingerprint: reported, isSigned, state } = inspection;
  if (reported === undefined) {
    throw new CommandError(
      'sealed',
      `Cannot use the service in kubectl's cluster: it is ${state}`,
      'initialise it with "kubectl letterlock init", or restore a backup',
    );
  }
  const { trust } = await context.settings();
  const known = readKnownCluster(context, installation);
  const pinned = trust ?? known.fingerprint;
  if (pinned !== undefined && followRotation(context, pinned, inspection, isRestored) === reported) {
    if (isSigned || isRestored || trust !== undefined) known.record(reported);
    return reported;
  }
  if (isSigned) {
    await verifyFingerprint(
      context,
      access,
      installation,
      inspection,
      await readFingerprint(access.kubectl, installation),
    );
    await checkContinuity(context, installation, inspection, reported);
    return reported;
  }
  // A sealed server proves nothing, and any cluster could report the fingerprint of a service whose share this machine
  // holds. The reported fingerprint is safe to use only if the pinned cluster will attest the server before it gets a
  // share.
  const isAttested = context.knownServers.installation(reported).cluster !== undefined;
  if (isAttested && trust === undefined && (pinned === undefined || isRestored))
    return followRotation(context, reported, inspection, isRestored);
  if (pinned === undefined) {
    throw new CommandError(
      'sealed',
      `Cannot verify the service in kubectl's cluster: no fingerprint is pinned for it, and a service that is ${state} cannot prove its identity`,
      'ask another admin for its fingerprint, and give it with --trust',
    );
  }
  throw new CommandError(
    'integrity',
    `Cannot trust the service in kubectl's cluster: its fingerprint is ${reported}, not ${pinned}`,
    'choose another cluster with --context; if another admin confirms the new fingerprint, give it with --trust',
  );
}

/** Creates the entry of `known-servers.json` that holds the pins of a service that is reached through kubectl. */
function createEntry(context: Context, inspection: ServerInspection, fingerprint: string): void {
  const { knownServers, output } = context;
  const own = Object.entries(knownServers.all()).filter(([, server]) => hasFingerprint(server, fingerprint));
  if (own.some(([key]) => key.startsWith(kubectlKeyPrefix))) return;
  const { instance = '', trustDomain } = inspection;
  // Copy the pins of an address, so that they survive when that address is pinned to another cluster's service.
  const { remembered: _, certificates: __, ...pins } = own[0]?.[1] ?? {};
  storeOrWarn(
    (text) => output.warn(text),
    'The fingerprint is accepted for this command only',
    () =>
      knownServers.put(`${kubectlKeyPrefix}${fingerprint}`, {
        fingerprint,
        instance,
        trustDomain,
        ...pins,
        pinnedAt: context.now(),
      }),
  );
}
