/** The attestation port: who says that a boot key is that of a process of this installation. @module */
import { isProblemError, lifetimes, limits, ProblemError } from '@letterlock/protocol';
import { bootViolation, readBoot, signBoot, type SigningKey } from '@letterlock/crypto';
import type { MachineClock } from '../../store/index.ts';

/** What a process presents about its boot keys. */
export interface BootEvidence {
  /** Names both keys, 43 characters. */
  readonly boot: string;
  /** The attestor's own format, at most 8 KiB; it names `boot`, so that it is worth nothing to who copies it. */
  readonly token: string;
}

/** Who was attested. Shape: printable text, at most 200 characters each; both go into the audit trail's object and hashes. */
export interface AttestedBoot {
  /** The process as its surroundings name it: a pod's UID, a static identity's thumbprint. */
  readonly instance: string;
  /** This start of it, of which there is one: a container's id, a boot fingerprint. */
  readonly start: string;
  /** What people call it, such as the name of its pod; absent where that is `instance`. */
  readonly name?: string;
  /** Digest of the image that it runs, which the quorum must have listed; absent where nobody can tell. Shape: `sha256:…` */
  readonly image?: string;
  /** Digest that the pod's spec asks for. The spec can be edited, so this never identifies a peer. */
  readonly requestedImage?: string;
}

export interface BootAttestor {
  /** A token for this process's own boot keys, valid for minutes at least. @throws 'unavailable' */
  present(boot: string): Promise<string>;
  /** @throws 'denied' unless the token says that these boot keys are of a process of this installation; 'unavailable' */
  verify(evidence: BootEvidence): Promise<AttestedBoot>;
}

/**
 * Chooses the images whose replicas may unseal each other in a new installation.
 *
 * The image of this process counts if none is configured, or if its pod asks for a configured one: CRI-O can report a
 * platform's digest for an image that was pulled by its index. This process is given every key in any case.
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
    // A process that is not a replica has no peers.
    if (isProblemError(error) && error.code === 'denied') return configured;
    throw error;
  }
}

export interface StaticAttestorOptions {
  /** This replica's static identity. */
  readonly identity: SigningKey;
  /** Thumbprints of the static identities of all replicas. */
  readonly pinned: ReadonlySet<string>;
  readonly trustDomain: string;
  readonly clock: MachineClock;
}

/**
 * Outside Kubernetes each replica has a key file of its own, whose fingerprint a person compared and pinned. The port by `letterlock-boot+jws`: the instance is
 * the static identity, the start its boot keys.
 */
export function createStaticAttestor(o: StaticAttestorOptions): BootAttestor {
  const { identity, pinned, trustDomain, clock } = o;
  return {
    present: (boot) => {
      const iat = clock.nowSeconds();
      return Promise.resolve(signBoot(identity, { boot, exp: iat + lifetimes.bootStatement, iat, td: trustDomain }));
    },
    verify: async ({ boot, token }) => {
      const { claims, signer } = read(token);
      const { thumbprint } = signer;
      if (!pinned.has(thumbprint)) throw new ProblemError('denied', { reason: 'attestation_not_pinned' });
      const reason = bootViolation(claims, { boot, trustDomain, nowSeconds: clock.nowSeconds() });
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
