/**
 * Notifies the controller that a published secret was written. Any replica may handle the write, but only the leader
 * updates the binding's status, which the publisher watches. The write therefore stores a small record in its own
 * transaction. The leader polls for these records while its store reports no changes, and a leader of an earlier
 * release always does.
 * @module
 */
import { limits, object, text } from '@letterlock/protocol';
import type { Change } from '../audit/index.ts';
import { RecordKind, type Barrier, type EncryptedStore } from '../store/index.ts';
import { toKeySegment } from './secret-record.ts';

const notices = new RecordKind(
  'secret/published',
  object({ path: text(limits.secretPathBytes) }),
  ({ path }: { readonly path: string }) => toKeySegment(path),
);

/** Extends the transaction that writes a published secret, so that it also notifies the controller. */
export function withWriteNotice(change: Change, barrier: Barrier, path: string): Change {
  return { ...change, then: [...change.then, notices.put(barrier, { path })] };
}

/**
 * Passes the path of each published secret that was written since the last call to `notify`.
 * @throws 'unavailable'
 */
export function consumeWriteNotices(place: EncryptedStore, notify: (path: string) => void): Promise<void> {
  return notices.deleteWhere(place, ({ path }) => {
    notify(path);
    return true;
  });
}
