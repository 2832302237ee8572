/** Checks that every etcd member serves requests. @module */
import { suggestKubectl } from '../../errors/suggested-commands.ts';
import { fail, ok, type Finding } from '../../terminal/findings.ts';
import { readEtcdMembers, type EtcdMembers } from '../bundled-etcd.ts';
import { isDurable, reportMissingMetrics, type ClusterCheck, type Examined } from './cluster-check.ts';
import { findSamples } from './server-metrics.ts';

const name = 'etcd members';

export const etcdMembersCheck: ClusterCheck = {
  name,
  async run(examined) {
    if (!isDurable(examined)) return [];
    const bundled = await readEtcdMembers(examined.kubectl, examined.namespace);
    const problem = bundled && findPodProblem(bundled, examined.namespace);
    if (problem !== undefined) return [problem];
    const reachability = await checkReachability(examined);
    if (reachability !== undefined) return [reachability];
    if (bundled === undefined) return [reportMissingMetrics(name, await examined.readServerMetrics())];
    return [ok(name, `${bundled.members.length} of ${bundled.members.length} are ready`)];
  },
};

function findPodProblem({ members, hasQuorum, isLost }: EtcdMembers, namespace: string): Finding | undefined {
  if (members.length === 0) return fail(name, 'its StatefulSet is scaled to 0', 'run "helm upgrade"');
  const broken = members.filter(({ state }) => state !== 'ready');
  if (broken.length === 0) return undefined;
  const found = broken
    .map((member) => `${member.name} ${member.state === 'empty' ? 'has an empty volume' : 'is not ready'}`)
    .join(', ');
  if (broken.every(({ state }) => state === 'empty') && broken.length === members.length) {
    const fix =
      'restore a backup: docs/how-to/runbook.md#etcd-has-lost-all-of-its-volumes; if there is no data to restore, as in a new installation with existing volume claims, see docs/how-to/runbook.md#start-etcd-without-data';
    return fail(name, 'every volume is empty, and the members wait instead of forming an empty cluster', fix);
  }
  if (isLost) {
    const fix = 'continue from a member that has data: docs/how-to/runbook.md#etcd-has-lost-most-of-its-volumes';
    return fail(name, `no quorum is possible: ${found}`, fix);
  }
  const down = broken.find(({ state }) => state === 'down');
  const fix =
    down === undefined
      ? 'a running server adds an empty member again by itself; if that takes more than five minutes, see docs/how-to/runbook.md#an-etcd-member-is-unavailable'
      : `find out why: ${suggestKubectl(`-n ${namespace} describe pod ${down.name}`)}; see docs/how-to/runbook.md#an-etcd-member-is-unavailable`;
  return fail(name, hasQuorum ? found : `no quorum: ${found}`, fix);
}

/** Reports the results of the servers' own probes, or returns undefined if there are none. */
async function checkReachability({ readServerMetrics }: Examined): Promise<Finding | undefined> {
  const probes = findSamples(await readServerMetrics(), 'letterlock_store_member_up');
  if (probes.length === 0) return undefined;
  const listMembers = (samples: typeof probes) => [...new Set(samples.map(({ labels }) => labels['member']))];
  const { length } = listMembers(probes);
  const failing = listMembers(probes.filter(({ value }) => value === 0));
  if (failing.length === 0) return ok(name, `${length} of ${length} serve requests`);
  const found = `${failing.length} of ${length} do not serve every server: ${failing.join(', ')}`;
  return fail(name, found, 'see docs/how-to/runbook.md#an-etcd-member-is-unavailable');
}
