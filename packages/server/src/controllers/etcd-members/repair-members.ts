/**
 * Brings empty members of the bundled etcd back into the cluster. Every replica does this, sealed or not, and needs no
 * lock: the permit is written with a compare-and-swap, and etcd rejects a change of members that was already applied.
 * @module
 */
import { randomIdentifier } from '@letterlock/crypto';
import {
  buildClosedPermit,
  buildEtcdHost,
  etcdPermitName,
  etcdPodSelector,
  findEmptyVolumeError,
  listEtcdPeers,
  type EtcdPeer,
  type EtcdPermit,
  type EtcdPod,
} from '@letterlock/protocol';
import type { Logger } from 'pino';
import { buildApiPath, contentTypes, hasStatus, ignoreStatus, type ApiClient } from '../../kube/api-client.ts';
import { getField, getList } from '../../kube/kubernetes-object.ts';
import { repeat, type RunningTask } from '../../process/background.ts';
import type { EtcdCredentials } from '../../etcd/etcd-member.ts';
import type { MemberHealth } from '../../etcd/member-health.ts';
import { openMemberList, type MemberList } from '../../etcd/member-list.ts';
import { planRepair, type RepairStep } from './plan-repair.ts';

export interface RepairOptions {
  readonly api: ApiClient;
  readonly namespace: string;
  readonly peers: readonly EtcdPeer[];
  readonly members: MemberList;
}

const roundMilliseconds = 1000;
/** The pause after a round that failed or found nothing to do. */
const retryMilliseconds = 2000;
/** How often the permit is checked while every member responds. */
const quietSeconds = 30;

/**
 * Takes the next step of a repair.
 * @returns The step that was taken, or undefined if there was nothing to do.
 * @throws An error if etcd has no quorum or refuses the step, or if another replica changed the permit first.
 */
export async function repairOnce({ api, namespace, peers, members }: RepairOptions): Promise<RepairStep | undefined> {
  const path = buildApiPath({ apiVersion: 'v1', resource: 'configmaps', namespace, name: etcdPermitName });
  // Read the permit first, so that its version also guards against a member list that is out of date.
  const stored = await ignoreStatus(api.send({ method: 'GET', path }), 404);
  const listed = await members.read();
  const permit = stored === undefined ? undefined : ((getField(stored, 'data') ?? {}) as Partial<EtcdPermit>);
  const step = planRepair({ peers, permit, listed, emptyErrors: await readEmptyErrors(api, namespace) });
  if (step === undefined || step.do === 'wait') return step;
  const resourceVersion = getField(stored, 'metadata', 'resourceVersion');
  if (step.do === 'remove') {
    // If the permit has changed, another replica may have replaced the member, and the listed ID may now have data.
    const current = await ignoreStatus(api.send({ method: 'GET', path }), 404);
    if (getField(current, 'metadata', 'resourceVersion') !== resourceVersion) return { do: 'wait' };
  }
  if (step.do === 'close' || step.do === 'permit') {
    const data = step.do === 'close' ? buildClosedPermit(randomIdentifier()) : step.permit;
    const metadata = { name: etcdPermitName, namespace, resourceVersion };
    await api.send({
      method: 'PATCH',
      path,
      query: { fieldManager: 'letterlock-etcd', force: 'true' },
      contentType: contentTypes.apply,
      body: { apiVersion: 'v1', kind: 'ConfigMap', metadata, data },
    });
  } else if (step.do === 'add') await members.addLearner(step.peerUrl);
  else await members[step.do](step.id);
  return step;
}

async function readEmptyErrors(api: ApiClient, namespace: string): Promise<ReadonlyMap<string, string>> {
  const path = buildApiPath({ apiVersion: 'v1', resource: 'pods', namespace });
  const pods = getList(await api.send({ method: 'GET', path, query: { labelSelector: etcdPodSelector } }), 'items');
  return new Map(
    pods.flatMap((pod) => {
      const error = findEmptyVolumeError(pod as EtcdPod);
      return error === undefined ? [] : [[String(getField(pod, 'metadata', 'name')), error]];
    }),
  );
}

const messages: Readonly<Record<Exclude<RepairStep['do'], 'wait'>, string>> = {
  close: 'Closed the etcd permit; no member with an empty volume can start',
  remove: 'Removed an etcd member from the cluster, because its volume is empty',
  add: 'Added an empty etcd member as a learner',
  permit: 'Permitted an empty etcd member to join the cluster',
  promote: 'Promoted an etcd member that has caught up',
};

/**
 * Starts repairing the members in the background.
 * @returns The task, or undefined if the endpoints are not those of the bundled etcd.
 */
export function runMemberRepair(options: {
  readonly api: ApiClient;
  readonly namespace: string;
  readonly health: () => readonly MemberHealth[];
  readonly credentials: () => EtcdCredentials | undefined;
  readonly monotonicSeconds: () => number;
  readonly log: Logger;
}): RunningTask | undefined {
  const { api, namespace, health, log } = options;
  const endpoints = health().map(({ endpoint }) => endpoint);
  const peers = listEtcdPeers(endpoints.length, namespace);
  const isBundled = peers.every(({ name }, at) => endpoints[at] === `https://${buildEtcdHost(name, namespace)}:2379`);
  if (peers.length === 0 || !isBundled) return undefined;
  let quietUntilSeconds = -Infinity;
  let loggedError: string | undefined;
  let failures = 0;
  const task = repeat({
    everyMilliseconds: roundMilliseconds,
    async run() {
      const usable = health().filter(({ isUp }) => isUp !== false);
      const isHealthy = usable.length === peers.length;
      if (usable.length === 0 || (isHealthy && options.monotonicSeconds() < quietUntilSeconds)) return undefined;
      using members = openMemberList(usable[failures % usable.length]!.endpoint, options.credentials());
      try {
        const step = await repairOnce({ api, namespace, peers, members });
        loggedError = undefined;
        quietUntilSeconds = step === undefined && isHealthy ? options.monotonicSeconds() + quietSeconds : -Infinity;
        if (step === undefined) return retryMilliseconds;
        if (step.do === 'wait') return undefined;
        const names = 'name' in step ? [step.name] : 'names' in step ? step.names : undefined;
        log[step.do === 'remove' ? 'warn' : 'info']({ members: names }, messages[step.do]);
        return 0;
      } catch (error) {
        if (hasStatus(error, 409)) return undefined;
        failures += 1;
        const reason = (error as Error).message;
        if (reason !== loggedError) log.warn({ reason }, "Could not check or repair etcd's members; retrying");
        loggedError = reason;
        return retryMilliseconds;
      }
    },
    onError: (error) => log.error({ error }, "Could not check etcd's members"),
  });
  // Close a new cluster's permit before an admin can store anything.
  task.runNow();
  return task;
}
