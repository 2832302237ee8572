/**
 * Enrols agents, renews their certificates, identifies agents by their keys, and revokes a key when its pod stops. A
 * certificate is issued only after the ServiceAccount token and the Pod object have been verified, and the pod's
 * enrolment record has been stored.
 * @module
 */
import { readStoredKeyset, type Keyset, type VerifyingKey } from '@letterlock/crypto';
import {
  encodeBase64url,
  formatWorkloadUri,
  type AgentRestartRequest,
  type AgentRestartResponse,
  type EnrolResponse,
  type PublicJwk,
  type WorkloadIdentity,
} from '@letterlock/protocol';
import {
  commitChange,
  buildCallerFacts,
  buildServiceFacts,
  recordingRefusal,
  retrying,
  type AuditedStore,
  type AuditFacts,
} from '../audit/index.ts';
import { proveWorkload, type Svid, type WorkloadAuthorities } from '../ca/index.ts';
import type { Permitted, ReadPermission } from '../policy/permitted.ts';
import type { Directory } from '../proof/index.ts';
import type { Compare } from '../store/index.ts';
import {
  admitAgent,
  createEnrolmentDeniedError,
  requireAgentKey,
  reviewAgentToken,
  createRetryableError,
  type AgentAdmission,
} from './enrolment/admit-agent.ts';
import { storeAgentProblem } from './status/agent-problems.ts';
import { deleteStoppedKeepers } from './keepers/keeper-presence.ts';
import { isAgentPresent, isReplaced, mayBeReplaced, readLivePod } from './enrolment/live-pod.ts';
import {
  deletesPerTransaction,
  deletePodRecords,
  deleteOrphanedRecords,
  storeChain,
  storeMissingKeys,
} from './status/pod-records.ts';
import { deleteExpiredTurns, takeTurn, type RestartPorts } from './restarts/restart-turns.ts';
import { Suspicions, type EnrolmentAlarm } from './enrolment/suspicions.ts';
import { chains, issuedKeys, workloadRows, type WorkloadRow } from './workload-record.ts';

export interface WorkloadsOptions extends AgentAdmission, AuditedStore {
  /** The service's public instance key, which is sent to agents that were not configured with its fingerprint. */
  readonly instanceKey: PublicJwk;
  readonly authorities: Pick<WorkloadAuthorities, 'issue' | 'bundle' | 'trusted'>;
  /** The functions that restart pods after their secrets change. If they are absent, restart requests fail. */
  readonly restarts?: RestartPorts | undefined;
  /**
   * Called when someone tries to enrol a second public key for an agent container that has not restarted. An agent uses
   * one key from its start until it exits, so a second key suggests that the pod's ServiceAccount token was stolen.
   */
  readonly onAlarm: (alarm: EnrolmentAlarm) => void;
  /** Called when a pod's key is revoked or replaced. The callback must close the pod's connections. */
  readonly onRevoked: (podUid: string) => void;
}

/** The input of an enrolment or a renewal. */
export interface EnrolmentRequest {
  /** A ServiceAccount token with the audience `letterlock-enrol:<trust domain>`. */
  readonly token: string;
  /** The agent's public keys (keyset). The caller has proved that it holds the matching private signing key. */
  readonly keyset: Keyset;
  readonly sourceAddress: string;
}

/**
 * Manages the enrolment records of pods (`wl/<pod uid>`). Every call reads the store, so revoking a pod's key takes
 * effect at once.
 */
export class Workloads {
  readonly #options: WorkloadsOptions;
  readonly #suspicions = new Suspicions();
  /**
   * Caches the agents' verified public keys (keysets) by the public key in the agent's certificate. The cache is needed
   * because the service looks up an agent's keyset for each call, and each time that it evaluates the agent's watch
   * stream.
   */
  readonly #keysets = new WeakMap<VerifyingKey, { readonly jws: string; readonly keyset: Keyset }>();

  constructor(options: WorkloadsOptions) {
    this.#options = options;
  }

  /**
   * Enrols an agent: registers its public key and issues its certificate. The ServiceAccount token in the request
   * identifies the agent's pod. Only one key may be enrolled each time the agent's container starts, but the agent may
   * repeat the request with that key.
   * @throws 'denied' if the agent may not enrol.
   * @throws 'unavailable' if a retry can succeed, for example because the kubelet has not updated the pod's status yet.
   */
  enrol(permitted: Permitted<'workload.enrol'>, request: EnrolmentRequest): Promise<EnrolResponse> {
    return this.#recordingRefusal(permitted, () => this.#enrol(permitted, request, undefined));
  }

  /**
   * Issues a new certificate for the caller's current key, after the same checks as at enrolment.
   * @throws The same errors as `enrol`.
   */
  renew(permitted: Permitted<'workload.renew'>, request: Omit<EnrolmentRequest, 'keyset'>): Promise<EnrolResponse> {
    return this.#recordingRefusal(permitted, () => {
      const { workload, keyset } = permitted.caller;
      if (workload === undefined || keyset === undefined)
        throw new TypeError('Cannot renew the workload certificate: the caller is not a workload');
      return this.#enrol(permitted, { ...request, keyset }, workload);
    });
  }

  /**
   * Returns a `Directory` (a lookup of callers by key id) for an agent that authenticated with a client certificate.
   * The lookup finds the agent only while the certificate's public key is still the key that is enrolled for the pod.
   */
  createDirectory({ identity, key }: Pick<Svid, 'identity' | 'key'>): Directory {
    return {
      find: async (id) => {
        const { value: row } = await workloadRows.read(this.#options, { uid: identity.pod });
        if (row === undefined || id !== row.kid || key.thumbprint !== row.kid) return undefined;
        if (row.ns !== identity.ns || row.sa !== identity.sa) return undefined;
        const known = this.#keysets.get(key);
        const keyset = known?.jws === row.keyset ? known.keyset : readStoredKeyset(row.keyset, key);
        this.#keysets.set(key, { jws: row.keyset, keyset });
        const workload = { ...identity, by: 'svid', nodeUid: row.node } as const;
        return { id, verifyingKey: keyset.sig, keyset, isAdmin: false, workload };
      },
    };
  }

  /**
   * Stores the names of the keys (such as `password`) that an agent reports as missing from a delivered secret. The
   * report appears in statuses, and never affects permissions.
   * @throws 'not_found', 'unavailable'
   */
  reportMissingKeys(permitted: ReadPermission, missing: readonly string[]): Promise<void> {
    return storeMissingKeys(this.#options, permitted, missing);
  }

  /**
   * Stores why the pod's agent cannot use a secret. The report appears in statuses, and never affects permissions.
   * @throws 'not_found', 'unavailable'
   */
  reportProblem(permitted: ReadPermission, problem: string): Promise<void> {
    return storeAgentProblem(this.#options, permitted, problem);
  }

  /**
   * Handles an agent's request to restart its pod after the secret files changed. Decides whether the pod restarts now,
   * or waits for other pods of its workload.
   * @throws 'unavailable'
   */
  async restart(permitted: Permitted<'workload.restart'>, request: AgentRestartRequest): Promise<AgentRestartResponse> {
    return takeTurn(this.#options, permitted, request);
  }

  /**
   * Handles a watch event for a pod. It revokes the pod's key if the agent has exited or the pod is stopping, and
   * ignores stale events.
   * @throws 'unavailable'
   */
  async podChanged(value: unknown): Promise<void> {
    const pod = readLivePod(value);
    if (pod === undefined) return;
    const { value: row, unchanged } = await workloadRows.read(this.#options, pod);
    if (row === undefined) return;
    const isOver =
      isReplaced(row, pod) || (mayBeReplaced(row, pod) && !(await isAgentPresent(this.#options.witness, row)));
    if (isOver) await this.#revoke(row, unchanged, 'agent_ended', []);
  }

  /**
   * Revokes the key of a deleted pod, and deletes all of the pod's records. It does nothing for a pod that never
   * enrolled.
   * @throws 'unavailable'
   */
  async podGone(podUid: string): Promise<void> {
    this.#suspicions.drop(podUid);
    const { value: row, unchanged } = await workloadRows.read(this.#options, { uid: podUid });
    const issued = await this.#issuedKeys(podUid);
    if (row !== undefined) await this.#revoke(row, unchanged, 'pod_gone', issued);
    await deletePodRecords(this.#options, podUid);
  }

  /**
   * Revokes the key of every enrolled pod that is missing from a complete list of pods, and deletes leftover records.
   * @param listedAtSeconds - When the list of pods was requested. Pods that enrolled later are not revoked, because
   * they may be newer than the list.
   * @throws 'unavailable'
   */
  async removeUnlistedPods(podUids: ReadonlySet<string>, listedAtSeconds: number): Promise<void> {
    for await (const { value } of workloadRows.every(this.#options)) {
      const { uid, at } = value;
      if (!podUids.has(uid) && at < listedAtSeconds) await this.podGone(uid);
    }
    await deleteOrphanedRecords(this.#options, { podUids, beforeSeconds: listedAtSeconds });
    await deleteExpiredTurns(this.#options);
    await deleteStoppedKeepers(this.#options);
  }

  /**
   * Rechecks each agent container that tried to enrol a second key. If the container is still running, a restart cannot
   * explain the second key, so this raises the alarm that the pod's ServiceAccount token was stolen.
   * @throws 'unavailable'
   */
  async recheckSuspicions(): Promise<void> {
    const { clock } = this.#options;
    for (const { podUid, namespace, pod, containerId } of this.#suspicions.listDue(clock.monotonicSeconds())) {
      if (
        await isAgentPresent(this.#options.witness, { uid: podUid, ns: namespace, name: pod, container: containerId })
      )
        await this.#alarm(podUid);
      else this.#suspicions.drop(podUid);
    }
  }

  async #enrol(
    { caller }: Permitted<'workload.enrol' | 'workload.renew'>,
    { token, keyset, sourceAddress }: EnrolmentRequest,
    expected: WorkloadIdentity | undefined,
  ): Promise<EnrolResponse> {
    if (caller.id !== keyset.id)
      throw new TypeError('Cannot enrol the agent: the submitted public keys do not belong to the caller');
    const { clock, trustDomain, authorities } = this.#options;
    requireAgentKey(keyset, clock.nowSeconds());
    const facts = await reviewAgentToken(this.#options, token);
    const identity = { td: trustDomain, ns: facts.namespace, sa: facts.serviceAccount, pod: facts.podUid };
    // A request to renew a certificate carries both the current certificate and a ServiceAccount token. If they name
    // different pods, one of them does not belong to the caller.
    if (expected !== undefined && formatWorkloadUri(expected) !== formatWorkloadUri(identity))
      throw createEnrolmentDeniedError('token_other_pod');
    const { pod, agent } = await admitAgent(this.#options, facts, sourceAddress);
    const row: WorkloadRow = {
      at: clock.nowSeconds(),
      container: agent.containerId,
      keyset: keyset.jws,
      kid: keyset.id,
      name: pod.name,
      ...(facts.nodeUid === undefined ? {} : { node: facts.nodeUid }),
      ns: pod.namespace,
      restarts: agent.restarts,
      sa: pod.serviceAccount,
      uid: pod.uid,
      v: 1,
    };
    const act = expected === undefined ? 'workload.enrol' : 'workload.renew';
    await this.#register(row, buildCallerFacts(caller, act, formatWorkloadUri(identity)));
    const issued = await authorities.issue(proveWorkload({ identity, containerId: agent.containerId }), keyset.sig);
    const [signing] = authorities.trusted;
    const chain = [issued.der, signing!.der].map((der) => encodeBase64url(der));
    await storeChain(this.#options, { chain, kid: row.kid, uid: row.uid });
    return {
      bundle: authorities.bundle(),
      chain,
      sik: { ...this.#options.instanceKey },
    };
  }

  /**
   * Stores the pod's enrolment record. On the first enrolment since the agent's container started, the same transaction
   * also records the agent's public key as the only one that may be enrolled until the container restarts.
   * @throws 'denied' or 'unavailable' if a different public key has been enrolled since the container started.
   */
  async #register(row: WorkloadRow, facts: AuditFacts): Promise<void> {
    const { store, barrier, audit } = this.#options;
    await retrying(async () => {
      const { value: first, unchanged: firstUnchanged } = await issuedKeys.read(this.#options, row);
      const { value: before, unchanged } = await workloadRows.read(this.#options, row);
      if (first !== undefined && first.kid !== row.kid) await this.#refuseSecondKey(row);
      // The stored enrolment may have a higher container restart count than this request. Then either the request comes
      // from an earlier agent process, which must not replace its successor's key, or a node restart has reset the
      // count. Read the pod from the API server to tell the two cases apart.
      const isOlder = before !== undefined && before.restarts > row.restarts;
      if (isOlder && !(await isAgentPresent(this.#options.witness, row)))
        throw createRetryableError('agent_not_running');
      const { container, kid, uid } = row;
      const issue = issuedKeys.put(barrier, { container, kid, uid, v: 1 });
      const { isApplied } = await commitChange(store, audit, [facts], {
        compare: [unchanged, firstUnchanged],
        then: [workloadRows.put(barrier, row), ...(first === undefined ? [issue] : [])],
      });
      if (isApplied && before !== undefined && before.kid !== kid) this.#options.onRevoked(uid);
      return isApplied;
    });
  }

  async #refuseSecondKey({ ns, name, uid, container, kid }: WorkloadRow): Promise<never> {
    const suspicion = { namespace: ns, pod: name, podUid: uid, containerId: container, kid };
    if (!this.#suspicions.record(suspicion, this.#options.clock.monotonicSeconds()))
      throw createRetryableError('container_key_taken');
    await this.#alarm(uid);
    throw createEnrolmentDeniedError('container_key_taken', uid);
  }

  async #alarm(podUid: string): Promise<void> {
    const alarm = this.#suspicions.confirm(podUid);
    if (alarm === undefined) return;
    this.#options.onAlarm(alarm);
    const { store, audit } = this.#options;
    const facts = buildServiceFacts('workload.alarm', `wl/${podUid}`, 'watch');
    await audit.record(store, { ...facts, reason: 'container_key_taken' });
  }

  /**
   * Revokes a pod's key by deleting its enrolment record. If the record has changed since it was read, nothing is
   * deleted, and the newer record stays valid.
   */
  async #revoke(row: WorkloadRow, unchanged: Compare, reason: string, issued: readonly string[]): Promise<void> {
    const { store, barrier, audit, trustDomain: td } = this.#options;
    const identity = { td, ns: row.ns, sa: row.sa, pod: row.uid };
    const keys = [unchanged.key, chains.getKey(barrier, row), ...issued];
    const then = keys.map((key) => ({ do: 'delete', key }) as const);
    const facts = { ...buildServiceFacts('workload.revoke', formatWorkloadUri(identity), 'watch'), reason };
    const { isApplied } = await commitChange(store, audit, [facts], { compare: [unchanged], then });
    if (isApplied) this.#options.onRevoked(row.uid);
  }

  /**
   * Lists where the pod's `issued/…` records are in the store. Each such record names the public key that the agent
   * enrolled after one start of its container. The list is limited to as many records as one transaction can delete
   * together with the pod's enrolment record. `deletePodRecords` deletes the rest.
   */
  async #issuedKeys(podUid: string): Promise<readonly string[]> {
    const { store, barrier } = this.#options;
    const { entries } = await store.range({ prefix: issuedKeys.prefix(barrier, podUid), limit: deletesPerTransaction });
    return entries.map(({ key }) => key);
  }

  #recordingRefusal<T>(
    permitted: Permitted<'workload.enrol' | 'workload.renew'>,
    handle: () => Promise<T>,
  ): Promise<T> {
    return recordingRefusal(this.#options, permitted, () => 'wl', handle);
  }
}
