/** Boots one cluster: namespaces, network, certificates, then the programs, until its node is Ready. @module */
import { chmodSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { buildPrograms } from './build.ts';
import { writeCertificates } from './certificates.ts';
import { makeCgroup } from './cgroups.ts';
import { folderOf, readCluster, writeCluster, type Cluster } from './cluster.ts';
import { pauseImage, writeConfiguration } from './configuration.ts';
import { nodeAgentNames, placesOf } from './daemons.ts';
import { endCluster } from './down.ts';
import { importImage } from './import-image.ts';
import { areNodesReady, isApiReady, kubectl, waitUntil } from './kubernetes.ts';
import { prepareMachine } from './machine.ts';
import { isAlive, openNamespaces } from './namespaces.ts';
import { chooseNetwork, linkNetwork, unlinkNetwork } from './network.ts';
import { nodesOf } from './nodes.ts';
import { openNode } from './open-node.ts';
import { isRunning, lastLines, startContainerd, startDaemon } from './run-daemons.ts';
import { say } from './say.ts';
import { writeProgramImage } from './program-image.ts';
import { prepareVolumes } from './volumes.ts';

export interface UpOptions {
  readonly name: string;
  /** Default 3: what has replicas meets nodes that die. A cluster that is there keeps those that it has. */
  readonly nodeCount?: number;
  /** Default false. */
  readonly hasAuditLog?: boolean;
}

/** Boots it, or finds it booted. */
export async function bootCluster({ name, nodeCount = 3, hasAuditLog = false }: UpOptions): Promise<Cluster> {
  prepareMachine();
  const found = readCluster(name);
  if (found !== undefined && isAlive(found.keeper)) {
    if (found.isBooted) {
      prepareVolumes(found);
      return found;
    }
    throw new Error(`Cannot boot cluster ${name}: somebody does, or was interrupted; "down" ends it`);
  }
  // What a machine leaves behind that was switched off.
  await endCluster(name);
  const programs = await buildPrograms();
  const started = Date.now();
  const folder = folderOf(name);
  mkdirSync(folder, { recursive: true });
  chmodSync(folder, 0o700);
  const keeper = await openNamespaces(join(programs.folder, 'pause'));
  const cluster: Cluster = {
    name,
    folder,
    network: chooseNetwork(),
    programs,
    keeper,
    cgroup: `letterlock-${name}`,
    nodeCount,
    hasAuditLog,
    isBooted: false,
  };
  writeCluster(cluster);
  try {
    await boot(cluster);
  } catch (error) {
    for (const { name: daemon, node } of placesOf(cluster)) {
      const lines = lastLines(node, daemon);
      if (lines !== '') say(`--- ${daemon} of ${node.name}\n${lines}`);
    }
    await endCluster(name);
    throw error;
  }
  const booted = { ...cluster, isBooted: true };
  writeCluster(booted);
  say(`Booted cluster ${name} in ${((Date.now() - started) / 1000).toFixed(1)} s`);
  return booted;
}

async function boot(cluster: Cluster): Promise<void> {
  const { folder, keeper, network } = cluster;
  const nodes = nodesOf(cluster);
  const [first, ...others] = nodes;
  unlinkNetwork(network);
  linkNetwork(network, keeper.pid);
  makeCgroup(cluster.cgroup);
  for (const node of nodes) await openNode(cluster, node);
  writeCertificates(folder, network, nodes);
  writeConfiguration(cluster);

  for (const daemon of ['etcd', 'kube-apiserver'] as const) startDaemon(cluster, daemon);
  await startContainerd(cluster, first);
  const image = join(folder, 'pause.tar');
  const program = join(cluster.programs.folder, 'pause');
  await writeProgramImage({ program, entrypoint: '/pause', name: pauseImage, file: image });
  importImage(cluster, image);
  rmSync(image);
  startDaemon(cluster, 'registry');
  await Promise.all(others.map((node) => startContainerd(cluster, node)));

  await waitUntil(() => isApiReady(cluster), { what: 'the API server was not ready', seconds: 180 });
  for (const daemon of ['kube-controller-manager', 'kube-scheduler', 'coredns'] as const) startDaemon(cluster, daemon);
  for (const node of nodes) {
    for (const daemon of nodeAgentNames) startDaemon(cluster, daemon, node);
  }
  kubectl(cluster, ['apply', '-f', '-'], readFileSync(join(import.meta.dirname, 'addons.yaml'), 'utf8'));
  prepareVolumes(cluster);
  const names = nodes.map(({ name }) => name);
  await waitUntil(() => areNodesReady(cluster, names), { what: 'not every node was Ready', seconds: 180 });
  const ended = placesOf(cluster).filter(({ name, node }) => !isRunning(cluster, name, node));
  if (ended.length > 0)
    throw new Error(`Cannot boot: ${ended.map(({ name, node }) => `${name} of ${node.name}`).join(', ')} ended`);
}
