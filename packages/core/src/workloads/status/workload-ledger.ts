/**
 * Caches the pods' stored keysets, certificates and deliveries, for the replica that writes the SecretRecipient
 * statuses. It holds the changes of all replicas. No permission may depend on this cache.
 * @module
 */
import type { ObservedRecords } from '../../binding/observed-binding.ts';
import { deliveries, type DeliveryRecord, keyRequests, type KeyRequest } from '../../envelopes/delivery-record.ts';
import { planRequests, type PlanRequest } from '../../envelopes/plan-record.ts';
import type { EncryptedStore, StoreChange } from '../../store/index.ts';
import { agentProblems, type AgentProblemRecord } from './agent-problems.ts';
import { RecordCache } from './record-cache.ts';
import { chains, workloadRows, type ChainRecord, type WorkloadRow } from '../workload-record.ts';

export class WorkloadLedger {
  readonly #rows: RecordCache<WorkloadRow>;
  readonly #chains: RecordCache<ChainRecord>;
  readonly #deliveries: RecordCache<DeliveryRecord>;
  readonly #keyRequests: RecordCache<KeyRequest>;
  readonly #planRequests: RecordCache<PlanRequest>;
  readonly #problems: RecordCache<AgentProblemRecord>;
  readonly #caches: readonly Pick<RecordCache<never>, 'prefix' | 'refresh' | 'apply'>[];

  constructor(place: EncryptedStore) {
    this.#rows = new RecordCache(place, workloadRows);
    this.#chains = new RecordCache(place, chains);
    this.#deliveries = new RecordCache(place, deliveries);
    this.#keyRequests = new RecordCache(place, keyRequests);
    this.#planRequests = new RecordCache(place, planRequests);
    this.#problems = new RecordCache(place, agentProblems);
    this.#caches = [this.#rows, this.#chains, this.#deliveries, this.#keyRequests, this.#planRequests, this.#problems];
  }

  /** Lists the prefixes of the store keys of all cached records. */
  listPrefixes(): readonly string[] {
    return this.#caches.map(({ prefix }) => prefix);
  }

  /**
   * Reloads the cached records of all pods from the store. Calls must not overlap.
   * @param changed - Receives the UIDs of the pods whose records changed, even if a later read fails.
   * @returns The set `changed`.
   * @throws 'unavailable', 'internal'
   */
  async refresh(changed = new Set<string>()): Promise<ReadonlySet<string>> {
    for (const cache of this.#caches) await cache.refresh(changed);
    return changed;
  }

  /**
   * Applies a reported change to one record. Do not call it during a refresh.
   * @param changed - Receives the UID of the pod whose record changed.
   * @throws 'internal'
   */
  apply(change: StoreChange, changed: Set<string>): void {
    this.#caches.find(({ prefix }) => change.key.startsWith(prefix))?.apply(change, changed);
  }

  /** Returns a pod's records as of the last refresh or applied change. */
  getRecords(podUid: string): ObservedRecords {
    const [row] = this.#rows.listForPod(podUid);
    const [chain] = this.#chains.listForPod(podUid);
    // Ignore problems that an earlier run of the agent reported. A restarted agent has a new key, and reports a problem
    // again if it persists.
    const problems = [...this.#problems.listForPod(podUid)].filter(({ kid }) => kid === row?.kid);
    const plansNeeded = [...this.#planRequests.listForPod(podUid)].filter(({ kid }) => kid === row?.kid);
    return {
      keyset: row?.keyset,
      chain: chain !== undefined && chain.kid === row?.kid ? chain.chain : undefined,
      deliveries: [...this.#deliveries.listForPod(podUid)],
      keyRequests: [...this.#keyRequests.listForPod(podUid)],
      ...(plansNeeded.length === 0 ? {} : { planRequests: plansNeeded }),
      ...(problems.length === 0 ? {} : { problems }),
    };
  }
}
