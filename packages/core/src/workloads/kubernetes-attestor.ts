/**
 * Lets an unsealed server verify that a process that asks to be unsealed is another replica of the same service
 * (docs/protocol.md#81-peer-unseal). The requesting process generates keys at startup, and presents a ServiceAccount
 * token whose audience contains the fingerprint of those keys. The unsealed server then reads the requester's pod from
 * the API server, and compares that pod with the server's own pod.
 * @mutated
 * @module
 */
import {
  audiencePrefixes,
  asFields,
  isRunning,
  asItems,
  limits,
  ProblemError,
  releaseAnnotations,
  type Fields,
} from '@letterlock/protocol';
import { parseImageDigest } from '../injection/index.ts';
import { readTokenReview } from '../proof/index.ts';
import type { AttestedBoot, BootAttestor } from '../seal/index.ts';
import type { MachineClock } from '../store/index.ts';
import { readLivePod, type LivePod, type WorkloadWitness } from './enrolment/live-pod.ts';

export type OwnPod = Pick<LivePod, 'namespace' | 'serviceAccount' | 'name' | 'uid'>;

/** An API server client that can also request tokens for this server's own pod. */
export interface BootWitness extends WorkloadWitness {
  /**
   * Requests a ServiceAccount token that is bound to this server's own pod and is valid only for `audience`.
   * @throws 'unavailable'
   */
  requestBootToken(pod: OwnPod, audience: string): Promise<string>;
}

export interface KubernetesAttestorOptions {
  readonly witness: BootWitness;
  readonly trustDomain: string;
  readonly clock: Pick<MachineClock, 'monotonicSeconds'>;
  /** The namespace of the pod in which this server runs. */
  readonly namespace: string;
  readonly pod: string;
  /** The name of the server's container in the server's own pod. */
  readonly container: string;
}

/**
 * How long a replica reuses the ServiceAccount token with which it proves its identity to other replicas. The token is
 * valid for an hour. A sealed replica polls the other replicas every two seconds, and should not request a token each
 * time.
 */
const tokenReuseSeconds = 600;
const tokenForm = /^[\w-]+\.[\w-]+\.[\w-]+$/;

/**
 * Creates an attestor that verifies replicas through the Kubernetes API server. It identifies a replica by its pod's
 * UID, and each start of the replica by its container id.
 */
export function createKubernetesAttestor(options: KubernetesAttestorOptions): BootAttestor {
  const { witness, trustDomain, namespace, container } = options;
  const buildAudience = (boot: string): string => `${audiencePrefixes.boot}${trustDomain}:${boot}`;
  const readOwn = async (): Promise<ServerPod> => {
    const own = readServerPod(await witness.readPod(namespace, options.pod), container);
    // This server's own pod must exist, because the server is running in it. Treat a missing pod as a temporary error
    // of the API server.
    if (own === undefined) throw new ProblemError('unavailable', { reason: 'own_pod' });
    return own;
  };
  let latest: { readonly boot: string; readonly token: string; readonly atSeconds: number } | undefined;
  return {
    present: async (boot) => {
      const nowSeconds = options.clock.monotonicSeconds();
      if (latest?.boot === boot && nowSeconds - latest.atSeconds < tokenReuseSeconds) return latest.token;
      const token = await witness.requestBootToken(await readOwn(), buildAudience(boot));
      latest = { boot, token, atSeconds: nowSeconds };
      return token;
    },
    verify: async ({ boot, token }) => {
      if (token.length > limits.attestationBytes || !tokenForm.test(token))
        throw createDeniedError('attestation_malformed');
      const audience = buildAudience(boot);
      const verdict = readTokenReview(await witness.reviewToken({ token, audience }), audience);
      if (!verdict.isGenuine) throw createDeniedError(verdict.reason);
      const { facts } = verdict;
      // Check this before reading the pod: a pod in another namespace cannot be a replica.
      if (facts.namespace !== namespace) throw createDeniedError('attestation_namespace');
      const own = await readOwn();
      const peer = readServerPod(await witness.readPod(namespace, facts.podName), container);
      if (peer === undefined) throw createDeniedError('attestation_pod_gone');
      const isOther = [facts, peer].some(({ serviceAccount }) => serviceAccount !== own.serviceAccount);
      if (isOther) throw createDeniedError('attestation_service_account');
      // The pod may have been replaced by one with the same name since the token was issued.
      if (peer.uid !== facts.podUid) throw createDeniedError('attestation_pod_uid');
      if (peer.isTerminating) throw createDeniedError('attestation_pod_terminating');
      const isOwned = own.statefulSet !== undefined && peer.statefulSet === own.statefulSet;
      if (!isOwned) throw createDeniedError('attestation_owner');
      if (peer.hasEphemeral) throw createDeniedError('attestation_ephemeral_container');
      if (peer.container === undefined) throw createDeniedError('attestation_container');
      const { id: start, image } = peer.container;
      const requested = asItems(peer.pod.spec.containers).find(({ name }) => name === container)?.['image'];
      const requestedImage = parseImageDigest(String(requested));
      const release = asFields(asFields(peer.pod.metadata)['annotations'])[releaseAnnotations.server];
      return {
        instance: peer.uid,
        name: peer.name,
        start,
        image,
        ...(requestedImage === undefined ? {} : { requestedImage }),
        ...(typeof release === 'string' ? { release } : {}),
      } satisfies AttestedBoot;
    },
  };
}

/**
 * The current state of a server's pod. A field is undefined if the Pod object gives no single value for it, for example
 * if the pod has two controllers. Such a pod is never accepted as a replica.
 */
interface ServerPod extends LivePod {
  /** The UID of the StatefulSet that controls the pod, or undefined if no StatefulSet does. */
  readonly statefulSet: string | undefined;
  /** Whether an ephemeral container was added to the pod. */
  readonly hasEphemeral: boolean;
  /** The running server container. It is undefined if there is none, or if its image has no digest. */
  readonly container: { readonly id: string; readonly image: string } | undefined;
}

function createDeniedError(reason: string): ProblemError {
  return new ProblemError('denied', { reason });
}

/**
 * Parses the pod of a Letterlock server.
 * @param container - The name of the server's container.
 * @returns Undefined if the value is not a pod as the API server returns it.
 */
function readServerPod(value: unknown, container: string): ServerPod | undefined {
  const live = readLivePod(value);
  if (live === undefined) return undefined;
  const { pod } = live;
  const status = asFields(pod['status']);
  const ephemeral = [
    ...asItems(asFields(pod.spec)['ephemeralContainers']),
    ...asItems(status['ephemeralContainerStatuses']),
  ];
  return {
    ...live,
    statefulSet: findStatefulSetUid(asFields(pod.metadata)),
    hasEphemeral: ephemeral.length > 0,
    container: findRunningContainer(status, container),
  };
}

function findStatefulSetUid(metadata: Fields): string | undefined {
  const owners = asItems(metadata['ownerReferences']).filter(({ controller }) => controller === true);
  const [owner] = owners;
  if (owner === undefined || owners.length !== 1) return undefined;
  const { apiVersion, kind, uid } = owner;
  return apiVersion === 'apps/v1' && kind === 'StatefulSet' && typeof uid === 'string' && uid !== '' ? uid : undefined;
}

function findRunningContainer(status: Fields, wanted: string): ServerPod['container'] {
  const found = asItems(status['containerStatuses']).filter(({ name }) => name === wanted);
  const [only] = found;
  if (only === undefined || found.length !== 1) return undefined;
  const { containerID: id, imageID } = only;
  const image = typeof imageID === 'string' ? parseImageDigest(imageID) : undefined;
  if (typeof id !== 'string' || !/^[\x21-\x7e]{1,200}$/.test(id) || image === undefined) return undefined;
  return isRunning(only) ? { id, image } : undefined;
}
