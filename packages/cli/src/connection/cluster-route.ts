/**
 * Reaches the service through kubectl, and verifies it against the fingerprint that the cluster publishes.
 *
 * The fingerprints that are pinned for addresses decide nothing here, because the services of different clusters share
 * the same addresses. Instead, the file `known-clusters.json` records the fingerprint of each installation.
 * @module
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ServerInspection } from '@letterlock/client';
import { trustConfigMap } from '@letterlock/protocol';
import { CommandError } from '../errors/exit-status.ts';
import { findService, readFingerprint, type ClusterService } from '../kubernetes/find-service.ts';
import { createKubectl, formatClusterChoice, type ClusterChoice, type Kubectl } from '../kubernetes/kubectl.ts';
import { forwardPort } from '../kubernetes/port-forward.ts';
import type { Context } from '../program/context.ts';
import { readKnownCluster } from '../state/known-clusters.ts';
import { followRotation } from './follow-rotation.ts';
import type { Route } from './route.ts';
import { buildService } from './service.ts';
import { openTunnel, type TunnelOptions } from './tunnel.ts';

/** The ways in which the CLI uses kubectl to reach the service. */
export interface ClusterAccess {
  readonly kubectl: Kubectl;
  readonly forward: TunnelOptions['forward'];
  /** The pauses before each further read of a published fingerprint that is not the server's. */
  readonly retryMilliseconds: readonly number[];
}

export function createClusterAccess(cluster: ClusterChoice): ClusterAccess {
  return {
    kubectl: createKubectl(cluster),
    forward: (target, signal) => forwardPort(formatClusterChoice(cluster), target, signal),
    // A server publishes its key only once it leads, which can take as long as the previous leader's Lease lasts.
    retryMilliseconds: [500, 1000, 1500, 2000, 5000, 5000, 5000],
  };
}

/**
 * Forwards a port to the service in a cluster. The route has no fingerprint if no replica is unsealed.
 * @throws CommandError if the service cannot be found or reached, or if its fingerprint is not the expected one.
 */
export async function openClusterRoute(context: Context, access: ClusterAccess): Promise<Route> {
  const service = await findService(access.kubectl);
  const reading = readFingerprint(access.kubectl, service);
  // The read runs while kubectl starts to forward. Its error is thrown below, unless the tunnel fails first.
  reading.catch(() => undefined);
  const tunnel = await openTunnel({ service, forward: access.forward, signal: context.signal });
  try {
    const { inspection } = tunnel;
    const { isSigned, state } = inspection;
    const fingerprint = isSigned
      ? await verifyFingerprint(context, access, service, inspection, await reading)
      : undefined;
    if (fingerprint !== undefined) await checkContinuity(context, service, inspection, fingerprint);
    return {
      service: buildService(tunnel.address),
      cluster: { state },
      fingerprint,
      [Symbol.dispose]: () => tunnel[Symbol.dispose](),
    };
  } catch (error) {
    tunnel[Symbol.dispose]();
    throw error;
  }
}

/**
 * Returns the fingerprint of the service in a cluster without contacting a server: the one that this machine has
 * recorded for the installation, or else the one that the cluster publishes.
 * @throws CommandError if the service cannot be found, or has no known fingerprint.
 */
export async function findClusterFingerprint(context: Context, { kubectl }: ClusterAccess): Promise<string> {
  const service = await findService(kubectl);
  const known = service.isTransient ? undefined : readKnownCluster(context, service).fingerprint;
  if (known !== undefined) return followRotation(context, known, { fingerprint: undefined, isSigned: false });
  const published = await readFingerprint(kubectl, service);
  if (published !== undefined) return published;
  throw new CommandError(
    'unavailable',
    `Cannot find the service's fingerprint: it is not in the ConfigMap ${service.namespace}/${trustConfigMap.name}`,
    'give it with --trust',
  );
}

/** Returns the server's fingerprint once the cluster publishes the same one. */
export async function verifyFingerprint(
  { signal }: Context,
  { kubectl, retryMilliseconds }: ClusterAccess,
  service: ClusterService,
  { fingerprint }: ServerInspection,
  firstRead: string | undefined,
): Promise<string> {
  let published = firstRead;
  const isPinned = service.pinnedFingerprint !== undefined;
  for (const pause of isPinned ? [] : retryMilliseconds) {
    if (published === fingerprint) break;
    await sleep(pause, undefined, { signal });
    published = await readFingerprint(kubectl, service);
  }
  const configMap = `the ConfigMap ${service.namespace}/${trustConfigMap.name}`;
  if (published === undefined)
    throw new CommandError(
      'unavailable',
      `Cannot verify the service: it has not published its key in ${configMap}`,
      'try again later, or ask the operator of Letterlock to check its log',
    );
  if (published === fingerprint) return published;
  throw new CommandError(
    'integrity',
    `Cannot trust the service: its fingerprint is ${fingerprint}, but ${isPinned ? 'the chart value pinnedInstanceKey' : configMap} has ${published}`,
    'if the service has just restarted, try again; otherwise notify the operator of Letterlock',
  );
}

/**
 * Compares a fingerprint with `--trust`, and with the fingerprint that this installation had when it was last used. The
 * records that detect rollbacks are stored for each fingerprint, so a service must not be able to change it unnoticed.
 */
export async function checkContinuity(
  context: Context,
  service: ClusterService,
  inspection: ServerInspection,
  fingerprint: string,
): Promise<void> {
  const { output } = context;
  const { trust } = await context.settings();
  if (trust !== undefined && trust !== fingerprint)
    throw new CommandError(
      'integrity',
      `Cannot trust the service in kubectl's cluster: its fingerprint is ${fingerprint}, not ${trust}`,
      'choose another cluster with --context, or correct --trust or LETTERLOCK_TRUST',
    );
  const warn = (text: string): void => output.warn(text);
  const known = readKnownCluster(context, service);
  const before = known.fingerprint;
  if (followRotation(context, before ?? fingerprint, inspection) === fingerprint && before !== undefined) {
    known.record(fingerprint);
    return;
  }
  const pinned = Object.values(context.knownServers.all()).map((server) => server.fingerprint);
  if (before === undefined && trust === undefined && pinned.length > 0 && !pinned.includes(fingerprint))
    warn(`The service in kubectl's cluster has the fingerprint ${fingerprint}, which is not one that you have pinned.`);
  else if (before !== undefined && service.isTransient)
    warn(
      'The service has restarted since you last used it. It is transient, so it has a new fingerprint and has lost the values that were written before.',
    );
  else if (before !== undefined && trust === undefined && service.pinnedFingerprint === undefined)
    throw new CommandError(
      'integrity',
      `Cannot trust the service in kubectl's cluster: its fingerprint has changed from ${before} to ${fingerprint}`,
      `if its operator confirms that it was initialised again or that its instance key was rotated, repeat this command once with --trust ${fingerprint}`,
    );
  known.record(fingerprint);
}
