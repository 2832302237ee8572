/**
 * Tests the part of the store contract that covers reading one key or paging through a prefix.
 * @module
 */
import { beforeEach, describe, expect, test } from '@jest/globals';
import type { Operation, Store, TransactionResponse } from '../store.ts';

/** The store under test, with helpers that address the current test's keys by their suffix. */
interface ContractStore {
  readonly store: () => Store;
  readonly key: (suffix: string) => string;
  readonly put: (suffix: string, value: string) => Operation;
  readonly remove: (suffix: string) => Operation;
  readonly write: (...then: Operation[]) => Promise<TransactionResponse>;
}

export function describeRanges({ store, key, put, remove, write }: ContractStore): void {
  describe('range()', () => {
    const suffixes = ['a', 'a/1', 'a/10', 'a/2', 'a-1', 'a0', 'b'];
    const pageOf = async (below: string, limit: number, after?: string) => {
      const response = await store().range({
        prefix: key(below),
        limit,
        ...(after === undefined ? {} : { after: key(after) }),
      });
      return { keys: response.entries.map((entry) => entry.key.slice(key('').length)), hasMore: response.hasMore };
    };

    beforeEach(() => write(...suffixes.map((suffix) => put(suffix, suffix))));

    test('returns only the requested key', async () => {
      const { entries, hasMore } = await store().range({ key: key('a') });
      expect(entries.map((entry) => entry.key)).toEqual([key('a')]);
      expect(hasMore).toBe(false);
    });

    test('returns nothing for a missing key', async () => {
      expect(await store().range({ key: key('absent') })).toMatchObject({ entries: [], hasMore: false });
    });

    test('returns the keys under a prefix in byte order', async () => {
      expect(await pageOf('', 100)).toEqual({ keys: suffixes.toSorted(), hasMore: false });
      expect(await pageOf('a/', 100)).toEqual({ keys: ['a/1', 'a/10', 'a/2'], hasMore: false });
      expect(await pageOf('absent', 100)).toEqual({ keys: [], hasMore: false });
    });

    test('reports whether more keys follow the limit', async () => {
      expect(await pageOf('a/', 2)).toEqual({ keys: ['a/1', 'a/10'], hasMore: true });
      expect(await pageOf('a/', 3)).toEqual({ keys: ['a/1', 'a/10', 'a/2'], hasMore: false });
    });

    test('continues after a key, whether or not that key exists', async () => {
      expect(await pageOf('a/', 2, 'a/1')).toEqual({ keys: ['a/10', 'a/2'], hasMore: false });
      expect(await pageOf('a/', 1, 'a/1')).toEqual({ keys: ['a/10'], hasMore: true });
      expect(await pageOf('a/', 2, 'a/11')).toEqual({ keys: ['a/2'], hasMore: false });
      expect(await pageOf('a/', 2, 'a/2')).toEqual({ keys: [], hasMore: false });
    });

    test('stays within the prefix when `after` is outside it', async () => {
      expect(await pageOf('a/', 9, 'a')).toEqual({ keys: ['a/1', 'a/10', 'a/2'], hasMore: false });
      expect(await pageOf('a/', 9, 'b')).toEqual({ keys: [], hasMore: false });
    });

    test('visits every key exactly once while other keys are added and removed', async () => {
      const visited: string[] = [];
      let after: string | undefined;
      for (let page = 0; ; page += 1) {
        const { keys, hasMore } = await pageOf('', 2, after);
        visited.push(...keys.filter((each) => suffixes.includes(each)));
        after = keys.at(-1);
        if (!hasMore) break;
        await write(put(`zz${page}`, ''), remove(`zz${page - 1}`));
      }
      expect(visited).toEqual(suffixes.toSorted());
    });

    test.each([0, -1, 1.5, Number.NaN])('rejects the limit %d', async (limit) => {
      await expect(store().range({ prefix: key(''), limit })).rejects.toThrow('limit');
    });

    test('rejects a call whose signal is already aborted', async () => {
      await expect(store().range({ key: key('a') }, { signal: AbortSignal.abort() })).rejects.toMatchObject({
        code: 'unavailable',
      });
    });
  });
}
