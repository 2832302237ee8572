/** Decides whether a SecretBinding selects a pod. @module */
import { isSelected, type LabelSelector } from '@letterlock/protocol';

/** The parts of a SecretBinding that select pods. */
export interface PodSelection {
  readonly namespace: string;
  readonly serviceAccountNames: readonly string[];
  readonly podSelector: LabelSelector | undefined;
}

/** The parts of a pod, or of a pod template, that a binding selects by. */
export interface SelectablePod {
  readonly spec: Readonly<Record<string, unknown>>;
  readonly metadata?: { readonly labels?: Readonly<Record<string, string>> | undefined } | undefined;
}

/**
 * Returns whether the binding names the pod's ServiceAccount and matches its labels.
 * @param namespace - The pod's namespace, which a template or a pod under admission may not state itself.
 */
export function selectsPod(binding: PodSelection, namespace: string, { spec, metadata }: SelectablePod): boolean {
  const name = spec['serviceAccountName'];
  return (
    namespace === binding.namespace &&
    binding.serviceAccountNames.includes(typeof name === 'string' ? name : 'default') &&
    isSelected(binding.podSelector, metadata?.labels ?? {})
  );
}
