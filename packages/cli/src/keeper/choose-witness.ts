/**
 * Sets up the verification of pods from command-line options: the connection to the Kubernetes API server, and the
 * expected settings of the injected agent (such as its image digests), against which each pod is checked.
 * @module
 */
import type { ReleasePolicy } from '@letterlock/crypto';
import {
  ClusterWitness,
  parsePins,
  pinsFromConfiguration,
  pinsFromDigests,
  withDigests,
  withoutImageDigests,
  type InjectionPins,
} from '@letterlock/keeper';
import type { Context } from '../program/context.ts';
import { CommandError, createUsageError } from '../errors/exit-status.ts';
import { readTextFile } from '../files/read-file.ts';
import { readInstallation } from '../kubernetes/installation.ts';
import { createKubectl, type ClusterChoice, type Kubectl } from '../kubernetes/kubectl.ts';
import { chooseReleasePolicy, type ReleaseChoice } from '../releases/release-options.ts';
import { isInPod, openApiServer } from './api-server.ts';

export interface WitnessChoice extends ClusterChoice, ReleaseChoice {
  readonly withoutTemplate?: boolean | undefined;
  readonly serviceNamespace?: string | undefined;
  /** The file that holds the expected settings of the injected agent, against which the keeper checks each pod. */
  readonly injectionSettings?: string | undefined;
}

/** The `--without-template` option, which every command that verifies pods accepts. */
export const templateOption = {
  '--without-template':
    'serve every pod that the binding selects, even one that differs from the template of its Deployment, StatefulSet, DaemonSet or Job; a compromised service can then make such a pod reveal its secrets',
} as const;

/** The options with which a keeper trusts the agent images of signed releases. */
export const releaseOptions = {
  '--release-key <fingerprint...>':
    'also trust the agent images of releases that these keys signed; get the fingerprint from the holder of the key, and not from the service',
  '--min-release <number>':
    'the lowest release number to trust; with a number above 1, the digests that the installed chart lists are no longer trusted by default',
} as const;

const maxSettingsBytes = 1024 * 1024;
const digest = /^sha256:[0-9a-f]{64}$/;

/**
 * Creates the witness, which verifies pods by reading them from the Kubernetes API server.
 * @param agentImages - The trusted digests of the agent's image. They override the digests from the agent injection
 * settings, which come from a file or from the installed chart.
 * @throws CommandError if no digest is known, or KeeperError if the settings file is invalid.
 */
export async function chooseWitness(
  context: Pick<Context, 'environment' | 'output' | 'signal'>,
  choice: WitnessChoice,
  agentImages: readonly string[] = [],
): Promise<ClusterWitness> {
  const { environment, output } = context;
  const { withoutTemplate, injectionSettings, serviceNamespace } = choice;
  const digests = checkDigests(agentImages);
  const releases = chooseReleasePolicy(choice);
  const readPins = async (): Promise<InjectionPins> => {
    if (injectionSettings !== undefined) {
      const text = readTextFile(injectionSettings, maxSettingsBytes, 'the injection settings');
      return withDigests(parsePins(text), digests);
    }
    // In a pod, trust only the image digests from `--agent-image`. A keeper's ServiceAccount is not allowed to read the
    // chart's objects, and its image has no kubectl.
    if (isInPod(choice, environment)) return pinsFromDigests(digests);
    const installed = await readInstalledPins(
      createKubectl(choice),
      digests.length > 0 || releases !== undefined,
      serviceNamespace,
    );
    return chooseDigests(installed, digests, releases);
  };
  const first = await readPins();
  if (first.digests.length === 0 && releases === undefined) {
    throw createUsageError(
      'Cannot determine which agent image to trust: no digest is given, and none can be read from the installed chart',
      'give the digest with --agent-image sha256:…, as "letterlock keeper manifest" does, or give --release-key',
    );
  }
  if (first.digests.length > 0) output.note(`Trusts agents that run these images: ${first.digests.join(', ')}`);
  if (releases !== undefined)
    output.note(`Trusts the agents of release ${releases.minNumber} and later, signed by: ${releases.keys.join(', ')}`);
  if (withoutTemplate === true) {
    output.warn(
      'Pods are not compared with their workloads’ pod templates, so a compromised service can make a pod reveal its secrets.',
    );
  }
  // Each pod is checked against the chart's agent injection settings. Verifications that run at the same time share one
  // request for those settings.
  let reading: Promise<InjectionPins> | undefined = Promise.resolve(first);
  const pins = (): Promise<InjectionPins> => (reading ??= readPins()).finally(() => (reading = undefined));
  return new ClusterWitness({ read: openApiServer(context, choice), pins, releases, withoutTemplate });
}

/**
 * Chooses the digests that a keeper trusts without a signed release: those of `--agent-image`, or else those of the
 * chart. The chart's digests have no release number, so they are dropped once the lowest number has been raised.
 */
export function chooseDigests(
  installed: InjectionPins,
  digests: readonly string[],
  releases: ReleasePolicy | undefined,
): InjectionPins {
  return withDigests((releases?.minNumber ?? 1) > 1 ? withoutImageDigests(installed) : installed, digests);
}

/**
 * Returns the values of `--agent-image`.
 * @throws CommandError if a value is not an image digest.
 */
export function checkDigests(digests: readonly string[]): readonly string[] {
  if (digests.every((each) => digest.test(each))) return digests;
  throw createUsageError(
    'Cannot use --agent-image: expected the digest of an image',
    'for example: --agent-image sha256:…64 hex digits…',
  );
}

/**
 * Reads the installed chart's settings for injecting the agent into pods.
 * @param isOptional - Whether to return empty settings if the user cannot read them, because the command line says
 * which agent images to trust.
 */
async function readInstalledPins(
  kubectl: Kubectl,
  isOptional: boolean,
  serviceNamespace: string | undefined,
): Promise<InjectionPins> {
  try {
    const { configuration } = await readInstallation(kubectl, serviceNamespace);
    return configuration === undefined ? pinsFromDigests([]) : pinsFromConfiguration(configuration);
  } catch (error) {
    if (!isOptional || !(error instanceof CommandError)) throw error;
    return pinsFromDigests([]);
  }
}
