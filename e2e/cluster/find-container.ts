/** Finds the node that runs a container, past the API server, which may be stopped. @module */
import { existsSync, readFileSync } from 'node:fs';
import type { Cluster } from './cluster.ts';
import type { Keeper } from './namespaces.ts';
import { keeperOf, nodesOf } from './nodes.ts';

/** The process that holds its node. @throws Error if it runs on none */
export function keeperOfContainer(cluster: Cluster, id: string): Keeper {
  const found = nodesOf(cluster)
    .map((node) => keeperOf(cluster, node))
    .find((keeper) => keeper !== undefined && existsSync(taskFolderOf(keeper, id)));
  if (found === undefined) throw new Error(`Cannot find the container ${id}: it runs on no living node`);
  return found;
}

/** Of its first process, as its node sees it. */
export function pidOfContainer(keeper: Keeper, id: string): string {
  return readFileSync(`${taskFolderOf(keeper, id)}/init.pid`, 'utf8').trim();
}

/** @source containerd 2, core/runtime/v2: folders of tasks by namespace and id, gone when the task is deleted */
function taskFolderOf({ pid }: Keeper, id: string): string {
  return `/proc/${pid}/root/run/containerd/io.containerd.runtime.v2.task/k8s.io/${id}`;
}
