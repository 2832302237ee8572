/** Finds the workloads, pods and other objects of a namespace that use a Kubernetes Secret. @module */
import {
  listSecretReferences,
  readPod,
  restoreReferences,
  sharedNamespaces,
  type SecretReference,
} from '@letterlock/core/injection';
import { asFields, asItems, type Fields } from '@letterlock/protocol';
import { injectKey } from '../kubernetes/objects.ts';
import type { NamespaceContents, NamespacedObject } from './read-namespace.ts';

/** A controller that no other listed controller manages, or a pod without a listed controller. */
export interface Workload {
  /** The name as kubectl accepts it, such as `deployment/web`. */
  readonly name: string;
  readonly object: NamespacedObject;
  /** The pod template, or the pod itself. */
  readonly template: PodTemplate;
  readonly serviceAccount: string;
  /** The template's references to the Secret. The list is empty if the workload does not use the Secret. */
  readonly references: readonly SecretReference[];
  /** Whether new pods receive the agent. */
  readonly isInjected: boolean;
  /** The workload's pods that read the Secret object. */
  readonly oldPods: readonly string[];
  /** The workload's pods whose references were rewritten, but which are not Ready. */
  readonly unreadyPods: readonly string[];
}

export interface PodTemplate {
  readonly metadata?: Pick<NamespacedObject['metadata'], 'labels' | 'annotations'>;
  readonly spec: Fields;
}

export interface SecretUses {
  /** The workloads whose template names the Secret. */
  readonly users: readonly Workload[];
  /** All other workloads. Their old pods can still name the Secret. */
  readonly bystanders: readonly Workload[];
  /** Descriptions of the uses that only a Secret object can serve. */
  readonly objectUses: readonly string[];
}

/** Finds every use of a Secret. Finished pods and Jobs do not count. */
export function findUses(contents: NamespaceContents, secret: string): SecretUses {
  const byName = new Map(contents.workloads.map((each) => [`${each.kind}/${each.metadata.name}`, each]));
  const findRoot = (object: NamespacedObject, depth = 0): NamespacedObject => {
    const owner = findController(object);
    const parent = owner && byName.get(`${owner.kind}/${owner.name}`);
    // The longest real chain is a pod, its ReplicaSet and its Deployment. The limit ends a cycle of owners.
    return parent === undefined || depth === 2 ? object : findRoot(parent, depth + 1);
  };
  const groups = Map.groupBy(contents.workloads, (object) => findRoot(object));
  const workloads = [...groups].flatMap(([root, members]) => {
    const pods = members.filter((each) => each.kind === 'Pod' && !isFinished(each));
    return isFinished(root) && pods.length === 0 ? [] : [describeWorkload(contents, secret, root, pods)];
  });
  const users = workloads.filter(({ references }) => references.length > 0);
  return {
    users,
    bystanders: workloads.filter(({ references }) => references.length === 0),
    objectUses: [
      ...users.flatMap((workload) => describeObjectUse(workload) ?? []),
      ...contents.others.flatMap((object) => describeOtherUse(object, contents.name, secret) ?? []),
    ],
  };
}

/** Returns the reference to the object's controller, if it has one. */
export function findController({ metadata }: NamespacedObject): { kind: string; name: string } | undefined {
  return metadata.ownerReferences?.find(({ controller }) => controller === true);
}

function describeWorkload(
  contents: NamespaceContents,
  secret: string,
  object: NamespacedObject,
  pods: readonly NamespacedObject[],
): Workload {
  const listReferences = ({ spec }: Fields | PodTemplate) =>
    listSecretReferences(spec).filter(({ name }) => name === secret);
  const template = readTemplate(object);
  const request = template.metadata?.annotations?.[injectKey] ?? template.metadata?.labels?.[injectKey];
  const old = pods.filter((pod) => listReferences(pod).length > 0);
  const rewritten = pods.filter((pod) => !old.includes(pod) && listReferences(readTemplate(pod)).length > 0);
  const { serviceAccountName } = template.spec;
  return {
    name: `${object.kind.toLowerCase()}/${object.metadata.name}`,
    object,
    template,
    serviceAccount:
      typeof serviceAccountName === 'string' && serviceAccountName !== '' ? serviceAccountName : 'default',
    references: listReferences(template),
    isInjected: request === undefined ? contents.isInjected : request === 'true',
    oldPods: old.map(({ metadata }) => metadata.name),
    unreadyPods: rewritten.filter((pod) => !hasCondition(pod, 'Ready')).map(({ metadata }) => metadata.name),
  };
}

/** Returns a workload's pod template. For a pod, it returns the pod as it was before the webhook rewrote it. */
function readTemplate(object: NamespacedObject): PodTemplate {
  if (object.kind === 'Pod') {
    const pod = readPod(object);
    return ((pod && restoreReferences(pod)) ?? object) as PodTemplate;
  }
  const spec = asFields(object['spec']);
  const template = asFields(asFields(asFields(spec['jobTemplate'])['spec'])['template'] ?? spec['template']);
  return { ...template, spec: asFields(template['spec']) };
}

function isFinished(object: NamespacedObject): boolean {
  if (object.kind === 'Pod') return ['Succeeded', 'Failed'].includes(String(asFields(object['status'])['phase']));
  if (object.kind === 'Job') return hasCondition(object, 'Complete') || hasCondition(object, 'Failed');
  // A controller such as an Argo Rollout retains its earlier revisions as ReplicaSets without replicas.
  const isEmpty = object.kind === 'ReplicaSet' && asFields(object['spec'])['replicas'] === 0;
  return isEmpty && findController(object) !== undefined;
}

function hasCondition({ status }: NamespacedObject, wanted: string): boolean {
  return asItems(asFields(status)['conditions']).some(({ type, status: is }) => type === wanted && is === 'True');
}

function describeObjectUse({ name, references, template: { spec } }: Workload): string | undefined {
  if (references.some(({ use }) => use === 'other')) return `${name} uses it to pull images or attach storage`;
  if ((asFields(spec['os'])['name'] ?? asFields(spec['nodeSelector'])['kubernetes.io/os']) === 'windows')
    return `${name} runs on Windows, where the agent does not run`;
  const shared = sharedNamespaces.find((field) => spec[field] === true);
  return shared === undefined ? undefined : `${name} sets ${shared}, so it cannot have the agent`;
}

function describeOtherUse(object: NamespacedObject, namespace: string, secret: string): string | undefined {
  const name = `${object.kind.toLowerCase()}/${object.metadata.name}`;
  const isNamed = (references: unknown): boolean =>
    asItems(references).some((each) => each['name'] === secret && (each['namespace'] ?? namespace) === namespace);
  if (isNamed(object['imagePullSecrets'])) return `${name} lists it as an image pull secret`;
  if (isNamed(object['secrets'])) return `${name} lists it under secrets`;
  const { tls, listeners } = asFields(object['spec']);
  const isForTls =
    asItems(tls).some(({ secretName }) => secretName === secret) ||
    asItems(listeners).some((listener) => isNamed(asFields(listener['tls'])['certificateRefs']));
  if (isForTls) return `${name} uses it for TLS`;
  // Ingress controllers take the names of further Secrets from annotations, such as nginx's `auth-secret`.
  const [annotation] =
    Object.entries(object.metadata.annotations ?? {}).find(
      ([key, value]) => key.endsWith('secret') && [secret, `${namespace}/${secret}`].includes(value),
    ) ?? [];
  return annotation === undefined ? undefined : `${name} names it in the annotation ${annotation}`;
}
