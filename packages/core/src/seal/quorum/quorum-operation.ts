/** Applies a quorum's operation on the admins or unsealers exactly once, and audits a refusal. @module */
import { buildCallerFacts, commitChange, retrying } from '../../audit/index.ts';
import type { OperationActionName } from '../../policy/actions.ts';
import type { Permitted } from '../../policy/permitted.ts';
import { alreadyApplied, type Clock, type Operation, type OperationOnce, type Store } from '../../store/index.ts';
import { createUnknownAdminError } from '../records/seal-problems.ts';
import { systemPaths } from '../records/system-records.ts';
import type { SealState } from '../state/seal-state.ts';
import { readQuorum, type QuorumSnapshot } from './quorum-snapshot.ts';

export interface QuorumContext {
  readonly state: SealState;
  readonly store: Store;
  readonly clock: Clock;
}

export interface SignedOperation {
  readonly permitted: Permitted<OperationActionName>;
  readonly once: OperationOnce;
}

export interface PlannedWrites {
  readonly then: readonly Operation[];
  /** The object that the audit record names. The default is `sys/seal`. */
  readonly object?: string;
  /** Called as soon as the writes are known to be stored. */
  readonly stored?: () => void;
}

/**
 * Stores the writes that `plan` returns, provided that the snapshot from which they were planned is still current.
 * @param plan - Called for each attempt. Whatever it adds to `owned` is disposed of when the attempt is over.
 * @throws 'sealed', 'conflict', 'bad_proof', 'unavailable', or the error of `plan`.
 */
export async function applyQuorumOperation(
  { state, store }: QuorumContext,
  { permitted, once }: SignedOperation,
  plan: (snapshot: QuorumSnapshot, owned: DisposableStack) => PlannedWrites | Promise<PlannedWrites>,
): Promise<void> {
  const { ledger, trail, audit } = state;
  const facts = buildCallerFacts(permitted.caller, permitted.action.act, systemPaths.seal);
  const attempt = async (): Promise<boolean> => {
    const snapshot = await readQuorum(state, store);
    if (await ledger.has(once)) throw alreadyApplied();
    requireCurrentQuorum(snapshot, once);
    using owned = new DisposableStack();
    const { then, object = facts.obj, stored } = await plan(snapshot, owned);
    const change = ledger.claim(once, { compare: snapshot.unchanged, then });
    const { isApplied } = await commitChange(store, audit, [{ ...facts, obj: object }], change);
    if (isApplied) stored?.();
    return isApplied;
  };
  await trail.recordingRefusal(facts, () => ledger.applyOnce(once, async () => void (await retrying(attempt))));
}

/** The signatures were verified before the snapshot was read, possibly against admins who have been replaced since. */
function requireCurrentQuorum({ admins, configuration }: QuorumSnapshot, { signers }: OperationOnce): void {
  if (signers.length < configuration.k || signers.some((id) => !admins.has(id))) throw createUnknownAdminError();
}
