/**
 * Signs and verifies the list of a release's images (docs/protocol.md#82-signed-releases). Servers, unsealers, keepers
 * and admins all use these functions to decide whether an image belongs to a release that they accept.
 * @mutated
 * @module
 */
import {
  isProblemError,
  limits,
  parseJws,
  readClaims,
  releaseClaims,
  typ,
  type ReleaseClaims,
} from '@letterlock/protocol';
import { createInvalidSignatureError, signJws, verifyJws } from '../jose/jws.ts';
import { importVerifyingKey, type SigningKey } from '../keys/keys.ts';

/** A release whose signature is valid. `key` is the fingerprint (thumbprint) of the key that signed it. */
export type Release = Omit<ReleaseClaims, 'sig'> & { readonly key: string };

/** The releases that a verifier accepts. */
export interface ReleasePolicy {
  /** The fingerprints of the trusted release keys. An empty list accepts no release. */
  readonly keys: readonly string[];
  /** The lowest accepted release number. */
  readonly minNumber: number;
}

export interface ReleaseRefusal {
  readonly isAccepted: false;
  readonly reason: 'release_unsigned' | 'release_invalid' | 'release_key' | 'release_number' | 'release_image';
  /** A clause for an error message, such as "release 4 is below the lowest accepted number, 5". */
  readonly says: string;
}
export type ReleaseVerdict = { readonly isAccepted: true; readonly release: Release } | ReleaseRefusal;

/** Signs a release. The signer's public key is added as `sig`, so verifiers need to pin only its fingerprint. */
export function signRelease(key: SigningKey, claims: Omit<ReleaseClaims, 'sig'>): string {
  return signJws({ typ: typ.release, key, claims: { ...releaseClaims({ ...claims, sig: { ...key.jwk } }, '') } });
}

/**
 * Verifies a release with the public key in the release itself. The caller must decide whether to trust that key, which
 * {@link verifyRelease} does.
 * @throws 'bad_encoding', 'too_large', 'bad_key', 'bad_proof'
 */
export function readRelease(jws: string): Release {
  const parsed = parseJws(jws, typ.release, limits.releaseCharacters);
  const { sig, ...claims } = readClaims(releaseClaims, parsed.payload);
  const signer = importVerifyingKey(sig);
  if (!verifyJws(parsed, signer)) throw createInvalidSignatureError();
  return { ...claims, key: signer.thumbprint };
}

/**
 * Decides whether a release is signed by a trusted key and has an accepted number. It does not throw for bad input.
 * @param jws - The value of a pod's annotation, or undefined if the pod has none.
 */
export function verifyRelease(jws: unknown, { keys, minNumber }: ReleasePolicy): ReleaseVerdict {
  if (typeof jws !== 'string' || jws === '') return refuse('release_unsigned', 'the pod has no signed release');
  let release: Release;
  try {
    release = readRelease(jws);
  } catch (error) {
    if (!isProblemError(error)) throw error;
    return refuse('release_invalid', 'the signed release is damaged, or its signature is invalid');
  }
  const { key, n } = release;
  if (!keys.includes(key)) return refuse('release_key', `release ${n} is signed by the unknown key ${key}`);
  if (n < minNumber) return refuse('release_number', `release ${n} is below the lowest accepted number, ${minNumber}`);
  return { isAccepted: true, release };
}

/** Verifies a release like {@link verifyRelease}, and also requires that it lists the digest for that kind of image. */
export function verifyReleaseImage(
  jws: unknown,
  policy: ReleasePolicy,
  kind: 'server' | 'agent',
  digest: string,
): ReleaseVerdict {
  const verdict = verifyRelease(jws, policy);
  if (!verdict.isAccepted || verdict.release[kind].includes(digest)) return verdict;
  return refuse('release_image', `release ${verdict.release.n} does not list that ${kind} image`);
}

function refuse(reason: ReleaseRefusal['reason'], says: string): ReleaseRefusal {
  return { isAccepted: false, reason, says };
}
