/**
 * Writes a deletion note for each SecretBinding that this replica sees being deleted. Every replica does so, whether it
 * leads or not and whether it is sealed or not, so a deletion is missed only if no replica is running.
 * @module
 */
import { DeletionNotes, readBinding, type DeletionNote, type NotedDeletions } from '@letterlock/core';
import { getObjectKey, type KubernetesObject } from '../../kube/kubernetes-object.ts';
import type { ControllerOptions } from '../controller-ports.ts';

const retryMilliseconds = 5000;

export class DeletionRecorder {
  readonly #options: Pick<ControllerOptions, 'store' | 'log'>;
  /** The notes to write, by `namespace/name`. The value is `withdraw` for a note to delete. */
  readonly #pending = new Map<string, DeletionNote | 'withdraw'>();
  #notes: DeletionNotes | undefined;
  #writing: Promise<void> | undefined;
  #retryAtMilliseconds = 0;

  constructor(options: Pick<ControllerOptions, 'store' | 'log'>) {
    this.#options = options;
  }

  /** Sets the cluster's id, the UID of the namespace `kube-system`. Nothing is read or written before this call. */
  identifyCluster(namespaces: readonly KubernetesObject[]): void {
    const system = namespaces.find(({ metadata }) => metadata.name === 'kube-system');
    this.#notes = new DeletionNotes(this.#options.store, system?.metadata.uid ?? '');
  }

  deleted(object: KubernetesObject): void {
    const binding = readBinding(object);
    this.#pending.set(getObjectKey(object), { retainSeconds: 'fault' in binding ? undefined : binding.retainSeconds });
  }

  /** Withdraws the note of an earlier binding with this name, so that no backup holds it along with the new values. */
  created(object: KubernetesObject): void {
    this.#pending.set(getObjectKey(object), 'withdraw');
  }

  /** Writes the pending notes, unless an attempt has just failed. A failure is logged, and the notes stay pending. */
  async flush(): Promise<void> {
    if (this.#pending.size === 0 || this.#notes === undefined || performance.now() < this.#retryAtMilliseconds) return;
    await this.#write(this.#notes).catch((error: unknown) => {
      // Several calls can wait for the same attempt.
      if (performance.now() < this.#retryAtMilliseconds) return;
      this.#retryAtMilliseconds = performance.now() + retryMilliseconds;
      this.#options.log.warn({ error }, 'Could not record that a SecretBinding was deleted or created; retrying');
    });
  }

  /**
   * Writes the pending notes, and then reads the notes of all replicas.
   * @returns Undefined until the cluster's id is known.
   * @throws 'unavailable'
   */
  async read(): Promise<NotedDeletions | undefined> {
    const notes = this.#notes;
    if (notes === undefined) return undefined;
    while (this.#pending.size > 0) await this.#write(notes);
    return notes.read();
  }

  /** Allows one write at a time, so that a binding's note and its withdrawal cannot overtake each other. */
  #write(notes: DeletionNotes): Promise<void> {
    this.#writing ??= this.#writePending(notes).finally(() => (this.#writing = undefined));
    return this.#writing;
  }

  async #writePending(notes: DeletionNotes): Promise<void> {
    for (const [binding, note] of this.#pending) {
      await (note === 'withdraw' ? notes.withdraw(binding) : notes.put(binding, note));
      if (this.#pending.get(binding) === note) this.#pending.delete(binding);
    }
  }
}
