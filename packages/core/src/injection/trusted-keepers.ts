/**
 * Decides which keys a pod trusts to pass it secrets and to sign its delivery plans.
 *
 * The list ends up in the agent's `LETTERLOCK_DELIVERY` variable. A keeper applies the same rules to the workload's
 * template and to the bindings that it reads itself, so the service can neither remove the list nor extend it.
 * @mutated
 * @module
 */
import { kubernetesGroup, limits, type KeyHolder } from '@letterlock/protocol';
import type { PodRequest } from './annotations.ts';
import type { Pod } from './pod.ts';

/** The parts of a SecretBinding that say who may give its secrets to a pod. */
export interface BindingKeys {
  /** The default is `Service`. */
  readonly keyHeldBy?: KeyHolder;
  /** The binding's keepers. */
  readonly holders?: readonly { readonly thumbprint: string }[];
  readonly writers?: {
    readonly identities: readonly { readonly thumbprint: string }[];
    readonly serviceAccounts: readonly unknown[];
  };
}

/** Why the rules cannot derive a list for a pod. */
export type UnanchoredReason =
  /** A writer pod encrypts to its list, so only its author may choose the list. */
  | 'writer_pod'
  | 'no_binding'
  /** The pod also receives secrets whose key the service holds. */
  | 'key_held_by_service'
  /** A binding without keepers has ServiceAccount writers, whose keys no binding lists, or has no writers at all. */
  | 'writers_not_listed'
  /** The bindings name more keys than an agent accepts. */
  | 'too_many_keys';

/** The keys that a pod trusts, and where the list came from. */
export type TrustedKeepers =
  | { readonly source: 'annotation' | 'bindings'; readonly ids: readonly string[] }
  | { readonly source: 'none'; readonly reason: UnanchoredReason };

export const keepersAnnotation = `${kubernetesGroup}/keepers`;
/**
 * Repeats the value of {@link keepersAnnotation} when the webhook derived it, so that a copy of the pod gets a fresh
 * list. The name has a different prefix because older servers reject unknown `letterlock.dev/` annotations.
 */
export const derivedKeepersAnnotation = `injector.${kubernetesGroup}/derived-keepers`;

type Annotations = Readonly<Record<string, string>>;

/**
 * Returns the list that a new pod gets: its own annotation, or else the sorted union of its bindings' keys.
 * @param bindings - The bindings that the pod receives secrets from.
 */
export function chooseTrustedKeepers(request: PodRequest, bindings: readonly BindingKeys[]): TrustedKeepers {
  if (request.delivery.keepers !== undefined) return { source: 'annotation', ids: request.delivery.keepers };
  if (request.isWriter) return { source: 'none', reason: 'writer_pod' };
  if (bindings.length === 0) return { source: 'none', reason: 'no_binding' };
  if (bindings.some(({ keyHeldBy }) => keyHeldBy !== 'Pod')) return { source: 'none', reason: 'key_held_by_service' };
  const lists = bindings.map(listSigners);
  if (lists.some((list) => list.length === 0)) return { source: 'none', reason: 'writers_not_listed' };
  const ids = [...new Set(lists.flat())].toSorted();
  if (ids.length > limits.slotsPerEnvelope) return { source: 'none', reason: 'too_many_keys' };
  return { source: 'bindings', ids };
}

/** Returns the list that the webhook derived for a pod, or undefined if the pod has no list or names its own. */
export function readDerivedKeepers(annotations: Annotations | undefined): readonly string[] | undefined {
  const derived = annotations?.[derivedKeepersAnnotation];
  return derived !== undefined && derived === annotations?.[keepersAnnotation] ? derived.split(',') : undefined;
}

/** Returns whether a pod that trusts these keys can receive the secrets of a binding. */
export function canReceiveFrom(trustedIds: readonly string[], binding: BindingKeys): boolean {
  return binding.keyHeldBy === 'Pod' && listSigners(binding).some((id) => trustedIds.includes(id));
}

/**
 * Records a derived list in the pod's annotations. Every server checks at enrolment that the agent's container matches
 * the annotations, so this lets servers of any release enrol the pod, however its bindings change later.
 */
export function withDerivedKeepers(pod: Pod, ids: readonly string[]): Pod {
  const list = ids.join(',');
  const annotations = { ...pod.metadata?.annotations, [keepersAnnotation]: list, [derivedKeepersAnnotation]: list };
  return { ...pod, metadata: { ...pod.metadata, annotations } };
}

/** Removes the list that an earlier injection derived. A list that the pod's author wrote stays. */
export function withoutDerivedKeepers(pod: Pod): Pod {
  const before = pod.metadata?.annotations;
  if (before?.[derivedKeepersAnnotation] === undefined) return pod;
  const removed = [derivedKeepersAnnotation, ...(readDerivedKeepers(before) === undefined ? [] : [keepersAnnotation])];
  const annotations = Object.fromEntries(Object.entries(before).filter(([name]) => !removed.includes(name)));
  return { ...pod, metadata: { ...pod.metadata, annotations } };
}

/** Returns the keys that sign for a binding. The result is empty if the binding does not list all of them. */
function listSigners({ holders = [], writers }: BindingKeys): readonly string[] {
  const listedWriters = writers?.serviceAccounts.length === 0 ? writers.identities : [];
  return (holders.length > 0 ? holders : listedWriters).map(({ thumbprint }) => thumbprint);
}
