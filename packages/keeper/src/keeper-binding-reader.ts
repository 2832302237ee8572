/**
 * Reads a keeper's SecretBinding from the API server, and checks that the binding still lists the keeper.
 * @mutated
 * @module
 */
import type { BindingPlace } from '@letterlock/client';
import { KeeperError } from './keeper-error.ts';
import { isKeeperListed, asUncheckedObject, type UncheckedObject, type Witness } from './verification/index.ts';

export class KeeperBindingReader {
  readonly #witness: Pick<Witness, 'binding'>;
  readonly #place: BindingPlace;
  readonly #keeperId: string;
  #newest: UncheckedObject = {};

  constructor(witness: Pick<Witness, 'binding'>, place: BindingPlace, keeperId: string) {
    this.#witness = witness;
    this.#place = place;
    this.#keeperId = keeperId;
  }

  /**
   * Reads the binding again. Nothing is cached, and a GET without `resourceVersion` returns the most recent state.
   * @throws KeeperError if the binding is missing, does not list the keeper, or has an older generation than an earlier
   * read returned.
   * @source https://kubernetes.io/docs/reference/using-api/api-concepts/#semantics-for-get-and-list
   */
  async read(): Promise<UncheckedObject> {
    const before = this.#newest;
    const binding = await this.#witness.binding(this.#place);
    const prefix = `Cannot keep ${this.#place.namespace}/${this.#place.binding}`;
    if (binding === undefined || asUncheckedObject(binding['metadata'])['deletionTimestamp'] !== undefined) {
      throw new KeeperError(
        'denied',
        `${prefix}: the cluster has no such SecretBinding, or it is being deleted`,
        'check the name, and that the keeper reads from the right cluster',
      );
    }
    if (isOlder(binding, before)) {
      throw new KeeperError(
        'unavailable',
        `${prefix}: the API server returned an older generation of the SecretBinding than before`,
        'remove any cache in front of the API server, or restart the keeper if the cluster was restored',
      );
    }
    if (!isOlder(binding, this.#newest)) this.#newest = binding;
    if (!isKeeperListed(binding, this.#keeperId)) throw createNotListedError(this.#place, this.#keeperId);
    return binding;
  }
}

/** Returns whether two reads of a Kubernetes object have the same UID and generation, and so the same spec. */
export function isSameGeneration(first: UncheckedObject, second: UncheckedObject): boolean {
  const [one, other] = [asUncheckedObject(first['metadata']), asUncheckedObject(second['metadata'])];
  return one['uid'] === other['uid'] && one['generation'] === other['generation'];
}

function isOlder(binding: UncheckedObject, reference: UncheckedObject): boolean {
  const [one, other] = [asUncheckedObject(binding['metadata']), asUncheckedObject(reference['metadata'])];
  return one['uid'] === other['uid'] && Number(one['generation']) < Number(other['generation']);
}

export function createNotListedError({ namespace, binding }: BindingPlace, keeperId: string): KeeperError {
  return new KeeperError(
    'denied',
    `Cannot keep ${namespace}/${binding}: it does not list this key`,
    `the SecretBinding must exist and have keyHeldBy: Pod, and its spec.keepers must have {name: …, thumbprint: ${keeperId}}`,
  );
}
