/** Pod to pod: adds the agent, its volumes and the mounts of those containers that receive. Injecting twice changes nothing. @module */
import { agentContainerName, agentVolumes, itemsOf, meshProxies } from '@letterlock/protocol';
import { agentContainer, agentVolumesOf, applicationMounts, variablesOf, agentResources } from './agent-container.ts';
import { injectedStatus, mountedForAnnotation, statusAnnotation, type PodRequest } from './annotations.ts';
import type { InjectionSettings } from './injection-settings.ts';
import { keepAgentRunning } from './keep-agent-running.ts';
import type { Placement } from './place-files.ts';
import type { Container, EnvironmentVariable, Json, JsonObject, Pod, PodSpec, Volume, VolumeMount } from './pod.ts';
import { isAsWritten } from './as-written.ts';
import { restartRules } from './restart-rules.ts';
import { withDerivedKeepers, type TrustedKeepers } from './trusted-keepers.ts';

const ownVolumes: ReadonlySet<string> = new Set([
  agentVolumes.enrolment,
  agentVolumes.trust,
  agentVolumes.secrets,
  agentVolumes.writer,
]);

/** Where `kubectl exec` and `logs` go that name no container: to the application, also behind neighbours that put theirs first. */
const defaultContainerAnnotation = 'kubectl.kubernetes.io/default-container';

/** What is to be injected, and where its files go. */
export interface Injection {
  readonly pod: Pod;
  readonly request: PodRequest;
  readonly placement: Placement;
  readonly keepers: TrustedKeepers;
  /** Its agent ends to restart all containers, on nodes that know how. */
  readonly restartsContainers?: boolean;
}

/** Returns the pod with the agent, its volumes, and the mounts and variables of the containers that receive secrets. */
export function inject(decided: Injection, settings: InjectionSettings): Pod {
  const injection = applyDerivedKeepers(decided);
  const { pod, request, placement } = injection;
  const { spec } = pod;
  return {
    ...pod,
    metadata: {
      ...pod.metadata,
      annotations: {
        ...defaultContainer(spec, placement),
        ...pod.metadata?.annotations,
        [statusAnnotation]: injectedStatus,
        [mountedForAnnotation]: placement.bindings.join(','),
      },
    },
    spec: {
      ...spec,
      containers: spec.containers.map((container) => withMounts(container, injection)),
      ...addPullSecrets(spec, settings),
      initContainers: initContainersOf(injection, settings),
      securityContext: { ...spec.securityContext, supplementalGroups: groupsOf(spec, settings.filesGroup) },
      volumes: upsert<Volume>(spec.volumes ?? [], agentVolumesOf(request, settings), ({ name }) => name),
    },
  };
}

/** Treats a derived keeper list exactly as if the pod's author had written the annotation. */
function applyDerivedKeepers(injection: Injection): Injection {
  const { pod, request, keepers } = injection;
  if (keepers.source !== 'bindings' || keepers.ids.length === 0) return injection;
  return {
    ...injection,
    pod: withDerivedKeepers(pod, keepers.ids),
    request: { ...request, delivery: { ...request.delivery, keepers: keepers.ids } },
  };
}

/**
 * Appends the agent's pull secrets to the pod's. The ServiceAccount admission plugin copies the ServiceAccount's pull
 * secrets only into a pod that has none, but it runs before every webhook, so they are already in the list.
 * @source https://github.com/kubernetes/kubernetes/blob/v1.36.3/pkg/kubeapiserver/options/plugins.go
 */
function addPullSecrets(spec: PodSpec, { imagePullSecrets = [] }: InjectionSettings): JsonObject {
  const present = itemsOf(spec['imagePullSecrets']) as readonly JsonObject[];
  const added = [...new Set(imagePullSecrets)].filter((wanted) => present.every(({ name }) => name !== wanted));
  return added.length === 0 ? {} : { imagePullSecrets: [...present, ...added.map((name) => ({ name }))] };
}

function defaultContainer({ containers }: PodSpec, placement: Placement): Readonly<Record<string, string>> {
  const found = containers.find(({ name }) => placement.containers.includes(name)) ?? containers[0];
  // A pod without containers is for the API server to refuse.
  return found === undefined ? {} : { [defaultContainerAnnotation]: found.name };
}

/** Where the agent stands among the other init containers: behind the native sidecars of meshes. */
export function agentIndex(others: readonly Container[], order: PodRequest['order']): number {
  if (order === 'last') return others.length;
  return others.findLastIndex(({ name, restartPolicy }) => restartPolicy === 'Always' && meshProxies.has(name)) + 1;
}

function initContainersOf(injection: Injection, settings: InjectionSettings): readonly Container[] {
  const { pod, request } = injection;
  const all = pod.spec.initContainers ?? [];
  const others = all
    .filter(({ name }) => name !== agentContainerName)
    .map((container) => withMounts(container, injection));
  const present = all.find(({ name }) => name === agentContainerName);
  // The admission plugin AlwaysPullImages writes that after the first call, and refuses a pod that has anything else at the end.
  const isAlwaysPulled = present?.['imagePullPolicy'] === 'Always';
  const written = {
    ...agentContainer(request, isAlwaysPulled ? { ...settings, imagePullPolicy: 'Always' } : settings),
    ...(injection.restartsContainers === true ? { restartPolicyRules: restartRules } : {}),
    resources: agentResources(pod.spec, request, settings),
  };
  // In-tree admission adds resources and a mount after the first call; to write them away would only bring them back.
  const agent = present !== undefined && isAsWritten(present, written) ? present : written;
  return others.toSpliced(agentIndex(others, request.order), 0, keepAgentRunning(agent, pod));
}

function withMounts(container: Container, { request, placement }: Injection): Container {
  const isReceiver = placement.containers.includes(container.name);
  const mounts = isReceiver ? applicationMounts(request, placement) : [];
  const volumeMounts = upsert<VolumeMount>(container.volumeMounts ?? [], mounts, ({ mountPath }) => mountPath);
  const env = withVariables(container.env ?? [], isReceiver ? variablesOf(request) : []);
  return {
    ...container,
    ...(container.volumeMounts === undefined && volumeMounts.length === 0 ? {} : { volumeMounts }),
    ...(container.env === undefined && env.length === 0 ? {} : { env }),
  };
}

/** Ours first, so that the others can name them: `postgres://$(DB_USER)@db`. */
function withVariables(
  before: readonly EnvironmentVariable[],
  wanted: readonly EnvironmentVariable[],
): readonly EnvironmentVariable[] {
  const names = new Set(wanted.map(({ name }) => name));
  return [...wanted, ...before.filter(({ name }) => !names.has(name))];
}

/** Each wanted item in the place of the one of its key, else at the end; other items of ours go. */
function upsert<T extends { readonly name: string }>(
  before: readonly T[],
  wanted: readonly T[],
  keyOf: (item: T) => string,
): readonly T[] {
  const rest = new Map(wanted.map((item) => [keyOf(item), item]));
  const kept = before.flatMap((item) => {
    if (!ownVolumes.has(item.name)) return [item];
    const replacement = rest.get(keyOf(item));
    rest.delete(keyOf(item));
    return replacement === undefined ? [] : [replacement];
  });
  return [...kept, ...rest.values()];
}

function groupsOf(spec: PodSpec, filesGroup: number): readonly Json[] {
  const groups = (spec.securityContext?.['supplementalGroups'] ?? []) as readonly Json[];
  return groups.includes(filesGroup) ? groups : [...groups, filesGroup];
}
