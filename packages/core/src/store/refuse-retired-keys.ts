/**
 * Stops a replica from writing records with an encryption key that a change of the admins has retired. A replica that
 * was paused or cut off during the change still has only the old key, which the old admins' shares can yield.
 * @mutated
 * @module
 */
import { ProblemError } from '@letterlock/protocol';
import type { Operation, Store, Transaction } from './store.ts';

/** The first byte of an encrypted record. Records that are not encrypted are text, so they never start with it. */
const encryptedRecordVersion = 1;
const termEnd = 5;

/** Returns the store key whose existence retires the record encryption key with the number `term`. */
export function getRetiredTermKey(term: number): string {
  return `sys/retired/${term}`;
}

/**
 * Wraps a store so that a transaction fails if it would write a record that is encrypted with a retired key. The store
 * evaluates the condition as part of the transaction, so the protection does not depend on timing. Such a transaction
 * throws 'unavailable' with the reason `key_retired`.
 */
export function refuseRetiredKeys(store: Store): Store {
  return {
    range: (request, options) => store.range(request, options),
    transact: async (transaction, options) => {
      const term = findOldestTerm(transaction);
      if (term === undefined) return store.transact(transaction, options);
      const key = getRetiredTermKey(term);
      const response = await store.transact(
        {
          compare: [...transaction.compare, { key, field: 'create', is: '=', revision: 0 }],
          then: transaction.then,
          otherwise: [...(transaction.otherwise ?? []), { do: 'get', key }],
        },
        options,
      );
      if (response.succeeded) return response;
      if (response.entries.at(-1) !== undefined) throw new ProblemError('unavailable', { reason: 'key_retired' });
      return { ...response, entries: response.entries.slice(0, -1) };
    },
  };
}

/** Keys are retired in order, so a transaction needs a condition only on the oldest key that it uses. */
function findOldestTerm({ then }: Transaction): number | undefined {
  let oldest: number | undefined;
  for (const operation of then) {
    const term = readTerm(operation);
    if (term !== undefined && (oldest === undefined || term < oldest)) oldest = term;
  }
  return oldest;
}

function readTerm(operation: Operation): number | undefined {
  if (operation.do !== 'put') return undefined;
  const { value } = operation;
  if (value[0] !== encryptedRecordVersion || value.length < termEnd) return undefined;
  const term = new DataView(value.buffer, value.byteOffset, termEnd).getUint32(1);
  // Only the keyring has the number 0. It is encrypted with the key-encryption key.
  return term === 0 ? undefined : term;
}
