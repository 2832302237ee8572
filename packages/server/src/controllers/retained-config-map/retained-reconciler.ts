/**
 * Writes the ConfigMap `letterlock-retained`, which lists the values that are retained from a namespace's deleted
 * bindings. The ConfigMap exists only while the namespace has such values.
 * @module
 */
import type { RetainedValues } from '@letterlock/core';
import { retainedConfigMap, type RetainedList } from '@letterlock/protocol';
import { buildApiPath, ignoreStatus } from '../../kube/api-client.ts';
import { applyObject } from '../../kube/apply.ts';
import { Informer } from '../../kube/informer.ts';
import { getField, withoutManagedFields, type KubernetesObject } from '../../kube/kubernetes-object.ts';
import type { ControllerView, Reconcile } from '../controller-ports.ts';

const { name, entry } = retainedConfigMap;
const managedBy = 'app.kubernetes.io/managed-by';
const retrySeconds = 5;
/** A ConfigMap holds at most 1 MiB. */
const maxListBytes = 900_000;

export interface RetainedPublisher {
  /** Watches the ConfigMaps, so that one that is edited, deleted or left by an earlier leader is corrected. */
  readonly informer: Pick<Informer<never>, 'start' | 'stop'>;
  /** Reconciles the ConfigMap of one namespace. */
  readonly reconcile: Reconcile;
  /** Queues a namespace in which a binding or the namespace itself was created, if it may have retained values. */
  created(namespace: string): void;
  /**
   * Queues the namespaces whose deleted bindings differ from those of the previous sweep.
   * @param deleted - A description of each namespace's deleted bindings, which changes whenever they do.
   */
  swept(deleted: ReadonlyMap<string, string>): void;
  /** Queues every namespace that has the ConfigMap, and makes the next sweep queue those that need one. */
  refresh(): void;
}

export function createRetainedPublisher(view: ControllerView, enqueue: (namespace: string) => void): RetainedPublisher {
  const { options, bindings, namespaces, world } = view;
  const { api, log, nowSeconds } = options;
  const changed = ({ metadata }: KubernetesObject): void => enqueue(metadata.namespace ?? '');
  let lastSwept: ReadonlyMap<string, string> = new Map();
  const informer = new Informer({
    api,
    log,
    nowSeconds,
    resource: 'configmaps',
    path: buildApiPath({ apiVersion: 'v1', resource: 'configmaps' }),
    fieldSelector: `metadata.name=${name}`,
    transform: withoutManagedFields,
    changed,
    gone: changed,
  });
  const findPublished = (namespace: string): KubernetesObject | undefined =>
    informer.objects.get(`${namespace}/${name}`);

  async function reconcile(namespace: string): Promise<number | undefined> {
    const sources = options.unsealed();
    if (sources === undefined || namespaces.get(namespace)?.metadata.deletionTimestamp !== undefined) return undefined;
    // A stale cache cannot prove that a binding is gone.
    if (!world.isCurrent()) return retrySeconds;
    const mayExist = (binding: string): boolean =>
      !world.isCurrent() || bindings.get(`${namespace}/${binding}`) !== undefined;
    const deletions = await view.readDeletions();
    if (deletions === undefined) return retrySeconds;
    const retained = await sources.listRetained(namespace, mayExist, deletions);
    if (!world.isCurrent()) return retrySeconds;
    const published = findPublished(namespace);
    const path = buildApiPath({ apiVersion: 'v1', resource: 'configmaps', namespace, name });
    if (retained.length === 0) {
      // The service takes over a user's ConfigMap of this name only when it has something to list.
      if (published?.metadata.labels?.[managedBy] !== 'letterlock') return undefined;
      await ignoreStatus(api.send({ method: 'DELETE', path }), 404);
      return undefined;
    }
    const text = JSON.stringify(buildRetainedList(retained));
    if (getField(published, 'data', entry) === text && published?.metadata.labels?.[managedBy] === 'letterlock')
      return undefined;
    // An immutable ConfigMap would show a false list for good.
    if (published?.['immutable'] === true) await ignoreStatus(api.send({ method: 'DELETE', path }), 404);
    const metadata = { name, namespace, labels: { [managedBy]: 'letterlock' } };
    const object = { apiVersion: 'v1', kind: 'ConfigMap', metadata, data: { [entry]: text } };
    // The values of a deleted namespace are retained too, but there is nowhere to list them.
    await ignoreStatus(applyObject(api, 'configmaps', object), 404);
    return undefined;
  }

  return {
    informer,
    reconcile,
    created(namespace) {
      if (lastSwept.has(namespace) || findPublished(namespace) !== undefined) enqueue(namespace);
    },
    swept(deleted) {
      for (const namespace of new Set([...deleted.keys(), ...lastSwept.keys()]))
        if (deleted.get(namespace) !== lastSwept.get(namespace)) enqueue(namespace);
      lastSwept = deleted;
    },
    refresh() {
      lastSwept = new Map();
      for (const object of informer.objects.all()) changed(object);
    },
  };
}

/** Builds the published list. If it is too long, the bindings whose values are destroyed last are left out. */
export function buildRetainedList(retained: readonly RetainedValues[]): RetainedList {
  const getTime = ({ destroyAtSeconds }: RetainedValues): number => destroyAtSeconds ?? Number.MAX_SAFE_INTEGER;
  const listed: RetainedList['bindings'][number][] = [];
  let bytes = 0;
  for (const each of retained.toSorted((a, b) => getTime(a) - getTime(b) || a.name.localeCompare(b.name, 'en'))) {
    const { destroyAtSeconds: seconds } = each;
    const binding = {
      name: each.name,
      ...(seconds === undefined ? {} : { destroyAt: new Date(seconds * 1000).toISOString().replace('.000', '') }),
      secrets: each.secrets.map(({ isKeyHeldByService, ...secret }) =>
        isKeyHeldByService ? { ...secret, keyHeldBy: 'Service' as const } : secret,
      ),
    };
    bytes += JSON.stringify(binding).length + 1;
    if (bytes > maxListBytes) return { bindings: listed, omitted: retained.length - listed.length };
    listed.push(binding);
  }
  return { bindings: listed };
}
