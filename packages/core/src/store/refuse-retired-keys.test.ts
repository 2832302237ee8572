import { expect, test } from '@jest/globals';
import { MemoryStore } from './memory-store.ts';
import { getRetiredTermKey, refuseRetiredKeys } from './refuse-retired-keys.ts';

const putWithTerm = (key: string, term: number) =>
  ({ do: 'put', key, value: Uint8Array.of(1, 0, 0, 0, term, 9) }) as const;

async function createStore() {
  const bare = new MemoryStore();
  await bare.transact({ compare: [], then: [{ do: 'put', key: getRetiredTermKey(1), value: Uint8Array.of(48) }] });
  return refuseRetiredKeys(bare);
}

test('refuses the whole transaction if any record uses a retired key', async () => {
  const store = await createStore();
  const then = [putWithTerm('a', 2), putWithTerm('b', 1), putWithTerm('c', 2), putWithTerm('keyring', 0)];
  await expect(store.transact({ compare: [], then })).rejects.toMatchObject({
    code: 'unavailable',
    reason: 'key_retired',
  });
  expect((await store.range({ key: 'a' })).entries).toEqual([]);
});

test('stores records under the current key, and values that are not encrypted', async () => {
  const store = await createStore();
  const plain = { do: 'put', key: 'b', value: Uint8Array.of(123, 0, 0, 0, 1) } as const;
  expect(await store.transact({ compare: [], then: [putWithTerm('a', 2), plain] })).toMatchObject({ succeeded: true });
});

test("returns only the caller's reads if the caller's own condition fails", async () => {
  const store = await createStore();
  const response = await store.transact({
    compare: [{ key: 'a', field: 'create', is: '>', revision: 0 }],
    then: [putWithTerm('a', 2)],
    otherwise: [{ do: 'get', key: 'a' }],
  });
  expect([response.succeeded, response.entries.length]).toEqual([false, 1]);
});
