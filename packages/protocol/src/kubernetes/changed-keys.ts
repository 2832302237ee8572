/**
 * Decides which keys (such as `password`) of a stored version are carried into a new version. The service applies these
 * rules if it holds the binding's key. Otherwise the writer's SDK applies them.
 * @module
 */
import { ProblemError } from '../api/problems.ts';
import { limits } from '../limits.ts';

export interface KeyChange {
  /**
   * - `update` changes some keys of the latest version.
   * - `rollback` and `copy` replace the latest version with another stored version.
   * - `export` builds a SecretEnvelope. Its keys are checked when it is applied, because the same commit may change the
   *   binding.
   */
  readonly operation: 'update' | 'rollback' | 'copy' | 'export';
  /** The keys that the binding lists for the secret, or undefined if it allows any keys. */
  readonly listed: readonly string[] | undefined;
  /** The keys that the writer supplies. */
  readonly set: readonly string[];
  readonly remove: readonly string[];
  /** Whether `listed` comes only from a service that is not trusted. It then cannot cause a key to be left out. */
  readonly isListUnverified?: boolean;
}

/**
 * Checks the keys that a writer sets and removes. The error does not name a key that the binding does not list, because
 * the writer may have passed a secret value as a key.
 * @throws 'bad_request' (reason `keys_differ`)
 */
export function checkKeyChange({ operation, listed, set, remove }: KeyChange): void {
  if (remove.some((key) => set.includes(key))) throw createKeysError('A key cannot be both set and removed');
  if (operation === 'export' || listed === undefined) return;
  const unlisted = set.filter((key) => !listed.includes(key)).length;
  if (unlisted > 0) {
    throw createKeysError(
      `The binding does not list ${unlisted} of the keys to set. Add them to the secret's keys in the binding first`,
    );
  }
  const required = remove.filter((key) => listed.includes(key));
  if (required.length > 0) {
    throw createKeysError(
      `The binding still lists ${required.join(', ')}. Remove that from the secret's keys in the binding first`,
    );
  }
}

/**
 * Returns the keys of the source version whose values the new version retains.
 * @param source - The keys of the source version.
 * @param readLatestKeys - Returns the keys of the version that is being replaced, or undefined if they are unknown. The
 * list is empty if the secret has no value.
 * @throws 'bad_request' (reason `keys_differ`) if pods would lose a key that the binding lists.
 */
export async function chooseCarriedKeys(
  { operation, listed, set, remove, isListUnverified = false }: KeyChange,
  source: readonly string[],
  readLatestKeys: () => Promise<readonly string[] | undefined>,
): Promise<readonly string[]> {
  const absent = remove.filter((key) => !source.includes(key)).length;
  if (absent > 0) {
    throw createKeysError(
      `The stored version lacks ${absent} of the keys to remove. Its keys are ${source.join(', ')}`,
    );
  }
  const isReplacing = (operation === 'rollback' || operation === 'copy') && listed !== undefined;
  const carried = source.filter(
    (key) => !set.includes(key) && !remove.includes(key) && (!isReplacing || isListUnverified || listed.includes(key)),
  );
  const missing = isReplacing ? listed.filter((key) => !set.includes(key) && !carried.includes(key)) : [];
  const latest = missing.length === 0 ? [] : await readLatestKeys();
  const lost = missing.filter((key) => latest?.includes(key) ?? true);
  if (lost.length > 0) {
    throw createKeysError(
      `The chosen version has no ${lost.join(', ')}, which the binding lists. Supply a value, or change the secret's keys in the binding`,
    );
  }
  const count = carried.length + set.length;
  if (count === 0 || count > limits.keysPerSecret) {
    throw createKeysError(
      `The result would have ${count} keys, but a secret must have 1 to ${limits.keysPerSecret}. Set or remove other keys`,
    );
  }
  return carried;
}

function createKeysError(detail: string): ProblemError {
  return new ProblemError('bad_request', { reason: 'keys_differ', detail });
}
