/** Reads system records whose corruption must not stop admins from unsealing or repairing the service. @module */
import { isProblemError, type Reader } from '@letterlock/protocol';
import { openValue, type Barrier, type Entry } from '../../store/index.ts';

/**
 * Decrypts a system record, or returns undefined if it is missing or corrupt.
 * @throws 'sealed', or 'unavailable' if the record is encrypted with a key that this replica does not have yet.
 */
export function readIntact<T>(barrier: Barrier, entry: Entry | undefined, reader: Reader<T>): T | undefined {
  if (entry === undefined) return undefined;
  try {
    return openValue(barrier, entry.key, entry.value, reader);
  } catch (error) {
    if (isProblemError(error) && error.code === 'internal') return undefined;
    throw error;
  }
}
