/**
 * Provides a view of the cached SecretBindings and pods, on which access decisions are based. The view excludes
 * bindings that are terminating or invalid, and gives no access to pods that are terminating or have finished.
 * @module
 */
import {
  isPlacedFor,
  readBinding,
  readObservedPod,
  selectsPod,
  withoutSharing,
  type Binding,
  type BindingMountSpec,
  type BindingsChange,
  type InjectionContext,
  type CachedPod,
  type LiveBinding,
  type PodSelection,
  type WatchedBindings,
} from '@letterlock/core';
import { agentContainerName } from '@letterlock/protocol';
import { getList, getField, type KubernetesObject } from '../kube/kubernetes-object.ts';
import type { ObjectStore } from '../kube/object-store.ts';

type KnownBinding = LiveBinding & BindingMountSpec & Pick<Binding, 'podSelector'>;

export interface BindingView extends WatchedBindings {
  readonly listBindings: (namespace: string) => readonly KnownBinding[];
  readonly listBindingsOf: (namespace: string, serviceAccount: string) => readonly KnownBinding[];
  /** Returns the pods that a binding selects by ServiceAccount and labels, except terminating and finished pods. */
  findPods(binding: Binding): readonly CachedPod[];
  /** Returns the bindings that select a pod, even if the pod has finished. */
  findBindings(pod: CachedPod): readonly LiveBinding[];
  /**
   * Returns the bindings that match a pod but cannot deliver to it until the pod is recreated, because the pod's volume
   * mounts do not fit the binding's files.
   */
  findMissedBindings(pod: CachedPod): readonly LiveBinding[];
  /**
   * Returns the bindings for a pod that the webhook is admitting. It uses the cache even if the cache is stale, so that
   * a failed watch does not block pod creation.
   */
  readonly bindingsFor: InjectionContext['bindingsFor'];
}

export function createBindingView(options: {
  readonly bindings: Pick<ObjectStore<KubernetesObject>, 'get' | 'in' | 'createIndex' | 'onChange'>;
  readonly pods: Pick<ObjectStore<CachedPod>, 'byUid' | 'createIndex' | 'onChange'>;
  readonly isCurrent: () => boolean;
  /** Returns whether all SecretBindings have been listed at least once. */
  readonly isListed: () => boolean;
  /** Whether the view includes `shareEarlierValuesWith`, `recipients` and `allowCopyFrom`. The default is false. */
  readonly isSharingEnabled?: boolean | undefined;
}): BindingView {
  const parsed = new WeakMap<KubernetesObject, ReturnType<typeof readBinding>>();
  const parseCached = (object: KubernetesObject): ReturnType<typeof readBinding> => {
    const cached = parsed.get(object);
    if (cached !== undefined) return cached;
    const declared = readBinding(object);
    const binding = 'fault' in declared || options.isSharingEnabled === true ? declared : withoutSharing(declared);
    parsed.set(object, binding);
    return binding;
  };
  const toLiveBinding = (object: KubernetesObject | undefined): KnownBinding | undefined => {
    if (object === undefined) return undefined;
    const binding = parseCached(object);
    if ('fault' in binding || binding.isTerminating) return undefined;
    return {
      ...binding,
      selectsPod: (uid) => {
        const pod = options.pods.byUid(uid);
        return pod !== undefined && isLive(pod) && isSelectedBy(binding, pod);
      },
    };
  };
  const bindingsIn = (namespace: string): readonly KnownBinding[] =>
    [...options.bindings.in(namespace)].flatMap((object) => toLiveBinding(object) ?? []);
  const listServiceAccounts = (object: KubernetesObject | undefined): readonly string[] =>
    toLiveBinding(object)?.serviceAccountNames ?? [];
  const findByServiceAccount = options.bindings.createIndex((object) =>
    listServiceAccounts(object).map((name) => `${object.metadata.namespace}/${name}`),
  );
  const listBindingsOf = (namespace: string, serviceAccount: string): readonly KnownBinding[] =>
    [...findByServiceAccount(`${namespace}/${serviceAccount}`)].flatMap((object) => toLiveBinding(object) ?? []);
  const listCandidates = (pod: CachedPod): readonly KnownBinding[] =>
    listBindingsOf(pod.metadata.namespace ?? '', getServiceAccount(pod));
  const findPodsByServiceAccount = options.pods.createIndex((pod) => [
    `${pod.metadata.namespace}/${getServiceAccount(pod)}`,
  ]);
  const listeners = new Set<(change: BindingsChange) => void>();
  const notify = (change: BindingsChange): void => {
    for (const listener of listeners) listener(change);
  };
  options.bindings.onChange((before, after) => {
    // The controller rewrites a binding's status whenever one of its pods changes. That must not wake all the others.
    if (before !== undefined && after !== undefined && hasSameSpec(before, after)) return;
    const { namespace = '' } = (after ?? before)!.metadata;
    for (const serviceAccount of new Set([before, after].flatMap(listServiceAccounts)))
      notify({ namespace, serviceAccount });
  });
  options.pods.onChange((before, after) => {
    if (before?.metadata.resourceVersion === after?.metadata.resourceVersion) return;
    notify({ podUid: (after ?? before)!.metadata.uid });
  });
  return {
    listBindingsOf,
    subscribe(listener) {
      listeners.add(listener);
      return { [Symbol.dispose]: () => void listeners.delete(listener) };
    },
    isCurrent: options.isCurrent,
    findBinding: (namespace, name) => toLiveBinding(options.bindings.get(`${namespace}/${name}`)),
    listBindings: bindingsIn,
    keepersTrustedBy: (podUid) => readObservedPod(options.pods.byUid(podUid))?.trustedKeys,
    findBindings: (pod) => listCandidates(pod).filter((binding) => isSelectedBy(binding, pod)),
    findMissedBindings: (pod) => {
      const { namespace = '' } = pod.metadata;
      return listCandidates(pod).filter(
        (binding) => selectsPod(binding, namespace, pod) && !isSelectedBy(binding, pod),
      );
    },
    bindingsFor: (namespace, pod) =>
      options.isListed() ? bindingsIn(namespace).filter((binding) => selectsPod(binding, namespace, pod)) : undefined,
    findPods: (binding) =>
      [...new Set(binding.serviceAccountNames)]
        .flatMap((name) => [...findPodsByServiceAccount(`${binding.namespace}/${name}`)])
        .filter((pod) => isLive(pod) && isSelectedBy(binding, pod)),
  };
}

/** Checks that two versions of a binding differ at most in their statuses and in metadata that no decision reads. */
function hasSameSpec({ metadata: one }: KubernetesObject, { metadata: other }: KubernetesObject): boolean {
  return one.generation === other.generation && one.deletionTimestamp === other.deletionTimestamp;
}

/**
 * Checks that a binding selects a pod, and that the secret files would be visible only to containers that the binding
 * allows.
 */
function isSelectedBy(
  binding: Pick<KnownBinding, keyof BindingMountSpec | keyof PodSelection>,
  pod: CachedPod,
): boolean {
  return selectsPod(binding, pod.metadata.namespace ?? '', pod) && isPlacedFor(pod, binding);
}

function getServiceAccount({ spec }: CachedPod): string {
  const name = getField(spec, 'serviceAccountName');
  return typeof name === 'string' ? name : 'default';
}

/** Checks that a pod is not terminating and has not finished. */
function isLive({ metadata, status }: CachedPod): boolean {
  return metadata.deletionTimestamp === undefined && status.phase !== 'Succeeded' && status.phase !== 'Failed';
}

export function hasAgent({ spec }: CachedPod): boolean {
  return getList(spec, 'initContainers').some((each) => getField(each, 'name') === agentContainerName);
}
