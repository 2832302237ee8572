/**
 * Whether a pod is as its template says, as far as secrets could get out by it: the containers of the template are as written there, and what others have added does
 * not reach the files or the memory of those.
 * @mutated
 * @module
 */
import { isDeepStrictEqual } from 'node:util';
import { agentContainerName, agentVolumes, isSelected, type LabelSelector } from '@letterlock/protocol';
import { isForEverybody } from './added-by-others.ts';
import { listOf, looseOf, type Loose } from './check-agent.ts';
import { changeOfContainer } from './compare-container.ts';

/** Who the pod is, and where its application finds others: it could be made to send them a password. */
const members: Readonly<Record<string, (spec: Loose) => unknown>> = {
  serviceAccountName: ({ serviceAccountName = 'default' }) => serviceAccountName,
  hostAliases: ({ hostAliases }) => hostAliases,
  dnsPolicy: ({ dnsPolicy }) => dnsPolicy,
  dnsConfig: ({ dnsConfig }) => [looseOf(dnsConfig)['nameservers'], looseOf(dnsConfig)['searches']],
};
/** Labels that a controller gives to each of its pods. */
const ownLabels = [
  'apps.kubernetes.io/pod-index',
  'batch.kubernetes.io/job-completion-index',
  'statefulset.kubernetes.io/pod-name',
];
/** Volumes that have nothing of the node, and nothing that outlives the pod. */
const kindsOfVolumes = ['configMap', 'csi', 'downwardAPI', 'emptyDir', 'image', 'secret'];
/** What a mesh needs to redirect the pod's traffic, and "kubectl debug" for processes of its own container. */
const harmlessCapabilities: readonly unknown[] = ['NET_ADMIN', 'NET_BIND_SERVICE', 'NET_RAW', 'SYS_PTRACE'];

/** The container and what of it differs, in words without a value; undefined for nothing. */
export function changeOfPod({
  pod,
  template,
  binding,
}: Readonly<Record<'pod' | 'template' | 'binding', Loose>>): string | undefined {
  const [spec, written] = [looseOf(pod['spec']), looseOf(template['spec'])];
  const { workload, delivery } = looseOf(binding['spec']);
  const member = Object.keys(members).find((name) => !isDeepStrictEqual(members[name]!(spec), members[name]!(written)));
  if (member !== undefined) return member;
  const { podSelector } = looseOf(workload);
  if (!isSelected(podSelector as LabelSelector | undefined, labelsOf(pod, template))) return 'labels';

  const containers = containersOf(spec);
  // What others are to fill in is theirs: https://istio.io/latest/docs/setup/additional-setup/sidecar-injection/#customizing-injection
  const own = byName(containersOf(written).filter(({ image }) => image !== 'auto'));
  const missing = [...own.keys()].find((name) => containers.every((each) => each['name'] !== name));
  if (missing !== undefined) return `container ${missing} is missing`;
  const volumes = byName(listOf(spec['volumes']));
  const volume = changedVolume([...own.values()].flatMap(volumesOf), volumes, byName(listOf(written['volumes'])), pod);
  if (volume !== undefined) return `volume ${volume}`;

  const shared = new Set(containers.filter(({ name }) => own.has(String(name))).flatMap(volumesOf));
  const receiving = {
    annotations: looseOf(looseOf(template['metadata'])['annotations']),
    delivery: looseOf(delivery),
    regular: new Set(listOf(written['containers']).map(({ name }) => name)),
    volumes,
  };
  for (const container of [...containers, ...debuggersOf(pod)]) {
    const name = String(container['name']);
    const before = own.get(name);
    const change = before && changeOfContainer(container, before, receiving);
    if (change !== undefined) return `container ${name}: ${change}`;
    const reach = before === undefined ? reachOf(container, volumes, shared) : undefined;
    if (reach !== undefined) return `container ${name}, which is not in the template: ${reach}`;
  }
  return undefined;
}

/** The agent has a check of its own (check-agent.ts). */
function containersOf({ initContainers, containers }: Loose): readonly Loose[] {
  return [...listOf(initContainers), ...listOf(containers)].filter(({ name }) => name !== agentContainerName);
}

/** What "kubectl debug" has added, until it ends. */
function debuggersOf({ spec, status }: Loose): readonly Loose[] {
  const ended = listOf(looseOf(status)['ephemeralContainerStatuses'])
    .filter(({ state }) => looseOf(state)['terminated'] !== undefined)
    .map(({ name }) => name);
  return listOf(looseOf(spec)['ephemeralContainers']).filter(({ name }) => !ended.includes(name));
}

function labelsOf(pod: Loose, template: Loose): Readonly<Record<string, string>> {
  const given = looseOf(looseOf(pod['metadata'])['labels']);
  const added = Object.fromEntries(ownLabels.map((name) => [name, given[name]]));
  return { ...added, ...looseOf(looseOf(template['metadata'])['labels']) } as Readonly<Record<string, string>>;
}

const byName = (items: readonly Loose[]): ReadonlyMap<string, Loose> =>
  new Map(items.map((item) => [String(item['name']), item]));

/** Names of what it mounts, or has a variable from. */
function volumesOf({ volumeMounts, volumeDevices, env }: Loose): readonly string[] {
  const files = listOf(env).map(({ valueFrom }) => looseOf(looseOf(valueFrom)['fileKeyRef'])['volumeName']);
  const mounted = [...listOf(volumeMounts), ...listOf(volumeDevices)].map(({ name }) => name);
  return [...mounted, ...files].filter((name) => typeof name === 'string');
}

/** A StatefulSet gives each pod claims of its own, which its template does not list. */
function changedVolume(
  used: readonly string[],
  stored: ReadonlyMap<string, Loose>,
  written: ReadonlyMap<string, Loose>,
  pod: Loose,
): string | undefined {
  const podName = String(looseOf(pod['metadata'])['name']);
  const isClaim = (name: string): boolean =>
    looseOf(stored.get(name)?.['persistentVolumeClaim'])['claimName'] === `${name}-${podName}`;
  return used.find((name) => !isDeepStrictEqual(stored.get(name), written.get(name)) && !isClaim(name));
}

/** How a container that others added could get at the secrets. */
function reachOf(
  container: Loose,
  volumes: ReadonlyMap<string, Loose>,
  shared: ReadonlySet<string>,
): string | undefined {
  const { privileged, capabilities } = looseOf(container['securityContext']);
  const { add } = looseOf(capabilities);
  if (privileged === true) return 'securityContext.privileged';
  if (Array.isArray(add) && !add.every((name) => harmlessCapabilities.includes(name)))
    return 'securityContext.capabilities';
  if (container['targetContainerName'] !== undefined) return 'targetContainerName';
  const isApart = (name: string): boolean => {
    const volume = volumes.get(name) ?? {};
    const isOwn = !shared.has(name) && kindsOfVolumes.some((kind) => volume[kind] !== undefined);
    return !name.startsWith(agentVolumes.prefix) && (isOwn || isForEverybody(volume));
  };
  const volume = volumesOf(container).find((name) => !isApart(name));
  return volume === undefined ? undefined : `volume ${volume}`;
}
