/**
 * Tracks how long the secrets of a deleted binding are retained. Each binding has a stored record, which gives the time
 * at which the binding was found to be deleted. The retention period starts when a sweep or a listing first finds a
 * deletion note for a binding that does not exist.
 *
 * Two rules keep a restored store from losing secrets. A binding that is absent without a deletion note keeps its
 * secrets indefinitely. And a retention period is paused while no sweeps run, such as in a backup.
 * @module
 */
import { array, bindingRoot, integer, object, optional, seconds, text } from '@letterlock/protocol';
import { RecordKind, type Clock, type EncryptedStore, type Found } from '../../store/index.ts';
import type { NotedDeletions } from './deletion-notes.ts';

/** The settings of a binding that are needed to retain and later purge its secrets after the binding is deleted. */
export interface RetainedBinding {
  readonly namespace: string;
  readonly name: string;
  /** How long the secrets are retained after the binding is deleted. A value of 0 purges them at once. */
  readonly retainSeconds: number;
  /**
   * The names of the binding's one-time secrets. The names are needed to destroy these secrets later, because the store
   * cannot list a binding's one-time secrets.
   */
  readonly once: readonly string[];
}

/** The versioned secrets that are retained from one deleted binding. */
export interface RetainedValues {
  /** The name of the binding. */
  readonly name: string;
  /** Undefined if the retention period has not started: no deletion was seen, or the server's clock is in doubt. */
  readonly destroyAtSeconds: number | undefined;
  /** Each secret with the number of its latest version. */
  readonly secrets: readonly {
    readonly name: string;
    readonly version: number;
    readonly isKeyHeldByService: boolean;
  }[];
}

/** Lists the latest version of each secret directly below a path. `Secrets` implements it. */
interface LatestVersions {
  observeBelow(parent: string): AsyncIterable<{
    readonly path: string;
    readonly ver: number;
    readonly state: string;
    readonly slotKeyId?: string | undefined;
  }>;
}

export interface RetainedBindingsOptions extends EncryptedStore {
  readonly clock: Clock;
}

export interface RetentionSweep {
  /**
   * Returns whether a binding exists in the cluster. The result must come from a current and complete list of bindings,
   * because a sweep eventually destroys the secrets of a missing binding that was once deleted.
   */
  readonly exists: (namespace: string, name: string) => boolean;
  /** Returns whether `exists` has had to report a binding as existing without knowing, which the sweep then skipped. */
  readonly hasSkipped?: () => boolean;
  /** The deletions that the servers have seen. A complete sweep clears them. */
  readonly deletions: NotedDeletions;
  /**
   * Destroys a binding's key pairs and secrets. Calling the function again for the same binding must be harmless.
   * @throws 'unavailable'
   */
  readonly purge: (binding: RetainedBinding) => Promise<void>;
  /** Called for each deleted binding whose retention period has not passed yet. */
  readonly retained?: (namespace: string, name: string, destroyAtSeconds: number) => void;
  /** Called for each binding that does not exist, although no server has seen its deletion. */
  readonly missing?: (namespace: string, name: string) => void;
}

/**
 * A binding's retention settings, stored at `binding/<namespace>/<name>`. `gone` is the time at which a sweep first
 * found that the binding had been deleted, plus the pauses of the retention period since then.
 */
const retainedRecord = object({
  gone: optional(seconds),
  name: text(63),
  ns: text(63),
  once: array(text(63), 64),
  retain: integer(),
  v: integer(1, 1),
});
type RetainedRecord = ReturnType<typeof retainedRecord>;
/** The stored retention settings of all bindings. */
export const retainedRecords = new RecordKind(
  'binding',
  retainedRecord,
  ({ ns, name }: Pick<RetainedRecord, 'ns' | 'name'>) => `${ns}/${name}`,
);

/** The time of a recent sweep, stored at `retention/swept`. It is updated only while a retention period runs. */
const lastSweep = new RecordKind<object, { readonly at: number; readonly v: number }>(
  'retention',
  object({ at: seconds, v: integer(1, 1) }),
  () => 'swept',
);
const lastSweepEverySeconds = 60;
/** A longer time without a sweep does not count towards retention periods. */
const pauseSeconds = 300;

export class RetainedBindings {
  readonly #options: RetainedBindingsOptions;
  /**
   * Caches each binding's stored retention settings, as this server last wrote or read them. The map goes from a
   * record's store key to its JSON text, and lets the server avoid writing an unchanged record again.
   */
  readonly #known = new Map<string, string>();

  constructor(options: RetainedBindingsOptions) {
    this.#options = options;
  }

  /**
   * Stores that a binding exists, with its retention settings. Nothing is written if the stored record is unchanged.
   * @throws 'unavailable'
   */
  async record({ namespace: ns, name, retainSeconds: retain, once }: RetainedBinding): Promise<void> {
    const record: RetainedRecord = { name, ns, once: once.toSorted(), retain, v: 1 };
    const key = retainedRecords.getKey(this.#options.barrier, record);
    const wanted = JSON.stringify(record);
    if (this.#known.get(key) === wanted) return;
    const { value: found } = await retainedRecords.read(this.#options, record);
    if (JSON.stringify(found) !== wanted) await this.#put(record);
    this.#known.set(key, wanted);
  }

  /**
   * Yields `<namespace>/<name>` for every binding that exists or still has retained secrets.
   * @throws 'unavailable'
   */
  async *names(): AsyncIterable<string> {
    for await (const { value } of retainedRecords.every(this.#options)) yield `${value.ns}/${value.name}`;
  }

  /**
   * Deletes the record of a binding that has been purged.
   * @throws 'unavailable'
   */
  async forget({ namespace: ns, name }: Pick<RetainedBinding, 'namespace' | 'name'>): Promise<void> {
    const key = retainedRecords.getKey(this.#options.barrier, { ns, name });
    this.#known.delete(key);
    await this.#options.store.transact({ compare: [], then: [{ do: 'delete', key }] });
  }

  /**
   * Starts the retention period of newly deleted bindings, and purges the bindings whose retention period has passed.
   * Does nothing while the server's clock is unreliable.
   * @returns The purged bindings, as `<namespace>/<name>`.
   * @throws 'unavailable'
   */
  async sweep(sweep: RetentionSweep): Promise<readonly string[]> {
    const { exists: isThere, hasSkipped, deletions, purge, retained, missing } = sweep;
    const { clock, store, barrier } = this.#options;
    const purged: string[] = [];
    const now = clock.certainSeconds();
    if (now === undefined) return purged;
    const sweptAt = await this.#readLastSweep();
    let isRetaining = false;
    for await (const found of retainedRecords.every(this.#options)) {
      const { ns: namespace, name, once } = found.value;
      // Never purge a binding that exists. If it was deleted and then recreated, it takes over the retained secrets,
      // and the next call of `record()` clears its deletion time (`gone`).
      if (isThere(namespace, name)) continue;
      this.#known.delete(found.unchanged.key);
      const period = findPeriod(found.value, deletions, now, sweptAt);
      if (period === undefined) {
        missing?.(namespace, name);
      } else if (period.retain > 0 && now - period.gone < period.retain) {
        await this.#storePeriod(found, period, () => isThere(namespace, name));
        retained?.(namespace, name, period.gone + period.retain);
        isRetaining = true;
      } else {
        await purge({ namespace, name, retainSeconds: period.retain, once });
        await this.forget({ namespace, name });
        purged.push(`${namespace}/${name}`);
      }
    }
    // The skipped bindings still need their deletion notes, and the time from which their pause is measured.
    if (hasSkipped?.() === true) return purged;
    if (isRetaining && Math.abs(now - sweptAt) >= lastSweepEverySeconds)
      await store.transact({ compare: [], then: [lastSweep.put(barrier, { at: now, v: 1 })] });
    await deletions.clear();
    return purged;
  }

  /**
   * Lists the values that are retained from the deleted or missing bindings of one namespace, and starts the retention
   * period of those bindings that were just deleted. Bindings without a stored value are left out.
   * @param exists - As in `RetentionSweep`, for a binding in this namespace.
   * @throws 'unavailable'
   */
  async list(
    namespace: string,
    exists: (name: string) => boolean,
    deletions: Pick<NotedDeletions, 'find'>,
    source: LatestVersions,
  ): Promise<readonly RetainedValues[]> {
    const { clock } = this.#options;
    const now = clock.certainSeconds();
    const sweptAt = await this.#readLastSweep();
    const listed: RetainedValues[] = [];
    for await (const found of retainedRecords.every(this.#options, namespace)) {
      const { name, gone } = found.value;
      if (exists(name)) continue;
      const period = findPeriod(found.value, deletions, now ?? clock.nowSeconds(), sweptAt);
      if (period?.retain === 0) continue;
      // Only a sweep stores a pause, because it also updates the time from which the pause is measured.
      const isStarting = period !== undefined && gone === undefined && now !== undefined;
      const since = isStarting ? await this.#storePeriod(found, period, () => exists(name)) : period?.gone;
      const isScheduled = period !== undefined && since !== undefined && now !== undefined;
      const secrets = await this.#listSecrets(source, [bindingRoot, namespace, name].join('/'));
      if (secrets.length > 0 && !exists(name))
        listed.push({ name, destroyAtSeconds: isScheduled ? since + period.retain : undefined, secrets });
    }
    return listed;
  }

  /** Returns 0 if no sweep is recorded, as in a store that an earlier release wrote. */
  async #readLastSweep(): Promise<number> {
    return (await lastSweep.read(this.#options, {})).value?.at ?? 0;
  }

  async #listSecrets(source: LatestVersions, parent: string): Promise<RetainedValues['secrets']> {
    const secrets: RetainedValues['secrets'][number][] = [];
    for await (const { path, ver, state, slotKeyId } of source.observeBelow(parent)) {
      if (state !== 'STORED') continue;
      secrets.push({ name: path.slice(parent.length + 1), version: ver, isKeyHeldByService: slotKeyId !== undefined });
    }
    return secrets.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** Stores a binding's retention period unless its record has changed, and returns the start that is now stored. */
  async #storePeriod(
    { value: record, unchanged }: Found<RetainedRecord>,
    period: Period,
    exists: () => boolean,
  ): Promise<number | undefined> {
    if (record.gone === period.gone && record.retain === period.retain) return period.gone;
    const { store, barrier } = this.#options;
    await store.transact({ compare: [unchanged], then: [retainedRecords.put(barrier, { ...record, ...period })] });
    this.#known.delete(unchanged.key);
    const { value: stored, unchanged: isSame } = await retainedRecords.read(this.#options, record);
    if (stored?.gone === undefined || !exists()) return stored?.gone;
    // The binding was recreated during the write, so `record()` may not have seen the deletion time. If that time
    // stayed, the next deletion would destroy the secrets too early.
    await store.transact({ compare: [isSame], then: [retainedRecords.put(barrier, { ...stored, gone: undefined })] });
    return undefined;
  }

  async #put(record: RetainedRecord): Promise<void> {
    const { store, barrier } = this.#options;
    await store.transact({ compare: [], then: [retainedRecords.put(barrier, record)] });
  }
}

/** A retention period: its start as a Unix time, and its length in seconds. */
interface Period {
  readonly gone: number;
  readonly retain: number;
}

/** Returns the retention period of a binding that does not exist, or undefined if nothing shows that it was deleted. */
function findPeriod(
  { ns, name, gone, retain }: RetainedRecord,
  deletions: Pick<NotedDeletions, 'find'>,
  now: number,
  sweptAt: number,
): Period | undefined {
  const note = deletions.find(ns, name);
  // The note has the binding's last policy. The record may have an older one, from a backup or from before a seal.
  const noted = note?.retainSeconds ?? retain;
  if (note !== undefined && (gone === undefined || noted !== retain)) return { gone: now, retain: noted };
  if (gone === undefined) return undefined;
  const idleSeconds = now - Math.max(gone, sweptAt);
  return { gone: idleSeconds > pauseSeconds ? gone + idleSeconds : gone, retain };
}
