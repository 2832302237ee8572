/** Lists the pods of the servers' StatefulSet. @module */
import { kubernetesGroup } from '@letterlock/protocol';
import { buildApiPath, type ApiClient } from './api-client.ts';
import { getField, getList, readObject, type KubernetesObject } from './kubernetes-object.ts';

/** The label that every server pod has. The webhook's Service selects pods by its value. */
export const modeLabel = `${kubernetesGroup}/mode`;

export interface ServerPod {
  readonly name: string;
  readonly uid: string;
  /** The number at the end of the pod's name. */
  readonly ordinal: number;
  readonly labels: Readonly<Record<string, string>>;
  /** The name of the StatefulSet's revision from which the pod was created. */
  readonly revision: string | undefined;
  readonly address: string | undefined;
  readonly isReady: boolean;
  readonly deletionTimestamp: string | undefined;
  /** The pod as the API server returned it. */
  readonly object: KubernetesObject;
}

/** Returns the name of the StatefulSet that a pod belongs to. */
export function getStatefulSetName(pod: string): string {
  return pod.replace(/-\d+$/, '');
}

/**
 * Lists the server pods, ordered by their ordinal. The list may be slightly out of date.
 * @param ownPod - The name of this replica's pod.
 * @throws ApiError if the request fails.
 */
export async function listServerPods(api: ApiClient, namespace: string, ownPod: string): Promise<readonly ServerPod[]> {
  const statefulSet = getStatefulSetName(ownPod);
  const path = buildApiPath({ apiVersion: 'v1', resource: 'pods', namespace });
  // Resource version 0 lets the API server respond from its cache.
  const response = await api.send({ method: 'GET', path, query: { resourceVersion: '0', labelSelector: modeLabel } });
  const pods = getList(response, 'items').flatMap((item): ServerPod[] => {
    const object = readObject(item);
    if (object === undefined) return [];
    const { name, uid, labels = {}, deletionTimestamp } = object.metadata;
    if (labels[modeLabel] === undefined || getStatefulSetName(name) !== statefulSet) return [];
    const podIp = getField(object, 'status', 'podIP');
    const address = typeof podIp === 'string' ? podIp : undefined;
    const isReady = getList(object, 'status', 'conditions').some(
      (condition) => getField(condition, 'type') === 'Ready' && getField(condition, 'status') === 'True',
    );
    const ordinal = Number(name.slice(statefulSet.length + 1));
    const revision = labels['controller-revision-hash'];
    return [{ name, uid, ordinal, labels, revision, address, isReady, deletionTimestamp, object }];
  });
  return pods.toSorted((left, right) => left.ordinal - right.ordinal);
}
