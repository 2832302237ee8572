/**
 * Where a pod's files go: into which containers and at which paths, by its annotations and by the bindings that select it. One volume holds the files of all of
 * them, so it is mounted only into containers that each of them lists.
 * @module
 */
import {
  agentContainerName,
  agentPaths,
  agentVolumes,
  kubernetesGroup,
  meshProxies,
  type BindingDelivery,
} from '@letterlock/protocol';
import { mountPath as readMountPath } from './annotation-values.ts';
import { mountedForAnnotation, type PodRequest } from './annotations.ts';
import { containersOf, mountsOf, readPod, variableVolumesOf, type Pod } from './pod.ts';
import { canReceiveFrom, readDerivedKeepers, type BindingKeys } from './trusted-keepers.ts';

/** What a SecretBinding says about the place of its files. */
export interface BindingPlace extends BindingKeys {
  readonly name: string;
  readonly mountPath: string;
  /** Names of containers; empty: all but init containers and proxies of meshes. */
  readonly containers: readonly string[];
  /** Absent: nothing is said about files, nor about updates. */
  readonly delivery?: Pick<BindingDelivery, 'files' | 'on_update'>;
}

export interface Placement {
  /** Names of the containers that mount the volume. */
  readonly containers: readonly string[];
  readonly mountPaths: readonly string[];
  /** Names of the bindings that were asked. */
  readonly bindings: readonly string[];
}

/** Why there is no safe answer, and which annotation gives one. */
export interface PlacementFault {
  readonly reason:
    'containers_many' | 'containers_widened' | 'containers_differ' | 'containers_absent' | 'mount_path_invalid';
  readonly message: string;
}

/** More than any kubelet starts. Each is compared with the others, and the API server asks before it looks at a pod itself. */
const mostContainers = 500;
const containersKey = `${kubernetesGroup}/containers`;
const bindingKey = `${kubernetesGroup}/binding`;
const mountPathKey = `${kubernetesGroup}/mount-path`;

/** @param selecting - the bindings that select the pod */
export function placeFiles(
  pod: Pod,
  request: PodRequest,
  selecting: readonly BindingPlace[],
): Placement | PlacementFault {
  if (containersOf(pod).length > mostContainers) {
    return { reason: 'containers_many', message: `the pod has more than ${mostContainers} containers` };
  }
  const bindings = selecting
    .filter(({ name }) => request.delivery.bindings?.includes(name) ?? true)
    .toSorted((one, other) => (one.name < other.name ? -1 : 1));
  const containers = receiversOf(pod, request, bindings);
  if ('reason' in containers) return containers;
  const mountPaths = mountPathsOf(request, bindings);
  if ('reason' in mountPaths) return mountPaths;
  return { containers, mountPaths, bindings: bindings.map(({ name }) => name) };
}

/**
 * Whether a stored pod may have the files of a binding that selects it: the pod was made for it, or for none that differs. What
 * changes in the binding later changes nothing for that pod; a pod without the mark is of an earlier release, and goes on as well.
 */
export function isPlacedFor(
  stored: { readonly metadata: { readonly annotations?: Readonly<Record<string, string>> } },
  binding: BindingPlace,
): boolean {
  const { name, mountPath, containers } = binding;
  const { annotations = {} } = stored.metadata;
  const madeFor = annotations[mountedForAnnotation];
  if (madeFor === undefined || madeFor.split(',').includes(name)) return true;
  // The agent would reject this binding's secrets, because the pod trusts only the keys of its earlier bindings.
  const trustedIds = readDerivedKeepers(annotations);
  if (trustedIds !== undefined && !canReceiveFrom(trustedIds, binding)) return false;
  const pod = readPod(stored);
  if (pod === undefined) return false;
  const receivers = containersOf(pod)
    .filter((container) => container.name !== agentContainerName)
    .map((container) => ({
      name: container.name,
      mounts: mountsOf(container).filter(({ name: volume }) => volume === agentVolumes.secrets),
      hasVariables: variableVolumesOf(container).includes(agentVolumes.secrets),
    }))
    .filter(({ mounts, hasVariables }) => mounts.length > 0 || hasVariables);
  const isListed = containers.length === 0 || receivers.every((receiver) => containers.includes(receiver.name));
  const isThere = receivers.every(
    ({ mounts }) => mounts.length === 0 || mounts.some((mount) => mount.mountPath === mountPath),
  );
  return isListed && (isThere || annotations[mountPathKey] !== undefined);
}

function receiversOf(
  { spec }: Pod,
  { containers: named }: PodRequest,
  bindings: readonly BindingPlace[],
): readonly string[] | PlacementFault {
  const listing = bindings.filter(({ containers }) => containers.length > 0);
  if (named !== undefined) {
    const narrower = listing.find(({ containers }) => !named.every((name) => containers.includes(name)));
    if (narrower === undefined) return named;
    const message = `${containersKey}: names a container that SecretBinding ${narrower.name} does not list: leave it out, or name in ${bindingKey} only bindings that list it`;
    return { reason: 'containers_widened', message };
  }
  const regular = spec.containers.map(({ name }) => name);
  // A gateway has its proxy alone.
  // The proxy of a mesh has no use for what the application reads.
  const applications = regular.every((name) => meshProxies.has(name))
    ? regular
    : regular.filter((name) => !meshProxies.has(name));
  const initial = (spec.initContainers ?? []).map(({ name }) => name).filter((name) => name !== agentContainerName);
  const listedBy = ({ containers }: BindingPlace): readonly string[] =>
    containers.length === 0 ? applications : [...regular, ...initial].filter((name) => containers.includes(name));
  const stranger = listing.find((binding) => listedBy(binding).length === 0);
  if (stranger !== undefined) {
    const message = `SecretBinding ${stranger.name} selects the pod and lists none of its containers: add one to its spec.delivery.containers, or name in ${bindingKey} the bindings that the pod needs`;
    return { reason: 'containers_absent', message };
  }
  const [first, ...others] = bindings;
  if (first === undefined) return applications;
  const receivers = listedBy(first);
  const other = others.find((binding) => listedBy(binding).join() !== receivers.join());
  if (other === undefined) return receivers;
  const message = `SecretBindings ${first.name} and ${other.name} list different containers of the pod, which has one volume for the files of both: name in ${containersKey} those that may see all of them, or in ${bindingKey} the bindings that the pod needs`;
  return { reason: 'containers_differ', message };
}

function mountPathsOf(
  { mountPath, isWriter }: PodRequest,
  bindings: readonly BindingPlace[],
): readonly string[] | PlacementFault {
  if (mountPath !== undefined) return [mountPath];
  const wrong = bindings.find((binding) => 'expected' in readMountPath(binding.mountPath));
  if (wrong !== undefined) {
    const message = `SecretBinding ${wrong.name}: spec.delivery.mountPath is in a folder of the system: change it, or set ${mountPathKey}`;
    return { reason: 'mount_path_invalid', message };
  }
  const isAtDefault = isWriter || bindings.length === 0;
  // Where a writer looks for the socket must not depend on who lets it read.
  const paths = [...new Set([...(isAtDefault ? [agentPaths.secrets] : []), ...bindings.map((each) => each.mountPath)])];
  const isNested = paths.some((path) => paths.some((other) => path.startsWith(`${other}/`)));
  if (!isNested) return paths;
  const message = `of the bindings ${bindings.map(({ name }) => name).join(', ')} one mounts its files inside the folder of another: set ${mountPathKey}, which then holds the files of all`;
  return { reason: 'mount_path_invalid', message };
}
