/**
 * The agent images and injection settings that a keeper needs to compute what the webhook should have added to a pod.
 * The keeper's operator copies (pins) these values from the chart's configuration, so a compromised service cannot
 * choose them.
 * @module
 */
import { isDeepStrictEqual } from 'node:util';
import { defaultInjectionSettings } from '@letterlock/core/injection';
import {
  agentStartupCommand,
  array,
  imageDigest,
  integer,
  isProblemError,
  matching,
  object,
  optional,
  text,
  trustDomain,
  type JcsValue,
} from '@letterlock/protocol';
import { KeeperError } from '../keeper-error.ts';
import { asUncheckedObject } from './json.ts';

const maxListLength = 256;
const userOrGroupId = integer(1, 2_147_483_647);

/**
 * Parses one set of the injection settings that the keeper is configured to accept. No value may contain `$`, because
 * the settings end up in environment variables, where the kubelet expands `$(NAME)`.
 */
export const readPinnedSettings = object({
  trustDomain,
  directOrigin: matching(/^https:\/\/[\w.:[\]-]{1,300}$/, 'an origin such as https://host:8443'),
  agentTarget: matching(/^[\w.:[\]-]{1,300}:\d{1,5}$/, 'an address such as host:9443'),
  startupCommand: array(text(4096), 64, 1),
  /** The user id that the agent runs as. Absent if the cluster assigns user ids, as OpenShift does. */
  userId: optional(userOrGroupId),
  filesGroup: userOrGroupId,
});
export type PinnedSettings = ReturnType<typeof readPinnedSettings>;

const readPins = object({
  /**
   * The image digests that the kubelet may report for the agent, including the digests of single-platform images and of
   * earlier agent releases.
   */
  digests: array(imageDigest, maxListLength),
  /**
   * The image references that a pod's spec may use for the agent. A reference that ends in one of the `digests` needs
   * no entry.
   */
  images: array(text(512), maxListLength),
  /**
   * The accepted sets of injection settings. A pod must match one set. If the list is empty, the keeper takes the
   * settings from the pod and only validates their format.
   */
  settings: array(readPinnedSettings, maxListLength),
});
export type InjectionPins = ReturnType<typeof readPins>;

/**
 * Derives from the server's configuration the agent images and injection settings that a keeper should accept. Settings
 * that the configuration omits get the server's defaults.
 * @param configuration - The parsed `letterlock.yaml` that the chart installs.
 * @throws KeeperError of the kind `usage` if a setting is invalid, or is missing and has no default.
 */
export function pinsFromConfiguration(configuration: unknown): InjectionPins {
  const root = asUncheckedObject(configuration);
  const { namespace, agent: agentSection } = asUncheckedObject(root['kubernetes']);
  const agent = asUncheckedObject(agentSection);
  const host = `letterlock.${typeof namespace === 'string' ? namespace : 'letterlock-system'}.svc`;
  const settings = {
    trustDomain: root['trustDomain'],
    directOrigin: agent['directOrigin'] ?? `https://${host}:8443`,
    agentTarget: agent['target'] ?? `${host}:9443`,
    startupCommand: agent['startupCommand'] ?? agentStartupCommand,
    userId: agent['assignedUser'] === true ? undefined : (agent['userId'] ?? defaultInjectionSettings.userId),
    filesGroup: agent['filesGroup'] ?? defaultInjectionSettings.filesGroup,
  };
  const pins = {
    digests: agent['digests'] ?? [],
    images: [agent['image'] ?? [], agent['formerImages'] ?? []].flat(),
    settings: [settings],
  };
  return parse(JSON.stringify(pins), "the installed chart's configuration", 'check the values of the chart');
}

/**
 * Builds the list of accepted agent images for a keeper that was given only image digests, and no injection settings.
 */
export function pinsFromDigests(digests: readonly string[]): InjectionPins {
  return { digests, images: [], settings: [] };
}

/**
 * Returns a copy of `pins` in which the accepted agent image digests are replaced by `digests`. An empty list changes
 * nothing.
 */
export function withDigests(pins: InjectionPins, digests: readonly string[]): InjectionPins {
  return digests.length === 0 ? pins : { ...pins, digests };
}

/** Returns a copy of `pins` that names no digest, so that only the agents of signed releases are accepted. */
export function withoutImageDigests(pins: InjectionPins): InjectionPins {
  return { ...pins, digests: [], images: pins.images.filter((image) => !image.includes('@')) };
}

/**
 * Adds the injection settings in `former` to `pins`. Pods that were created before the chart's values changed then
 * still pass verification, and continue to receive new versions of secrets. The images in `former` are not added,
 * because an operator must be able to retire an agent image.
 */
export function withFormerSettings(pins: InjectionPins, former: InjectionPins): InjectionPins {
  const added = former.settings.filter((each) => !pins.settings.some((current) => isDeepStrictEqual(current, each)));
  return { ...pins, settings: [...pins.settings, ...added] };
}

/** Formats the pinned images and injection settings as the JSON document that {@link parsePins} reads. */
export function formatPins(pins: InjectionPins): string {
  return `${JSON.stringify(pins, undefined, 2)}\n`;
}

/**
 * Parses the document that {@link formatPins} wrote.
 * @throws KeeperError of the kind `usage` if the document is invalid or has an unknown member.
 */
export function parsePins(json: string): InjectionPins {
  return parse(json, 'the pinned injection settings', 'generate them again with "letterlock keeper manifest"');
}

function parse(json: string, source: string, next: string): InjectionPins {
  try {
    const value: unknown = JSON.parse(json, (_, member: unknown) => member ?? undefined);
    return readPins(value as JcsValue, '');
  } catch (error) {
    const cause = isProblemError(error) ? (error.detail ?? error.message) : 'the text is not JSON';
    throw new KeeperError('usage', `Cannot use ${source}: ${cause}`, next);
  }
}
