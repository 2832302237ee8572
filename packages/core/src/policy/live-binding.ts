/**
 * Defines the policy's view of the SecretBindings that are in the cluster now (docs/protocol.md#31-workloads). Bindings
 * are never read from the store, so a deleted binding gives no permissions.
 * @module
 */
import {
  lifetimes,
  readBindingPath,
  type BindingDelivery,
  type KeyHolder,
  type OnceSecret,
} from '@letterlock/protocol';

/** A synchronous view of the bindings in the controller's informer cache. */
export interface LiveBindings {
  /**
   * Returns false if the Kubernetes watches of pods and bindings have been silent for so long that the cache may be
   * stale. All access through bindings is then refused.
   */
  isCurrent(): boolean;
  /** Returns a binding, or undefined if it does not exist or is being deleted. */
  findBinding(namespace: string, name: string): LiveBinding | undefined;
  /** Returns the bindings in a namespace, except those that are being deleted. */
  listBindings(namespace: string): readonly LiveBinding[];
  /** Returns the keepers that a pod's agent is configured to trust, or undefined if the pod has no such list. */
  keepersTrustedBy?(podUid: string): readonly string[] | undefined;
  /** The publisher, or undefined if it is turned off. */
  readonly publisher?: PublisherScope | undefined;
}

/** A view of the bindings that also reports its changes, so that the agents' watch streams need not poll it. */
export interface WatchedBindings extends LiveBindings {
  /** Returns the bindings that name a ServiceAccount. The cost does not depend on the namespace's other bindings. */
  listBindingsOf(namespace: string, serviceAccount: string): readonly LiveBinding[];
  /** Calls the listener after each change that can affect what a pod may read, until the result is disposed of. */
  subscribe(listener: (change: BindingsChange) => void): Disposable;
}

/** Names the pods that a change affects: one pod that has changed, or all pods of a ServiceAccount of a binding. */
export type BindingsChange =
  { readonly podUid: string } | { readonly namespace: string; readonly serviceAccount: string };

export interface LiveBinding {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly generation: number;
  readonly keyHeldBy: KeyHolder;
  /**
   * The keepers or readers to whose public keys the binding's secrets are encrypted. There are none if the service
   * itself holds the key that decrypts those secrets.
   */
  readonly holders?: readonly KeyHolderIdentity[];
  /**
   * The identities that may read the secrets besides the pods, if `keyHeldBy` is `Service` or `Pod`. With `Reader`,
   * the binding's recipients are its `holders`, and this list is empty.
   */
  readonly recipients?: readonly KeyHolderIdentity[];
  /**
   * The names in `serviceAccountNames` whose pods also receive the values that were written before the name was added.
   * The list is empty unless `keyHeldBy` is `Service`.
   */
  readonly sharedWith?: readonly string[];
  /**
   * The exact names of the ServiceAccounts whose pods the binding selects. The ServiceAccounts are in the binding's
   * namespace.
   */
  readonly serviceAccountNames: readonly string[];
  /** Checks that a pod is alive and matches the binding's pod selector. Without a selector, every live pod matches. */
  readonly selectsPod: (podUid: string) => boolean;
  readonly secrets: readonly LiveSecret[];
  readonly writers: {
    readonly serviceAccounts: readonly ServiceAccountWriter[];
    readonly identities: readonly IdentityWriter[];
  };
  /**
   * The settings that tell agents how to deliver the binding's secrets to pods. These settings affect no permission.
   */
  readonly delivery?: BindingDelivery;
}

/**
 * An identity whose private key can decrypt a binding's secrets: one of the keepers or readers that the binding lists.
 */
export interface KeyHolderIdentity {
  /** The display name of the keeper or reader. */
  readonly name: string;
  /** The identity's id. */
  readonly thumbprint: string;
}

export interface LiveSecret {
  readonly name: string;
  /**
   * The exact keys of the secret (such as `password`) that a writer must supply. If this field is absent, any keys are
   * allowed.
   */
  readonly keys?: readonly string[];
  readonly opens: 'Unlimited' | 'Once';
  /** The time after which an unopened one-time secret expires. The default is one day. */
  readonly ttlSeconds?: number;
  /** The Kubernetes Secret that this secret stands in for, if any. */
  readonly asSecret?: AsSecret;
  /** The secret in the same namespace that this secret's writers may copy into it. */
  readonly allowCopyFrom?: { readonly binding: string; readonly secret: string };
}

/** The Kubernetes Secret that a binding's secret stands in for. */
export interface AsSecret {
  readonly name: string;
  /**
   * Whether the publisher creates the Secret object. Otherwise no such object exists, and the webhook rewrites the
   * pods' references to it.
   */
  readonly isPublished: boolean;
  /** The type of the published Secret. The default is `Opaque`. */
  readonly type?: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
  /** The keys of the published Secret. By default, the Secret has the keys and values of the binding's secret. */
  readonly templates?: readonly SecretTemplate[];
}

/** One key of a published Secret, and the template that builds its value. */
export interface SecretTemplate {
  readonly key: string;
  readonly template: string;
  /** Whether the value is only for later templates, and is left out of the Secret. */
  readonly isIntermediate: boolean;
}

/** The identity of the publisher, and the namespaces that it serves. */
export interface PublisherScope {
  /** The namespace of the service, in which the publisher runs. Nothing is published there. */
  readonly namespace: string;
  readonly serviceAccount: string;
  /** The namespaces whose bindings may publish. An empty list means all namespaces. */
  readonly namespaces: readonly string[];
}

/** The names of the secrets that a writer may write. The name `*` stands for all secrets of the binding. */
type WritableSecrets = readonly string[];

export interface ServiceAccountWriter {
  readonly namespace: string;
  readonly name: string;
  readonly secrets: WritableSecrets;
  /** How the writing pod authenticates. `Sidecar` requires an agent, and `Token` also allows a pod without an agent. */
  readonly factor: 'Sidecar' | 'Token';
}

export interface IdentityWriter {
  /** The writer's display name. */
  readonly name?: string;
  /** The identity's id. */
  readonly thumbprint: string;
  readonly secrets: WritableSecrets;
  /** The Unix time in seconds from which the identity may no longer write. */
  readonly notAfter?: number;
}

/**
 * Returns a binding's one-time secrets with their maximum lifetimes. The service both publishes these lifetimes to
 * writers and enforces them.
 */
export function listOnceSecrets({ secrets }: Pick<LiveBinding, 'secrets'>): readonly OnceSecret[] {
  return secrets.flatMap(({ name, opens, ttlSeconds = lifetimes.onceDefault }) =>
    opens === 'Once' ? [{ name, ttl: Math.min(ttlSeconds, lifetimes.onceMaximum) }] : [],
  );
}

/** Returns the maximum lifetime in seconds of a one-time secret at a path, or undefined if no live binding sets one. */
export function findOnceLifetime(bindings: LiveBindings | undefined, path: string): number | undefined {
  const place = readBindingPath(path);
  const binding = place === undefined ? undefined : bindings?.findBinding(place.namespace, place.binding);
  return binding && listOnceSecrets(binding).find(({ name }) => name === place?.secret)?.ttl;
}

/** Finds the entry in a binding's `writers.identities` that currently allows an identity to write. */
export function findIdentityWriter(binding: LiveBinding, id: string, nowSeconds: number): IdentityWriter | undefined {
  return binding.writers.identities.find(
    ({ thumbprint, notAfter }) => thumbprint === id && (notAfter === undefined || nowSeconds < notAfter),
  );
}

/** Checks whether an identity is one of the binding's keepers or readers. */
export function isHolder({ holders = [] }: Pick<LiveBinding, 'holders'>, id: string): boolean {
  return holders.some(({ thumbprint }) => thumbprint === id);
}

/** Checks whether a binding with `keyHeldBy: Service` or `Pod` lists an identity under `recipients`. */
export function isRecipient({ recipients = [] }: Pick<LiveBinding, 'recipients'>, id: string): boolean {
  return recipients.some(({ thumbprint }) => thumbprint === id);
}
