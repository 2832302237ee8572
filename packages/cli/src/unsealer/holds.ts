/**
 * Decides when an unsealer starts and stops holding, and which audit checkpoint it requires of a store.
 * @mutated
 * @module
 */
import type { UnsealStatus } from '@letterlock/client';
import { isStoreOlder, readCheckpointNumber } from '../admin/rollback-check.ts';
import type { Hold, UnsealerState } from './unsealer-state.ts';

/** One server's response to a poll. */
export interface Sighting {
  readonly status: Pick<UnsealStatus, 'verifiedCheckpoint' | 'hold' | 'epoch' | 'admins_at'>;
  /** Whether the server proved on the connection that it holds the instance key. */
  readonly isUnsealed: boolean;
  /** Whether the server is unsealed, and has also passed attestation. Only such a server can lift a hold. */
  readonly isVerified: boolean;
}

/** Limits the size of the state while servers keep restarting during a hold. */
const maxReports = 32;
const maxServerLeadSeconds = 60;

/** Records a seal or a rollback. The result is never easier to lift than the existing hold or the new one. */
export function addHold(state: UnsealerState, added: Hold): UnsealerState {
  const holds = state.hold === undefined ? [added] : [state.hold, added];
  const why = holds.some((each) => each.why === 'rolled_back') ? 'rolled_back' : 'sealed';
  const at = Math.max(...holds.map((each) => each.at));
  const epochs = holds.flatMap(({ epoch }) => epoch ?? []);
  const hasEpoch = why === 'sealed' && epochs.length === holds.length;
  const reports = [...new Set(holds.flatMap((each) => each.reports ?? []))].slice(-maxReports);
  const details = { ...(hasEpoch ? { epoch: Math.max(...epochs) } : {}), ...(reports.length > 0 ? { reports } : {}) };
  return { ...state, hold: { why, at, ...details } };
}

/**
 * Returns the time for a new hold. The server's time counts if it is later, because the time of the admins' unseal comes
 * from a server's clock. It is capped, because it is not authenticated, and a hold in the future could not be lifted.
 */
export function chooseHoldTime(ownSeconds: number, serverSeconds: number): number {
  return Math.min(Math.max(ownSeconds, serverSeconds), ownSeconds + maxServerLeadSeconds);
}

/**
 * Returns the state after one poll of all servers.
 * @param seen - The checkpoint number in the state before the poll began.
 * @param now - The time to record if the poll reveals a rollback.
 */
export function applySightings(
  state: UnsealerState,
  sightings: readonly Sighting[],
  { seen, now }: { readonly seen: number; readonly now: number },
): UnsealerState {
  const { hold, ...withoutHold } = state;
  const verified = sightings.filter(({ isVerified }) => isVerified);
  const isLifted =
    hold !== undefined &&
    sightings.every(({ status }) => status.hold === undefined) &&
    verified.some((sighting) => provesUnsealSince(hold, state, sighting));
  const next: UnsealerState = isLifted ? withoutHold : state;
  const accepted = next.hold === undefined ? verified.find((sighting) => showsNewUnseal(state, sighting)) : undefined;
  if (accepted !== undefined) {
    // Admins have vouched for this store, so its checkpoint counts even if it is lower, as it is after a restore.
    return { ...next, adminsAt: accepted.status.admins_at!, checkpoint: readCheckpointNumber(accepted.status) };
  }
  // A server that is not verified yet may be about to prove that admins accepted the older store. A hold with a later
  // time than their unseal could never be lifted by it.
  const isAcceptancePending = sightings.some(
    (each) => each.isUnsealed && !each.isVerified && showsNewUnseal(state, each),
  );
  if (sightings.some((sighting) => showsRollback(sighting, seen))) {
    const isKnown = next.hold?.why === 'rolled_back';
    return isKnown || isAcceptancePending ? next : addHold(next, { why: 'rolled_back', at: now });
  }
  const highest = Math.max(0, ...sightings.map(({ status }) => readCheckpointNumber(status)));
  return highest > (next.checkpoint ?? 0) ? { ...next, checkpoint: highest } : next;
}

/**
 * Checks whether a verified server shows that admins unsealed the service after the hold began. A replica that never
 * noticed the seal fails both tests, because it cannot show the new seal number or a later time.
 */
function provesUnsealSince(hold: Hold, state: UnsealerState, sighting: Sighting): boolean {
  const { epoch = -1, admins_at: adminsAt } = sighting.status;
  if (adminsAt === undefined) return false;
  if (hold.epoch !== undefined && epoch >= hold.epoch) return true;
  // A restored store has an earlier seal number, so only the time can show that its unseal came later.
  return showsNewUnseal(state, sighting) && (hold.epoch === undefined ? adminsAt >= hold.at : adminsAt > hold.at);
}

function showsNewUnseal({ adminsAt = 0 }: UnsealerState, { status }: Sighting): boolean {
  return (status.admins_at ?? 0) > adminsAt;
}

function showsRollback({ status, isUnsealed }: Sighting, seen: number): boolean {
  // After the instance key is rotated, an unsealed server shows no checkpoint until it has signed the next one.
  if (isUnsealed && status.verifiedCheckpoint === undefined) return false;
  return isStoreOlder(status, seen);
}
