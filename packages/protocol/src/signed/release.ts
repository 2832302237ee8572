/**
 * Defines the signed list of a release's images (docs/protocol.md#82-signed-releases), and the pod annotations that
 * carry it.
 * @module
 */
import { array, integer, matching, object, publicJwk, seconds } from '../encoding/shape.ts';
import { kubernetesGroup } from '../kubernetes/agent-contract.ts';
import { limits } from '../limits.ts';
import { imageDigest } from './claims.ts';

/** The annotations that hold a signed release on a server's pod, and on a pod with an agent. */
export const releaseAnnotations = {
  server: `${kubernetesGroup}/release`,
  // This name has no prefix, because older keepers refuse a pod with an unknown `letterlock.dev/` annotation.
  agent: 'letterlock-release',
} as const;

/** Validates a release's number. A later release has a higher number. */
export const releaseNumber = integer(1);
export const releaseVersion = matching(/^[0-9A-Za-z][\w.+-]{0,63}$/, 'a version such as 1.4.0', '1.4.0');

/**
 * The payload of a `letterlock-release+jws`. `server` and `agent` list every digest that a kubelet may report for the
 * two images, and `sig` is the public release key. The version is only for display.
 */
export const releaseClaims = object({
  agent: array(imageDigest, limits.releaseDigests, 1),
  iat: seconds,
  n: releaseNumber,
  server: array(imageDigest, limits.releaseDigests, 1),
  sig: publicJwk,
  version: releaseVersion,
});
export type ReleaseClaims = ReturnType<typeof releaseClaims>;
