/**
 * Points the webhook's Service at exactly the replicas that can admit pods.
 *
 * That Service ignores readiness, because a sealed replica must admit pods too. Kubernetes would therefore also send
 * reviews to pods that are starting or terminating, so the Service selects pods by a label instead. A pod starts with
 * `-away` at the end of the label's value, which excludes the pod. The replica removes the suffix once its webhook
 * works, and restores the suffix before it stops.
 *
 * During a rollout, a sealed replica leaves admission to the replicas of the other revision. Otherwise, a replica whose
 * image is not approved would inject an agent that the serving replicas refuse.
 *
 * The replicas also remove an unresponsive peer from the Service, and force-delete the peer's pod if its node is gone.
 * Kubernetes needs 40 s to notice a lost node, and never replaces a StatefulSet's pod on such a node by itself.
 * Force-deleting is safe, because all shared state is in the store.
 * @source https://kubernetes.io/docs/tasks/run-application/force-delete-stateful-set-pod/
 * @module
 */
import type { Clock } from '@letterlock/core';
import type { Logger } from 'pino';
import { contentTypes, buildApiPath, ignoreStatus, type ApiClient } from '../kube/api-client.ts';
import { listServerPods, modeLabel, type ServerPod } from '../kube/server-pods.ts';
import { repeat } from '../process/background.ts';

export interface ReplicaMonitorOptions {
  readonly api: ApiClient;
  readonly namespace: string;
  /** The name of this replica's pod, in the form `<StatefulSet>-<number>`. */
  readonly pod: string;
  /** Whether this replica's webhook is listening and has loaded the SecretBindings. */
  readonly canAdmit: () => boolean;
  /** Whether this replica is sealed. */
  readonly isSealed: () => boolean;
  /** Whether this replica's clock is so wrong that the API server would reject its certificate. The default is false. */
  readonly hasWrongClock?: () => boolean;
  /** Checks whether the replica at this IP address responds within a short timeout. */
  readonly responds: (address: string) => Promise<boolean>;
  readonly nowSeconds: () => number;
  readonly log: Logger;
}

export interface ReplicaMonitor {
  /**
   * Checks once whether each replica responds, and updates which replicas are in the webhook's Service.
   * @returns Whether all replicas responded.
   * @throws ApiError if a request to the API server fails.
   */
  readonly check: () => Promise<boolean>;
  /**
   * Returns whether this replica has added itself to the webhook's Service. It also returns true if the replica's
   * pod lacks the label `letterlock.dev/mode`, because the replica joins and leaves the Service by changing that label.
   */
  readonly hasJoined: () => boolean;
  /**
   * Removes this replica from the webhook's Service, by changing its pod's label `letterlock.dev/mode`. Do not call
   * `check` afterwards, because that would add the replica again.
   * @returns False if this replica's pod was not found with that label, so that nothing was changed.
   * @throws ApiError if the label cannot be changed.
   */
  readonly leave: () => Promise<boolean>;
}

interface Replica extends ServerPod {
  /**
   * The value of the pod's `letterlock.dev/mode` label, without the suffix that takes the pod out of the
   * webhook's Service.
   */
  readonly mode: string;
  readonly isAway: boolean;
}

const awaySuffix = '-away';
/** The suffix of a replica that stays out on purpose. Servers of older releases would remove `-away` from it. */
const waitingSuffix = '-waiting';
const suffixes = /(?:-away|-waiting)+$/;
const missesUntilAway = 2;
/**
 * How long a terminating replica's pod may remain after its grace period before it is force-deleted. A working kubelet
 * removes the pod sooner.
 */
const overdueSeconds = 30;

export function createReplicaMonitor(options: ReplicaMonitorOptions): ReplicaMonitor {
  const { api, namespace, pod, log } = options;
  const place = { apiVersion: 'v1', resource: 'pods', namespace };
  let misses: ReadonlyMap<string, number> = new Map();
  let own: Replica | undefined;
  let hasJoined = false;

  async function check(): Promise<boolean> {
    const replicas = await list();
    own = replicas.find(({ name }) => name === pod);
    const members = replicas.filter(({ uid, isAway }) => !isAway && (misses.get(uid) ?? 0) === 0);
    const yieldsTo = (peer: Replica): boolean =>
      (options.isSealed() && takesPrecedence(peer, own!)) || (options.hasWrongClock?.() === true && peer !== own);
    const isYielding = own !== undefined && members.some(yieldsTo);
    if (isYielding) {
      hasJoined = false;
      if (!own!.labels[modeLabel]!.endsWith(waitingSuffix)) await setSuffix(own!, waitingSuffix);
    }
    // A replica adds only itself to the webhook's Service, because it cannot tell whether another replica's webhook
    // works. It checks only the other replica's health listener, which also responds during startup and shutdown.
    if (!isYielding && options.canAdmit() && (own?.isAway !== true || (await setSuffix(own, '')))) hasJoined = true;
    const results = await Promise.all(replicas.map(async (replica) => ({ replica, isUp: await isUp(replica) })));
    misses = new Map(results.map(({ replica: { uid }, isUp: up }) => [uid, up ? 0 : (misses.get(uid) ?? 0) + 1]));
    const present = results.filter((result) => result.isUp).map(({ replica }) => replica);
    // Only one replica removes unresponsive replicas from the webhook's Service: the first, by name, of those that
    // respond. That replica must also reach a majority of the replicas, so a replica that is cut off removes nobody.
    const isInCharge = present.length * 2 > replicas.length && present[0]?.name === pod;
    const lost = isInCharge ? replicas.filter(({ uid }) => misses.get(uid)! >= missesUntilAway) : [];
    for (const replica of lost) await removePeer(replica);
    return present.length === replicas.length;
  }

  async function list(): Promise<readonly Replica[]> {
    return (await listServerPods(api, namespace, pod)).map((replica) => {
      const label = replica.labels[modeLabel]!;
      return { ...replica, isAway: suffixes.test(label), mode: label.replace(suffixes, '') };
    });
  }

  async function isUp({ name, address }: Replica): Promise<boolean> {
    return name === pod || (address !== undefined && (await options.responds(address)));
  }

  async function removePeer(replica: Replica): Promise<void> {
    const { name, uid, isAway, deletionTimestamp } = replica;
    if (!isAway) await setSuffix(replica, awaySuffix);
    if (deletionTimestamp === undefined) return;
    if (options.nowSeconds() - Date.parse(deletionTimestamp) / 1000 < overdueSeconds) return;
    const body = { apiVersion: 'v1', kind: 'DeleteOptions', gracePeriodSeconds: 0, preconditions: { uid } };
    await unlessReplaced(api.send({ method: 'DELETE', path: buildApiPath({ ...place, name }), body }));
    log.warn(
      { pod: name },
      'Force-deleted an unresponsive replica that was stuck terminating, so that its pod can be replaced',
    );
  }

  /**
   * Changes a replica's pod label, to remove the replica from the webhook's Service, or to add it if the suffix is
   * empty. Returns false if the pod is gone.
   */
  async function setSuffix({ name, uid, mode }: Replica, suffix: string): Promise<boolean> {
    const body = { metadata: { uid, labels: { [modeLabel]: `${mode}${suffix}` } } };
    const path = buildApiPath({ ...place, name });
    const patched = await unlessReplaced(api.send({ method: 'PATCH', path, contentType: contentTypes.merge, body }));
    if (patched === undefined) return false;
    log.info({ pod: name, isServing: suffix === '' }, 'Changed which replicas serve the webhook');
    return true;
  }

  return {
    check,
    hasJoined: () => hasJoined,
    // Write the label even if the replica already appears to be out of the Service, because the cached pod list may be
    // stale.
    leave: async () => own !== undefined && (await setSuffix(own, awaySuffix)),
  };
}

/**
 * Returns whether a sealed replica should leave admission to a peer. A ready replica comes first, and then the lower
 * ordinal, because a rollout replaces that pod later. This order is total, so one replica always stays in the Service.
 */
function takesPrecedence(peer: Replica, own: Replica): boolean {
  if (peer.revision === own.revision || peer.deletionTimestamp !== undefined) return false;
  return peer.isReady === own.isReady ? peer.ordinal < own.ordinal : peer.isReady;
}

/** Awaits a request about a pod, and ignores the error if the pod is gone or its name now belongs to a newer pod. */
const unlessReplaced = (request: Promise<unknown>): Promise<unknown> => ignoreStatus(request, 404, 409);

const intervalMilliseconds = 1000;
/**
 * The shorter check interval that applies while a replica does not respond, because admission reviews may still be sent
 * to that replica.
 */
const urgentIntervalMilliseconds = 500;
const responseTimeoutMilliseconds = 1500;

export interface RunningMonitorOptions extends Omit<ReplicaMonitorOptions, 'responds' | 'nowSeconds'> {
  /** The port of every replica's health listener. */
  readonly port: number;
  readonly clock: Clock;
  /**
   * The interval between checks. Defaults to 1 s, which removes an unresponsive replica from the webhook's Service
   * within five seconds.
   */
  readonly everyMilliseconds?: number;
}

export interface RunningMonitor extends Pick<ReplicaMonitor, 'hasJoined'> {
  /**
   * Stops monitoring the replicas, and removes this replica from the webhook's Service by changing its pod's label
   * `letterlock.dev/mode`.
   * @returns False if this replica's pod was not found with that label, so that nothing was changed.
   * @throws ApiError if the label cannot be changed.
   */
  readonly leave: () => Promise<boolean>;
  readonly stop: () => Promise<void>;
}

export function runReplicaMonitor(options: RunningMonitorOptions): RunningMonitor {
  const { everyMilliseconds = intervalMilliseconds, clock, port, log } = options;
  const monitor = createReplicaMonitor({ ...options, nowSeconds: () => clock.nowSeconds(), responds });
  const stop = repeat({
    everyMilliseconds,
    run: async () => ((await monitor.check()) ? undefined : Math.min(everyMilliseconds, urgentIntervalMilliseconds)),
    onError: (error) => log.warn({ error }, 'Could not check the replicas; retrying'),
  });
  return {
    hasJoined: monitor.hasJoined,
    async leave() {
      // Stop the checks first, because a check that is still running could add this replica to the Service again.
      await stop();
      return monitor.leave();
    },
    stop,
  };

  async function responds(address: string): Promise<boolean> {
    const host = address.includes(':') ? `[${address}]` : address;
    try {
      const signal = AbortSignal.timeout(responseTimeoutMilliseconds);
      const response = await fetch(`http://${host}:${port}/livez`, { signal });
      await response.body?.cancel();
      return response.ok;
    } catch {
      return false;
    }
  }
}
