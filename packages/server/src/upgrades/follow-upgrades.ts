/**
 * Polls the images that the admins have approved, and applies them to upgrades: it verifies the releases of other
 * agents, reports replicas whose image is refused, and pauses their rollout.
 * @module
 */
import { isDeepStrictEqual } from 'node:util';
import type { AcceptedAgentConfigs, ImageApprovals } from '@letterlock/core';
import { verifyRelease, verifyReleaseImage, type ReleasePolicy, type ReleaseRefusal } from '@letterlock/crypto';
import { repeat, type RunningTask } from '../process/background.ts';
import { examinePods, reconcileRollout, type PauseOptions } from './pause-rollout.ts';

/** The values of the `reason` label of the metric `letterlock_upgrade_blocked`. */
export const blockedReasons = [
  'release_unsigned',
  'release_invalid',
  'release_key',
  'release_number',
  'release_image',
] as const satisfies readonly ReleaseRefusal['reason'][];

/** A replica that stays sealed because of its image. */
export interface BlockedReplica {
  readonly name: string;
  readonly uid: string;
  readonly image: string | undefined;
  /** Why the replica has no accepted signed release, as a clause. */
  readonly says: string | undefined;
}

export interface UpgradeOptions extends Pick<PauseOptions<never>, 'api' | 'namespace' | 'pod' | 'log'> {
  /** The agents that the server's configuration accepts. */
  readonly configured: AcceptedAgentConfigs;
  /** Reads the approvals from the store, or returns undefined while this replica is sealed. */
  readonly readApprovals: () => Promise<ImageApprovals> | undefined;
  /** The name of the server's container, or undefined if this replica has no peers in Kubernetes. */
  readonly container: string | undefined;
  /** Whether the chart permits the server to change its StatefulSet. */
  readonly mayPause: boolean;
  readonly onAgentsChanged: () => void;
  readonly onBlocked: (replica: BlockedReplica) => void;
}

export interface UpgradeFollower {
  /** Returns the accepted agents. It returns the same object until the admins change the accepted releases. */
  readonly forms: () => AcceptedAgentConfigs;
  /** Returns why each blocked replica's image is refused. The list is empty while this replica is sealed. */
  readonly listBlocked: () => readonly ReleaseRefusal['reason'][];
  /**
   * Polls once.
   * @throws ApiError, 'sealed', 'unavailable'
   */
  readonly poll: () => Promise<void>;
}

export function createUpgradeFollower(options: UpgradeOptions): UpgradeFollower {
  const { configured, container } = options;
  let policy: ReleasePolicy | undefined;
  let forms = configured;
  let blocked: readonly ReleaseRefusal['reason'][] = [];

  function usePolicy(next: ReleasePolicy): void {
    if (isDeepStrictEqual(policy, next)) return;
    policy = next;
    forms = { ...configured, verifyRelease: (jws) => verifyRelease(jws, next) };
    options.onAgentsChanged();
  }

  async function poll(): Promise<void> {
    const approvals = await options.readApprovals();
    if (approvals === undefined) {
      blocked = [];
      return;
    }
    usePolicy(approvals.policy);
    if (container === undefined) return;
    const findRefusal = (image: string, release: string | undefined): ReleaseRefusal | undefined => {
      if (!approvals.isPeerUnsealOn || approvals.images.includes(image)) return undefined;
      const verdict = verifyReleaseImage(release, approvals.policy, 'server', image);
      return verdict.isAccepted ? undefined : verdict;
    };
    const pods = await examinePods({ ...options, container, findRefusal });
    const refused = pods.filter((pod) => pod.state === 'blocked');
    blocked = refused.map(({ refusal }) => refusal.reason);
    for (const { uid, name, image, refusal } of refused) options.onBlocked({ name, uid, image, says: refusal.says });
    if (options.mayPause) await reconcileRollout(options, pods);
  }

  return { forms: () => forms, listBlocked: () => blocked, poll };
}

const everyMilliseconds = 1000;
/** The pause after a failure. It is long, because a missing permission fails in the same way every time. */
const retryMilliseconds = 5000;

/** Starts polling, and returns the task. Run the task at once after an unseal, before older agents enrol. */
export function followUpgrades(follower: UpgradeFollower, log: UpgradeOptions['log']): RunningTask {
  const onError = (error: unknown): number => {
    log.warn({ error }, 'Could not check whether an upgrade is blocked; retrying');
    return retryMilliseconds;
  };
  return repeat({ everyMilliseconds, run: () => follower.poll().catch(onError), onError });
}
