/**
 * Detects when the store goes back to an older revision, for example after a backup was restored or data was lost.
 * Responses can arrive out of order, so each is compared with the revision known when its request was sent.
 * @module
 */
import { ProblemError, rolledBackReason } from '@letterlock/protocol';
import type { Store } from './store.ts';

/** The highest revision seen. Reads are linearizable and revisions only grow, so no later request may see less. */
interface Baseline {
  revision: number;
  isDistrusted: boolean;
}

/**
 * Wraps a store so that it detects rollbacks. After a rollback, the older revision becomes the new baseline.
 * @param onRollback - Called once per rollback, before any caller receives the older response. Return true to fail the
 * affected calls with 'unavailable', or false to let their responses through.
 */
export function noticeRollback(store: Store, onRollback: () => boolean): Store {
  /** The baseline is replaced after each rollback, so that calls that were already in flight cannot raise it again. */
  let current: Baseline = { revision: 0, isDistrusted: false };
  const compare = async <T extends { readonly revision: number }>(send: () => Promise<T>): Promise<T> => {
    const baseline = current;
    const minRevision = baseline.revision;
    const response = await send();
    if (response.revision >= minRevision) {
      baseline.revision = Math.max(baseline.revision, response.revision);
      return response;
    }
    if (baseline === current) {
      current = { revision: response.revision, isDistrusted: false };
      baseline.isDistrusted = onRollback();
    }
    if (baseline.isDistrusted) throw new ProblemError('unavailable', { reason: rolledBackReason });
    return response;
  };
  return {
    range: (request, options) => compare(() => store.range(request, options)),
    transact: (transaction, options) => compare(() => store.transact(transaction, options)),
  };
}
