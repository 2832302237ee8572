/** What befalls nodes: one loses its power or its link, and comes back. @module */
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { removeCgroup } from './cgroups.ts';
import type { Cluster } from './cluster.ts';
import { nodeAgentNames } from './daemons.ts';
import { forgetChangedImages } from './import-image.ts';
import { closeNamespaces } from './namespaces.ts';
import { switchLink, unlinkNode } from './network.ts';
import { keeperOf, livingKeeperOf, type ClusterNode } from './nodes.ts';
import { openNode } from './open-node.ts';
import { startContainerd, startDaemon } from './run-daemons.ts';
import { volumesFolderName } from './volumes.ts';

export interface RestoreOptions {
  /** Whether it comes back as a new machine of the same name: images, containers and logs are gone, volumes are not. Default false. */
  readonly isReinstalled?: boolean;
}

/** Ends all its programs and pods at once, as a power failure does. */
export async function killNode(cluster: Cluster, node: ClusterNode): Promise<void> {
  demandExpendable(node);
  await closeNamespaces(livingKeeperOf(cluster, node));
  unlinkNode(cluster.keeper.pid, node);
}

/** Cuts its link: its programs and pods go on, and reach nobody outside of it. */
export function cutNode(cluster: Cluster, node: ClusterNode): void {
  demandExpendable(node);
  livingKeeperOf(cluster, node);
  switchLink(cluster.keeper.pid, node, 'down');
}

/** Mends its link, or starts it again after it was killed. */
export async function restoreNode(
  cluster: Cluster,
  node: ClusterNode,
  { isReinstalled = false }: RestoreOptions = {},
): Promise<void> {
  demandExpendable(node);
  if (keeperOf(cluster, node) !== undefined) {
    if (isReinstalled) throw new Error(`Cannot reinstall ${node.name}: it runs; "kill" ends it`);
    switchLink(cluster.keeper.pid, node, 'up');
    forgetChangedImages(cluster, node);
    return;
  }
  await removeCgroup(node.cgroup);
  if (isReinstalled) emptyDisk(node);
  await openNode(cluster, node);
  await startContainerd(cluster, node);
  forgetChangedImages(cluster, node);
  for (const daemon of nodeAgentNames) startDaemon(cluster, daemon, node);
}

function demandExpendable({ name, isFirst }: ClusterNode): void {
  if (isFirst) throw new Error(`Cannot harm ${name}: it has the control plane; take another node, or "stop" a program`);
}

function emptyDisk({ folder }: ClusterNode): void {
  for (const part of ['lib', 'log']) {
    for (const name of readdirSync(join(folder, part)).filter((each) => each !== volumesFolderName))
      rmSync(join(folder, part, name), { recursive: true, force: true });
  }
}
