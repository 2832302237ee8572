/**
 * Decides whether an agent's image belongs to a signed release, so that the pods of other releases are served without
 * an entry in `agent.formerImages`. The webhook copies its signed release into each pod. The pod's author can change
 * that annotation, but cannot sign another list of images.
 * @mutated
 * @module
 */
import { releaseAnnotations } from '@letterlock/protocol';
import type { InjectionSettings } from '../injection-settings.ts';
import type { Pod } from '../pod.ts';

/** Verifies a signed release against the release keys and the lowest number that the admins have approved. */
export type VerifyAgentRelease = (
  jws: string,
) =>
  | { readonly isAccepted: true; readonly release: { readonly agent: readonly string[] } }
  | { readonly isAccepted: false; readonly says: string };

/** Splits an image reference into its repository and its optional digest. A tag is dropped. */
const imageReference = /^(?<repository>.*?)(?::[\w.-]+)?(?:@(?<digest>[^@]*))?$/s;

/**
 * Returns the digests that the kubelet may report for an agent whose image belongs to an accepted release. Both the
 * pod's release and the server's own release count, because a release may also list earlier agents.
 * @param image - The agent's image, as the pod's spec names it.
 * @returns An empty list if no accepted release allows that name.
 */
export function listReleasedDigests(
  pod: Pod,
  image: string,
  settings: readonly InjectionSettings[],
  verify: VerifyAgentRelease,
): readonly string[] {
  const digests = [...new Set([readPodRelease(pod), settings[0]?.release])].flatMap((jws) => {
    const verdict = jws === undefined ? undefined : verify(jws);
    return verdict?.isAccepted === true ? verdict.release.agent : [];
  });
  const { repository, digest } = parseReference(image);
  // The kubelet resolves a tag again when the agent restarts, so whoever can push to the repository chooses the next
  // image. Accept a tag only in a repository whose tags the operator already relies on.
  const isNameAccepted =
    digest === undefined
      ? settings
          .map((each) => parseReference(each.image))
          .some((configured) => configured.digest === undefined && configured.repository === repository)
      : digests.includes(digest);
  return isNameAccepted ? digests : [];
}

/** Returns why the signed release that the pod carries is not accepted, or undefined if it is accepted or absent. */
export function explainRefusedRelease(pod: Pod, verify: VerifyAgentRelease): string | undefined {
  const jws = readPodRelease(pod);
  const verdict = jws === undefined ? undefined : verify(jws);
  return verdict?.isAccepted === false ? verdict.says : undefined;
}

function readPodRelease(pod: Pod): string | undefined {
  return pod.metadata?.annotations?.[releaseAnnotations.agent];
}

function parseReference(image: string): { readonly repository: string; readonly digest?: string } {
  return imageReference.exec(image)!.groups as { readonly repository: string; readonly digest?: string };
}
