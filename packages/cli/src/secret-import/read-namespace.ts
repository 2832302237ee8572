/** Reads the objects of a namespace that may use a Kubernetes Secret. @module */
import { asFields, type Fields } from '@letterlock/protocol';
import { list, read, readPath, unlessDenied, type Kubectl } from '../kubernetes/kubectl.ts';
import { injectKey, type Binding, type Metadata } from '../kubernetes/objects.ts';
import { bindingResource } from '../new-binding/binding-manifest.ts';

export interface NamespacedObject {
  readonly kind: string;
  readonly metadata: Metadata & { readonly resourceVersion?: string };
  readonly [field: string]: unknown;
}

export interface Secret extends NamespacedObject {
  readonly type?: string;
  readonly immutable?: boolean;
  /** The values, in base64. */
  readonly data?: Readonly<Record<string, string>>;
}

export interface NamespaceContents {
  readonly name: string;
  /** Whether the namespace's label turns injection on for all of its pods. */
  readonly isInjected: boolean;
  /** Whether the API server is new enough to set environment variables from the agent's files. */
  readonly hasFileVariables: boolean;
  /** The pods and their controllers. */
  readonly workloads: readonly NamespacedObject[];
  /** The ServiceAccounts, Ingresses and Gateways. */
  readonly others: readonly NamespacedObject[];
  readonly bindings: readonly Binding[];
}

const workloadResources = [
  'deployments.apps',
  'statefulsets.apps',
  'daemonsets.apps',
  'replicasets.apps',
  'replicationcontrollers',
  'cronjobs.batch',
  'jobs.batch',
  'pods',
];
const firstMinorWithFileVariables = 35;

/**
 * Reads everything that an import depends on, except the Secret itself.
 * @throws CommandError if the cluster is unavailable, or if the user may not list the workloads.
 */
export async function readNamespace(kubectl: Kubectl, name: string): Promise<NamespaceContents> {
  const listAll = <T = NamespacedObject>(...resources: string[]) => list<T>(kubectl, [resources.join(), '-n', name]);
  const [workloads, others, gateways, bindings, namespace, version] = await Promise.all([
    listAll(...workloadResources),
    listAll('serviceaccounts', 'ingresses.networking.k8s.io'),
    // The role `admin` does not include Gateways unless the cluster's admins have added them.
    unlessDenied(listAll('gateways.gateway.networking.k8s.io')),
    listAll<Binding>(bindingResource),
    unlessDenied(read<NamespacedObject>(kubectl, ['namespace', name])),
    readPath(kubectl, '/version'),
  ]);
  return {
    name,
    isInjected: namespace?.metadata.labels?.[injectKey] === 'enabled',
    hasFileVariables: readMinor(asFields(version)) >= firstMinorWithFileVariables,
    workloads,
    others: [...others, ...(gateways ?? [])],
    bindings,
  };
}

/** Parses the minor version, to which some providers append a plus sign. */
function readMinor({ minor, emulationMinor = minor }: Fields): number {
  return Number.parseInt(String(emulationMinor), 10);
}
