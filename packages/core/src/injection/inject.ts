/**
 * Adds the agent and everything that it needs to a pod. Injecting an already injected pod changes nothing.
 * @module
 */
import { agentContainerName, agentVolumes, asItems, meshProxies, releaseAnnotations } from '@letterlock/protocol';
import {
  buildAgentContainer,
  buildAgentVolumes,
  buildApplicationMounts,
  buildApplicationVariables,
  chooseAgentResources,
} from './agent-container.ts';
import { injectedStatus, mountedForAnnotation, statusAnnotation, type PodRequest } from './annotations.ts';
import type { SecretClaim } from './as-secret/claims.ts';
import { rewriteReferences } from './as-secret/rewrite-references.ts';
import type { InjectionSettings } from './injection-settings.ts';
import type { Json, JsonObject } from './json/json-value.ts';
import type { Placement } from './place-files.ts';
import type { Container, EnvironmentVariable, Pod, PodSpec, Volume, VolumeMount } from './pod.ts';
import { restartRules } from './restart-rules.ts';
import { applyRestartWorkaround } from './sidecar-restart-workaround.ts';
import { withDerivedKeepers, type TrustedKeepers } from './trusted-keepers.ts';
import { isAsWritten } from './verification/agent-changes.ts';

const ownVolumes: ReadonlySet<string> = new Set([
  agentVolumes.enrolment,
  agentVolumes.trust,
  agentVolumes.secrets,
  agentVolumes.writer,
]);

/**
 * The annotation that makes `kubectl exec` and `kubectl logs` choose the application's container, even if another
 * webhook puts its own container first.
 */
const defaultContainerAnnotation = 'kubectl.kubernetes.io/default-container';

/** A pod, and the decisions about how to inject it. */
export interface Injection {
  readonly pod: Pod;
  readonly request: PodRequest;
  readonly placement: Placement;
  readonly keepers: TrustedKeepers;
  /** The Kubernetes Secrets that the pod's bindings stand in for. The default is none. */
  readonly claims?: readonly SecretClaim[];
  /** Whether the agent gets a `restartPolicyRules` entry that restarts all containers when the agent asks for it. */
  readonly restartsContainers?: boolean;
}

/** Returns the pod with the agent, its volumes, and the mounts and variables of the containers that receive secrets. */
export function inject(decided: Injection, settings: InjectionSettings): Pod {
  const injection = connectApplications(applyDerivedKeepers(decided));
  const { pod, request, placement } = injection;
  const { spec } = pod;
  return {
    ...pod,
    metadata: {
      ...pod.metadata,
      annotations: {
        ...buildDefaultContainerAnnotation(spec, placement),
        ...pod.metadata?.annotations,
        [statusAnnotation]: injectedStatus,
        [mountedForAnnotation]: placement.bindings.join(','),
        ...(settings.release === undefined ? {} : { [releaseAnnotations.agent]: settings.release }),
      },
    },
    spec: {
      ...spec,
      ...addPullSecrets(spec, settings),
      initContainers: buildInitContainers(injection, settings),
      securityContext: { ...spec.securityContext, supplementalGroups: addFilesGroup(spec, settings.filesGroup) },
      volumes: upsert<Volume>(spec.volumes ?? [], buildAgentVolumes(request, settings), ({ name }) => name),
    },
  };
}

/**
 * Gives the application's containers their mounts and variables, and rewrites their references to claimed Secrets. The
 * plan for those references becomes part of the agent's settings.
 */
function connectApplications(injection: Injection): Injection {
  const { pod: original, request, claims = [] } = injection;
  const connect = (containers: readonly Container[] = []): readonly Container[] =>
    containers.map((each) => (each.name === agentContainerName ? each : withMounts(each, injection)));
  const { spec } = original;
  const mounted = { ...spec, containers: connect(spec.containers), initContainers: connect(spec.initContainers) };
  const { pod, plan } = rewriteReferences({ ...original, spec: mounted }, claims);
  const delivery = plan === undefined ? request.delivery : { ...request.delivery, as_secret: plan };
  return { ...injection, pod, request: { ...request, delivery } };
}

/**
 * Applies a list of trusted keepers that was derived from the bindings, exactly as if the pod's author had written the
 * list in the `letterlock.dev/keepers` annotation.
 */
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
 * Appends the agent's image pull secrets to the pod's `imagePullSecrets`. Kubernetes copies a ServiceAccount's pull
 * secrets only into a pod that has none. The pod does not lose those secrets, because the copying happens before any
 * webhook runs.
 * @source https://github.com/kubernetes/kubernetes/blob/v1.36.3/pkg/kubeapiserver/options/plugins.go
 */
function addPullSecrets(spec: PodSpec, { imagePullSecrets = [] }: InjectionSettings): JsonObject {
  const present = asItems(spec['imagePullSecrets']) as readonly JsonObject[];
  const added = [...new Set(imagePullSecrets)].filter((wanted) => present.every(({ name }) => name !== wanted));
  return added.length === 0 ? {} : { imagePullSecrets: [...present, ...added.map((name) => ({ name }))] };
}

function buildDefaultContainerAnnotation(
  { containers }: PodSpec,
  placement: Placement,
): Readonly<Record<string, string>> {
  const found = containers.find(({ name }) => placement.containers.includes(name)) ?? containers[0];
  // `found` is undefined only for a pod without containers, which the API server will reject anyway.
  return found === undefined ? {} : { [defaultContainerAnnotation]: found.name };
}

/**
 * Returns the index at which to insert the agent among the init containers. The agent always starts after a service
 * mesh proxy that runs as a native sidecar.
 */
export function findAgentIndex(others: readonly Container[], order: PodRequest['order']): number {
  if (order === 'last') return others.length;
  return others.findLastIndex(({ name, restartPolicy }) => restartPolicy === 'Always' && meshProxies.has(name)) + 1;
}

function buildInitContainers(injection: Injection, settings: InjectionSettings): readonly Container[] {
  const { pod, request } = injection;
  const all = pod.spec.initContainers ?? [];
  const others = all.filter(({ name }) => name !== agentContainerName);
  const present = all.find(({ name }) => name === agentContainerName);
  // The admission plugin AlwaysPullImages sets `imagePullPolicy: Always` after the webhook's first invocation, and
  // rejects a pod with any other policy. Preserve that value when the webhook is invoked again.
  const isAlwaysPulled = present?.['imagePullPolicy'] === 'Always';
  const written = {
    ...buildAgentContainer(request, isAlwaysPulled ? { ...settings, imagePullPolicy: 'Always' } : settings),
    ...(injection.restartsContainers === true ? { restartPolicyRules: restartRules } : {}),
    resources: chooseAgentResources(pod.spec, request, settings),
  };
  // When the API server calls the webhook again for the same pod, leave the existing agent container in place if it has
  // only harmless changes. Built-in admission plugins add resources and a mount to that container, and would add them
  // again if the webhook removed them.
  const agent = present !== undefined && isAsWritten(present, written) ? present : written;
  return others.toSpliced(findAgentIndex(others, request.order), 0, applyRestartWorkaround(agent, pod));
}

function withMounts(container: Container, { request, placement }: Injection): Container {
  const isReceiver = placement.containers.includes(container.name);
  const mounts = isReceiver ? buildApplicationMounts(request, placement) : [];
  const volumeMounts = upsert<VolumeMount>(container.volumeMounts ?? [], mounts, ({ mountPath }) => mountPath);
  const env = withVariables(container.env ?? [], isReceiver ? buildApplicationVariables(request) : []);
  return {
    ...container,
    ...(container.volumeMounts === undefined && volumeMounts.length === 0 ? {} : { volumeMounts }),
    ...(container.env === undefined && env.length === 0 ? {} : { env }),
  };
}

/**
 * Puts the injected environment variables first, so that the container's own variables can refer to them, as in
 * `postgres://$(DB_USER)@db`.
 */
function withVariables(
  before: readonly EnvironmentVariable[],
  wanted: readonly EnvironmentVariable[],
): readonly EnvironmentVariable[] {
  const names = new Set(wanted.map(({ name }) => name));
  return [...wanted, ...before.filter(({ name }) => !names.has(name))];
}

/**
 * Merges the volumes or mounts that injection adds (`wanted`) into the pod's existing list. A previously injected item
 * is replaced by the wanted item with the same key, or removed if there is none. The remaining wanted items are
 * appended.
 */
function upsert<T extends { readonly name: string }>(
  before: readonly T[],
  wanted: readonly T[],
  getKey: (item: T) => string,
): readonly T[] {
  const rest = new Map(wanted.map((item) => [getKey(item), item]));
  const retained = before.flatMap((item) => {
    if (!ownVolumes.has(item.name)) return [item];
    const replacement = rest.get(getKey(item));
    rest.delete(getKey(item));
    return replacement === undefined ? [] : [replacement];
  });
  return [...retained, ...rest.values()];
}

function addFilesGroup(spec: PodSpec, filesGroup: number): readonly Json[] {
  const groups = (spec.securityContext?.['supplementalGroups'] ?? []) as readonly Json[];
  return groups.includes(filesGroup) ? groups : [...groups, filesGroup];
}
