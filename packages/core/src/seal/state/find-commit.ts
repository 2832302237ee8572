/** Tells a committed change of the admins from a seal. Both rewrite `sys/epoch`. @module */
import { equalConstantTime } from '@letterlock/crypto';
import type { CallOptions, Store } from '../../store/index.ts';
import type { NextKeys } from '../records/keyring-barrier.ts';
import { quorumPaths, rotationRecord } from '../records/quorum-records.ts';
import { readIntact } from '../records/read-intact.ts';
import { systemPaths } from '../records/system-records.ts';
import { readSnapshot } from '../records/system-snapshot.ts';
import type { Opened } from './opened.ts';

/**
 * Finds out whether `sys/epoch` changed only because the change that `next` belongs to was committed.
 * @returns The new revision of `sys/epoch`, or undefined if the service was also sealed or another change was committed.
 * @throws 'unavailable', 'sealed'
 */
export async function findCommit(
  store: Store,
  { barrier, epochRevision }: Opened,
  next: NextKeys,
  options?: CallOptions,
): Promise<number | undefined> {
  const paths = { seal: systemPaths.seal, epoch: systemPaths.epoch, rotation: quorumPaths.rotation };
  const { seal, epoch, rotation } = (await readSnapshot(store, paths, options)).entries;
  if (seal === undefined || !equalConstantTime(seal.value, next.seal)) return undefined;
  const isSealedSince = epoch?.modRevision !== seal.modRevision;
  if (isSealedSince) return undefined;
  const isSealedBefore = readIntact(barrier, rotation, rotationRecord)?.epoch_before !== epochRevision;
  return isSealedBefore ? undefined : seal.modRevision;
}
