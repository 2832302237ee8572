/**
 * Decides which ServiceAccounts a version of a binding's secret is addressed to, when the service builds that version.
 * Anyone who may edit a binding can add a ServiceAccount and a writer to it. Without these rules, such a person could
 * obtain a stored value by having it carried into a new version.
 * @mutated
 * @module
 */
import { formatWorkloadSelector } from '@letterlock/protocol';
import type { LiveBinding } from '../policy/live-binding.ts';

/**
 * The ServiceAccount name that writers encrypt to if a binding only publishes Secrets and selects no pods. An envelope
 * must name a recipient. Kubernetes rejects a name with two dots in a row, so no pod can ever have this one.
 */
const publishedOnlyRecipient = 'publisher..only';

/**
 * Returns the SPIFFE ids of the binding's ServiceAccounts that may receive a new version. The result is empty if none
 * of them may.
 * @param origins - The recipients of each earlier envelope whose values the new version contains. A ServiceAccount must
 * be in every one of these lists, unless the binding shares earlier values with it. Pass no lists for a new value.
 */
export function chooseAccounts(
  binding: Pick<LiveBinding, 'namespace' | 'serviceAccountNames' | 'sharedWith'>,
  trustDomain: string,
  origins: readonly (readonly string[])[],
): readonly string[] {
  const { namespace: ns, serviceAccountNames, sharedWith = [] } = binding;
  const toId = (sa: string): string => formatWorkloadSelector({ td: trustDomain, ns, sa });
  if (serviceAccountNames.length === 0) return [toId(publishedOnlyRecipient)];
  return serviceAccountNames
    .filter((name) => sharedWith.includes(name) || origins.every((recipients) => recipients.includes(toId(name))))
    .map(toId)
    .toSorted();
}
