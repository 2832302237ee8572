/**
 * Verifies a pod's request for the decryption keys of its secrets against the Kubernetes API server. The service
 * reports the pod's name and public key, and the keeper trusts neither until the cluster confirms them.
 * @mutated
 * @module
 */
import type { BindingPlace, KeyRequest } from '@letterlock/client';
import { readBinding, type Binding } from '@letterlock/core/binding';
import type { UnanchoredReason } from '@letterlock/core/injection';
import type { ReleasePolicy } from '@letterlock/crypto';
import { agentContainerName, kubernetesGroup, podBindingsLimit } from '@letterlock/protocol';
import { KeeperError } from '../keeper-error.ts';
import type { ReadApi } from '../read-api.ts';
import { findKeyAnnouncement, type KeyAnnouncement } from './agent-log.ts';
import { checkInjection, type MatchingInjection } from './check-injection.ts';
import { findTemplate } from './find-template.ts';
import { asObjectList, objectAt, parseObject, type UncheckedObject } from './json.ts';
import { checkAgentImage, checkPodState, hasUnpinnedTag, readAgentStatus } from './judge-pod.ts';
import { withFormerSettings, type InjectionPins } from './pins.ts';
import { readClaimedBindings } from './recompute-injection.ts';
import type { Refusal } from './refusal.ts';

/**
 * A pod that the keeper has verified: the pod matches its template, and its agent's log contains the public key that
 * the service reported for the pod.
 */
export interface VerifiedPod {
  /** Whether the agent acts only on signed delivery plans. Agents of older releases do not. */
  readonly understandsPlans: boolean;
  /** Whether the pod has a list of trusted keepers. */
  readonly isAnchored: boolean;
  /**
   * False if the pod has a list of trusted keepers, and that list lacks the `signerId` that was passed to `verify`. The
   * pod's agent would then reject anything from that signer.
   */
  readonly trustsSigner: boolean;
  readonly trustedKeepers: readonly string[] | undefined;
  /** Warnings for the operator. Each is a sentence about a protection that this pod lacks. */
  readonly warnings: readonly string[];
}

/** Provides trustworthy information about bindings and pods to a keeper or a writer, independently of the service. */
export interface Witness {
  /**
   * Returns the current SecretBinding, or undefined if it does not exist.
   * @throws KeeperError if the cluster cannot be read.
   */
  binding(place: BindingPlace): Promise<UncheckedObject | undefined>;
  /**
   * Verifies that the public key in the request belongs to the agent of a genuine pod that the binding selects.
   * @param signerId - The id of the keeper or writer that will sign the pod's delivery plan.
   * @throws KeeperError if the cluster cannot be read.
   */
  verify(
    place: BindingPlace,
    binding: UncheckedObject,
    request: KeyRequest,
    signerId: string,
  ): Promise<VerifiedPod | Refusal>;
}

export interface ClusterWitnessOptions {
  readonly read: ReadApi;
  /**
   * Returns the currently pinned agent images and injection settings. The result is cached, and the callback runs again
   * when a pod's agent does not match the cached values.
   */
  readonly pins: () => Promise<InjectionPins>;
  /**
   * The signed releases whose agent images are accepted too. By default, none is. This option is separate from `pins`,
   * because `pins` may come from the cluster and a release key must come from the keeper's operator.
   */
  readonly releases?: ReleasePolicy | undefined;
  /**
   * Whether to verify only the parts of a pod that Letterlock added, instead of comparing the whole pod with its
   * controller's template. Pods without a controller are then accepted too. The default is false.
   */
  readonly withoutTemplate?: boolean | undefined;
}

/** The bindings of a namespace that the keeper is permitted to read. */
interface ReadableBindings {
  readonly objects: readonly UncheckedObject[];
  readonly isComplete: boolean;
}

/**
 * The maximum number of cached log lines in which agents announced their public keys. The lines are cached because each
 * new version of a secret makes the keeper verify the same pods again.
 */
const maxCachedAnnouncements = 10_000;
/**
 * How many lines of an agent's log the keeper reads. An agent logs its public key at startup and every hour, and writes
 * fewer lines than this in an hour, so the lines that the keeper reads include the key.
 */
const logLines = 10_000;
const maxRefusalLength = 500;
const bindingName = /^[a-z0-9](?:[a-z0-9.-]{0,251}[a-z0-9])?$/;

const unanchoredCauses: Readonly<Record<UnanchoredReason, string>> = {
  writer_pod: 'it is a writer pod without the annotation letterlock.dev/keepers',
  no_binding: 'no binding selects it',
  key_held_by_service: 'it also receives secrets whose key the service holds',
  writers_not_listed: 'one of its bindings has no keepers and lets ServiceAccounts write',
  too_many_keys: 'its bindings name more keepers and writers than a pod can trust',
};

export class ClusterWitness implements Witness {
  readonly #options: ClusterWitnessOptions;
  readonly #announcements = new Map<string, KeyAnnouncement>();
  /**
   * The pending requests to list SecretBindings, by namespace. Pods that are verified at the same time share one
   * request.
   */
  readonly #listings = new Map<string, Promise<UncheckedObject | undefined>>();
  #pins: InjectionPins | undefined;

  constructor(options: ClusterWitnessOptions) {
    this.#options = options;
  }

  binding({ namespace, binding }: BindingPlace): Promise<UncheckedObject | undefined> {
    return this.#readObject(`${bindingsPath(namespace)}/${binding}`);
  }

  async verify(
    place: BindingPlace,
    binding: UncheckedObject,
    request: KeyRequest,
    signerId: string,
  ): Promise<VerifiedPod | Refusal> {
    const result = await this.#verify(place, binding, request, signerId);
    if (!('reason' in result)) return result;
    // Sanitise the explanation. It can contain names that a compromised webhook chose, and it goes to a terminal or a
    // log.
    return { reason: result.reason, says: result.says.replaceAll(/[^ -~]/g, '?').slice(0, maxRefusalLength) };
  }

  async #verify(
    { namespace }: BindingPlace,
    bindingObject: UncheckedObject,
    request: KeyRequest,
    signerId: string,
  ): Promise<VerifiedPod | Refusal> {
    const [binding] = parseBindings([bindingObject]);
    if (binding === undefined)
      return { reason: 'pod_not_selected', says: 'the binding is invalid or is being deleted' };
    const podPath = `/api/v1/namespaces/${namespace}/pods/${encodeURIComponent(request.pod.name)}`;
    const pod = await this.#readObject(podPath);
    if (pod === undefined) return { reason: 'pod_gone', says: 'the pod does not exist' };
    const refusal = checkPodState(pod, request.pod.uid, binding);
    if (refusal !== undefined) return refusal;

    const [found, readable] = await Promise.all([
      this.#findTemplate(namespace, pod),
      this.#readBindings(namespace, pod),
    ]);
    if ('reason' in found) return found;
    const otherBindings = parseBindings(readable.objects).filter(({ name }) => name !== binding.name);
    const [injection, pins] = await this.#checkWithPins(
      (current) =>
        checkAgentImage(pod, current, this.#options.releases) ??
        checkInjection({ pod, ...found, binding, otherBindings, pins: current }),
    );
    const known = [binding, ...otherBindings].map(({ name }) => name);
    const hasHiddenBindings = !readable.isComplete && readClaimedBindings(pod).some((name) => !known.includes(name));
    if ('reason' in injection) return hasHiddenBindings ? withPermissionHint(injection) : injection;

    const announcement = await this.#findAnnouncement(podPath, pod, request);
    if (announcement === undefined)
      return {
        reason: 'key_not_logged',
        says: "the agent's log does not name the public key that the service reports for the pod",
      };
    const { podKeepers, ruleKeepers } = injection;
    // If the bindings require a list of trusted keepers, accept a pod without that list only if its agent is from an
    // older release. Otherwise a compromised webhook could simply leave the list out.
    if (announcement.understandsPlans && podKeepers === undefined && ruleKeepers.source === 'bindings') {
      const says = 'the pod lacks the list of trusted keepers that its bindings require; recreate the pod';
      return hasHiddenBindings
        ? withPermissionHint({ reason: 'agent_changed', says })
        : { reason: 'agent_changed', says };
    }
    return {
      ...announcement,
      isAnchored: podKeepers !== undefined,
      trustsSigner: podKeepers?.includes(signerId) ?? true,
      trustedKeepers: podKeepers,
      warnings: listWarnings(injection, announcement, hasUnpinnedTag(pod, pins)),
    };
  }

  /**
   * Runs a check with the cached list of accepted agent images and injection settings. If the pod's agent does not
   * match, reloads the list and checks again, because the chart may have been upgraded.
   */
  async #checkWithPins(
    check: (pins: InjectionPins) => MatchingInjection | Refusal,
  ): Promise<readonly [MatchingInjection | Refusal, InjectionPins]> {
    if (this.#pins !== undefined) {
      const result = check(this.#pins);
      if (!('reason' in result) || !result.reason.startsWith('agent_')) return [result, this.#pins];
    }
    const fresh = await this.#options.pins();
    this.#pins = this.#pins === undefined ? fresh : withFormerSettings(fresh, this.#pins);
    return [check(this.#pins), this.#pins];
  }

  async #findTemplate(
    namespace: string,
    pod: UncheckedObject,
  ): Promise<{ readonly template: UncheckedObject | undefined } | Refusal> {
    if (this.#options.withoutTemplate === true) return { template: undefined };
    try {
      return await findTemplate((path) => this.#readObject(path), namespace, pod);
    } catch (error) {
      if (!isDenied(error)) throw error;
      // The keeper has no permission to read this template. Refuse only this pod instead of throwing: the keeper may
      // still be permitted to read the templates of other pods.
      return { reason: 'template_unknown', says: [error.message, error.next].filter(Boolean).join(': ') };
    }
  }

  /**
   * Lists the namespace's bindings. An older release gave the keeper a Role that only permits reading the keeper's own
   * bindings by name. With such a Role, the other bindings count as absent, which can only make the keeper refuse more
   * pods.
   */
  async #readBindings(namespace: string, pod: UncheckedObject): Promise<ReadableBindings> {
    const path = bindingsPath(namespace);
    const listing =
      this.#listings.get(namespace) ?? this.#readUnlessDenied(path).finally(() => this.#listings.delete(namespace));
    this.#listings.set(namespace, listing);
    const list = await listing;
    if (list !== undefined) return { objects: asObjectList(list['items']), isComplete: true };
    const names = readClaimedBindings(pod).filter((name) => bindingName.test(name));
    const objects = await Promise.all(
      names.slice(0, podBindingsLimit).map((name) => this.#readUnlessDenied(`${path}/${name}`)),
    );
    return { objects: objects.filter((object) => object !== undefined), isComplete: false };
  }

  async #findAnnouncement(
    podPath: string,
    pod: UncheckedObject,
    request: KeyRequest,
  ): Promise<KeyAnnouncement | undefined> {
    // The cache key includes the container id and the public key, because both change when the agent restarts.
    const cacheKey = `${request.pod.uid} ${String(readAgentStatus(pod)['containerID'])} ${request.keyset.id}`;
    const cached = this.#announcements.get(cacheKey);
    if (cached !== undefined) return cached;
    const log = await this.#options.read(`${podPath}/log?container=${agentContainerName}&tailLines=${logLines}`);
    const announcement = findKeyAnnouncement(log ?? '', request.keyset.id);
    if (announcement === undefined) return undefined;
    // Check the pod's UID again. The API server serves a log by the pod's name, and a StatefulSet reuses names, so the
    // log line could come from a replacement pod that has not been verified.
    if (objectAt(await this.#readObject(podPath), 'metadata')['uid'] !== request.pod.uid) return undefined;
    this.#announcements.set(cacheKey, announcement);
    const [oldest] = this.#announcements.keys();
    if (this.#announcements.size > maxCachedAnnouncements) this.#announcements.delete(oldest!);
    return announcement;
  }

  async #readUnlessDenied(path: string): Promise<UncheckedObject | undefined> {
    try {
      return await this.#readObject(path);
    } catch (error) {
      if (isDenied(error)) return undefined;
      throw error;
    }
  }

  async #readObject(path: string): Promise<UncheckedObject | undefined> {
    const text = await this.#options.read(path);
    return text === undefined ? undefined : parseObject(text);
  }
}

function bindingsPath(namespace: string): string {
  return `/apis/${kubernetesGroup}/v1alpha1/namespaces/${namespace}/secretbindings`;
}

/** Parses bindings. Like the webhook, it ignores bindings that are invalid or are being deleted. */
function parseBindings(objects: readonly UncheckedObject[]): readonly Binding[] {
  return objects.map(readBinding).filter((each): each is Binding => !('fault' in each) && !each.isTerminating);
}

function isDenied(error: unknown): error is KeeperError {
  return error instanceof KeeperError && error.kind === 'denied';
}

function withPermissionHint({ reason, says }: Refusal): Refusal {
  const hint =
    'the pod also names a binding that this keeper has no permission to read; permit the keeper to list SecretBindings';
  return { reason, says: `${says} (${hint}, as "letterlock keeper manifest" does)` };
}

function listWarnings(
  { podKeepers, ruleKeepers }: MatchingInjection,
  { understandsPlans }: KeyAnnouncement,
  isTagUnpinned: boolean,
): readonly string[] {
  const warnings: string[] = [];
  if (!understandsPlans) {
    warnings.push(
      "The pod's agent is from an older release and takes its delivery instructions from the service. Upgrade the agent.",
    );
  }
  if (podKeepers === undefined && ruleKeepers.source === 'none') {
    warnings.push(
      `The pod has no list of trusted keepers, because ${unanchoredCauses[ruleKeepers.reason]}. ` +
        'A compromised service can write its own files into the pod.',
    );
  }
  if (isTagUnpinned) {
    warnings.push(
      "The pod names its agent's image by a tag, which this keeper cannot verify. " +
        'Set agent.image.digest in the chart, or generate the manifest again with "letterlock keeper manifest".',
    );
  }
  return warnings;
}
