/**
 * Works out which events an agent's watch stream still has to send, by comparing the pod's secrets with what the stream
 * has sent so far.
 * @module
 */
import type { Keepers, LiveBinding, ReadPermission } from '@letterlock/core';
import { canonicalBytes, type BindingDelivery, type WatchEvent } from '@letterlock/protocol';

/** One secret that a pod may read. */
export interface WatchedSecret {
  readonly binding: LiveBinding;
  readonly secret: string;
  readonly permission: ReadPermission;
}

/** Identifies a secret's current content: a version number or, for a one-time secret, the ID of its wrap. */
export type Written = Pick<WatchEvent, 'version' | 'wrap'>;

export interface StreamEventsOptions {
  readonly readLatest: (watched: WatchedSecret) => Promise<Written>;
  /** The service through which keepers pass keys to pods (for `keyHeldBy: Pod`), if that service is available. */
  readonly keepers: Pick<Keepers, 'findReadableVersion' | 'findPlans' | 'awaitWrite'> | undefined;
  /**
   * Whether the agent wants to receive delivery plans (signed copies of a binding's settings, such as which files to
   * write). An agent from a release without delivery plans would misread an event that carries a plan.
   */
  readonly wantsPlans: boolean;
  readonly emit: (event: WatchEvent) => void;
  /** Returns whether the stream has closed, after which nothing is sent or requested for it. */
  readonly isClosed: () => boolean;
}

const noBytes = new Uint8Array(0);
const endOfInitialState: WatchEvent = { binding: '', secret: '', version: 0, delivery: noBytes, wrap: '', keys: [] };

export class StreamEvents {
  readonly #options: StreamEventsOptions;
  /** A summary of the last event that was sent for each secret, by the secret's path. */
  readonly #secrets = new Map<string, string>();
  /**
   * The delivery plans that were sent to the agent, by binding name. `currentFor` holds the binding's UID and
   * generation at the time when an up-to-date plan was last sent, and is undefined until then.
   */
  readonly #plans = new Map<string, { readonly signed: readonly string[]; readonly currentFor: string | undefined }>();
  #hasSentInitialState = false;

  constructor(options: StreamEventsOptions) {
    this.#options = options;
  }

  /** Returns whether the stream has announced a secret that is not among those that the pod may read now. */
  hasLostAccess(secrets: readonly WatchedSecret[]): boolean {
    const paths = new Set(secrets.map(({ permission }) => permission.action.path));
    return this.#secrets.keys().some((path) => !paths.has(path));
  }

  /**
   * Sends an event for each secret that has changed since the last call. The first call sends all secrets, and then a
   * marker. Calls must not overlap.
   * @returns Whether the pod is still waiting for a keeper to pass it a decryption key or a delivery plan.
   */
  async send(secrets: readonly WatchedSecret[]): Promise<boolean> {
    let isWaiting = false;
    for (const ofBinding of Map.groupBy(secrets, ({ binding }) => binding.name).values()) {
      isWaiting = (await this.#sendBinding(ofBinding)) || isWaiting;
    }
    if (!this.#hasSentInitialState) this.#emit(endOfInitialState);
    this.#hasSentInitialState = true;
    return isWaiting;
  }

  async #sendBinding(secrets: readonly WatchedSecret[]): Promise<boolean> {
    const events: WatchEvent[] = [];
    let isWaiting = false;
    for (const watched of secrets) {
      const { event, isBehind } = await this.#findChange(watched);
      if (event !== undefined) events.push(event);
      isWaiting ||= isBehind;
    }
    // A keeper stores each decryption key together with a delivery plan (a signed copy of the binding's settings), and
    // the agent needs the plan before the key. The keys were looked up above, so looking up the plans now finds the
    // plan of every such key. Send the plans before the events that announce the keys.
    const awaitsPlan = await this.#sendPlans(secrets[0]!, events.length > 0);
    for (const event of events) this.#emit(event);
    return isWaiting || awaitsPlan;
  }

  /**
   * Returns the event to send if a secret has a new version or its binding has changed. `isBehind` is true if the pod
   * does not have the decryption key for the latest version yet.
   */
  async #findChange(watched: WatchedSecret): Promise<{ readonly event?: WatchEvent; readonly isBehind: boolean }> {
    const { binding, secret, permission } = watched;
    const { version: latest, wrap } = await this.#options.readLatest(watched);
    const { delivery, ...restarts } = encodeDelivery(binding);
    const { keys = [] } = binding.secrets.find((each) => each.name === secret) ?? {};
    const description = `${wrap} ${keys.join()} ${restarts.restarts} ${Buffer.from(delivery).toString('latin1')}`;
    const { path } = permission.action;
    if (this.#secrets.get(path) === `${latest} ${description}` || this.#options.isClosed()) return { isBehind: false };
    const keepers = binding.keyHeldBy === 'Pod' ? this.#options.keepers : undefined;
    const opensOnce = isOnce(watched);
    if (opensOnce) await keepers?.awaitWrite(permission);
    const needsKey = keepers !== undefined && !opensOnce && latest > 0;
    // Announce the newest version that the pod can decrypt, even if a later version exists. A keeper needs time to pass
    // each version's decryption key, so a frequently rewritten secret might otherwise never be delivered.
    const readable = needsKey ? await keepers.findReadableVersion(permission, latest) : latest;
    const isBehind = readable < latest;
    const awaitsKey = isBehind && readable === 0;
    const version = awaitsKey ? latest : readable;
    const stamp = `${awaitsKey ? 'awaits ' : ''}${version} ${description}`;
    if (this.#secrets.get(path) === stamp) return { isBehind };
    this.#secrets.set(path, stamp);
    const more = { ...restarts, ...(awaitsKey ? { awaitsKey } : {}) };
    return { event: { binding: formatBindingName(binding), secret, version, delivery, wrap, keys, ...more }, isBehind };
  }

  /**
   * Sends the agent any delivery plans that it has not received yet.
   * @param hasChanged - Whether a secret has changed, in which case a keeper may have passed a new plan together with
   * the secret's decryption key.
   * @returns Whether the pod still needs a plan for the current generation of the binding.
   */
  async #sendPlans({ binding, permission }: WatchedSecret, hasChanged: boolean): Promise<boolean> {
    const { keepers, wantsPlans } = this.#options;
    // The watch stream carries only the delivery plans that keepers have signed. If a binding has no keepers, the
    // secret's writer includes the plan in the encrypted secret instead.
    const hasKeepers = binding.keyHeldBy === 'Pod' && (binding.holders ?? []).length > 0;
    if (!wantsPlans || keepers === undefined || !hasKeepers) return false;
    const state = `${binding.uid} ${binding.generation}`;
    const { signed = [], currentFor } = this.#plans.get(binding.name) ?? {};
    if (currentFor === state && !hasChanged) return false;
    const { plans, isCurrent } = await keepers.findPlans(permission, binding);
    this.#plans.set(binding.name, { signed: plans, currentFor: isCurrent ? state : undefined });
    for (const plan of plans) {
      if (!signed.includes(plan)) this.#emit({ ...endOfInitialState, binding: formatBindingName(binding), plan });
    }
    return !isCurrent;
  }

  #emit(event: WatchEvent): void {
    if (!this.#options.isClosed()) this.#options.emit(event);
  }
}

/** Returns whether a secret is a one-time secret. */
export function isOnce({ binding, secret }: WatchedSecret): boolean {
  return binding.secrets.some(({ name, opens }) => name === secret && opens === 'Once');
}

const formatBindingName = ({ namespace, name }: LiveBinding): string => `${namespace}/${name}`;

/**
 * Encodes a binding's delivery settings for a watch event. Agents of earlier releases do not understand
 * `onUpdate: Restart`, so that setting is sent in a separate field, `restarts`, which those agents ignore.
 */
function encodeDelivery({
  delivery,
}: {
  readonly delivery?: BindingDelivery;
}): Pick<WatchEvent, 'delivery' | 'restarts'> {
  if (delivery === undefined) return { delivery: noBytes };
  if (delivery.on_update?.action !== 'Restart') return { delivery: canonicalBytes(delivery) };
  const { on_update: _, ...others } = delivery;
  return { delivery: canonicalBytes(others), restarts: true };
}
