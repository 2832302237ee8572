/**
 * Names the stored records from which an agent's watch stream is computed, so that the stream can sleep until one of
 * them changes. Store keys hide their paths, so a change is matched by its key and never decrypted.
 * @module
 */
import { keeperSlots } from '../envelopes/delivery-record.ts';
import { storedPlans } from '../envelopes/plan-record.ts';
import { folderEntriesParent, getLatestEntryKey, toKeySegment, versions } from '../secrets/secret-record.ts';
import type { Barrier, ChangeListener, StoreChanges } from '../store/index.ts';
import { placePath, placesParent } from '../wraps/bound-wrap.ts';
import { workloadRows } from './workload-record.ts';

/** Every method throws 'sealed' once the service is sealed. */
export class WatchedRecords {
  readonly #barrier: Barrier;
  readonly #changes: StoreChanges;

  constructor({ barrier, changes }: { readonly barrier: Barrier; readonly changes: StoreChanges }) {
    this.#barrier = barrier;
    this.#changes = changes;
  }

  /** Reports the changes to every record that the other methods can name. */
  subscribe(listener: ChangeListener): Disposable {
    const barrier = this.#barrier;
    const kinds = [workloadRows, keeperSlots, storedPlans, versions].map((kind) => kind.prefix(barrier));
    const parents = [folderEntriesParent, placesParent].map((parent) => `${barrier.getKey(parent)}/`);
    return this.#changes.subscribe([...kinds, ...parents], listener);
  }

  /** Returns the key of a pod's enrolment record, which changes when the pod's key is revoked or replaced. */
  getEnrolmentKey(podUid: string): string {
    return workloadRows.getKey(this.#barrier, { uid: podUid });
  }

  /** Returns the key of the record that names a secret's latest version, or a one-time secret's latest wrap. */
  getLatestKey(path: string, opensOnce: boolean): string {
    return opensOnce ? this.#barrier.getKey(placePath(path)) : getLatestEntryKey(this.#barrier, path);
  }

  /**
   * Returns the prefixes of the records that decide which version of a secret a pod can decrypt with a keeper's help:
   * the pod's key slots and delivery plans, and the states of the secret's versions.
   */
  listKeeperPrefixes(podUid: string, path: string): readonly string[] {
    const barrier = this.#barrier;
    const ofPod = [keeperSlots, storedPlans].map((kind) => kind.prefix(barrier, podUid));
    return [...ofPod, versions.prefix(barrier, toKeySegment(path))];
  }
}
