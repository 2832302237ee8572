/**
 * Stores the change that a signed admin operation requests exactly once, together with its audit record.
 * @module
 */
import { ProblemError } from '@letterlock/protocol';
import { commitChange, type AuditFacts, type AuditTrail, type Change } from '../../audit/index.ts';
import {
  alreadyApplied,
  putRecord,
  readRecord,
  type Operation,
  type OperationLedger,
  type OperationOnce,
  type EncryptedStore,
} from '../../store/index.ts';
import { epochRecord, systemPaths } from '../records/system-records.ts';
import { putSealedMarker } from '../records/unsealer-records.ts';

/**
 * The maximum number of attempts to store an admin operation's change. An attempt can fail if another replica applies
 * an operation at the same time.
 */
const attempts = 3;

export interface OperationCommit extends EncryptedStore {
  readonly trail: AuditTrail;
  readonly facts: AuditFacts;
  readonly ledger: OperationLedger;
  readonly operation: OperationOnce;
}

/**
 * Stores the change that an admin operation requests, at most once, together with its audit record.
 * @throws 'conflict' if the operation was already applied with the signatures of different admins, 'unavailable'
 */
export function applyOperation(options: OperationCommit, put: Operation): Promise<void> {
  return options.ledger.applyOnce(options.operation, () =>
    // Retrying after a lost response from the store is safe. Before a retry, `commitChange` stores a filler audit
    // record under the sequence number that the earlier attempt used, so the earlier transaction can no longer be
    // applied.
    commitOperation(options, 'operation_not_stored', async () => ({ compare: [], then: [put] })),
  );
}

/**
 * Increments the seal counter (`sys/epoch`), which makes every replica seal itself. The caller must erase this
 * process's keys even if the write fails.
 * @returns The new value of the counter.
 * @throws 'conflict' if the operation was already applied, 'unavailable', 'internal'
 */
export async function bumpEpoch(options: OperationCommit): Promise<number> {
  const { store, barrier } = options;
  let epoch = 0;
  await commitOperation(options, 'epoch_contended', async () => {
    const { value, unchanged } = await readRecord(store, barrier, systemPaths.epoch, epochRecord);
    epoch = (value?.epoch ?? 0) + 1;
    const put = putRecord(barrier, systemPaths.epoch, { epoch, v: 1 });
    return { compare: [unchanged], then: [put, putSealedMarker(epoch)], isSettledLater: true };
  });
  return epoch;
}

/**
 * Commits the change that an admin operation requests, with retries.
 * @param reason - The reason to report if every attempt fails.
 * @param plan - Builds the change from the store's current content.
 */
async function commitOperation(options: OperationCommit, reason: string, plan: () => Promise<Change>): Promise<void> {
  let cause: unknown;
  for (let attempt = 0; attempt < attempts; attempt += 1) {
    const change = options.ledger.claim(options.operation, await plan());
    const { isApplied, found, failure } = await commitChange(options.store, options.trail, [options.facts], change);
    if (isApplied) return;
    if (found !== undefined) throw alreadyApplied();
    cause = failure;
  }
  throw new ProblemError('unavailable', { reason, cause });
}
