/**
 * Starts and cancels a change of the admins. Starting a change creates the next master key, its shares and the next
 * keyring, but the current admins stay in force until every admin of the new set has checked their share.
 * @module
 */
import { randomIdentifier } from '@letterlock/crypto';
import { encodeBase64url, ProblemError, type OperationArguments } from '@letterlock/protocol';
import { putRecord, type Operation } from '../../store/index.ts';
import { issueShares } from '../records/create-installation.ts';
import { quorumPaths, type ChangeRecord } from '../records/quorum-records.ts';
import { createSealedError } from '../records/seal-problems.ts';
import { createUnsealerEntry, encodeUnsealers, unsealerPaths } from '../records/unsealer-records.ts';
import { planChange } from './plan-change.ts';
import { applyQuorumOperation, type QuorumContext, type SignedOperation } from './quorum-operation.ts';
import type { QuorumSnapshot } from './quorum-snapshot.ts';

/**
 * Stores a pending change, and retains its keys in this replica's memory.
 * @throws 'bad_request', 'bad_key', 'conflict', 'sealed', 'unavailable'
 */
export function proposeChange(
  context: QuorumContext & { readonly isPinned: boolean },
  args: OperationArguments<'quorum.change'>,
  operation: SignedOperation,
): Promise<void> {
  const { clock, isPinned } = context;
  return applyQuorumOperation(context, operation, async (snapshot, owned) => {
    const { barrier } = snapshot.opened;
    const { inst, gen: currentGeneration, td: trustDomain } = snapshot.configuration;
    const planned = planChange(args, { ...snapshot, isPinned, gen: currentGeneration, pending: snapshot.change?.id });
    const { admins } = planned;
    const at = clock.nowSeconds();
    const keyring = owned.use(
      barrier.keyring.createNext({ nowSeconds: at, rotatesInstanceKey: args.rotate_instance_key === true }),
    );
    const { kek, keyringRecord, configurationBytes } = await issueShares(keyring, {
      trustDomain,
      admins,
      threshold: args.k,
    });
    owned.use(kek);
    const next = { inst, gen: keyring.generation };
    const unsealers = await Promise.all(planned.unsealers.map((key) => createUnsealerEntry(key, next, kek)));
    const record: ChangeRecord = {
      at,
      checked: [],
      id: randomIdentifier(),
      keyring: encodeBase64url(keyringRecord),
      names: admins.map(({ id, name }) => ({ id, name })),
      seal: encodeBase64url(configurationBytes),
      signers: operation.once.signers,
      unsealers: encodeBase64url(encodeUnsealers(unsealers, next, kek)),
      v: 1,
    };
    return {
      then: [putRecord(barrier, quorumPaths.change, record), ...removeUnsealers(snapshot, args.unsealers)],
      stored: () => {
        owned.move();
        barrier.holdNext({
          change: record.id,
          seal: configurationBytes,
          keyring,
          kek,
          since: clock.monotonicSeconds(),
        });
      },
    };
  });
}

/** A removed unsealer's key may have been stolen, so servers stop accepting it without waiting for the new admins. */
function removeUnsealers(
  { unsealers, configuration, opened }: QuorumSnapshot,
  staying: readonly string[],
): Operation[] {
  const remaining = unsealers.filter(({ id }) => staying.includes(id));
  if (remaining.length === unsealers.length) return [];
  const { kek } = opened.barrier;
  if (kek === undefined) throw createSealedError();
  return [{ do: 'put', key: unsealerPaths.list, value: encodeUnsealers(remaining, configuration, kek) }];
}

/**
 * Deletes the pending change. The replicas erase its keys when they next poll the store.
 * @throws 'not_found', 'conflict', 'sealed', 'unavailable'
 */
export function cancelChange(context: QuorumContext, id: string, operation: SignedOperation): Promise<void> {
  return applyQuorumOperation(context, operation, ({ change }) => {
    if (change?.id !== id) throw createNoSuchChangeError();
    return { then: [{ do: 'delete', key: quorumPaths.change }] };
  });
}

export function createNoSuchChangeError(): ProblemError {
  return new ProblemError('not_found', {
    reason: 'change_unknown',
    detail: 'This change of the admins is not pending: it has been completed, cancelled or replaced',
  });
}
