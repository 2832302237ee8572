/**
 * Reports pod changes to the unsealed service, so that it can revoke the certificates and keys of pods that are gone.
 * Every replica does this, not only the leader.
 * @module
 */
import type { CachedPod } from '@letterlock/core';
import { isProblemError } from '@letterlock/protocol';
import type { ControllerOptions, UnsealedSources } from '../controller-ports.ts';
import { hasAgent } from '../live-bindings.ts';

type PodTrackerOptions = Pick<ControllerOptions, 'unsealed' | 'log'>;
type Report = (sources: UnsealedSources) => Promise<void>;

/** The number of pods from the backlog that are reported at once. Their reads fill one batch to etcd. */
const maxBacklogReports = 15;
/** The pause before a report is repeated because the store was unavailable. */
const retryMilliseconds = 5000;
/** The key of the report of a complete list. The other keys are the UIDs of pods. */
const listKey = '';

export class PodTracker {
  readonly #options: PodTrackerOptions;
  /**
   * The reports that wait for their turn. A list can yield thousands of pods at once, and each report reads the
   * store. Started together, those reads would time out, and so would every other call to the store.
   */
  readonly #backlog = new Map<string, Report>();
  /** The latest report for each key, until it has finished. An earlier report is outdated, and is never repeated. */
  readonly #latest = new Map<string, Report>();
  #backlogReports = 0;
  #isFullReportDue = false;

  constructor(options: PodTrackerOptions) {
    this.#options = options;
  }

  /**
   * Makes the next `reportList` call also report a change for every pod that has an agent. Call it after an unseal,
   * because pod changes are not processed while the service is sealed.
   */
  requestFullReport(): void {
    this.#isFullReportDue = true;
  }

  /** Reports a pod that this replica sees for the first time. The report may wait behind those of other such pods. */
  reportAddition(pod: CachedPod): void {
    this.#queue(pod.metadata.uid, (sources) => sources.podChanged(pod));
  }

  /** Reports a change at once, because it may revoke the pod's key. */
  reportChange(pod: CachedPod): void {
    void this.#report(pod.metadata.uid, (sources) => sources.podChanged(pod));
  }

  reportDeletion(pod: CachedPod): void {
    void this.#report(pod.metadata.uid, (sources) => sources.podGone(pod.metadata.uid));
  }

  /**
   * Reports the complete list of existing pods, so that the service can revoke the certificates of deleted pods.
   * @param startedSeconds - The Unix time at which the list request started.
   */
  reportList(pods: readonly CachedPod[], startedSeconds: number): void {
    const uids = new Set(pods.map(({ metadata }) => metadata.uid));
    void this.#report(listKey, (sources) => sources.podsListed(uids, startedSeconds));
    // The list of UIDs does not show whether an agent's container was replaced while the service was sealed, so also
    // report each full pod object once after an unseal.
    if (!this.#isFullReportDue || this.#options.unsealed() === undefined) return;
    this.#isFullReportDue = false;
    for (const pod of pods) if (hasAgent(pod)) this.reportAddition(pod);
  }

  #queue(key: string, report: Report): void {
    this.#latest.set(key, report);
    this.#backlog.set(key, report);
    if (this.#backlogReports < maxBacklogReports) void this.#drainBacklog();
  }

  async #drainBacklog(): Promise<void> {
    this.#backlogReports += 1;
    for (const [key, report] of this.#backlog) await this.#report(key, report);
    this.#backlogReports -= 1;
  }

  /** Sends a report, and repeats it while the store is unavailable. A lost report could leave a key enrolled. */
  async #report(key: string, report: Report): Promise<void> {
    this.#backlog.delete(key);
    this.#latest.set(key, report);
    const isLatest = (): boolean => this.#latest.get(key) === report;
    const sources = this.#options.unsealed();
    try {
      if (sources !== undefined) await report(sources);
    } catch (error) {
      if (isProblemError(error) && error.code === 'unavailable') {
        this.#options.log.warn({ error }, 'Could not process a change to a pod; retrying');
        // The turn ends only after the pause, so that an outage does not run through the whole backlog again and again.
        await new Promise((resolve) => setTimeout(resolve, retryMilliseconds).unref());
        if (isLatest()) this.#queue(key, report);
        return;
      }
      this.#options.log.error({ error }, 'Could not process a change to a pod');
    }
    if (isLatest()) this.#latest.delete(key);
  }
}
