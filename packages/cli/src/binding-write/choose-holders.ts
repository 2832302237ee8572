/**
 * Decides for whom a writer encrypts the secret of a binding: the service, keepers or readers (the key holders). The
 * service must not make this decision, because a compromised service would choose itself.
 * @module
 */
import type { BindingSecretName } from '@letterlock/client';
import { keyHolders, type KeyHolder } from '@letterlock/protocol';
import { CommandError, createUsageError } from '../errors/exit-status.ts';
import type { BindingLookup, ClusterBinding } from './look-up-binding.ts';

/**
 * The writer's information about who holds a binding's decryption key (the service, keepers or readers). None of this
 * information comes from the service, so a compromised service cannot falsify it.
 */
export interface WriterKnowledge {
  readonly place: BindingSecretName;
  /** The identity ids that were given with `--to`. */
  readonly named: readonly string[] | undefined;
  /** The value of `--key-held-by`. */
  readonly stated: KeyHolder | undefined;
  /** The ids of the keepers or readers for whom this user's previous write was encrypted. */
  readonly remembered: readonly string[] | undefined;
  readonly lookup: BindingLookup;
  readonly waitsForPods: boolean;
}

export interface ChosenHolders {
  /**
   * The `spec.keyHeldBy` value that the binding must have for the write to proceed. If `keyHeldBy` and `ids` are both
   * undefined, the writer trusts the service to say who holds the key.
   */
  readonly keyHeldBy?: KeyHolder | undefined;
  /** The keepers or readers to encrypt to. */
  readonly ids?: readonly string[] | undefined;
  readonly source: 'to-option' | 'key-held-by-option' | 'earlier' | 'cluster' | 'service';
  readonly warnings?: readonly string[];
}

/**
 * Chooses the key holders (the service, keepers or readers) for whom one write is encrypted.
 * @throws CommandError if the options, the previous write and the binding contradict each other, or if the key holders
 * cannot be determined because the binding cannot be read.
 */
export function chooseHolders(known: WriterKnowledge): ChosenHolders {
  const { place, named, stated, remembered, lookup, waitsForPods } = known;
  if (named !== undefined) return { keyHeldBy: stated, ids: named, source: 'to-option' };
  if (lookup.outcome === 'found') return chooseWithBinding(known, lookup.binding);
  if (stated === 'Service') return { keyHeldBy: stated, source: 'key-held-by-option' };
  const name = formatBindingName(place);
  if (remembered !== undefined) {
    const warnings =
      lookup.outcome === 'no-cluster'
        ? []
        : [`Cannot check whether ${name} still lists the keepers or readers of your previous write: ${lookup.reason}.`];
    return { keyHeldBy: stated, ids: remembered, source: 'earlier', warnings };
  }
  // No kubeconfig file was found, but --wait-for-pods may still be able to verify pods, because in some Kubernetes
  // distributions kubectl works without such a file.
  if (lookup.outcome === 'no-cluster' && waitsForPods) return { keyHeldBy: 'Pod', source: 'cluster' };
  const isServiceAcceptable = stated === undefined && !waitsForPods;
  if (lookup.outcome === 'no-cluster' && isServiceAcceptable) return { source: 'service' };
  if (lookup.outcome === 'no-access' && isServiceAcceptable) {
    const warning =
      `Trusting the service about who holds the key of ${name}. The binding in the cluster was not checked, because ${lookup.reason}. State what you expect with ` +
      '"--key-held-by Service", or name the keepers or readers with --to.';
    return { source: 'service', warnings: [warning] };
  }
  const reason = lookup.outcome === 'no-cluster' ? 'there is no kubeconfig for kubectl' : lookup.reason;
  const alternative = isServiceAcceptable ? ', or give "--key-held-by Service" if the service should hold the key' : '';
  throw new CommandError(
    ({ 'no-cluster': 'usage', 'no-access': 'denied', 'not-found': 'gone', failed: 'unavailable' } as const)[
      lookup.outcome
    ],
    `Cannot establish who holds the key of ${name}, so nothing was written: ${reason}`,
    `check that "kubectl -n ${place.namespace} get lsb ${place.binding}" succeeds, or name the keepers or readers with --to${alternative}`,
  );
}

/**
 * Parses the value of `--key-held-by`.
 * @throws A usage error if the value is unknown, or contradicts `--to` or `--wait-for-pods`.
 */
export function parseKeyHeldBy(options: {
  readonly keyHeldBy?: string | undefined;
  readonly to?: readonly string[] | undefined;
  readonly waitForPods?: boolean;
}): KeyHolder | undefined {
  const { keyHeldBy, to, waitForPods = false } = options;
  if (keyHeldBy === undefined) return undefined;
  const stated = keyHolders.find((each) => each.toLowerCase() === keyHeldBy.toLowerCase());
  if (stated === undefined)
    throw createUsageError(
      `Cannot use --key-held-by: expected one of ${keyHolders.join(', ')}`,
      'use the value of spec.keyHeldBy in the SecretBinding',
    );
  if (stated === 'Service' && to !== undefined)
    throw createUsageError(
      'Cannot write: --to cannot be combined with "--key-held-by Service"',
      'leave out one of them',
    );
  if (stated !== 'Pod' && waitForPods)
    throw createUsageError(
      `Cannot write: --wait-for-pods cannot be combined with "--key-held-by ${stated}"`,
      'leave out one of them',
    );
  return stated;
}

/** Throws an integrity error if `--key-held-by` contradicts the binding in the cluster. */
export function requireStatedHolder(place: BindingSecretName, stated: KeyHolder | undefined, actual: KeyHolder): void {
  if (stated === undefined || stated === actual) return;
  throw new CommandError(
    'integrity',
    `Cannot continue: you expect keyHeldBy: ${stated}, but ${formatBindingName(place)} has keyHeldBy: ${actual} in the cluster`,
    'correct --key-held-by, or choose the right cluster with --context',
  );
}

function chooseWithBinding(known: WriterKnowledge, { keyHeldBy, holders, onceSecrets }: ClusterBinding): ChosenHolders {
  const { place, stated, remembered, waitsForPods } = known;
  const name = formatBindingName(place);
  requireStatedHolder(place, stated, keyHeldBy);
  if (keyHeldBy === 'Service') {
    // The binding says that the service holds the key, but this user's previous write was for keepers or readers.
    // kubectl may be pointing at another cluster that has a binding of the same name. So continue to encrypt for the
    // previous keepers or readers, unless the user gives `--key-held-by Service`.
    if (remembered !== undefined && stated === undefined) return { ids: remembered, source: 'earlier' };
    return { keyHeldBy, source: 'cluster' };
  }
  if (keyHeldBy === 'Pod' && onceSecrets.includes(place.secret)) {
    if (waitsForPods) return { keyHeldBy, source: 'cluster' };
    throw createUsageError(
      `Cannot write ${place.secret}: it has opens: Once and keyHeldBy: Pod, so it can only be written to a pod that is waiting for it`,
      'add --wait-for-pods to wait until a pod requests the secret',
    );
  }
  if (remembered === undefined) return { keyHeldBy, ids: holders.length > 0 ? holders : undefined, source: 'cluster' };
  // Reuse the keepers or readers of this user's previous write, except those that the binding no longer lists. New
  // keepers or readers are added only with --to.
  const ids = remembered.filter((id) => holders.includes(id));
  if (ids.length === 0) {
    throw createUsageError(
      `Cannot write: ${name} lists none of the keepers or readers of your previous write`,
      `check "kubectl -n ${place.namespace} get lsb ${place.binding} -o yaml", then accept the new keepers or readers with --to`,
    );
  }
  const warnings = remembered
    .filter((id) => !holders.includes(id))
    .map(
      (id) =>
        `${id} cannot read this version: the binding ${name} does not list this key as a keeper or reader any more.`,
    );
  return { keyHeldBy, ids, source: 'cluster', warnings };
}

const formatBindingName = ({ namespace, binding }: BindingSecretName): string => `${namespace}/${binding}`;
