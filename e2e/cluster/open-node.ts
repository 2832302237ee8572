/** Makes a node as a machine is that was switched on: namespaces, control group, folders and link, and no program yet. @module */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { makeCgroup } from './cgroups.ts';
import type { Cluster } from './cluster.ts';
import { policyQueue } from './daemons.ts';
import { openNamespaces, runInside, succeedsInside, type Keeper } from './namespaces.ts';
import { linkNode } from './network.ts';
import { keeperFileOf, nodesOf, type ClusterNode } from './nodes.ts';

/** A kernel without queues refuses it. While nobody listens there, as when a node starts, everything passes. */
const policyRule = `FORWARD --table mangle --match conntrack --ctstate NEW --jump NFQUEUE --queue-num ${policyQueue} --queue-bypass`;

/** Whether this kernel lets NetworkPolicies be enforced. */
export function enforcesPolicies({ keeper }: Cluster): boolean {
  return succeedsInside(keeper, ['iptables', '--check', ...policyRule.split(' ')]);
}

/** Makes it. The namespaces of the first node are there: they are the cluster's. */
export async function openNode(cluster: Cluster, node: ClusterNode): Promise<void> {
  for (const part of ['lib', 'log']) mkdirSync(join(node.folder, part), { recursive: true });
  makeCgroup(node.cgroup);
  const keeper = node.isFirst ? cluster.keeper : await openBesideFirst(cluster, node);
  runInside(keeper, ['/bin/sh', '-euc', preparation(node.folder)]);
}

async function openBesideFirst(cluster: Cluster, node: ClusterNode): Promise<Keeper> {
  const keeper = await openNamespaces(join(cluster.programs.folder, 'pause'), cluster.keeper);
  writeFileSync(keeperFileOf(node), JSON.stringify(keeper));
  const others = nodesOf(cluster).filter(({ name, isFirst }) => !isFirst && name !== node.name);
  linkNode(cluster.network, node, { firstPid: cluster.keeper.pid, pid: keeper.pid, others });
  return keeper;
}

/** Folders of its own where the programs keep what they keep, and the switches of a node. */
function preparation(folder: string): string {
  return `
    mount -t tmpfs -o mode=755 tmpfs /run
    mkdir -p /run/lock /run/letterlock
    mount --bind ${folder}/lib /var/lib
    mount --bind ${folder}/log /var/log
    mount --make-rshared /
    for module in overlay br_netfilter; do modprobe -q $module 2>/dev/null || true; done
    echo 1 > /proc/sys/net/ipv4/ip_forward
    if [ -e /proc/sys/net/bridge ]; then echo 1 > /proc/sys/net/bridge/bridge-nf-call-iptables; fi
    iptables --append ${policyRule} || true
  `;
}
