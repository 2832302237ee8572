/**
 * Defines attestation, with which a server proves that its boot keys (the keys that it generated at startup) belong to
 * a replica of this installation.
 * @module
 */
import { isProblemError, lifetimes, limits, ProblemError } from '@letterlock/protocol';
import { findBootViolation, readBoot, signBoot, type SigningKey } from '@letterlock/crypto';
import type { MachineClock } from '../../store/index.ts';

/** The evidence with which a server process proves that it is a replica of this installation. */
export interface BootEvidence {
  /** The fingerprint of the two keys that the process generated at startup, 43 characters long. */
  readonly boot: string;
  /**
   * The token with which a server process proves that it is a replica, such as a ServiceAccount token. The token is at
   * most 8 KiB long. It contains the fingerprint of the process's keys (`boot`), so a stolen token is useless without
   * that process's private keys.
   */
  readonly token: string;
}

/**
 * A server process that was verified to be a replica of this installation. The fields `instance` and `start` have at
 * most 200 printable characters each. They appear in audit records, and are hashed to identify the process.
 */
export interface AttestedBoot {
  /** The id of the replica: its pod's UID or, outside Kubernetes, the thumbprint of its long-lived key. */
  readonly instance: string;
  /** An id that changes whenever the process restarts: a container id, or the fingerprint of the boot keys. */
  readonly start: string;
  /** A name for display, such as the pod's name. Absent if the name would be the same as `instance`. */
  readonly name?: string;
  /**
   * The digest (`sha256:…`) of the running image, which must be on the allowlist or in a signed release. Absent if the
   * attestor cannot determine the image.
   */
  readonly image?: string;
  /** The image digest in the pod's spec. The spec can be edited, so this digest never proves what a replica runs. */
  readonly requestedImage?: string;
  /** The signed release in the pod's annotation. It is not verified yet, and may be any text. */
  readonly release?: string;
}

export interface BootAttestor {
  /**
   * Returns a token that proves that this process owns the boot keys with the fingerprint `boot`. The token is valid
   * for at least a few minutes.
   * @throws 'unavailable'
   */
  present(boot: string): Promise<string>;
  /**
   * Verifies that a pair of boot keys (the keys that a server generates at startup) belongs to a server process of this
   * installation.
   * @throws 'denied' if the keys belong to no such process, 'unavailable'
   */
  verify(evidence: BootEvidence): Promise<AttestedBoot>;
}

/**
 * Chooses the initial allowlist of server images. Only replicas that run a listed image may be unsealed by other
 * replicas.
 *
 * The image that this process runs is added to the list if no image is configured. That image is also added if the
 * pod's spec requests one of the configured images, because the two digests can differ: for an image that was pulled by
 * its multi-platform digest, CRI-O can report the platform-specific digest. Adding the running image is safe, because
 * this process receives every key anyway.
 * @throws 'unavailable'
 */
export async function chooseFirstImages(
  attestor: BootAttestor,
  boot: string,
  configured: readonly string[],
): Promise<readonly string[]> {
  try {
    const { image, requestedImage = '' } = await attestor.verify({ boot, token: await attestor.present(boot) });
    const isOwnImageMeant = configured.length === 0 || configured.includes(requestedImage);
    if (image === undefined || !isOwnImageMeant) return configured;
    return [...new Set([...configured, image])].slice(0, limits.bootImages);
  } catch (error) {
    // This server could not prove that it is a replica of the installation (attestation). No other replica will
    // therefore unseal it, so its image need not be added to the allowlist.
    if (isProblemError(error) && error.code === 'denied') return configured;
    throw error;
  }
}

export interface StaticAttestorOptions {
  /** The long-lived signing key that identifies this replica. */
  readonly identity: SigningKey;
  /** The thumbprints of the long-lived signing keys that identify the replicas of this installation. */
  readonly pinned: ReadonlySet<string>;
  readonly trustDomain: string;
  readonly clock: MachineClock;
}

/**
 * Creates the attestor (the component that proves and verifies replicas' identities) for servers outside Kubernetes.
 * Each replica has its own key file, and an operator lists the fingerprints of these keys in the configuration. A
 * replica proves its identity by signing a `letterlock-boot+jws` with its key. In the verified result, `instance` is
 * derived from that key's thumbprint, and `start` is the fingerprint of the boot keys.
 */
export function createStaticAttestor(options: StaticAttestorOptions): BootAttestor {
  const { identity, pinned, trustDomain, clock } = options;
  return {
    present: (boot) => {
      const iat = clock.nowSeconds();
      return Promise.resolve(signBoot(identity, { boot, exp: iat + lifetimes.bootStatement, iat, td: trustDomain }));
    },
    verify: async ({ boot, token }) => {
      const { claims, signer } = read(token);
      const { thumbprint } = signer;
      if (!pinned.has(thumbprint)) throw new ProblemError('denied', { reason: 'attestation_not_pinned' });
      const reason = findBootViolation(claims, { boot, trustDomain, nowSeconds: clock.nowSeconds() });
      if (reason !== undefined) throw new ProblemError('denied', { reason });
      return { instance: `static:${thumbprint}`, start: boot } satisfies AttestedBoot;
    },
  };
}

function read(token: string): ReturnType<typeof readBoot> {
  try {
    return readBoot(token);
  } catch (cause) {
    if (!isProblemError(cause)) throw cause;
    throw new ProblemError('denied', { reason: 'attestation_malformed', cause });
  }
}
