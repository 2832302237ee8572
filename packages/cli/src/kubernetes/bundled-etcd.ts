/**
 * Reads the state of the bundled etcd's members from their pods, and starts a new cluster when the old one is lost.
 * @module
 */
import { setTimeout as pause } from 'node:timers/promises';
import { randomIdentifier } from '@letterlock/crypto';
import {
  buildClosedPermit,
  buildNewClusterPermit,
  bundledEtcdName,
  etcdPermitName,
  etcdPodSelector,
  findEmptyVolumeError,
  listEtcdPeers,
  listEtcdPodNames,
  type EtcdPermit,
} from '@letterlock/protocol';
import { CommandError } from '../errors/exit-status.ts';
import { list, read, type Kubectl } from './kubectl.ts';
import { isReady, type Pod, type StatefulSet } from './objects.ts';

export interface EtcdMemberState {
  readonly name: string;
  /** A member is `down` if it is not ready for any reason other than an empty volume, such as a lost quorum. */
  readonly state: 'ready' | 'empty' | 'down';
}

export interface EtcdMembers {
  readonly members: readonly EtcdMemberState[];
  readonly hasQuorum: boolean;
  /** Whether so many volumes are empty that the other members can never form a quorum. */
  readonly isLost: boolean;
}

const startTimeoutMilliseconds = 300_000;
const doctorAdvice = 'run: kubectl letterlock doctor';

/**
 * Reads the state of each member of the bundled etcd.
 * @returns The members, or undefined if the installation has no bundled etcd.
 * @throws CommandError if the cluster is unavailable or denies the request.
 */
export async function readEtcdMembers(kubectl: Kubectl, namespace: string): Promise<EtcdMembers | undefined> {
  const [sets, pods] = await Promise.all([
    list<StatefulSet>(kubectl, ['statefulsets', '-n', namespace]),
    list<Pod>(kubectl, ['pods', '-n', namespace, '-l', etcdPodSelector]),
  ]);
  const set = sets.find(({ metadata }) => metadata.name === bundledEtcdName);
  if (set === undefined) return undefined;
  const members = listEtcdPodNames(set.spec.replicas ?? 0).map((name) => ({
    name,
    state: classifyPod(pods.find(({ metadata }) => metadata.name === name)),
  }));
  const count = (wanted: EtcdMemberState['state']): number => members.filter(({ state }) => state === wanted).length;
  const quorum = Math.floor(members.length / 2) + 1;
  // A ready member proves a quorum, because its readiness probe makes a linearizable read. Readiness lags behind,
  // however, so a majority is required.
  const hasQuorum = count('ready') >= quorum;
  return {
    members,
    hasQuorum,
    isLost: count('ready') === 0 && count('empty') > 0 && members.length - count('empty') < quorum,
  };
}

function classifyPod(pod: Pod | undefined): EtcdMemberState['state'] {
  if (pod === undefined || pod.metadata.deletionTimestamp !== undefined) return 'down';
  if (isReady(pod)) return 'ready';
  return findEmptyVolumeError(pod) === undefined ? 'down' : 'empty';
}

/**
 * Replaces a lost etcd cluster with a new, empty one, and waits for its quorum. A member that may still have data gets a
 * new volume, and its old PersistentVolume is retained. The function can be called again after an interruption.
 * @returns The names of the retained PersistentVolumes.
 * @throws CommandError unless the cluster is lost, or if the new cluster does not start.
 */
export async function startNewEtcdCluster(
  kubectl: Kubectl,
  namespace: string,
  options: {
    /** Receives each PersistentVolume before its claim is deleted, because a later run cannot find that volume. */
    readonly onRetained: (volume: string) => void;
    readonly signal?: AbortSignal | undefined;
    readonly pollMilliseconds?: number;
  },
): Promise<{ readonly retainedVolumes: readonly string[] }> {
  const found = await readEtcdMembers(kubectl, namespace);
  if (found?.isLost !== true) {
    throw new CommandError(
      'usage',
      'Cannot start a new etcd cluster: the present one has not lost most of its volumes',
      doctorAdvice,
    );
  }
  const deadline = performance.now() + startTimeoutMilliseconds;
  const waitUntil = async (failure: string, isDone: () => Promise<boolean>): Promise<void> => {
    while (!(await isDone())) {
      if (performance.now() > deadline)
        throw new CommandError('unavailable', `Cannot start a new etcd cluster: ${failure}`, doctorAdvice);
      await pause(options.pollMilliseconds ?? 1000, undefined, { signal: options.signal });
    }
  };
  // An interrupted run may have left the permit open, and no empty member may start while a survivor still runs.
  await writePermit(kubectl, namespace, buildClosedPermit(randomIdentifier()));
  const retainedVolumes: string[] = [];
  for (const { name } of found.members.filter(({ state }) => state !== 'empty')) {
    const volume = await findVolume(kubectl, namespace, name);
    if (volume === undefined) continue;
    await retainVolume(kubectl, volume);
    options.onRetained(volume);
    await releaseVolume(kubectl, namespace, name);
    await waitUntil(
      `${name} still uses its old volume`,
      async () => (await findVolume(kubectl, namespace, name)) !== volume,
    );
    retainedVolumes.push(volume);
  }
  const peers = listEtcdPeers(found.members.length, namespace);
  await writePermit(kubectl, namespace, buildNewClusterPermit(peers, randomIdentifier()));
  // New pods start at once, whereas the kubelet waits for up to five minutes before it restarts a failing container.
  await change(kubectl, ['delete', 'pod', '-n', namespace, '-l', etcdPodSelector, '--wait=false']);
  await waitUntil(
    'its members did not form a quorum',
    async () => (await readEtcdMembers(kubectl, namespace))?.hasQuorum === true,
  );
  return { retainedVolumes };
}

async function findVolume(kubectl: Kubectl, namespace: string, pod: string): Promise<string | undefined> {
  const words = ['persistentvolumeclaim', `data-${pod}`, '-n', namespace];
  return (await read<{ readonly spec: { readonly volumeName?: string } }>(kubectl, words))?.spec.volumeName;
}

/** Makes a volume outlive its claim. */
async function retainVolume(kubectl: Kubectl, volume: string): Promise<void> {
  const patch = JSON.stringify({ spec: { persistentVolumeReclaimPolicy: 'Retain' } });
  await change(kubectl, ['patch', 'persistentvolume', volume, '--type=merge', `--patch=${patch}`]);
}

/** Takes a member's volume away. The StatefulSet then gives the member a new volume. */
async function releaseVolume(kubectl: Kubectl, namespace: string, pod: string): Promise<void> {
  await change(kubectl, ['delete', 'persistentvolumeclaim', `data-${pod}`, '-n', namespace, '--wait=false']);
  await change(kubectl, ['delete', 'pod', pod, '-n', namespace, '--wait=false', '--ignore-not-found']);
}

async function writePermit(kubectl: Kubectl, namespace: string, data: EtcdPermit): Promise<void> {
  const permit = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: etcdPermitName, namespace }, data };
  await change(kubectl, ['apply', '--server-side', '--force-conflicts', '-f', '-'], JSON.stringify(permit));
}

async function change(kubectl: Kubectl, words: readonly string[], input?: string): Promise<void> {
  const { isOk, stderr } = await kubectl(words, input);
  if (isOk) return;
  const isRefused = /forbidden/i.test(stderr);
  throw new CommandError(
    isRefused ? 'denied' : 'unavailable',
    `Cannot start a new etcd cluster: ${stderr.trim().split('\n').at(-1) || 'kubectl did not respond'}`,
    isRefused ? 'run this command as a cluster admin' : 'run this command again',
  );
}
