/** Defines the response that tells an admin which server images replicas unseal. @module */
import { array, hash, openObject, optional, seconds, text } from '../encoding/shape.ts';
import { limits } from '../limits.ts';
import { imageDigest } from '../signed/claims.ts';
import { releaseNumber, releaseVersion } from '../signed/release.ts';

export const releasesResponse = openObject({
  /** The approved release keys, each with the time of its approval. */
  keys: array(openObject({ id: hash, at: seconds }), limits.releaseKeys),
  /** The lowest accepted release number. */
  min: releaseNumber,
  /** The allowlist of server images, which need no signed release. */
  images: array(imageDigest, limits.bootImages),
  /** The image of the responding server, with either its accepted release or the reason why it has none. */
  running: optional(
    openObject({
      image: imageDigest,
      release: optional(openObject({ key: hash, n: releaseNumber, version: releaseVersion })),
      refusal: optional(text(256)),
    }),
  ),
});
export type ReleasesResponse = ReturnType<typeof releasesResponse>;
