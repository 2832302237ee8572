/**
 * Reduces the memory that the cache of all pods in the cluster needs, by dropping the pod fields that nothing reads.
 *
 * Retain every field that any check of a pod reads. Each check must give the same result for the trimmed pod as for the
 * whole pod.
 * @module
 */
import {
  agentContainerName,
  agentVolumes,
  audiencePrefixes,
  asFields,
  isRunning,
  asItems,
  kubernetesGroup,
  releaseAnnotations,
  type Fields,
} from '@letterlock/protocol';
import { findAwaitedSecrets, isKubeletTooOld, type AwaitedSecrets } from './awaited-secrets.ts';
import { hasAudience } from './verification/check-injected.ts';
import { mirrorAnnotation } from './injection-rules.ts';
import { sharedNamespaces, type Volume } from './pod.ts';
import { derivedKeepersAnnotation } from './trusted-keepers.ts';

interface CachedPodMetadata {
  readonly name: string;
  readonly namespace?: string;
  readonly uid: string;
  readonly resourceVersion: string;
  readonly creationTimestamp?: string;
  readonly deletionTimestamp?: string;
  readonly labels?: Readonly<Record<string, string>>;
  /** Only the annotations that Letterlock reads. */
  readonly annotations?: Readonly<Record<string, string>>;
  /** The owner reference of the pod's controller. It is retained only for pods with an agent. */
  readonly ownerReferences?: unknown;
}

/**
 * A pod without the fields that Letterlock never reads. The object has more fields than this type declares. Read those
 * fields only through this package's functions, which accept both trimmed and whole pods.
 */
export interface CachedPod {
  readonly metadata: CachedPodMetadata;
  readonly spec: { readonly serviceAccountName?: unknown; readonly initContainers?: unknown };
  readonly status: { readonly phase?: unknown };
  /** The Secrets that may be keeping the pod from starting. A running pod retains no references to Secrets. */
  readonly awaitedSecrets?: AwaitedSecrets;
  /** Whether a container does not start because its kubelet cannot read variables from the agent's files. */
  readonly hasOldKubelet?: true;
}

const retainedFields = {
  metadata: ['name', 'namespace', 'uid', 'resourceVersion', 'creationTimestamp', 'deletionTimestamp', 'labels'],
  spec: ['serviceAccountName', 'nodeName', 'nodeSelector', 'os', ...sharedNamespaces],
  container: ['name', 'targetContainerName'],
  agentStatus: ['name', 'containerID', 'imageID', 'restartCount', 'started', 'state'],
} as const;
const runningContainer: Fields = { state: { running: {} } };

/**
 * Returns a copy of a pod with only the fields that Letterlock reads.
 * @param pod - The pod as the API server sends it.
 */
export function trimPod(pod: { readonly metadata: CachedPodMetadata; readonly [member: string]: unknown }): CachedPod {
  const { metadata } = pod;
  const [spec, status] = [asFields(pod['spec']), asFields(pod['status'])];
  const { initContainers } = spec;
  const hasAgent = asItems(initContainers).some(({ name }) => name === agentContainerName);
  const annotations = Object.entries(metadata.annotations ?? {}).filter(([name]) => isUsedAnnotation(name));
  const awaitedSecrets = findAwaitedSecrets(pod);
  return {
    metadata: {
      ...pick(metadata, retainedFields.metadata),
      annotations: Object.fromEntries(annotations),
      ...(hasAgent ? { ownerReferences: trimItems(metadata.ownerReferences, trimOwner) } : {}),
    },
    spec: {
      ...pick(spec, retainedFields.spec),
      initContainers: trimItems(initContainers, trimContainer),
      containers: trimItems(spec['containers'], trimContainer),
      ephemeralContainers: trimItems(spec['ephemeralContainers'], trimContainer),
      volumes: trimItems(spec['volumes'], (volume) =>
        hasReservedName(volume) || hasAudience(volume as Volume, audiencePrefixes.enrol) ? [volume] : [],
      ),
    },
    status: {
      phase: status['phase'],
      ...(hasAgent ? { conditions: trimItems(status['conditions'], trimCondition) } : {}),
      initContainerStatuses: trimItems(status['initContainerStatuses'], (container) =>
        container['name'] === agentContainerName ? [pick(container, retainedFields.agentStatus)] : [],
      ),
      // Callers only check whether a container is running, so one shared object stands for the status of every running
      // container. This saves memory.
      containerStatuses: trimItems(status['containerStatuses'], (container) =>
        isRunning(container) ? [runningContainer] : [],
      ),
    },
    ...(awaitedSecrets === undefined ? {} : { awaitedSecrets }),
    ...(hasAgent && isKubeletTooOld({ status }) ? { hasOldKubelet: true } : {}),
  } as CachedPod;
}

/** Trims a container. The agent's container stays whole, because it is compared with the injector's output. */
function trimContainer(container: Fields): readonly Fields[] {
  if (container['name'] === agentContainerName) return [container];
  const volumeMounts = trimItems(container['volumeMounts'], (mount) => (hasReservedName(mount) ? [mount] : []));
  const env = trimItems(container['env'], (variable) =>
    hasReservedName({ name: asFields(asFields(variable['valueFrom'])['fileKeyRef'])['volumeName'] }) ? [variable] : [],
  );
  return [{ ...pick(container, retainedFields.container), volumeMounts, env }];
}

/**
 * Retains an owner reference only if it names the pod's controller, which is needed to restart the pods of a workload
 * one at a time, and to know whether a deleted pod is replaced.
 */
function trimOwner(owner: Fields): readonly Fields[] {
  return owner['controller'] === true ? [pick(owner, ['apiVersion', 'kind', 'name', 'controller'])] : [];
}

function trimCondition(condition: Fields): readonly Fields[] {
  return condition['type'] === 'Ready' ? [pick(condition, ['type', 'status'])] : [];
}

function isUsedAnnotation(annotation: string): boolean {
  return (
    annotation.startsWith(`${kubernetesGroup}/`) ||
    [mirrorAnnotation, derivedKeepersAnnotation, releaseAnnotations.agent].includes(annotation)
  );
}

function hasReservedName({ name }: Fields): boolean {
  return typeof name === 'string' && name.startsWith(agentVolumes.prefix);
}

/** Trims each item of an array. Any other value is returned unchanged, so that its parser can reject it. */
function trimItems(value: unknown, trim: (item: Fields) => readonly Fields[]): unknown {
  return Array.isArray(value) ? value.flatMap((item) => trim(asFields(item))) : value;
}

function pick<T extends object, N extends keyof T>(object: T, names: readonly N[]): Pick<T, N> {
  return Object.fromEntries(names.map((name) => [name, object[name]])) as Pick<T, N>;
}
