/**
 * Decides how to contain a rollout whose image the admins have not approved. The StatefulSet controller stops at the
 * first replica that does not become ready, but it recreates any other lost pod from the new revision too, and that pod
 * would stay sealed. Pods below the StatefulSet's `partition` are recreated from the old revision instead.
 * @source https://github.com/kubernetes/kubernetes/blob/v1.30.0/pkg/controller/statefulset/stateful_set_utils.go
 * @mutated
 * @module
 */

/** The state of the servers' StatefulSet. */
export interface Rollout {
  /** The revision that all pods had when the last rollout finished. */
  readonly currentRevision: string;
  /** The revision of the StatefulSet's pod template. */
  readonly updateRevision: string;
  readonly partition: number;
  /** The revision whose rollout the servers have paused, if any. */
  readonly pausedRevision: string | undefined;
}

export interface RolloutPod {
  readonly ordinal: number;
  readonly revision: string | undefined;
  /**
   * `blocked` if the pod is not ready and the servers refuse to unseal its image. `unknown` while the pod is
   * terminating, or its image's digest is not known yet.
   */
  readonly state: 'accepted' | 'blocked' | 'unknown';
}

export interface RolloutPlan<Pod> {
  readonly partition: number;
  readonly pausedRevision: string | undefined;
  /** The blocked pods that the controller would recreate from another revision if they were deleted. */
  readonly stale: readonly Pod[];
}

/** Returns the partition that the StatefulSet should have, and the pods that should be replaced. */
export function planRollout<Pod extends RolloutPod>(rollout: Rollout, pods: readonly Pod[]): RolloutPlan<Pod> {
  const { partition, pausedRevision } = choosePartition(rollout, pods);
  // A stale pod was created just before the pause, or is left over from a reverted upgrade. The controller replaces the
  // latter by itself, unless the feature gate MaxUnavailableStatefulSet is on, as it is in Kubernetes 1.35.0.
  const stale = pods.filter(
    ({ state, ordinal, revision }) =>
      state === 'blocked' && revision !== (ordinal < partition ? rollout.currentRevision : rollout.updateRevision),
  );
  return { partition, pausedRevision, stale };
}

function choosePartition(rollout: Rollout, pods: readonly RolloutPod[]): Pick<Rollout, 'partition' | 'pausedRevision'> {
  const { currentRevision, updateRevision, partition, pausedRevision } = rollout;
  // An operator has set the partition, to stage the rollout by hand.
  if (pausedRevision === undefined && partition > 0) return rollout;
  // Stay paused while the blocked pod is being replaced, which a node drain may do at any time.
  const isAccepted = pods.some(({ ordinal, state }) => ordinal === partition && state === 'accepted');
  if (pausedRevision === updateRevision && !isAccepted) return rollout;
  const blocked = pods.filter(({ state, revision }) => state === 'blocked' && revision === updateRevision);
  const highest = currentRevision === updateRevision ? 0 : Math.max(0, ...blocked.map(({ ordinal }) => ordinal));
  return { partition: highest, pausedRevision: highest === 0 ? undefined : updateRevision };
}
