/** Builds the store operations that change or delete the records of a link. @module */
import { isLiveLink } from '@letterlock/protocol';
import type { Barrier, Operation } from '../store/index.ts';
import type { LinkChange } from './decide-link.ts';
import { getEnvelopePath, linkOwners, linkStates, type LinkRecord } from './link-record.ts';

/** Builds the writes for a link's next state. A final state deletes the envelope. */
export function buildChangeWrites(barrier: Barrier, { next, envelope }: LinkChange): readonly Operation[] {
  const path = getEnvelopePath(next.id);
  const key = barrier.getKey(path);
  const state = linkStates.put(barrier, next);
  if (!isLiveLink(next.st)) return [state, { do: 'delete', key }];
  return envelope === undefined ? [state] : [state, { do: 'put', key, value: barrier.encrypt(path, envelope) }];
}

/** Builds the deletions for a finished link, after which the service knows nothing about the link. */
export function buildPurgeWrites(barrier: Barrier, record: LinkRecord): readonly Operation[] {
  const keys = [linkStates.getKey(barrier, record), linkOwners.getKey(barrier, record)];
  // The envelope still exists if the link's final state was never stored.
  return [...keys, barrier.getKey(getEnvelopePath(record.id))].map((key) => ({ do: 'delete', key }));
}
