/**
 * A SecretBinding as it is in the cluster now, as far as rights rest on it, and the port that tells (docs/protocol.md#31-workloads). Never read from the store:
 * a binding that was deleted gives no rights.
 * @module
 */
import {
  lifetimes,
  readBindingPath,
  type BindingDelivery,
  type KeyHolder,
  type OnceSecret,
} from '@letterlock/protocol';

/** What the controller's informer knows, read without waiting. */
export interface LiveBindings {
  /** False while the watches of pods and bindings have been silent too long: then no right rests on a binding. */
  isCurrent(): boolean;
  /** Undefined also while it terminates. */
  bindingOf(namespace: string, name: string): LiveBinding | undefined;
  /** All of a namespace, by the same rule. */
  bindingsIn(namespace: string): readonly LiveBinding[];
  /** Returns the keepers that a pod's agent is configured to trust, or undefined if the pod has no such list. */
  keepersTrustedBy?(podUid: string): readonly string[] | undefined;
}

export interface LiveBinding {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly generation: number;
  readonly keyHeldBy: KeyHolder;
  /** Whom writers encrypt to: keepers, who pass the key on to pods, or readers. Default: nobody, since the service holds the key. */
  readonly holders?: readonly KeyHolderIdentity[];
  /** Exact names in the binding's own namespace. */
  readonly serviceAccountNames: readonly string[];
  /** Whether the binding's pod selector selects this pod, which is alive; true for each live pod where there is no selector. */
  readonly selectsPod: (podUid: string) => boolean;
  readonly secrets: readonly LiveSecret[];
  readonly writers: {
    readonly serviceAccounts: readonly ServiceAccountWriter[];
    readonly identities: readonly IdentityWriter[];
  };
  /** What its agents are told about files and conduct; no right rests on it. Default: nothing. */
  readonly delivery?: BindingDelivery;
}

/** Identity that holds the key of what is written for a binding. */
export interface KeyHolderIdentity {
  /** For people. */
  readonly name: string;
  /** Identity id. */
  readonly thumbprint: string;
}

export interface LiveSecret {
  readonly name: string;
  /** What a writer must supply, exactly. Absent: nothing is said about it. */
  readonly keys?: readonly string[];
  readonly opens: 'Unlimited' | 'Once';
  /** Of what opens once: how long it waits to be opened. Default a day. */
  readonly ttlSeconds?: number;
}

/** Names of secrets, or `*` for all of the binding. */
type WritableSecrets = readonly string[];

export interface ServiceAccountWriter {
  readonly namespace: string;
  readonly name: string;
  readonly secrets: WritableSecrets;
  /** `Token`: may do without an agent. */
  readonly factor: 'Sidecar' | 'Token';
}

export interface IdentityWriter {
  /** For people. */
  readonly name?: string;
  /** Identity id. */
  readonly thumbprint: string;
  readonly secrets: WritableSecrets;
  /** Seconds; the first in which it may not write any more. */
  readonly notAfter?: number;
}

/** The secrets that open once, each with the seconds that it may wait for that: what writers are told, and held to. */
export function onceSecretsOf({ secrets }: Pick<LiveBinding, 'secrets'>): readonly OnceSecret[] {
  return secrets.flatMap(({ name, opens, ttlSeconds = lifetimes.onceDefault }) =>
    opens === 'Once' ? [{ name, ttl: Math.min(ttlSeconds, lifetimes.onceMaximum) }] : [],
  );
}

/** Seconds that what is stored for a path may wait to be opened; undefined where no live binding says so. */
export function waitLimitOf(bindings: LiveBindings | undefined, path: string): number | undefined {
  const place = readBindingPath(path);
  const binding = place === undefined ? undefined : bindings?.bindingOf(place.namespace, place.binding);
  return binding && onceSecretsOf(binding).find(({ name }) => name === place?.secret)?.ttl;
}

/** The entry by which an identity may write something of a binding now. */
export function identityWriterOf(binding: LiveBinding, id: string, nowSeconds: number): IdentityWriter | undefined {
  return binding.writers.identities.find(
    ({ thumbprint, notAfter }) => thumbprint === id && (notAfter === undefined || nowSeconds < notAfter),
  );
}

/** Whether an identity is one that writers encrypt to. */
export function isHolder({ holders = [] }: Pick<LiveBinding, 'holders'>, id: string): boolean {
  return holders.some(({ thumbprint }) => thumbprint === id);
}
