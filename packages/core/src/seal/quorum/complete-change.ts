/**
 * Takes a pending change of the admins through its remaining steps: the admins' checks, the commit, and the retirement
 * of the previous record key. Each step is one transaction, and any replica that has the keys can take the next one.
 * @mutated
 * @module
 */
import { acknowledgementHash } from '@letterlock/crypto';
import { canonicalBytes, decodeBase64url, ProblemError, type CheckNextShareRequest } from '@letterlock/protocol';
import { buildCallerFacts, buildServiceFacts, commitChange, prepareKeyHandover, retrying } from '../../audit/index.ts';
import type { Permitted } from '../../policy/permitted.ts';
import { getRetiredTermKey, putRecord, type Operation } from '../../store/index.ts';
import type { NextKeys } from '../records/keyring-barrier.ts';
import { quorumPaths, type ChangeRecord, type RotationRecord } from '../records/quorum-records.ts';
import { conflict } from '../records/seal-problems.ts';
import { acknowledgementsPrefix, systemPaths } from '../records/system-records.ts';
import { unsealerPaths } from '../records/unsealer-records.ts';
import { createNoSuchChangeError } from './propose-change.ts';
import type { QuorumContext } from './quorum-operation.ts';
import { decodeNextConfiguration, readQuorum, type QuorumSnapshot } from './quorum-snapshot.ts';

/**
 * Records that an admin of the new set was able to decrypt their new share.
 * @throws 'not_found' if the change is not pending, 'denied', 'conflict', 'sealed', 'unavailable'
 */
export async function recordCheck(
  { state, store }: QuorumContext,
  { caller }: Permitted<'quorum.check'>,
  request: CheckNextShareRequest,
): Promise<void> {
  const facts = buildCallerFacts(caller, 'quorum.check', systemPaths.seal);
  const attempt = async (): Promise<boolean> => {
    const { change, opened, unchanged } = await readQuorum(state, store);
    if (change?.id !== request.change) throw createNoSuchChangeError();
    const holder = decodeNextConfiguration(change).value.admins.find(({ id }) => id === caller.id);
    if (holder === undefined) throw new ProblemError('denied', { reason: 'init_cert' });
    if (acknowledgementHash(request.ack) !== holder.a) {
      throw conflict(
        'share_acknowledgement',
        'The share check failed: the acknowledgement does not match the new share that was issued to this admin',
      );
    }
    if (change.checked.includes(caller.id)) return true;
    const put = putRecord(opened.barrier, quorumPaths.change, { ...change, checked: [...change.checked, caller.id] });
    return (await commitChange(store, state.audit, [facts], { compare: unchanged, then: [put] })).isApplied;
  };
  await state.trail.recordingRefusal(facts, () => retrying(attempt));
}

/**
 * Puts the new admins in force if all of them have checked their shares. Does nothing otherwise, or if another replica
 * changed anything after `snapshot` was read.
 * @throws 'sealed', 'unavailable'
 */
export async function commitIfChecked(
  { state, store, clock }: QuorumContext,
  snapshot: QuorumSnapshot,
  { change, keys }: { readonly change: ChangeRecord; readonly keys: NextKeys },
): Promise<void> {
  const { opened, configuration: previous, epoch } = snapshot;
  const { barrier } = opened;
  const { value: next, bytes } = decodeNextConfiguration(change);
  if (!next.admins.every(({ id }) => change.checked.includes(id))) return;
  const at = clock.nowSeconds();
  const rotation: RotationRecord = {
    at,
    epoch_before: opened.epochRevision,
    gen: next.gen,
    retired: false,
    term: barrier.keyring.currentTerm,
    v: 1,
  };
  const [from, to] = [barrier.keyring.instanceKey, keys.keyring.instanceKey];
  const handover =
    from.thumbprint === to.thumbprint
      ? { compare: [], then: [] }
      : await prepareKeyHandover({ store, clock }, { from, to });
  const then: Operation[] = [
    { do: 'put', key: systemPaths.seal, value: bytes },
    { do: 'put', key: systemPaths.keyring, value: decodeBase64url(change.keyring) },
    { do: 'put', key: unsealerPaths.list, value: decodeBase64url(change.unsealers) },
    // Rewriting the seal counter makes every replica look at the change. A replica that does not have the new keys,
    // such as one of an earlier release, treats the write as a seal.
    putRecord(barrier, systemPaths.epoch, { epoch, v: 1 }),
    putRecord(barrier, quorumPaths.rotation, rotation),
    putRecord(barrier, quorumPaths.names, { names: change.names, v: 1 }),
    ...handover.then,
    { do: 'delete', key: quorumPaths.change },
    ...next.admins.map(({ id }) => putRecord(barrier, acknowledgementsPrefix(next.gen) + id, { at, v: 1 })),
    ...previous.admins.map(({ id }) => ({ do: 'delete', key: acknowledgementsPrefix(previous.gen) + id }) as const),
  ];
  const facts = buildServiceFacts('quorum.commit', systemPaths.seal, change.id);
  await commitChange(store, state.audit, [facts], { compare: [...snapshot.unchanged, ...handover.compare], then });
  await state.follow();
}

/**
 * Makes the store refuse every further record that is encrypted with the previous record key.
 * @throws 'sealed', 'unavailable'
 */
export async function retirePreviousKey(
  { state, store }: QuorumContext,
  { opened, unchanged }: QuorumSnapshot,
  rotation: RotationRecord,
): Promise<void> {
  await commitChange(store, state.audit, [buildServiceFacts('quorum.retire', systemPaths.seal, 'rotation')], {
    compare: unchanged,
    then: [
      { do: 'put', key: getRetiredTermKey(rotation.term), value: canonicalBytes({ v: 1 }) },
      putRecord(opened.barrier, quorumPaths.rotation, { ...rotation, retired: true }),
    ],
  });
}
