/** Finds the workloads, pods and SecretEnvelopes that depend on the name of a SecretBinding. @module */
import { kubernetesGroup } from '@letterlock/protocol';
import type { BindingObject } from '../binding-write/binding-object.ts';
import { list, type Kubectl } from '../kubernetes/kubectl.ts';
import { hasAgent, selectsPod, type Condition, type Metadata, type Pod } from '../kubernetes/objects.ts';

export interface BindingUsers {
  /** The workloads and waiting pods, as `kind/name`, whose annotations name the binding. */
  readonly naming: readonly string[];
  /** Whether every pod that the binding selects lists its bindings, and therefore ignores any other binding. */
  readonly areAllPinned: boolean;
  /** The running pods that keep their files after the rename, but receive no further versions. */
  readonly stalePods: readonly string[];
  /** The SecretEnvelopes for the binding. */
  readonly envelopes: readonly { readonly name: string; readonly secret: string }[];
}

interface Workload {
  readonly kind: string;
  readonly metadata: Metadata;
  readonly spec: {
    readonly replicas?: number;
    readonly template?: Template;
    readonly jobTemplate?: { readonly spec: { readonly template: Template } };
  };
  readonly status?: { readonly conditions?: readonly Condition[] };
}

type Template = Pick<Pod, 'spec'> & { readonly metadata?: Omit<Metadata, 'name'> };

interface EnvelopeObject {
  readonly metadata: Metadata;
  readonly spec: { readonly binding: string; readonly secret: string };
}

const prefix = `${kubernetesGroup}/`;
const workloadResources = 'deployments,statefulsets,daemonsets,replicasets,replicationcontrollers,cronjobs,jobs';
/** The controllers whose templates are among `workloadResources`. */
const knownControllers: ReadonlySet<string> = new Set([
  'ReplicaSet',
  'ReplicationController',
  'StatefulSet',
  'DaemonSet',
  'Job',
]);

/**
 * Reads what uses a binding in its namespace.
 * @throws CommandError if the cluster is unavailable or denies a request.
 */
export async function findUsers(kubectl: Kubectl, binding: BindingObject): Promise<BindingUsers> {
  const { name, namespace = '' } = binding.metadata;
  const [workloads, allPods, envelopes] = await Promise.all([
    list<Workload>(kubectl, [workloadResources, '-n', namespace]),
    list<Pod>(kubectl, ['pods', '-n', namespace]),
    list<EnvelopeObject>(kubectl, [`secretenvelopes.${kubernetesGroup}`, '-n', namespace]),
  ]);
  const templates = workloads.filter(createsPods).map(({ kind, metadata, spec }): Pod => {
    const template = spec.template ?? spec.jobTemplate!.spec.template;
    return { spec: template.spec, metadata: { ...template.metadata, name: `${kind.toLowerCase()}/${metadata.name}` } };
  });
  const pods = allPods.filter((pod) => hasAgent(pod) && isLive(pod));
  const namesIt = (pod: Pod): boolean => listNamedBindings(pod).includes(name);
  const selected = [...templates, ...pods].filter((pod) => selectsPod(binding, pod) && !optsOut(pod));
  return {
    naming: [
      ...templates.filter(namesIt).map(({ metadata }) => metadata.name),
      ...pods.filter((pod) => namesIt(pod) && mayNeedStarting(pod)).map(({ metadata }) => `pod/${metadata.name}`),
    ],
    areAllPinned: selected.every(({ metadata }) => metadata.annotations?.[`${prefix}binding`] !== undefined),
    stalePods: pods.filter((pod) => namesIt(pod) || cannotFollow(pod, binding)).map(({ metadata }) => metadata.name),
    envelopes: envelopes
      .filter(({ spec }) => spec.binding === name)
      .map(({ metadata, spec }) => ({ name: metadata.name, secret: spec.secret })),
  };
}

/** Returns the bindings that a pod names in the annotations `binding`, `secret-<n>` and `env-<NAME>`. */
function listNamedBindings({ metadata }: Pod): readonly string[] {
  return Object.entries(metadata.annotations ?? {}).flatMap(([key, value]) => {
    if (key === `${prefix}binding`) return value.split(',').map((each) => each.trim());
    return key.startsWith(`${prefix}secret-`) || key.startsWith(`${prefix}env-`) ? value.trim().split('/', 1) : [];
  });
}

/** Checks whether a workload may still create pods from its own template, which the user can change. */
function createsPods({ kind, metadata, status }: Workload): boolean {
  if (kind === 'ReplicaSet' && findController(metadata) === 'Deployment') return false;
  const isFinished = status?.conditions?.some(
    (each) => ['Complete', 'Failed'].includes(each.type) && each.status === 'True',
  );
  return kind !== 'Job' || isFinished !== true;
}

/** Checks whether a pod still waits for its files, or would be recreated from a template that kubectl cannot show. */
function mayNeedStarting({ metadata, status }: Pod): boolean {
  const controller = findController(metadata);
  return status?.phase === 'Pending' || (controller !== undefined && !knownControllers.has(controller));
}

/** Checks whether a pod was admitted with settings, or verified by a keeper, for this binding's name. */
function cannotFollow({ metadata: { annotations = {} } }: Pod, { metadata, spec }: BindingObject): boolean {
  const isMounted = annotations[`${prefix}mounted-for`]?.split(',').includes(metadata.name) === true;
  const hasClaims = spec.secrets?.some(({ asSecret }) => asSecret !== undefined) === true;
  return isMounted && (spec.keyHeldBy === 'Pod' || hasClaims);
}

const findController = ({ ownerReferences }: Metadata): string | undefined =>
  ownerReferences?.find(({ controller }) => controller === true)?.kind;
const optsOut = ({ metadata }: Pod): boolean => metadata.annotations?.[`${prefix}inject`] === 'false';
const isLive = ({ metadata, status }: Pod): boolean =>
  metadata.deletionTimestamp === undefined && !['Succeeded', 'Failed'].includes(status?.phase ?? '');
