/** Steps that stop programs or nodes of the cluster, or reach into its containers. @module */
import type { Step } from './story.ts';

/** The step, skipped where the cluster is not ours. */
export function ownClusterStep(step: Step): Step {
  return { ...step, skipReason: ({ isOwnCluster }) => (isOwnCluster ? undefined : 'the cluster is not ours') };
}

/** The step, skipped where no node can be broken without the control plane. */
export function nodeOutageStep(step: Step): Step {
  const skipReason: Step['skipReason'] = (world) => {
    if (!world.isOwnCluster) return 'the cluster is not ours';
    return world.nodes.expendable.length > 1 ? undefined : 'the cluster has fewer than three nodes';
  };
  return { ...step, skipReason };
}

/** The step, skipped where NetworkPolicies may have no effect. */
export function networkPolicyStep(step: Step): Step {
  const skipReason: Step['skipReason'] = (world) => {
    if (!world.isOwnCluster) return 'the cluster is not ours';
    return world.nodes.enforcePolicies ? undefined : 'the kernel lacks the target NFQUEUE of iptables';
  };
  return { ...step, skipReason };
}
