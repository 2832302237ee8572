/** The cluster as witness for a keeper, with the images of the agent that its owner names or the installed chart lists. @module */
import { ClusterWitness, looseOf, pinsFromDigests } from '@letterlock/keeper';
import { parse } from 'yaml';
import type { Context } from '../context.ts';
import { usage } from '../exit-status.ts';
import { kubectlOf, read, unlessDenied, type ClusterChoice, type Kubectl } from '../kubernetes/kubectl.ts';
import { findInstallation, serverName } from '../kubernetes/objects.ts';
import { isInPod, openApiServer } from './api-server.ts';

export interface WitnessChoice extends ClusterChoice {
  readonly withoutTemplate?: boolean | undefined;
}

/** Of the verbs that keep. */
export const templateOption = {
  '--without-template':
    'serve every pod that the binding selects, even one that is not as the template of a Deployment, StatefulSet, DaemonSet or Job says: then a service that somebody has taken over can have it read its secrets out',
} as const;

/** @param agentImages - digests; none: what the installed chart lists. @throws usage if nobody says which images are the agent's */
export async function chooseWitness(
  { environment, output, signal }: Pick<Context, 'environment' | 'output' | 'signal'>,
  cluster: WitnessChoice,
  agentImages: readonly string[] = [],
): Promise<ClusterWitness> {
  const given = checkDigests(agentImages);
  const isOfPod = isInPod(cluster, environment);
  if (given.length === 0 && isOfPod) {
    throw usage(
      'Cannot know which image is the agent’s: this ServiceAccount cannot read the installed chart',
      'give --agent-image, as "letterlock keeper manifest" does',
    );
  }
  const images = async () => (given.length > 0 ? given : installedDigests(kubectlOf(cluster)));
  output.note(`Believes agents that run ${(await images()).join(', ')}`);
  const { withoutTemplate } = cluster;
  if (withoutTemplate === true) {
    output.warn(
      'Pods are not compared with their templates: a service that somebody has taken over can have one read its secrets out.',
    );
  }
  const api = openApiServer({ environment, signal }, cluster);
  return new ClusterWitness({ read: api, pins: async () => pinsFromDigests(await images()), withoutTemplate });
}

const digest = /^sha256:[0-9a-f]{64}$/;

/** @throws usage for what is no digest */
export function checkDigests(given: readonly string[]): readonly string[] {
  if (given.every((each) => digest.test(each))) return given;
  throw usage(
    'Cannot use --agent-image: need the digest of an image',
    'write it as in --agent-image sha256:…64 hex digits…',
  );
}

/** Digests that the installed chart lists, also of former agents. @throws CommandError if it names none */
export async function installedDigests(kubectl: Kubectl): Promise<readonly string[]> {
  const { metadata } = await findInstallation(kubectl);
  const found = await unlessDenied(
    read<{ readonly data?: Readonly<Record<string, string>> }>(kubectl, [
      'configmap',
      serverName,
      '-n',
      metadata.namespace ?? '',
    ]),
  );
  const configuration = looseOf(parse(found?.data?.['letterlock.yaml'] ?? ''));
  const { digests } = looseOf(looseOf(configuration['kubernetes'])['agent']);
  const listed = Array.isArray(digests) ? digests.filter((each) => digest.test(String(each))).map(String) : [];
  if (listed.length > 0) return listed;
  throw usage(
    'Cannot know which image is the agent’s: the installed chart names no digest that you can read',
    'give it with --agent-image sha256:…, as the push of the image printed it',
  );
}
