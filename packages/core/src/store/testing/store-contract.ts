/**
 * Tests the behaviour that the core requires of every `Store` implementation.
 * @module
 */
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import { randomIdentifier } from '@letterlock/crypto';
import { encodeUtf8 } from '@letterlock/protocol';
import type { Compare, Operation, Store, TransactionResponse } from '../store.ts';
import { describeRanges } from './range-contract.ts';

const text = new TextDecoder();

/** Defines the contract tests. `close` is called after each test. */
export function describeStoreContract(
  name: string,
  createStore: () => Promise<Store>,
  close: (store: Store) => Promise<void> = async () => {},
): void {
  describe(`${name} as a Store`, () => {
    let store: Store;
    let prefix: string;
    const key = (suffix: string) => `${prefix}${suffix}`;
    const put = (suffix: string, value: string): Operation => ({
      do: 'put',
      key: key(suffix),
      value: encodeUtf8(value),
    });
    const get = (suffix: string): Operation => ({ do: 'get', key: key(suffix) });
    const remove = (suffix: string): Operation => ({ do: 'delete', key: key(suffix) });
    const compare = (suffix: string, field: Compare['field'], is: Compare['is'], revision: number): Compare => ({
      key: key(suffix),
      field,
      is,
      revision,
    });
    const write = (...then: Operation[]): Promise<TransactionResponse> => store.transact({ compare: [], then });
    const read = async (suffix: string) => (await store.range({ key: key(suffix) })).entries[0];
    const valueOf = async (suffix: string) => {
      const entry = await read(suffix);
      return entry === undefined ? undefined : text.decode(entry.value);
    };

    beforeEach(async () => {
      store = await createStore();
      prefix = `contract/${randomIdentifier()}/`;
    });
    afterEach(() => close(store));

    describe('revisions', () => {
      test('are set from the transactions that created and last changed a key', async () => {
        const created = await write(put('a', '1'));
        expect(await read('a')).toMatchObject({ createRevision: created.revision, modRevision: created.revision });
        const changed = await write(put('a', '2'));
        expect(changed.revision).toBeGreaterThan(created.revision);
        expect(await read('a')).toMatchObject({ createRevision: created.revision, modRevision: changed.revision });
      });

      test('are the same for all keys of a transaction', async () => {
        const { revision } = await write(put('a', '1'), put('b', '2'));
        expect(await read('a')).toMatchObject({ modRevision: revision });
        expect(await read('b')).toMatchObject({ modRevision: revision });
      });

      test('of one key do not change when another key is written', async () => {
        const first = await write(put('a', '1'));
        await write(put('b', '2'));
        expect(await read('a')).toMatchObject({ modRevision: first.revision });
      });

      test('are reset when a deleted key is recreated', async () => {
        const first = await write(put('a', '1'));
        await write(remove('a'));
        const second = await write(put('a', '2'));
        expect(second.revision).toBeGreaterThan(first.revision + 1);
        expect(await read('a')).toMatchObject({ createRevision: second.revision, modRevision: second.revision });
      });

      test('increase only when something changes', async () => {
        const before = (await write(put('a', '1'))).revision;
        expect((await store.range({ key: key('a') })).revision).toBe(before);
        expect((await write(get('a'))).revision).toBe(before);
        expect((await write(remove('absent'))).revision).toBe(before);
        const refused = await store.transact({ compare: [compare('a', 'mod', '=', 0)], then: [put('a', '2')] });
        expect(refused.revision).toBe(before);
        expect((await write(remove('a'))).revision).toBe(before + 1);
      });
    });

    describe('compare', () => {
      test.each([
        { field: 'create', is: '=', of: 'absent', against: 'zero', holds: true },
        { field: 'create', is: '>', of: 'absent', against: 'zero', holds: false },
        { field: 'mod', is: '=', of: 'absent', against: 'zero', holds: true },
        { field: 'mod', is: '>', of: 'absent', against: 'zero', holds: false },
        { field: 'create', is: '=', of: 'present', against: 'zero', holds: false },
        { field: 'create', is: '>', of: 'present', against: 'zero', holds: true },
        { field: 'mod', is: '=', of: 'present', against: 'zero', holds: false },
        { field: 'mod', is: '>', of: 'present', against: 'zero', holds: true },
        { field: 'create', is: '=', of: 'present', against: 'created', holds: true },
        { field: 'create', is: '>', of: 'present', against: 'created', holds: false },
        { field: 'create', is: '=', of: 'present', against: 'changed', holds: false },
        { field: 'mod', is: '=', of: 'present', against: 'changed', holds: true },
        { field: 'mod', is: '=', of: 'present', against: 'created', holds: false },
        { field: 'mod', is: '>', of: 'present', against: 'created', holds: true },
        { field: 'mod', is: '>', of: 'present', against: 'changed', holds: false },
      ] as const)('$field $is $against of a key that is $of: $holds', async ({ field, is, of, against, holds }) => {
        const created = (await write(put('present', '1'))).revision;
        const changed = (await write(put('present', '2'))).revision;
        const revision = { zero: 0, created, changed }[against];
        const { succeeded } = await store.transact({ compare: [compare(of, field, is, revision)], then: [] });
        expect(succeeded).toBe(holds);
      });

      test('fails the transaction unless all compares hold', async () => {
        await write(put('a', '1'));
        const { succeeded } = await store.transact({
          compare: [compare('a', 'create', '>', 0), compare('b', 'create', '>', 0)],
          then: [put('c', '1')],
        });
        expect(succeeded).toBe(false);
        expect(await valueOf('c')).toBeUndefined();
      });
    });

    describe('transact()', () => {
      test('runs only `then` when the compares hold', async () => {
        await store.transact({ compare: [], then: [put('a', 'then')], otherwise: [put('a', 'otherwise')] });
        expect(await valueOf('a')).toBe('then');
      });

      test('runs only `otherwise` when a compare fails', async () => {
        const response = await store.transact({
          compare: [compare('a', 'create', '>', 0)],
          then: [put('a', 'then'), put('b', 'then')],
          otherwise: [put('a', 'otherwise'), get('b')],
        });
        expect(response).toMatchObject({ succeeded: false, entries: [undefined] });
        expect(await valueOf('a')).toBe('otherwise');
        expect(await valueOf('b')).toBeUndefined();
      });

      test('changes nothing when a compare fails and there is no `otherwise`', async () => {
        const response = await store.transact({
          compare: [compare('a', 'create', '>', 0)],
          then: [put('a', '1'), get('a')],
        });
        expect(response).toMatchObject({ succeeded: false, entries: [] });
        expect(await valueOf('a')).toBeUndefined();
      });

      test('lets a get see the state before the transaction, regardless of its position', async () => {
        await write(put('a', 'before'), put('b', 'before'));
        const { entries } = await write(put('a', 'after'), get('a'), get('b'), remove('b'), get('absent'));
        expect(entries.map((entry) => (entry === undefined ? undefined : text.decode(entry.value)))).toEqual([
          'before',
          'before',
          undefined,
        ]);
        expect(await valueOf('a')).toBe('after');
        expect(await valueOf('b')).toBeUndefined();
      });

      test('returns the whole entry for a get', async () => {
        const { revision } = await write(put('a', 'value'));
        const { entries } = await write(get('a'));
        expect(entries).toHaveLength(1);
        expect(entries[0]).toMatchObject({ key: key('a'), createRevision: revision, modRevision: revision });
      });

      test('lets exactly one of many concurrent transactions create a key', async () => {
        const responses = await Promise.all(
          Array.from({ length: 50 }, (_, index) =>
            store.transact({
              compare: [compare('once', 'create', '=', 0)],
              then: [put('once', String(index))],
              otherwise: [get('once')],
            }),
          ),
        );
        const winners = responses.flatMap(({ succeeded }, index) => (succeeded ? [index] : []));
        expect(winners).toHaveLength(1);
        expect(await valueOf('once')).toBe(String(winners[0]));
        const seenByLosers = responses.flatMap(({ succeeded, entries }) =>
          succeeded ? [] : [text.decode(entries[0]?.value)],
        );
        expect(new Set(seenByLosers)).toEqual(new Set([String(winners[0])]));
      });

      test('stores arbitrary bytes', async () => {
        const value = Uint8Array.from({ length: 256 }, (_, index) => index);
        await store.transact({ compare: [], then: [{ do: 'put', key: key('bytes'), value }] });
        expect(Array.from((await read('bytes'))?.value ?? [])).toEqual(Array.from(value));
      });

      test('stores an empty value', async () => {
        await write(put('empty', ''));
        expect((await read('empty'))?.value).toHaveLength(0);
      });

      test('is unaffected when the caller modifies a value after writing it', async () => {
        const value = encodeUtf8('before');
        await store.transact({ compare: [], then: [{ do: 'put', key: key('a'), value }] });
        value.fill(0);
        expect(await valueOf('a')).toBe('before');
      });

      test('is unaffected when the caller modifies a returned value', async () => {
        await write(put('a', 'before'));
        const given = [
          await read('a'),
          (await write(get('a'))).entries[0],
          (await store.range({ prefix, limit: 1 })).entries[0],
        ];
        for (const entry of given) entry?.value.fill(0);
        expect(given.map((entry) => entry?.value.length)).toEqual([6, 6, 6]);
        expect(await valueOf('a')).toBe('before');
      });

      test.each([
        { name: 'two puts', then: ['put', 'put'] },
        { name: 'a put and a delete', then: ['put', 'delete'] },
        { name: 'two deletes', then: ['delete', 'delete'] },
      ])('rejects $name of the same key', async ({ then }) => {
        const operations = then.map((each) => (each === 'put' ? put('a', '1') : remove('a')));
        await expect(write(...operations)).rejects.toThrow('written twice');
        await expect(
          store.transact({ compare: [compare('a', 'create', '=', 0)], then: [], otherwise: operations }),
        ).rejects.toThrow('written twice');
      });

      test('rejects more than 128 operations', async () => {
        await expect(write(...Array.from({ length: 129 }, (_, index) => get(`k${index}`)))).rejects.toThrow('128');
      });

      test.each(['', 'white space', 'non-ascii-é'])('rejects the key "%s"', async (bad) => {
        await expect(store.transact({ compare: [], then: [{ do: 'get', key: bad }] })).rejects.toThrow('store key');
      });

      test('does nothing when its signal is already aborted', async () => {
        const signal = AbortSignal.abort();
        await expect(store.transact({ compare: [], then: [put('a', '1')] }, { signal })).rejects.toMatchObject({
          code: 'unavailable',
        });
        expect(await valueOf('a')).toBeUndefined();
      });
    });

    describeRanges({ store: () => store, key, put, remove, write });
  });
}
