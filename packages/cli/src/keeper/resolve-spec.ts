/**
 * Defines the options that `keeper manifest` and `keeper install` share, and reads their defaults from the installed
 * chart.
 * @module
 */
import type { BindingPlace } from '@letterlock/client';
import type { ReleasePolicy } from '@letterlock/crypto';
import {
  asUncheckedObject,
  pinsFromConfiguration,
  pinsFromDigests,
  withFormerSettings,
  type InjectionPins,
} from '@letterlock/keeper';
import { isDnsLabel, parseBindingName } from '../secrets/binding-names.ts';
import { resolveExpectedFingerprint } from '../connection/connect.ts';
import type { Context } from '../program/context.ts';
import { createUsageError } from '../errors/exit-status.ts';
import { checkDigests, chooseDigests, releaseOptions, templateOption } from './choose-witness.ts';
import { readInstallation, serviceNamespaceOption, type Installation } from '../kubernetes/installation.ts';
import { clusterOptions, createKubectl } from '../kubernetes/kubectl.ts';
import type { OptionSpecs, OptionValues } from '../program/command.ts';
import { chooseReleasePolicy } from '../releases/release-options.ts';
import type { KeeperSpec } from './build-manifest.ts';
import { readDeployedKeeper, type DeployedKeeper } from './deployed-keeper.ts';

export const placementOptions = {
  '--binding <namespace/name...>': 'the bindings that the keeper serves',
  '--namespace <name>': 'namespace of the keeper; it must differ from the namespaces of the bindings',
} as const satisfies OptionSpecs;

export const deploymentOptions = {
  '--replicas <number>': 'number of keeper pods, which all use the same key; default 1',
  '--image <name>': 'image that contains this version of letterlock; default: the image of the installed server',
  '--image-pull-secret <name...>': 'Secrets in the keeper’s namespace for pulling the keeper’s image',
  '--assigned-user':
    'let the cluster assign the user and group ids; default: only if the chart is installed on OpenShift',
  '--agent-image <digest...>':
    'digests of the agent images to trust; default: the digests that the installed chart lists',
  ...releaseOptions,
  '--without-release-key':
    'remove the release keys of the deployed keeper; by default, it keeps its keys and its lowest number',
  ...templateOption,
  ...serviceNamespaceOption,
  ...clusterOptions,
} as const satisfies OptionSpecs;

type SharedOptions = OptionValues<typeof placementOptions & typeof deploymentOptions>;
type Placement = Pick<KeeperSpec, 'name' | 'namespace' | 'places'>;

const maxReplicas = 10;

/**
 * Checks the keeper's name, namespace and bindings without asking the cluster.
 * @param action - The verb to use in the error message, such as `install` in "Cannot install".
 */
export function parsePlacement(action: string, name: string, { binding = [], namespace }: SharedOptions): Placement {
  const places: readonly BindingPlace[] = [...new Set(binding)].map((each) => parseBindingName(each));
  if (places.length === 0)
    throw createUsageError(`Cannot ${action}: no binding is given`, 'for example: --binding shop/orders-db');
  if (namespace === undefined || places.some((place) => place.namespace === namespace)) {
    throw createUsageError(
      `Cannot ${action}: the keeper needs a namespace apart from its bindings, because a compromised service could make a new pod in a binding’s namespace read the keeper’s key`,
      'name one with --namespace',
    );
  }
  if (!isDnsLabel(namespace) || !isDnsLabel(name)) {
    throw createUsageError(
      `Cannot ${action}: the keeper’s ${isDnsLabel(name) ? 'namespace' : 'name'} is not valid`,
      'use at most 63 lower-case letters, digits and hyphens',
    );
  }
  return { name, namespace, places };
}

/**
 * Builds a keeper's spec (the inputs of its manifest) from the command-line options, with defaults from the installed
 * chart. The spec does not say where the keeper's key is, because `keeper install` and `keeper manifest` choose that
 * differently.
 */
export async function resolveSpec(
  context: Context,
  placement: Placement,
  options: SharedOptions,
): Promise<{
  readonly spec: Omit<KeeperSpec, 'keySecret' | 'card'>;
  readonly deployed: DeployedKeeper | undefined;
  /** A warning that is set if the keeper would run in the service's own namespace, which is unsafe. */
  readonly namespaceRisk: string | undefined;
}> {
  const replicas = parseReplicas(options.replicas ?? '1');
  const digests = checkDigests(options.agentImage ?? []);
  const trust = await resolveExpectedFingerprint(context, { kubeconfig: options.kubeconfig, context: options.context });
  const kubectl = createKubectl(options);
  const installation = await readInstallation(kubectl, options.serviceNamespace);
  const deployed = await readDeployedKeeper(kubectl, placement);
  const releases = chooseReleasePolicy(options, deployed?.releases);
  if (releases !== undefined && !installation.isPublished)
    throw createUsageError(
      'Cannot use --release-key: the installed chart is too old for signed releases',
      'upgrade the chart first',
    );
  const image = options.image ?? installation.serverImage;
  if (image === undefined)
    throw createUsageError('Cannot find the image of the installed server', 'give it with --image');
  const spec = {
    ...placement,
    image,
    isOlderImage: !installation.isPublished,
    pullSecrets: options.imagePullSecret ?? [],
    replicas,
    hasAssignedUser: options.assignedUser || installation.isOpenShift,
    pins: choosePins(installation, digests, releases, deployed?.pins),
    releases,
    withoutTemplate: options.withoutTemplate,
    // The keeper runs inside the cluster, so it uses the in-cluster address, whichever address this command uses.
    address: `https://letterlock.${installation.namespace}.svc:8443`,
    trust,
  };
  if (spec.isOlderImage) {
    context.output.warn(
      'The installed chart is older than this command, so the keeper gets no probes and no fixed copy of the chart’s agent injection settings. Run this command again after the chart is upgraded.',
    );
  }
  const namespaceRisk =
    placement.namespace === installation.namespace
      ? `${placement.namespace} is the namespace of the service; the service can create Secrets there, so a compromised service could supply the keeper’s key`
      : undefined;
  return { spec, deployed, namespaceRisk };
}

function parseReplicas(text: string): number {
  if (/^[1-9]\d?$/.test(text) && Number(text) <= maxReplicas) return Number(text);
  throw createUsageError(
    `Cannot use --replicas: expected a number from 1 to ${maxReplicas}`,
    'for example: --replicas 2',
  );
}

function choosePins(
  { configuration, isPublished }: Installation,
  digests: readonly string[],
  releases: ReleasePolicy | undefined,
  former: InjectionPins | undefined,
): InjectionPins {
  const listed = asUncheckedObject(asUncheckedObject(asUncheckedObject(configuration)['kubernetes'])['agent'])[
    'digests'
  ];
  const installed = isPublished
    ? pinsFromConfiguration(configuration)
    : pinsFromDigests(Array.isArray(listed) ? listed.map(String) : []);
  const pins = chooseDigests(installed, digests, releases);
  if (pins.digests.length === 0 && releases === undefined) {
    throw createUsageError(
      'Cannot determine which agent image to trust: the installed chart lists no digest that you can read',
      'give --agent-image sha256:…, using the digest that was printed when the image was pushed',
    );
  }
  return former === undefined ? pins : withFormerSettings(pins, former);
}
