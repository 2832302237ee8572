/**
 * Stores the change that a signed admin operation requests exactly once, together with its audit record.
 * @module
 */
import { ProblemError } from '@letterlock/protocol';
import { commitChange, type AuditFacts, type AuditTrail, type Change } from '../../audit/index.ts';
import {
  alreadyApplied,
  openValue,
  putRecord,
  type Entry,
  type Operation,
  type OperationLedger,
  type OperationOnce,
  type EncryptedStore,
} from '../../store/index.ts';
import { changeRecord, namesRecord, quorumPaths } from '../records/quorum-records.ts';
import { readIntact } from '../records/read-intact.ts';
import { epochRecord, systemPaths } from '../records/system-records.ts';
import { readSnapshot } from '../records/system-snapshot.ts';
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
 * @throws 'denied' if the admin is being removed, 'conflict' if the operation was already applied, 'unavailable',
 * 'internal'
 */
export async function bumpEpoch(options: OperationCommit): Promise<number> {
  const { store, barrier } = options;
  let epoch = 0;
  await commitOperation(options, 'epoch_contended', async () => {
    const paths = { epoch: systemPaths.epoch, names: quorumPaths.names, change: quorumPaths.change };
    const { entries } = await readSnapshot(store, paths);
    requireStayingAdmin(options, entries);
    const before = entries.epoch && openValue(barrier, systemPaths.epoch, entries.epoch.value, epochRecord);
    epoch = (before?.epoch ?? 0) + 1;
    const put = putRecord(barrier, systemPaths.epoch, { epoch, v: 1 });
    const revision = entries.epoch?.modRevision ?? 0;
    const compare = [{ key: systemPaths.epoch, field: 'mod', is: '=', revision } as const];
    return { compare, then: [put, putSealedMarker(epoch)], isSettledLater: true };
  });
  return epoch;
}

/**
 * Refuses a seal by an admin whom a quorum has removed or is removing. A seal erases the keys of a pending change, so
 * that admin could otherwise prevent their own removal forever.
 */
function requireStayingAdmin(
  { barrier, operation }: OperationCommit,
  entries: { readonly names: Entry | undefined; readonly change: Entry | undefined },
): void {
  // This replica may not have noticed a commit yet, so the admins are taken from the store. Both records are encrypted,
  // so someone who can write to the store cannot forge them to prevent a seal.
  const staying =
    readIntact(barrier, entries.change, changeRecord)?.names ?? readIntact(barrier, entries.names, namesRecord)?.names;
  if (staying === undefined || operation.signers.every((signer) => staying.some(({ id }) => id === signer))) return;
  throw new ProblemError('denied', {
    reason: 'admin_removed',
    detail: 'Cannot seal: a quorum has approved your removal; ask an admin who stays to seal the service',
  });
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
