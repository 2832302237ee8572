/**
 * Reports pod changes to the unsealed service, so that it can revoke the certificates and keys of pods that are gone.
 * Every replica does this, not only the leader.
 * @module
 */
import type { CachedPod } from '@letterlock/core';
import type { ControllerOptions, UnsealedSources } from '../controller-ports.ts';
import { hasAgent } from '../live-bindings.ts';

type PodTrackerOptions = Pick<ControllerOptions, 'unsealed' | 'log'>;

/** The number of pods from the backlog that are reported at once. Their reads fill one batch to etcd. */
const maxBacklogReports = 15;

export class PodTracker {
  readonly #options: PodTrackerOptions;
  /**
   * The pods that wait to be reported, by UID. A list can yield thousands of pods at once, and each report reads the
   * store. Started together, those reads would time out, and so would every other call to the store.
   */
  readonly #backlog = new Map<string, CachedPod>();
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
    this.#backlog.set(pod.metadata.uid, pod);
    if (this.#backlogReports < maxBacklogReports) void this.#drainBacklog();
  }

  /** Reports a change at once, because it may revoke the pod's key. */
  reportChange(pod: CachedPod): void {
    this.#backlog.delete(pod.metadata.uid);
    void this.#report((sources) => sources.podChanged(pod));
  }

  reportDeletion(pod: CachedPod): void {
    this.#backlog.delete(pod.metadata.uid);
    void this.#report((sources) => sources.podGone(pod.metadata.uid));
  }

  /**
   * Reports the complete list of existing pods, so that the service can revoke the certificates of deleted pods.
   * @param startedSeconds - The Unix time at which the list request started.
   */
  reportList(pods: readonly CachedPod[], startedSeconds: number): void {
    const uids = new Set(pods.map(({ metadata }) => metadata.uid));
    void this.#report((sources) => sources.podsListed(uids, startedSeconds));
    // The list of UIDs does not show whether an agent's container was replaced while the service was sealed, so also
    // report each full pod object once after an unseal.
    if (!this.#isFullReportDue || this.#options.unsealed() === undefined) return;
    this.#isFullReportDue = false;
    for (const pod of pods) if (hasAgent(pod)) this.reportAddition(pod);
  }

  async #drainBacklog(): Promise<void> {
    this.#backlogReports += 1;
    for (const [uid, pod] of this.#backlog) {
      this.#backlog.delete(uid);
      await this.#report((sources) => sources.podChanged(pod));
    }
    this.#backlogReports -= 1;
  }

  async #report(send: (sources: UnsealedSources) => Promise<void>): Promise<void> {
    const sources = this.#options.unsealed();
    try {
      if (sources !== undefined) await send(sources);
    } catch (error) {
      this.#options.log.error({ error }, 'Could not process a change to a pod');
    }
  }
}
