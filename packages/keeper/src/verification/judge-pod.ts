/**
 * The checks of a pod that do not involve its controller's template. The pod must be the pod that the service named,
 * must not have terminated, and must be selected by the binding. The pod's agent must run one of the images that the
 * keeper is configured to accept.
 * @mutated
 * @module
 */
import type { Binding } from '@letterlock/core/binding';
import { parseImageDigest, readPod, selectsPod } from '@letterlock/core/injection';
import { verifyReleaseImage, type ReleasePolicy } from '@letterlock/crypto';
import { agentContainerName, releaseAnnotations } from '@letterlock/protocol';
import { findAgent } from './compare-agent.ts';
import { readDigestOfName } from './compare-container.ts';
import { indexByName, objectAt, type UncheckedObject } from './json.ts';
import type { InjectionPins } from './pins.ts';
import type { Refusal } from './refusal.ts';

/** Refuses a pod that does not have the requested UID, is terminating, or is not selected by the binding. */
export function checkPodState(pod: UncheckedObject, uid: string, binding: Binding): Refusal | undefined {
  const metadata = objectAt(pod, 'metadata');
  if (metadata['uid'] !== uid)
    return { reason: 'pod_gone', says: 'the pod was replaced by another pod with the same name' };
  const { phase } = objectAt(pod, 'status');
  if (metadata['deletionTimestamp'] !== undefined || phase === 'Succeeded' || phase === 'Failed') {
    return { reason: 'pod_gone', says: 'the pod is terminating or has finished' };
  }
  const parsed = readPod(pod);
  if (parsed !== undefined && selectsPod(binding, binding.namespace, parsed)) return undefined;
  return { reason: 'pod_not_selected', says: "the binding does not select the pod's labels or ServiceAccount" };
}

/**
 * Refuses a pod whose agent image the keeper has not pinned, unless the signed release in the pod's annotation lists
 * that image. The kubelet may report the digest of the image index or of one platform's image. The reported digest
 * therefore only has to be in the list, and need not equal the digest in the spec.
 * @param releases - The keeper's own release keys and lowest number. Without them, no signed release is accepted.
 */
export function checkAgentImage(
  pod: UncheckedObject,
  pins: InjectionPins,
  releases?: ReleasePolicy,
): Refusal | undefined {
  const agent = findAgent(pod);
  if (agent === undefined) return { reason: 'agent_changed', says: 'the pod has no agent' };
  const running = parseImageDigest(String(readAgentStatus(pod)['imageID']));
  if (running === undefined) return refuseImage("the kubelet has not reported the digest of the agent's image yet");
  // The service writes the annotation, but cannot forge the signature of the release key.
  const annotation = objectAt(pod, 'metadata', 'annotations')[releaseAnnotations.agent];
  const verdict = releases && verifyReleaseImage(annotation, releases, 'agent', running);
  const digests = verdict?.isAccepted === true ? [...pins.digests, ...verdict.release.agent] : pins.digests;
  if (!digests.includes(running)) {
    if (verdict?.isAccepted === false)
      return refuseImage(`the agent runs ${running}, which this keeper has not pinned, and ${verdict.says}`);
    return refuseImage(
      `the agent runs ${running}, which is not among the image digests that this keeper accepts; CRI-O can report the digest of one platform's ` +
        'image, and "letterlock image digests" lists all digests of an image',
    );
  }
  // Check the image name in the pod's spec, as well as the digest that is running now. The kubelet resolves the name
  // again when the agent restarts, so a different image could start then and read the existing secret files.
  const named = readDigestOfName(agent['image']);
  const isNameAccepted =
    named === undefined
      ? pins.images.length === 0 || pins.images.includes(String(agent['image']))
      : digests.includes(named) || pins.images.includes(String(agent['image']));
  return isNameAccepted
    ? undefined
    : refuseImage("the pod's spec names an agent image that is not among the images that this keeper accepts");
}

/**
 * Returns whether the pod names its agent's image by a tag that the keeper cannot verify, because the keeper has pinned
 * only digests.
 */
export function hasUnpinnedTag(pod: UncheckedObject, pins: InjectionPins): boolean {
  return pins.images.length === 0 && readDigestOfName(findAgent(pod)?.['image']) === undefined;
}

/** Returns the kubelet's report about the agent's current container. */
export function readAgentStatus(pod: UncheckedObject): UncheckedObject {
  return indexByName(objectAt(pod, 'status')['initContainerStatuses']).get(agentContainerName) ?? {};
}

function refuseImage(says: string): Refusal {
  return { reason: 'agent_image', says };
}
