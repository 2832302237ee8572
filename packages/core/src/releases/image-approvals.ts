/** Reads everything that the admins have decided about images, for the servers to plan an upgrade with. @module */
import type { ReleasePolicy } from '@letterlock/crypto';
import { readBootImages, readPeerMode, readReleaseRules, systemPaths, toReleasePolicy } from '../seal/index.ts';
import type { Barrier, Store } from '../store/index.ts';

export interface ImageApprovals {
  /** Whether replicas unseal each other. If not, admins unseal every replica, whatever its image. */
  readonly isPeerUnsealOn: boolean;
  /** The allowlist of server image digests. */
  readonly images: readonly string[];
  readonly policy: ReleasePolicy;
}

/**
 * Reads the approvals in one transaction.
 * @throws 'sealed', 'unavailable'
 */
export async function readImageApprovals(store: Store, barrier: Barrier): Promise<ImageApprovals> {
  const paths = [systemPaths.peerUnseal, systemPaths.bootImages, systemPaths.releases];
  const then = paths.map((path) => ({ do: 'get', key: barrier.getKey(path) }) as const);
  const [mode, images, releases] = (await store.transact({ compare: [], then })).entries;
  return {
    isPeerUnsealOn: readPeerMode(barrier, mode) === 'attested',
    images: readBootImages(barrier, images),
    policy: toReleasePolicy(readReleaseRules(barrier, releases)),
  };
}
