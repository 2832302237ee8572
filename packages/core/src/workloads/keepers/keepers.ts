/**
 * Relays decryption keys and delivery plans (signed copies of a binding's delivery settings) from keepers to pods
 * (docs/protocol.md#53-keepers). It stores the pods' requests and the keepers' responses. The service sees only
 * ciphertext and signatures.
 * @module
 */
import { verifyKeyset, type Keyset } from '@letterlock/crypto';
import {
  limits,
  ProblemError,
  readBindingPath,
  formatWorkloadUri,
  type KeeperRefusal,
  type KeyRequestsResponse,
  type PassKeysRequest,
  type PassPlanRequest,
} from '@letterlock/protocol';
import { commitChange, buildCallerFacts, recordingRefusal, retrying, type AuditedStore } from '../../audit/index.ts';
import { isForBinding } from '../../envelopes/binding-slot.ts';
import { parsePodSecret, keeperSlots, keyRequests, type KeyRequest } from '../../envelopes/delivery-record.ts';
import {
  isCurrentPlan,
  planRequests,
  storedPlans,
  type PlanRequest,
  type StoredPlan,
} from '../../envelopes/plan-record.ts';
import type { LiveBinding, LiveBindings } from '../../policy/live-binding.ts';
import type { Permitted, ReadPermission } from '../../policy/permitted.ts';
import type { Compare } from '../../store/index.ts';
import { RecordCache } from '../status/record-cache.ts';
import { KeeperPresence } from './keeper-presence.ts';
import { acceptPlan, acceptSlot, type Change, type VersionSource } from './keeper-responses.ts';
import { workloadRows, type WorkloadRow } from '../workload-record.ts';

export interface KeepersOptions extends AuditedStore {
  readonly trustDomain: string;
  readonly versions: VersionSource;
  readonly bindings: Pick<LiveBindings, 'findBinding' | 'keepersTrustedBy'>;
  /** Reads a monotonic clock. */
  readonly milliseconds: () => number;
}

/** The delivery plans that keepers have signed for the current key of a pod's agent. */
export interface PodPlans {
  readonly plans: readonly string[];
  /** Whether at least one of the plans describes the binding's current generation. */
  readonly isCurrent: boolean;
}

type Place = Pick<KeyRequest, 'ns' | 'binding'>;
type Request = KeyRequest | PlanRequest;

/**
 * The minimum interval between reads of the pods' requests for keys and delivery plans from the store, however many
 * pods and keepers poll.
 */
const refreshMilliseconds = 200;
/**
 * The number of changes from a keeper's response that are stored in one transaction. Each change has up to two
 * operations, and etcd accepts 128 operations per transaction.
 */
const changesPerTransaction = 48;

export class Keepers {
  readonly #options: KeepersOptions;
  readonly #keyRequests: RecordCache<KeyRequest>;
  readonly #planRequests: RecordCache<PlanRequest>;
  readonly #presence: KeeperPresence;
  #refreshed = { done: Promise.resolve(), atMilliseconds: -refreshMilliseconds };

  constructor(options: KeepersOptions) {
    this.#options = options;
    this.#keyRequests = new RecordCache(options, keyRequests);
    this.#planRequests = new RecordCache(options, planRequests);
    this.#presence = new KeeperPresence(options);
  }

  /**
   * Returns the newest version of a secret that the calling pod can decrypt, or 0 if there is none. If the pod cannot
   * decrypt the latest version, this also stores a request for the keepers to pass that version's key.
   * @throws 'unavailable'
   */
  async findReadableVersion(permitted: ReadPermission, latest: number): Promise<number> {
    const { caller, action } = permitted;
    const { versions } = this.#options;
    const wanted = parsePodSecret(action.path, caller.workload?.pod ?? '')!;
    const { value: slot, unchanged } = await keeperSlots.read(this.#options, wanted);
    const passed = slot?.kid === caller.id ? slot.ver : 0;
    if (passed >= latest) return latest;
    const pending = await this.#findKeyRequest(permitted);
    if (pending?.ver !== latest) {
      // No keeper is needed if the service itself holds the private key that decrypts the latest version. That happens
      // if the version was written while a binding of the same name had `keyHeldBy: Service`.
      if (isForBinding((await versions.observe(action.path))?.recipients[0])) return latest;
      await this.#requestKey(permitted, latest, [unchanged]);
    }
    return passed > 0 && (await versions.observe(action.path, passed))?.state === 'STORED' ? passed : 0;
  }

  /**
   * Records that the calling pod waits for a one-time secret, so that a writer can encrypt the secret directly to the
   * pod.
   * @throws 'unavailable'
   */
  async awaitWrite(permitted: ReadPermission): Promise<void> {
    const pending = await this.#findKeyRequest(permitted);
    if (pending === undefined || pending.ver !== undefined) await this.#requestKey(permitted, undefined, []);
  }

  /**
   * Returns the delivery plans (signed copies of a binding's delivery settings) that keepers have sent for the calling
   * pod. If no plan is for the binding's current `metadata.generation`, also stores a request for the keepers to send a
   * new plan.
   * @param permitted - The permission to read any secret of the binding.
   * @throws 'unavailable'
   */
  async findPlans({ caller }: ReadPermission, live: LiveBinding): Promise<PodPlans> {
    const { store, barrier, clock } = this.#options;
    const name = { uid: caller.workload?.pod ?? '', binding: live.name };
    const wanted = { binding_uid: live.uid, generation: live.generation };
    const stored: StoredPlan[] = [];
    for await (const { value } of storedPlans.every(this.#options, `${name.uid}/${name.binding}`)) {
      if (value.kid === caller.id) stored.push(value);
    }
    const isCurrent = stored.some((plan) => isCurrentPlan(plan, wanted));
    await this.#refresh();
    const pending = [...this.#planRequests.listForPod(name.uid)].find(({ binding }) => binding === name.binding);
    const isPending = pending?.kid === caller.id && isCurrentPlan(pending, wanted);
    const row = (isCurrent ? pending === undefined : isPending) ? undefined : await this.#readOwnRow(caller);
    if (row !== undefined) {
      const request = { ...name, ...wanted, ...describePod(row), at: clock.nowSeconds(), ns: live.namespace, v: 1 };
      const key = planRequests.getKey(barrier, name);
      await store.transact({
        compare: [],
        then: [isCurrent ? { do: 'delete', key } : planRequests.put(barrier, request)],
      });
      this.#invalidate();
    }
    return { plans: stored.map(({ plan }) => plan), isCurrent };
  }

  /**
   * Returns the public keys (keyset) of the pod whose agent has the key id `id`, so that the one-time secret at `path`
   * can be encrypted to that pod. Returns undefined unless the pod is waiting for that secret.
   * @throws 'unavailable'
   */
  async awaitingKeyset(path: string, id: string): Promise<Keyset | undefined> {
    await this.#refresh();
    const request = this.#keyRequests
      .all()
      .filter(belongsTo(parseBindingName(path)))
      .find(({ kid, ver, secret }) => kid === id && ver === undefined && path.endsWith(`/${secret}`));
    return request === undefined ? undefined : verifyKeyset(request.keyset);
  }

  /**
   * Lists the pods of a binding that wait for a decryption key, a delivery plan or a one-time secret. The pod that has
   * waited longest comes first.
   * @throws 'unavailable'
   */
  async listRequests({ caller, action: { path = '' } }: Permitted<'secret.list'>): Promise<KeyRequestsResponse> {
    const place = parseBindingName(path);
    const live = this.#options.bindings.findBinding(place.ns, place.binding);
    const isKeeper =
      live?.keyHeldBy === 'Pod' && (live.holders ?? []).some(({ thumbprint }) => thumbprint === caller.id);
    if (isKeeper) await this.#presence.recordPoll({ ...place, keeper: caller.id });
    await this.#refresh();
    const canServe = ({ uid }: Request): boolean => !isKeeper || this.#isTrusted(caller.id, uid);
    const forKeys = this.#keyRequests.all().filter(belongsTo(place));
    const isListed = (request: KeyRequest): boolean => request.ver === undefined || canServe(request);
    const items = groupByAgent(forKeys.filter(isListed), canServe).map((requests) => {
      const { keyset, name, sa, uid } = requests[0]!;
      const once = requests.flatMap(({ secret, ver }) => (ver === undefined ? [secret] : []));
      const secrets = requests.flatMap(({ secret, ver }) => (ver === undefined ? [] : [{ name: secret, ver }]));
      return { keyset, name, ...(once.length === 0 ? {} : { once }), sa, secrets, uid };
    });
    // The response lists pods that need decryption keys in `items`, and pods that need delivery plans in `plans`. A pod
    // that does not trust the calling keeper goes only into `plans`. A keeper of an older release ignores `plans`, and
    // so does not try to serve the pod. A current keeper verifies the pod, and logs that the pod does not trust that
    // keeper.
    const forPlans = [
      ...this.#planRequests.all().filter(belongsTo(place)),
      ...forKeys.filter((each) => !isListed(each)),
    ];
    const plans = groupByAgent(forPlans, canServe).map((requests) => {
      const { keyset, name, sa, uid } = requests[0]!;
      return { keyset, name, sa, uid };
    });
    return plans.length === 0 ? { items } : { items, plans };
  }

  /**
   * Checks whether a keeper has polled a binding recently, on any replica.
   * @throws 'unavailable'
   */
  isRunning({ namespace, name }: Pick<LiveBinding, 'namespace' | 'name'>, keeper: string): Promise<boolean> {
    return this.#presence.isRunning({ ns: namespace, binding: name, keeper });
  }

  /**
   * Stores a keeper's response to a pod: the secrets' decryption keys (encrypted to the pod) and a delivery plan, or
   * the keeper's reason for refusing the pod.
   * @throws 'denied' if the pod does not trust the keeper.
   * @throws 'conflict' if the pod's public key or the secret's version has changed, or if the keeper sends a delivery
   * plan for a pod that is gone.
   * @throws 'not_found' if the pod is gone and the keeper sends no delivery plan.
   * @throws 'bad_envelope', 'unavailable'
   */
  async pass(permitted: Permitted<'key.pass'>, request: PassKeysRequest | PassPlanRequest): Promise<void> {
    const object = ({ path }: { readonly path: string }): string => `secret/${path}`;
    await recordingRefusal(this.#options, permitted, object, () => retrying(() => this.#pass(permitted, request)));
  }

  /** Makes one attempt to store a keeper's response. Returns false if a concurrent change prevented the transaction. */
  async #pass({ caller, action }: Permitted<'key.pass'>, request: PassKeysRequest | PassPlanRequest): Promise<boolean> {
    const { store, audit, trustDomain: td } = this.#options;
    const { uid, slots, refused, plan }: PassKeysRequest & { readonly plan?: string } = request;
    const place = parseBindingName(action.path);
    const { value: row } = await workloadRows.read(this.#options, { uid });
    // If a keeper sends a delivery plan for a pod that is gone, respond with `conflict`. The keeper would take
    // `not_found` to mean that this server is too old to support delivery plans.
    if (row?.ns !== place.ns)
      throw new ProblemError(plan === undefined ? 'not_found' : 'conflict', { reason: 'pod_gone' });
    if (!this.#isTrusted(caller.id, uid)) {
      // Ignore a refusal from a keeper that the pod does not trust. The pod is waiting for other keepers.
      if (refused !== undefined) return true;
      const detail = `The pod ${row.name} does not trust this keeper. Add ${caller.id} to letterlock.dev/keepers in its template if that annotation is set, and recreate the pod`;
      throw new ProblemError('denied', { reason: 'keeper_not_trusted', detail });
    }
    const responding = { ...this.#options, keeperId: caller.id, binding: place.binding, row };
    const found: (Change | undefined)[] = [];
    if (refused !== undefined) found.push(...(await this.#markRefused(uid, place, refused)));
    if (plan !== undefined) found.push(await acceptPlan(responding, plan));
    if (refused === undefined) for (const slot of slots) found.push(await acceptSlot(responding, slot));
    const changes = found.filter((change) => change !== undefined);
    const passed = buildCallerFacts(caller, action.act, formatWorkloadUri({ td, ns: row.ns, sa: row.sa, pod: uid }));
    const facts = refused === undefined ? passed : ({ ...passed, outcome: 'refused', reason: refused } as const);
    for (let start = 0; start < changes.length; start += changesPerTransaction) {
      const batch = changes.slice(start, start + changesPerTransaction);
      const change = { compare: batch.flatMap(({ compare }) => compare), then: batch.flatMap(({ then }) => then) };
      const { isApplied } = await commitChange(store, audit, [facts], change);
      this.#invalidate();
      if (!isApplied) return false;
    }
    return true;
  }

  async #markRefused(uid: string, place: Place, refused: KeeperRefusal): Promise<readonly Change[]> {
    const { barrier } = this.#options;
    await this.#refresh();
    const changes: Change[] = [];
    for (const known of [...this.#keyRequests.listForPod(uid)].filter(belongsTo(place))) {
      const { value, unchanged } = await keyRequests.read(this.#options, known);
      if (value?.ver === undefined || value.refused === refused) continue;
      changes.push({ compare: [unchanged], then: [keyRequests.put(barrier, { ...value, refused })] });
    }
    const { value, unchanged } = await planRequests.read(this.#options, { uid, binding: place.binding });
    if (value === undefined || value.refused === refused) return changes;
    return [...changes, { compare: [unchanged], then: [planRequests.put(barrier, { ...value, refused })] }];
  }

  #isTrusted(keeperId: string, podUid: string): boolean {
    return this.#options.bindings.keepersTrustedBy?.(podUid)?.includes(keeperId) ?? true;
  }

  async #findKeyRequest({ caller, action }: ReadPermission): Promise<KeyRequest | undefined> {
    const { binding, secret } = readBindingPath(action.path) ?? {};
    await this.#refresh();
    return [...this.#keyRequests.listForPod(caller.workload?.pod ?? '')].find(
      (each) => each.binding === binding && each.secret === secret && each.kid === caller.id,
    );
  }

  /**
   * Stores the calling pod's request for a keeper to send the decryption key of a secret.
   * @param compare - The conditions under which the request is stored. If a condition fails, nothing is stored until
   * the service next evaluates the pod's watch stream and calls this method again.
   */
  async #requestKey(
    { caller, action }: ReadPermission,
    ver: number | undefined,
    compare: readonly Compare[],
  ): Promise<void> {
    const { store, barrier, clock } = this.#options;
    const row = await this.#readOwnRow(caller);
    if (row === undefined) return;
    const wanted = parsePodSecret(action.path, row.uid)!;
    const { value: earlier } = await keyRequests.read(this.#options, wanted);
    // A request for a newer version inherits the earlier request's start time. Otherwise, frequent rewrites of a secret
    // would reset the time, and the pod's status would never report that the keeper is late.
    const continues = earlier?.kid === row.kid && earlier.ver !== undefined && ver !== undefined;
    const wait = continues ? { at: earlier.at, refused: earlier.refused } : { at: clock.nowSeconds() };
    await store.transact({
      compare,
      then: [keyRequests.put(barrier, { ...wanted, ...describePod(row), ...wait, v: 1, ver })],
    });
    this.#invalidate();
  }

  /**
   * Returns the calling pod's enrolment record. Returns undefined if the pod is not enrolled with the caller's public
   * key, for example because the agent has restarted with a new key. The restarted agent makes its own requests to the
   * keepers.
   */
  async #readOwnRow(caller: ReadPermission['caller']): Promise<WorkloadRow | undefined> {
    const { value: row } = await workloadRows.read(this.#options, { uid: caller.workload?.pod ?? '' });
    return row?.kid === caller.id ? row : undefined;
  }

  /**
   * Reloads the pods' requests for keys and delivery plans from the store, unless they were just loaded. Concurrent
   * calls share one read.
   */
  async #refresh(): Promise<void> {
    const now = this.#options.milliseconds();
    if (now - this.#refreshed.atMilliseconds >= refreshMilliseconds) {
      const read = async (): Promise<void> => {
        await this.#keyRequests.refresh();
        await this.#planRequests.refresh();
      };
      this.#refreshed = { done: this.#refreshed.done.then(read, read), atMilliseconds: now };
    }
    await this.#refreshed.done;
  }

  #invalidate(): void {
    this.#refreshed.atMilliseconds = -refreshMilliseconds;
  }
}

/**
 * Groups the pods' requests for decryption keys or delivery plans by agent, for the response to a keeper's poll. That
 * response lists a limited number of agents, so requests that the polling keeper cannot serve come last and never
 * displace the others.
 */
function groupByAgent<R extends Request>(requests: readonly R[], canServe: (request: R) => boolean): readonly R[][] {
  const rank = (request: R): number => (canServe(request) ? Number(request.refused !== undefined) : 2);
  const sorted = requests.toSorted((one, other) => rank(one) - rank(other) || one.at - other.at);
  return [...Map.groupBy(sorted, ({ uid, kid }) => `${uid} ${kid}`).values()].slice(0, limits.keyRequestsPerResponse);
}

function describePod({ keyset, kid, name, sa }: WorkloadRow): Pick<Request, 'keyset' | 'kid' | 'name' | 'sa'> {
  return { keyset, kid, name, sa };
}

function parseBindingName(path: string): Place {
  const { namespace: ns = '', binding = '' } = readBindingPath(path) ?? {};
  return { ns, binding };
}

const belongsTo =
  (place: Place) =>
  ({ ns, binding }: Place): boolean =>
    ns === place.ns && binding === place.binding;
