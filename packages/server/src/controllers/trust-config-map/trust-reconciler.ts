/**
 * Writes the ConfigMap `letterlock-trust` (the trust ConfigMap), which the agents in a namespace use to verify the
 * service. The ConfigMap has no owner reference, because an admission policy protects the ConfigMap and would stop the
 * Kubernetes garbage collector from deleting it anyway.
 * @module
 */
import { trustConfigMap } from '@letterlock/protocol';
import { hasStatus } from '../../kube/api-client.ts';
import { applyObject } from '../../kube/apply.ts';
import { injectLabel, type ControllerView, type Reconcile } from '../controller-ports.ts';
import { hasAgent } from '../live-bindings.ts';

const trustEverySeconds = 600;

/**
 * Lists the namespaces that need the ConfigMap `letterlock-trust`: those with a binding, with the label
 * `letterlock.dev/inject: enabled`, or with a pod that has an agent. The service's own namespace needs it too, because
 * the CLI reads the service's fingerprint there. A name may be listed more than once.
 */
export function* listNamespacesNeedingTrust({ options, bindings, namespaces, pods }: ControllerView): Iterable<string> {
  if (options.namespace !== undefined) yield options.namespace;
  for (const { metadata } of bindings.all()) yield metadata.namespace ?? '';
  for (const { metadata } of namespaces.all()) if (metadata.labels?.[injectLabel] === 'enabled') yield metadata.name;
  for (const pod of pods.all()) if (hasAgent(pod)) yield pod.metadata.namespace ?? '';
}

/**
 * Creates the reconciler that writes the ConfigMap `letterlock-trust`, which agents use to verify the service. The
 * reconciler's argument is the name of a namespace.
 */
export function createTrustReconciler({ options, namespaces, pods }: ControllerView): Reconcile {
  return async (namespace) => {
    if (namespaces.get(namespace)?.metadata.deletionTimestamp !== undefined) return undefined;
    const sources = options.unsealed();
    if (sources === undefined) return undefined;
    try {
      const metadata = { name: trustConfigMap.name, namespace };
      const object = { apiVersion: 'v1', kind: 'ConfigMap', metadata, data: sources.trust() };
      await applyObject(options.api, 'configmaps', object);
    } catch (error) {
      if (hasStatus(error, 404)) return undefined;
      // A ResourceQuota responds with 403, and an admission policy with 422.
      if (hasStatus(error, 403) || hasStatus(error, 422)) warnPods(namespace);
      throw error;
    }
    return trustEverySeconds;
  };

  /**
   * Records a warning event on each pod in the namespace that has an agent. Those agents cannot connect to the service
   * until the ConfigMap `letterlock-trust` exists.
   */
  function warnPods(namespace: string): void {
    const message = `Could not write the ConfigMap ${trustConfigMap.name} in this namespace, and the agent cannot verify the service without it: check for a ResourceQuota on configmaps, or an admission policy that rejects it`;
    for (const pod of pods.in(namespace)) {
      if (hasAgent(pod)) options.events.record(pod.metadata, { reason: 'TrustRefused', message });
    }
  }
}
