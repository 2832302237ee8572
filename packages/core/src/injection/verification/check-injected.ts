/**
 * Verifies that a live pod has exactly the agent that this service injects or used to inject
 * (docs/protocol.md#31-workloads). The pod's labels and its `letterlock.dev/status` annotation are not evidence of
 * injection, because the pod's author can set them.
 * @mutated
 * @module
 */
import { agentContainerName, agentVolumes, audiencePrefixes } from '@letterlock/protocol';
import { buildAgentContainer, buildAgentVolumes } from '../agent-container.ts';
import { readAnnotations, type PodRequest } from '../annotations.ts';
import type { InjectionSettings } from '../injection-settings.ts';
import { isSameJson, type Json } from '../json/json-value.ts';
import {
  listContainers,
  findSharedNamespace,
  getNestedMember,
  listMounts,
  listVariableVolumes,
  type Container,
  type Pod,
  type Volume,
} from '../pod.ts';
import { findAgentChanges, isAsWritten } from './agent-changes.ts';
import { areSecretVolumesIsolated } from './check-secret-volumes.ts';
import { describeChange } from './describe-change.ts';
import { explainRefusedRelease, listReleasedDigests, type VerifyAgentRelease } from './released-agent.ts';

/**
 * The agent configurations that may enrol. Earlier configurations are included, so that pods that were injected before
 * an upgrade keep working.
 */
export interface AcceptedAgentConfigs {
  /** The injection settings with which an enrolling pod may have been injected, starting with the current settings. */
  readonly settings: readonly InjectionSettings[];
  /**
   * The `sha256:<hex>` digests of the current and earlier agent images. If `imageDigests` is empty, any digest is
   * accepted, but the image's name must still match one entry of `settings`.
   */
  readonly imageDigests: readonly string[];
  /** If set, the agent images of signed releases are accepted too. A sealed server does not know the release keys. */
  readonly verifyRelease?: VerifyAgentRelease;
}

export type InjectionCheck =
  | { readonly isInjected: true }
  | {
      readonly isInjected: false;
      readonly reason: InjectionViolation;
      /** Describes how the agent's container differs from the container that the webhook injected. */
      readonly change?: string;
    };

interface Subject {
  readonly pod: Pod;
  readonly imageId: string;
  readonly forms: AcceptedAgentConfigs;
  /** The init containers that have the agent's name. */
  readonly agents: readonly Container[];
}

const digest = /(?:^|@)(sha256:[0-9a-f]{64})$/;

/**
 * The checks of an injected pod, each with its reason code. They run in this order, and the first failure is reported.
 */
const rules = [
  ['agent_missing', ({ agents }) => agents.length === 0],
  ['agent_repeated', ({ pod }) => listContainers(pod).filter(({ name }) => name === agentContainerName).length !== 1],
  ['agent_annotations', ({ pod }) => findRequest(pod) === undefined],
  ['agent_container', (subject) => !subject.forms.settings.some((settings) => hasMatchingContainer(subject, settings))],
  [
    'agent_volumes',
    (subject) => !subject.forms.settings.some((settings) => hasMatchingContainerAndVolumes(subject, settings)),
  ],
  ['agent_volumes', ({ pod }) => !areSecretVolumesIsolated(pod, findRequest(pod)!.delivery.as_secret)],
  ['agent_image', isOtherImage],
  ['enrolment_volume_shared', isEnrolmentShared],
  ['enrolment_audience_elsewhere', ({ pod }) => findVolumesWithAudience(pod, audiencePrefixes.enrol).length !== 1],
  ['agent_debugged', isAgentDebugged],
  ['host_namespaces', ({ pod }) => findSharedNamespace(pod) !== undefined],
] as const satisfies readonly (readonly [string, (subject: Subject) => boolean])[];
/**
 * The reason code that is logged when a pod's agent is missing, changed or not isolated from the pod's other
 * containers.
 */
export type InjectionViolation = (typeof rules)[number][0];

/**
 * Checks that a pod has the injected agent, unchanged and isolated from its other containers.
 * @param imageId - The `imageID` from the status of the agent's container.
 */
export function checkInjected(pod: Pod, imageId: string, forms: AcceptedAgentConfigs): InjectionCheck {
  const agents = (pod.spec.initContainers ?? []).filter(({ name }) => name === agentContainerName);
  const subject: Subject = { pod, imageId, forms, agents };
  const check = applyRules(subject);
  const image = agents[0]?.['image'];
  if (check.isInjected || forms.verifyRelease === undefined || typeof image !== 'string') return check;
  const imageDigests = listReleasedDigests(pod, image, forms.settings, forms.verifyRelease);
  if (imageDigests.length === 0) return check;
  const settings = forms.settings.map((each) => ({ ...each, image }));
  return applyRules({ ...subject, forms: { settings, imageDigests } });
}

/** Lists the volumes that project a token whose audience starts with `prefix`. */
export function findVolumesWithAudience(pod: Pod, prefix: string): readonly Volume[] {
  return (pod.spec.volumes ?? []).filter((volume) => hasAudience(volume, prefix));
}

/** Returns whether a volume projects a token whose audience starts with `prefix`. */
export function hasAudience(volume: Volume, prefix: string): boolean {
  const sources = getNestedMember(volume, 'projected', 'sources');
  if (!Array.isArray(sources)) return false;
  return sources.some((source: Json) => {
    const audience = getNestedMember(source, 'serviceAccountToken', 'audience');
    return typeof audience === 'string' && audience.startsWith(prefix);
  });
}

/** Extracts the `sha256:<hex>` digest from an image id as the kubelet reports it. */
export function parseImageDigest(imageId: string): string | undefined {
  return digest.exec(imageId)?.[1];
}

function applyRules(subject: Subject): InjectionCheck {
  const violated = rules.find(([, isViolated]) => isViolated(subject));
  if (violated === undefined) return { isInjected: true };
  const [reason] = violated;
  return {
    isInjected: false,
    reason,
    ...(reason === 'agent_container' ? { change: describeClosestChange(subject) } : {}),
  };
}

function findRequest(pod: Pod): PodRequest | undefined {
  const read = readAnnotations(pod);
  return 'request' in read ? read.request : undefined;
}

/**
 * Describes how the agent's container was changed. The container is compared with the most similar of the current and
 * earlier agent configurations that may enrol, because the pod was probably injected with that configuration.
 */
function describeClosestChange({ pod, agents, forms }: Subject): string {
  const request = findRequest(pod)!;
  const [closest] = forms.settings
    .map((settings) => findAgentChanges(agents[0]!, buildAgentContainer(request, settings)))
    .toSorted((one, other) => one.length - other.length);
  const change = closest![0]!;
  const refusal = change.what === 'image' && forms.verifyRelease && explainRefusedRelease(pod, forms.verifyRelease);
  return typeof refusal === 'string'
    ? `image, because ${refusal}. Check the accepted releases with "letterlock release status"`
    : describeChange(change);
}

function hasMatchingContainer({ pod, agents }: Subject, settings: InjectionSettings): boolean {
  return isAsWritten(agents[0]!, buildAgentContainer(findRequest(pod)!, settings));
}

/**
 * Returns true if a list of accepted image digests is configured, and the digest of the agent's image is not in that
 * list. Without such a list, checking the image's name is enough: the `agent_container` rule has checked the name, and
 * Letterlock's admission policies prevent anyone from changing the name in a running pod.
 */
function isOtherImage({ imageId, forms }: Subject): boolean {
  return forms.imageDigests.length > 0 && !forms.imageDigests.includes(parseImageDigest(imageId) ?? '');
}

/**
 * Returns whether both the agent's container and the pod's agent volumes match what the webhook would inject with
 * `settings`. The service accepts its current and several earlier injection settings. Checking both parts together
 * stops a pod from taking the container from one set of settings and the volumes from another.
 */
function hasMatchingContainerAndVolumes(subject: Subject, settings: InjectionSettings): boolean {
  const volumes = subject.pod.spec.volumes ?? [];
  return (
    hasMatchingContainer(subject, settings) &&
    buildAgentVolumes(findRequest(subject.pod)!, settings).every((written) => {
      const named = volumes.filter(({ name }) => name === written.name);
      return named.length === 1 && isSameJson(named[0], written);
    })
  );
}

function isEnrolmentShared({ pod }: Subject): boolean {
  return listContainers(pod).some(
    (container) =>
      container.name !== agentContainerName &&
      [...listMounts(container).map(({ name }) => name), ...listVariableVolumes(container)].includes(
        agentVolumes.enrolment,
      ),
  );
}

function isAgentDebugged({ pod }: Subject): boolean {
  return (pod.spec.ephemeralContainers ?? []).some(
    (container) => container['targetContainerName'] === agentContainerName,
  );
}
