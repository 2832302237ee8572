/**
 * Unseals this process with an unsealer's share, unless admins have sealed the service or the store was rolled back.
 * @mutated
 * @module
 */
import { ProblemError, type TranscriptResponse, type UnsealHold } from '@letterlock/protocol';
import type { AuditFacts } from '../../audit/index.ts';
import type { Barrier, Entry, Store } from '../../store/index.ts';
import { readIntact } from '../records/read-intact.ts';
import { openKeyringWithKek } from '../records/read-keyring.ts';
import { alreadyUnsealed, createUnknownAdminError } from '../records/seal-problems.ts';
import { epochRecord, systemPaths } from '../records/system-records.ts';
import { readSnapshot } from '../records/system-snapshot.ts';
import {
  adminUnsealRecord,
  readApprovedUnsealers,
  readSealedMarker,
  unsealerPaths,
  type UnsealerEntry,
} from '../records/unsealer-records.ts';
import { decryptSubmittedShare, type SubmittedShare } from '../shares/unseal-share.ts';
import type { BootKeys } from '../state/boot-keys.ts';
import type { SealState } from '../state/seal-state.ts';

/**
 * Returns why a sealed server refuses unsealers, or undefined if it accepts them.
 * @param marker - The store's entry for `sys/sealed`.
 */
export function findHold(state: SealState, marker: Entry | undefined): UnsealHold | undefined {
  if (state.opened !== undefined) return undefined;
  if (state.isRolledBack) return { why: 'rolled_back' };
  if (marker === undefined) return state.deliberateSeal && { why: 'sealed', ...state.deliberateSeal };
  const epoch = readSealedMarker(marker.value);
  return epoch === undefined ? { why: 'sealed' } : { why: 'sealed', epoch };
}

/**
 * Verifies an unsealer's share, and unseals the server with it.
 * @param options - `entry` is the unsealer's entry in the stored list, which has not been verified yet.
 * @throws 'denied' while unsealers are held back, 'bad_proof', 'bad_envelope', 'conflict', 'internal', 'unavailable'
 */
export async function unsealByUnsealer(
  state: SealState,
  options: {
    readonly store: Store;
    readonly boot: BootKeys;
    readonly given: SubmittedShare;
    readonly entry: UnsealerEntry;
    readonly facts: AuditFacts;
  },
): Promise<TranscriptResponse> {
  const { store, boot, given, entry, facts } = options;
  const { seals } = state;
  const stored = state.requireStored();
  if (state.opened !== undefined) throw alreadyUnsealed();
  const { entries, unchanged } = await readSnapshot(store, { ...unsealerPaths, epoch: systemPaths.epoch });
  if (findHold(state, entries.sealed) !== undefined) throw createHeldError();
  using kek = await decryptSubmittedShare(given, { ...stored.value, scheme: 'any', admins: [entry] }, boot);
  // The MAC is computed with the share itself, so this check also rejects a share that is not the right key.
  const approved = readApprovedUnsealers(entries.list?.value, stored.value, kek);
  if (!approved.some(({ id }) => id === given.admin.id)) throw createUnknownAdminError();
  const outcome = await openKeyringWithKek({ kek, stored, store, retainsKek: state.retainsKek });
  const { transcript } = await state.unseal(outcome, {
    facts: [facts, { ...facts, act: 'unseal', reason: 'unsealer' }],
    givers: [entry.id],
    seals,
    prepare: (barrier) => {
      requireNoSeal(state, barrier, entries);
      return { compare: unchanged, then: [] };
    },
  });
  return { transcript };
}

/**
 * Checks in the encrypted records that admins have unsealed the service since it was last sealed. The marker alone is
 * not enough: anyone who can write to the store can delete it, and servers of earlier releases do not write it.
 */
function requireNoSeal(
  state: SealState,
  barrier: Barrier,
  entries: { readonly epoch: Entry | undefined; readonly adminUnseal: Entry | undefined },
): void {
  const epoch = readIntact(barrier, entries.epoch, epochRecord)?.epoch;
  if (epoch !== undefined && epoch === readIntact(barrier, entries.adminUnseal, adminUnsealRecord)?.epoch) return;
  state.noteDeliberateSeal(epoch);
  throw createHeldError();
}

function createHeldError(): ProblemError {
  return new ProblemError('denied', {
    reason: 'unsealer_held',
    detail: 'An admin sealed the service or its store was rolled back, so only a quorum of admins can unseal it',
  });
}
