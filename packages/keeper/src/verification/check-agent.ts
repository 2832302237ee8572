/**
 * Whether the agent in a pod is the container that the service injects, as far as it matters to whoever gives it a key: nothing else runs in it, reads its
 * memory, or takes its files elsewhere. What webhooks of others may add is free (packages/core/src/injection/as-written.ts).
 * @module
 */
import {
  agentContainerName,
  agentPaths,
  agentStartupCommand,
  agentVariables,
  agentVolumes,
  isFreePlace,
  isFreeVariable,
} from '@letterlock/protocol';

/** JSON of the API server: members are looked at, never believed to be there. */
export type Loose = Readonly<Record<string, unknown>>;

export const looseOf = (value: unknown): Loose =>
  typeof value === 'object' && value !== null && !Array.isArray(value) ? (value as Loose) : {};
export const listOf = (value: unknown): readonly Loose[] => (Array.isArray(value) ? value.map(looseOf) : []);

const folderOf = (path: string): string => path.slice(0, path.lastIndexOf('/'));
const ownMounts: Readonly<Record<string, string>> = {
  [agentVolumes.enrolment]: folderOf(agentPaths.enrolmentToken),
  [agentVolumes.trust]: folderOf(agentPaths.trustBundle),
  [agentVolumes.secrets]: agentPaths.secrets,
};
const ownVariables: ReadonlySet<unknown> = new Set(Object.values(agentVariables));
const sharedNamespaces = ['hostNetwork', 'hostPID', 'hostIPC', 'shareProcessNamespace'] as const;

const isAnything = (): boolean => true;
/** Members that the container may have, and when each is right. Any other could run something in it, or bring its files out. */
const members: Readonly<Record<string, (value: unknown) => boolean>> = {
  name: isAnything,
  // Its digest is compared, as the kubelet reports it.
  image: isAnything,
  imagePullPolicy: isAnything,
  resizePolicy: isAnything,
  terminationMessagePolicy: isAnything,
  // The kubelet shows everybody what stands in that file.
  terminationMessagePath: (value) => value === '/dev/termination-log',
  restartPolicy: (value) => value === 'Always',
  startupProbe: isOwnProbe,
  env: (value) => listOf(value).every(isRightVariable),
  volumeMounts: areRightMounts,
  // A claim brings a device into the container.
  resources: (value) => Object.keys(looseOf(value)).every((name) => name === 'requests' || name === 'limits'),
  securityContext: isConfined,
};

/** What is not as it was injected, in the words of the manifest; undefined for nothing. */
export function changeOfAgent(pod: Loose): string | undefined {
  const spec = looseOf(pod['spec']);
  const agents = listOf(spec['initContainers']).filter(isAgent);
  const [agent] = agents;
  if (agent === undefined || agents.length > 1 || listOf(spec['containers']).some(isAgent)) return agentContainerName;
  const shared = sharedNamespaces.find((name) => spec[name] === true);
  if (shared !== undefined) return shared;
  if (listOf(spec['ephemeralContainers']).some((each) => each['targetContainerName'] === agentContainerName)) {
    return 'ephemeralContainers';
  }
  // Elsewhere than in memory the files would outlive the pod, or be somebody else's.
  const secrets = listOf(spec['volumes']).find(({ name }) => name === agentVolumes.secrets);
  if (looseOf(secrets?.['emptyDir'])['medium'] !== 'Memory') return `volume ${agentVolumes.secrets}`;
  return [...Object.keys(agent), 'securityContext'].find(
    (name) => !Object.hasOwn(members, name) || !members[name]!(agent[name]),
  );
}

const isAgent = ({ name }: Loose): boolean => name === agentContainerName;

function isOwnProbe(value: unknown): boolean {
  const { exec, httpGet, tcpSocket, grpc } = looseOf(value);
  const command = looseOf(exec)['command'];
  const isOwn = Array.isArray(command) && command.join('\n') === agentStartupCommand.join('\n');
  return isOwn && httpGet === undefined && tcpSocket === undefined && grpc === undefined;
}

function isRightVariable({ name }: Loose): boolean {
  return ownVariables.has(name) || (typeof name === 'string' && isFreeVariable(name));
}

function areRightMounts(value: unknown): boolean {
  const mounts = listOf(value);
  const places = mounts.map(({ mountPath }) => String(mountPath));
  return mounts.every((mount, index) => {
    const name = String(mount['name']);
    if (!name.startsWith(agentVolumes.prefix)) return isFreePlace(places[index]!, places.toSpliced(index, 1));
    const isWhole = mount['subPath'] === undefined && mount['subPathExpr'] === undefined;
    return isWhole && Object.hasOwn(ownMounts, name) && ownMounts[name] === mount['mountPath'];
  });
}

function isConfined(value: unknown): boolean {
  const { allowPrivilegeEscalation, capabilities, privileged, procMount, seccompProfile } = looseOf(value);
  const added = looseOf(capabilities)['add'];
  return (
    allowPrivilegeEscalation === false &&
    privileged !== true &&
    (added === undefined || (Array.isArray(added) && added.length === 0)) &&
    (procMount === undefined || procMount === 'Default') &&
    looseOf(seccompProfile)['type'] === 'RuntimeDefault'
  );
}
