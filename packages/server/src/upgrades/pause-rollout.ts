/**
 * Pauses the servers' rollout while its image is not approved, and resumes it after an approval or a revert
 * (docs/how-to/upgrade.md#if-an-upgrade-is-not-signed). Every unsealed replica does this, because all of them reach the
 * same decision, and a leader election would delay it when a pod is lost.
 * @module
 */
import { parseImageDigest } from '@letterlock/core';
import { kubernetesGroup, releaseAnnotations } from '@letterlock/protocol';
import type { Logger } from 'pino';
import { buildApiPath, contentTypes, ignoreStatus, type ApiClient } from '../kube/api-client.ts';
import { getField, getList, readObject, type KubernetesObject } from '../kube/kubernetes-object.ts';
import { getStatefulSetName, listServerPods, type ServerPod } from '../kube/server-pods.ts';
import { planRollout, type Rollout, type RolloutPod } from './plan-rollout.ts';

/** The annotation of the StatefulSet that names the revision whose rollout the servers have paused. */
const pausedAnnotation = `${kubernetesGroup}/paused-revision`;
/**
 * The label that moves the server pods to the chart's second PodDisruptionBudget while the rollout is paused. The
 * blocked pod uses up the first budget, which would stop every drain.
 */
const pausedLabel = `${kubernetesGroup}/upgrade-paused`;

export interface PauseOptions<Refusal> {
  readonly api: ApiClient;
  readonly namespace: string;
  /** The name of this replica's pod. */
  readonly pod: string;
  /** The name of the server's container. */
  readonly container: string;
  /** Returns why the servers would refuse to unseal a replica with this image digest and signed release, if they would. */
  readonly findRefusal: (image: string, release: string | undefined) => Refusal | undefined;
  readonly log: Pick<Logger, 'info' | 'warn'>;
}

/** A server pod, and whether the servers accept its image. */
export type ExaminedPod<Refusal> = ServerPod &
  ({ readonly state: 'accepted' | 'unknown' } | { readonly state: 'blocked'; image: string; refusal: Refusal });

/**
 * Lists the server pods, and finds those that stay sealed because of their image.
 * @throws ApiError if the request fails.
 */
export async function examinePods<Refusal>(options: PauseOptions<Refusal>): Promise<readonly ExaminedPod<Refusal>[]> {
  const { api, namespace, container, findRefusal } = options;
  return (await listServerPods(api, namespace, options.pod)).map((pod) => {
    if (pod.deletionTimestamp !== undefined) return { ...pod, state: 'unknown' };
    // Admins can unseal any image by hand.
    if (pod.isReady) return { ...pod, state: 'accepted' };
    const image = findImageDigest(pod.object, container);
    if (image === undefined) return { ...pod, state: 'unknown' };
    const refusal = findRefusal(image, pod.object.metadata.annotations?.[releaseAnnotations.server]);
    return refusal === undefined ? { ...pod, state: 'accepted' } : { ...pod, state: 'blocked', image, refusal };
  });
}

/**
 * Brings the StatefulSet's partition and the pods' labels in line with the pods' states, and deletes stale pods.
 * @throws ApiError if a request fails.
 */
export async function reconcileRollout(
  { api, namespace, pod: ownPod, log }: Pick<PauseOptions<unknown>, 'api' | 'namespace' | 'pod' | 'log'>,
  pods: readonly (ServerPod & RolloutPod)[],
): Promise<void> {
  const name = getStatefulSetName(ownPod);
  const path = buildApiPath({ apiVersion: 'apps/v1', resource: 'statefulsets', namespace, name });
  const statefulSet = readObject(await api.send({ method: 'GET', path }));
  const rollout = statefulSet && readRollout(statefulSet);
  if (rollout === undefined) return;
  // A conflict means that the object has changed, and the next poll decides again.
  const send = (method: 'PATCH' | 'DELETE', to: string, body: object): Promise<unknown> =>
    ignoreStatus(
      api.send({ method, path: to, body, ...(method === 'PATCH' ? { contentType: contentTypes.merge } : {}) }),
      404,
      409,
    );
  const { partition, pausedRevision, stale } = planRollout(rollout, pods);
  if (partition !== rollout.partition || pausedRevision !== rollout.pausedRevision) {
    const { resourceVersion } = statefulSet!.metadata;
    const metadata = { resourceVersion, annotations: { [pausedAnnotation]: pausedRevision ?? null } };
    const spec = { updateStrategy: { type: 'RollingUpdate', rollingUpdate: { partition } } };
    if ((await send('PATCH', path, { metadata, spec })) === undefined) return;
    if (pausedRevision === undefined) log.info('Resumed the rollout of the servers');
    else log.warn({ partition }, 'Paused the rollout of the servers, because the new image is not approved');
  }
  const label = pausedRevision === undefined ? undefined : 'true';
  for (const pod of pods) {
    const { uid } = pod;
    const podPath = buildApiPath({ apiVersion: 'v1', resource: 'pods', namespace, name: pod.name });
    if (stale.includes(pod)) {
      await send('DELETE', podPath, { apiVersion: 'v1', kind: 'DeleteOptions', preconditions: { uid } });
      log.warn(
        { pod: pod.name },
        'Deleted a replica whose image is not approved, to recreate it from another revision',
      );
    } else if (pod.labels[pausedLabel] !== label) {
      await send('PATCH', podPath, { metadata: { uid, labels: { [pausedLabel]: label ?? null } } });
    }
  }
}

/** Returns undefined if the StatefulSet has no rolling updates, or its status does not reflect its spec yet. */
function readRollout(statefulSet: KubernetesObject): Rollout | undefined {
  const { metadata, spec, status } = statefulSet;
  const [currentRevision, updateRevision] = [getField(status, 'currentRevision'), getField(status, 'updateRevision')];
  if (getField(spec, 'updateStrategy', 'type') !== 'RollingUpdate') return undefined;
  if (getField(status, 'observedGeneration') !== metadata.generation) return undefined;
  if (typeof currentRevision !== 'string' || typeof updateRevision !== 'string') return undefined;
  const partition = Number(getField(spec, 'updateStrategy', 'rollingUpdate', 'partition') ?? 0);
  return { currentRevision, updateRevision, partition, pausedRevision: metadata.annotations?.[pausedAnnotation] };
}

/** Returns the digest that the kubelet reports, or else the digest in the spec, because the image may never start. */
function findImageDigest(pod: KubernetesObject, container: string): string | undefined {
  const read = (part: string, list: string, field: string): string | undefined => {
    const found = getList(pod, part, list).find((each) => getField(each, 'name') === container);
    return parseImageDigest(String(getField(found, field)));
  };
  return read('status', 'containerStatuses', 'imageID') ?? read('spec', 'containers', 'image');
}
