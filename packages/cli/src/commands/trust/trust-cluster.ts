/**
 * `letterlock trust cluster`: pins a cluster's token issuer and signing keys, and the server's ServiceAccount and
 * images. A change in these values may mean an attack, so pinned values are replaced only with the user's consent.
 * @module
 */
import { readClusterKeys, verifyReleaseImage, type ReleasePolicy } from '@letterlock/crypto';
import { isImageDigest, translateProblem } from '@letterlock/protocol';
import { suggest, suggestKubectl } from '../../errors/suggested-commands.ts';
import type { Context } from '../../program/context.ts';
import { CommandError, createUsageError } from '../../errors/exit-status.ts';
import { readTextFile } from '../../files/read-file.ts';
import { clusterOptions, createKubectl, resolveClusterChoice } from '../../kubernetes/kubectl.ts';
import { readCluster, serverName, type ClusterFacts } from '../../kubernetes/objects.ts';
import { requireOption } from '../../identities/other-identities.ts';
import { chooseReleasePolicy } from '../../releases/release-options.ts';
import type { Row } from '../../terminal/output.ts';
import { confirm } from '../../terminal/prompt.ts';
import { requirePinnedContext, sharesKey } from '../../admin/pin-cluster.ts';
import { openAdminRoute } from '../../connection/admin-route.ts';
import { findPinnedServer, type Service } from '../../connection/service.ts';
import type { ClusterPin } from '../../state/known-servers.ts';
import { defineCommand, type OptionValues } from '../../program/command.ts';

const options = {
  ...clusterOptions,
  '--image <digest...>':
    'all image digests (sha256:…) that the server may run; default: prompt to accept the running images',
  '--release-key <fingerprint...>':
    'also trust the server images of releases that these keys signed; default: the keys that are already pinned',
  '--min-release <number>':
    'the lowest release number to trust; this also forgets the pinned images, unless you give --image',
  '--without-release-key': 'forget the pinned release keys',
  '--jwks <file>': "read the cluster's signing keys from a file, if kubectl cannot reach the cluster",
  '--issuer <url>': "with --jwks: the issuer of the cluster's ServiceAccount tokens",
  '--namespace <name>': "with --jwks: the service's namespace; default: letterlock-system",
  '--service-account <name>': `with --jwks: the server's ServiceAccount; default: ${serverName}`,
  '--replace':
    'replace the pinned cluster even if its issuer, the server’s namespace or ServiceAccount, or all signing keys have changed; verify the change first',
} as const;

const maxJwksBytes = 262_144;

export const trustClusterCommand = defineCommand({
  description:
    'In Kubernetes, each server proves its identity with a ServiceAccount token that is bound to the keys of its process. This ' +
    "command pins (remembers) the cluster's signing keys and the server's images on this machine. " +
    '"letterlock unseal" then verifies each server\'s token before it gives your share, and checks the pod, its ' +
    'image and its log with kubectl.\n\n' +
    'If you reach the service at an address, pin it first, with "letterlock trust add". Run this command again when the cluster rotates its ' +
    'signing keys, or when the service gets a new image that no pinned release key has signed.',
  options,
  examples: {
    'letterlock trust cluster': "pin kubectl's current cluster, and prompt to accept the running images",
    [`letterlock trust cluster --context prod --image sha256:${'0a'.repeat(32)}`]:
      "pin the cluster's signing keys and the server's image digest, without a prompt",
    'letterlock trust cluster --release-key FINGERPRINT': 'also trust every release that this key signs',
    'letterlock trust cluster --jwks keys.json --issuer https://kubernetes.default.svc.cluster.local':
      'pin keys that someone with cluster access saved from "kubectl get --raw /openid/v1/jwks"',
  },
  async run(context, { options: flags }) {
    const images = flags.image;
    if (images !== undefined && !images.every((image) => isImageDigest(image))) {
      throw createUsageError(
        'Cannot pin the images: a value of --image is not a digest',
        'a digest is "sha256:" followed by 64 hexadecimal digits',
      );
    }
    const prefersAddress = flags.jwks !== undefined;
    using route = await openAdminRoute(context, { ...flags, prefersAddress });
    const fingerprint = route.through ? await route.resolveFingerprint() : requirePinned(context, route.service);
    const isReachable = flags.jwks === undefined;
    const facts = isReachable
      ? await context.progress('Reading the cluster', readCluster(createKubectl(flags)))
      : readFactsFromFile(flags.jwks, flags);
    const { cluster: before } = context.knownServers.installation(fingerprint);
    const policy = chooseReleasePolicy(
      flags,
      before?.releaseKeys && { keys: before.releaseKeys, minNumber: before.minRelease ?? 1 },
    );
    // Pinned images have no number, so they would stay trusted however high the lowest number is.
    const retained = flags.minRelease === undefined ? (before?.images ?? []) : [];
    const keys = translateProblem(
      () => readClusterKeys(facts.jwks).map(({ jwk }) => jwk),
      () =>
        createUsageError(
          'Cannot pin the cluster: it has no usable token signing key',
          `check its keys with: ${suggestKubectl('get --raw /openid/v1/jwks')}`,
        ),
    );
    if (before !== undefined && !flags.replace) requireSameCluster(before, facts, keys);
    const { kubeconfig, context: chosen } = isReachable ? await resolveClusterChoice(flags, context.environment) : {};
    if (route.through && before && !flags.replace) requirePinnedContext(before, { kubeconfig, context: chosen });
    const pin: ClusterPin = {
      issuer: facts.issuer,
      keys,
      namespace: facts.namespace,
      serviceAccount: facts.serviceAccount,
      images:
        images === undefined
          ? await acceptImages(context, listUnsignedImages(facts, policy), retained)
          : [...new Set(images)],
      ...(policy === undefined ? {} : { releaseKeys: policy.keys, minRelease: policy.minNumber }),
      isReachable,
      ...(kubeconfig === undefined ? {} : { kubeconfig }),
      ...(chosen === undefined ? {} : { context: chosen }),
      pinnedAt: context.now(),
    };
    context.knownServers.changeAll(fingerprint, (server) => ({ ...server, cluster: pin }));
    context.output.result({ fingerprint, cluster: { ...pin } }, [
      ['fingerprint', fingerprint],
      ...formatClusterRows(pin),
    ]);
  },
});

function requirePinned(context: Context, service: Service): string {
  const known = findPinnedServer(context, service);
  if (known !== undefined) return known.fingerprint;
  throw createUsageError(
    `Cannot pin a cluster: the service at ${service.origins[0]} itself is not pinned`,
    `pin the service first: ${suggest('trust add')}`,
  );
}

function readFactsFromFile(
  path: string,
  flags: Pick<OptionValues<typeof options>, 'issuer' | 'namespace' | 'serviceAccount'>,
): ClusterFacts {
  const issuer = requireOption(flags.issuer, '--issuer', "the issuer of the cluster's ServiceAccount tokens");
  let jwks: unknown;
  try {
    jwks = JSON.parse(readTextFile(path, maxJwksBytes, 'the signing keys'));
  } catch (error) {
    if (error instanceof CommandError) throw error;
    throw createUsageError(
      `Cannot read the signing keys: ${path} is not JSON`,
      'write it with: kubectl get --raw /openid/v1/jwks',
    );
  }
  const { namespace = 'letterlock-system', serviceAccount = serverName } = flags;
  return { issuer, jwks, namespace, serviceAccount, images: [] };
}

/**
 * Checks that a cluster has the pinned issuer, namespace and ServiceAccount, and at least one pinned signing key.
 * @throws An integrity error if the cluster does not match these pinned values.
 */
function requireSameCluster(before: ClusterPin, facts: ClusterFacts, keys: ClusterPin['keys']): void {
  const other = (['issuer', 'namespace', 'serviceAccount'] as const).find((name) => before[name] !== facts[name]);
  if (other !== undefined) {
    throw new CommandError(
      'integrity',
      `Cannot pin the cluster: its ${fieldLabels[other]} is ${facts[other]}, NOT the pinned ${before[other]}`,
      "select the service's cluster with --context or --kubeconfig; if the service was moved on purpose, add --replace",
    );
  }
  if (sharesKey(before, keys)) return;
  throw new CommandError(
    'integrity',
    'Cannot pin the cluster: none of its signing keys matches a key that was pinned earlier',
    "it may be an impostor, so ask the cluster's operator; if all keys were rotated, add --replace",
  );
}

const fieldLabels = { issuer: 'issuer', namespace: 'namespace', serviceAccount: 'ServiceAccount' } as const;

/** Lists the running images that are in no trusted release, and must therefore be pinned by digest. */
function listUnsignedImages(
  { images, releases = [] }: ClusterFacts,
  policy: ReleasePolicy | undefined,
): readonly string[] {
  if (policy === undefined) return images;
  const unsigned = releases.filter(
    ({ image, release }) => !verifyReleaseImage(release, policy, 'server', image).isAccepted,
  );
  return [...new Set(unsigned.map(({ image }) => image))];
}

/**
 * Returns the digests of the server images to pin. If every image that the servers now run is already pinned, the
 * pinned list is returned unchanged. Otherwise the user is asked to accept the running images, which then replace the
 * list.
 * @throws A usage error if there is no terminal to prompt at, or an integrity error if the user declines.
 */
async function acceptImages(
  context: Context,
  images: readonly string[],
  before: readonly string[],
): Promise<readonly string[]> {
  if (images.every((image) => before.includes(image))) return before;
  const isAccepted = await confirm(
    context.terminal,
    [
      'The server runs these images, and they are not all pinned:',
      ...images.map((image) => `  ${image}`),
      'Compare these digests with those of the Letterlock release that you installed.',
    ],
    'give the digests of the release with --image',
  );
  if (isAccepted) return images;
  throw new CommandError('integrity', 'Cannot pin the cluster: the images were not accepted');
}

export function formatClusterRows(cluster: ClusterPin): readonly Row[] {
  const { issuer, keys, namespace, serviceAccount, images, releaseKeys, minRelease = 1, isReachable } = cluster;
  const noImage = releaseKeys === undefined ? 'none is pinned, so "unseal" accepts any image' : 'only signed releases';
  return [
    ['cluster', issuer],
    ['signing key', keys.map(({ kid = '' }) => kid)],
    ['runs as', `${namespace}/${serviceAccount}`],
    ['image', images.length === 0 ? noImage : images],
    ...(releaseKeys === undefined
      ? []
      : ([
          ['release key', releaseKeys],
          ['lowest release', String(minRelease)],
        ] as const)),
    [
      'at an unseal',
      isReachable
        ? 'the ServiceAccount token, the pod, its image and its log are checked'
        : 'only the ServiceAccount token is checked',
    ],
  ];
}
