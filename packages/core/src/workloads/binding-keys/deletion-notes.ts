/**
 * Stores the evidence that a SecretBinding was deleted. A binding that is merely absent proves nothing, because the
 * store may have been restored before the binding was applied. A restore removes the notes that were written after the
 * backup, so it needs no marker of its own.
 *
 * The notes are not encrypted, so that a sealed server can write them. Each is named by a hash that includes the
 * cluster's id. That hides the binding's name from readers of the store, and voids the note in any other cluster.
 * @module
 */
import { hash43 } from '@letterlock/crypto';
import { canonicalBytes, integer, object, optional, parseCanonical } from '@letterlock/protocol';
import { iterateEntries, type Entry, type Store } from '../../store/index.ts';

export interface DeletionNote {
  /** The binding's retention period when it was deleted. Undefined if the binding was invalid. */
  readonly retainSeconds: number | undefined;
}

/** The deletion notes that were in the store at one moment. */
export interface NotedDeletions {
  find(namespace: string, name: string): DeletionNote | undefined;
  /**
   * Deletes these notes from the store, except those that were written again since.
   * @throws 'unavailable'
   */
  clear(): Promise<void>;
}

const prefix = 'sys/deleted/';
const storedNote = object({ retain: optional(integer()), v: integer(1, 1) });
/** Holds once the service is initialised. Initialisation refuses a store that contains any record. */
const isInitialised = { key: 'sys/seal', field: 'create', is: '>', revision: 0 } as const;

export class DeletionNotes {
  readonly #store: Store;
  readonly #clusterId: string;

  /** @param clusterId - A value that differs between clusters, and that is not in the store. */
  constructor(store: Store, clusterId: string) {
    this.#store = store;
    this.#clusterId = clusterId;
  }

  /**
   * Stores that a binding was deleted. Does nothing before the service is initialised.
   * @param binding - The binding, as `<namespace>/<name>`.
   * @throws 'unavailable'
   */
  async put(binding: string, { retainSeconds: retain }: DeletionNote): Promise<void> {
    const value = canonicalBytes({ retain, v: 1 });
    await this.#store.transact({ compare: [isInitialised], then: [{ do: 'put', key: this.#getKey(binding), value }] });
  }

  /**
   * Deletes the note of a binding that was created again.
   * @throws 'unavailable'
   */
  async withdraw(binding: string): Promise<void> {
    await this.#store.transact({ compare: [], then: [{ do: 'delete', key: this.#getKey(binding) }] });
  }

  /**
   * Reads all notes. An unreadable note counts as absent.
   * @throws 'unavailable'
   */
  async read(): Promise<NotedDeletions> {
    const entries = new Map<string, Entry>();
    for await (const entry of iterateEntries(this.#store, prefix)) entries.set(entry.key, entry);
    return {
      find: (namespace, name) => decodeNote(entries.get(this.#getKey(`${namespace}/${name}`))),
      clear: async () => {
        for (const { key, modRevision: revision } of entries.values()) {
          const unchanged = { key, field: 'mod', is: '=', revision } as const;
          await this.#store.transact({ compare: [unchanged], then: [{ do: 'delete', key }] });
        }
      },
    };
  }

  #getKey(binding: string): string {
    return `${prefix}${hash43(`${this.#clusterId} ${binding}`)}`;
  }
}

function decodeNote(entry: Entry | undefined): DeletionNote | undefined {
  if (entry === undefined) return undefined;
  try {
    return { retainSeconds: storedNote(parseCanonical(entry.value), '').retain };
  } catch {
    return undefined;
  }
}
