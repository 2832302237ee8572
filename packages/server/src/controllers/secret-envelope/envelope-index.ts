/** Finds the SecretEnvelopes of a binding without visiting every envelope in its namespace. @module */
import type { EnvelopeTarget } from '@letterlock/core';
import type { CachedEnvelope } from './cached-envelope.ts';

export class EnvelopeIndex {
  /** The envelopes by UID, grouped by their binding's `namespace/name`. */
  readonly #byBinding = new Map<string, Map<string, CachedEnvelope>>();

  put(envelope: CachedEnvelope): void {
    const key = getBindingKey(envelope.target);
    const envelopes = this.#byBinding.get(key) ?? new Map<string, CachedEnvelope>();
    this.#byBinding.set(key, envelopes.set(envelope.metadata.uid, envelope));
  }

  delete({ target, metadata }: CachedEnvelope): void {
    const key = getBindingKey(target);
    const envelopes = this.#byBinding.get(key);
    envelopes?.delete(metadata.uid);
    if (envelopes?.size === 0) this.#byBinding.delete(key);
  }

  /**
   * Returns the envelopes that name a binding.
   * @param binding - The binding's `namespace/name`.
   * @param secret - Limits the result to the envelopes of this secret.
   */
  find(binding: string, secret?: string): readonly CachedEnvelope[] {
    const envelopes = [...(this.#byBinding.get(binding)?.values() ?? [])];
    return envelopes.filter(({ target }) => secret === undefined || target.secret === secret);
  }
}

/** Returns the `namespace/name` of the binding that an envelope names. */
export function getBindingKey({ namespace, binding }: EnvelopeTarget): string {
  return `${namespace}/${binding}`;
}
