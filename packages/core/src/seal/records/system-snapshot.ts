/** Reads several system records at one revision, and builds the conditions that they are still unchanged. @module */
import type { CallOptions, Compare, Entry, Store } from '../../store/index.ts';

export interface SystemSnapshot<N extends string> {
  readonly entries: Readonly<Record<N, Entry | undefined>>;
  /** Conditions for a transaction, which hold while none of the records has been created, changed or deleted. */
  readonly unchanged: readonly Compare[];
}

/**
 * Reads system records, whose store keys are their paths.
 * @param paths - The path of each record, under the name by which the result refers to it.
 * @throws 'unavailable'
 */
export async function readSnapshot<N extends string>(
  store: Store,
  paths: Readonly<Record<N, string>>,
  options?: CallOptions,
): Promise<SystemSnapshot<N>> {
  const named = Object.entries<string>(paths);
  const { entries } = await store.transact(
    { compare: [], then: named.map(([, key]) => ({ do: 'get', key })) },
    options,
  );
  return {
    entries: Object.fromEntries(named.map(([name], index) => [name, entries[index]])) as SystemSnapshot<N>['entries'],
    unchanged: named.map(([, key], index) => ({
      key,
      field: 'mod',
      is: '=',
      revision: entries[index]?.modRevision ?? 0,
    })),
  };
}
