/**
 * Builds the function with which an unsealer verifies a server. It runs the same checks as `letterlock unseal`, but
 * never prompts, and never accepts an arbitrary image.
 * @module
 */
import { readClusterKeys } from '@letterlock/crypto';
import { findClusterAccess, openClusterApi } from '@letterlock/keeper';
import { isImageDigest } from '@letterlock/protocol';
import { verifyServerProcess } from '../admin/boot-identities.ts';
import type { PinnedCluster } from '../admin/cluster-attestation.ts';
import { checkFingerprint } from '../connection/connect.ts';
import { CommandError, createUsageError } from '../errors/exit-status.ts';
import { readThroughApi, toClusterReader } from '../kubernetes/cluster-reader.ts';
import { clusterOptions, createKubectl, type Kubectl } from '../kubernetes/kubectl.ts';
import { isDnsLabel } from '../kubernetes/namespace.ts';
import { serverName } from '../kubernetes/objects.ts';
import type { OptionSpecs, OptionValues } from '../program/command.ts';
import type { Context } from '../program/context.ts';
import { chooseReleasePolicy } from '../releases/release-options.ts';
import { Output } from '../terminal/output.ts';
import { podAdvice } from './choose-state.ts';
import type { UnsealerOptions } from './unsealer.ts';

export const defaultNamespace = 'letterlock-system';

export const verificationOptions = {
  '--release-key <fingerprint...>':
    'in Kubernetes: unseal servers whose image is in a release that one of these keys has signed',
  '--min-release <number>':
    'with --release-key: the lowest release number to accept, unless the service has reported a higher one; default: 1',
  '--image <digest...>': 'in Kubernetes: unseal servers that run one of these images (sha256:…)',
  '--service-namespace <name>': `in Kubernetes: the servers' namespace; default: ${defaultNamespace}`,
  '--service-account <name>': `in Kubernetes: the servers' ServiceAccount; default: ${serverName}`,
  ...clusterOptions,
  '--trust-boot <fingerprint...>':
    'outside Kubernetes: unseal servers that have one of these static identities (long-lived replica keys)',
} as const satisfies OptionSpecs;
type VerificationFlags = Partial<OptionValues<typeof verificationOptions>>;

/**
 * Checks the options, and returns the function that verifies a server. The cluster is not contacted yet.
 * @param kubectl - The kubectl to use outside a pod, instead of the one that the flags choose.
 * @throws A usage error if the options are invalid, or do not say which servers to trust.
 */
export function chooseVerification(
  context: Context,
  flags: VerificationFlags,
  kubectl?: Kubectl,
): UnsealerOptions['verify'] {
  const { trustBoot = [], image = [], releaseKey = [] } = flags;
  const isInCluster = image.length + releaseKey.length > 0;
  if (isInCluster === trustBoot.length > 0) {
    throw createUsageError(
      `Cannot start the unsealer: ${isInCluster ? '--trust-boot cannot be combined with --image or --release-key' : 'nothing says which servers to trust'}`,
      'give --release-key or --image for servers in Kubernetes, or --trust-boot for other servers',
    );
  }
  for (const identity of trustBoot) checkFingerprint(identity, '--trust-boot');
  const pinCluster = isInCluster ? prepareCluster(context, flags, kubectl) : undefined;
  // The checks print notes that advise a person, which do not belong in the unsealer's log.
  const output = new Output({ isJson: false, isQuiet: true, write: () => undefined, writeNote: () => undefined });
  return async (boot, isUnsealed, minRelease) => {
    const cluster = pinCluster && { ...withMinRelease(await pinCluster(), minRelease), isVouched: isUnsealed };
    const evidence = { fingerprint: '', pinned: trustBoot, trusted: [], boots: undefined, cluster };
    if (!(await verifyServerProcess({ ...context, output }, evidence, boot, undefined)))
      throw new CommandError('integrity', 'Cannot trust the server process');
  };
}

/** Applies a lowest release number that the service has reported, unless the configured number is higher. */
function withMinRelease({ pin, kubectl }: PinnedCluster, learned: number): PinnedCluster {
  return { pin: { ...pin, minRelease: Math.max(pin.minRelease ?? 1, learned) }, kubectl };
}

/** Returns a function that pins the cluster's token issuer the first time that the cluster responds. */
function prepareCluster(
  context: Context,
  flags: VerificationFlags,
  kubectl: Kubectl | undefined,
): () => Promise<PinnedCluster> {
  const { environment, signal } = context;
  const { image: images = [], serviceNamespace: namespace = defaultNamespace, serviceAccount = serverName } = flags;
  if (!images.every((image) => isImageDigest(image)))
    throw createUsageError('Cannot use --image: a digest is "sha256:" followed by 64 hexadecimal digits');
  if (!isDnsLabel(namespace))
    throw createUsageError('Cannot use --service-namespace: it is not the name of a namespace');
  const policy = chooseReleasePolicy(flags);
  const releases = policy && { releaseKeys: policy.keys, minRelease: policy.minNumber };
  const access = findClusterAccess(flags, environment);
  if (access === undefined) {
    throw createUsageError(
      "Cannot verify the servers' pods: there is neither a kubeconfig nor a ServiceAccount token",
      'give --kubeconfig',
    );
  }
  const reader =
    access.from === 'pod'
      ? readThroughApi(openClusterApi(access, { signal, podAdvice }))
      : toClusterReader(kubectl ?? createKubectl(flags));
  let pinned: PinnedCluster | undefined;
  return async () => {
    if (pinned !== undefined) return pinned;
    const { issuer, jwks } = await reader.readIssuer();
    const keys = readClusterKeys(jwks).map(({ jwk }) => jwk);
    const pin = {
      issuer,
      keys,
      namespace,
      serviceAccount,
      images,
      ...releases,
      isReachable: true,
      pinnedAt: context.now(),
    };
    return (pinned = { pin, kubectl: reader });
  };
}
