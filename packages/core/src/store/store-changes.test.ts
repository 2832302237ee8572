import { describe, expect, test } from '@jest/globals';
import { MemoryStore } from './memory-store.ts';
import { announceWrites, ChangeSubscribers, type StoreChange } from './store-changes.ts';
import type { Operation, Store } from './store.ts';
import { describeStoreContract } from './testing/store-contract.ts';

const value = Uint8Array.of(1);
const put = (key: string): Operation => ({ do: 'put', key, value });

function subscribe(inner: Store = new MemoryStore()) {
  const { store, changes } = announceWrites(inner);
  const seen: (StoreChange | 'missed')[] = [];
  const subscription = changes.subscribe(['a/'], {
    changed: (change) => void seen.push(change),
    missed: () => void seen.push('missed'),
  });
  return { store, seen, subscription };
}

describeStoreContract('A store that announces its writes', async () => subscribe().store);

describe('announceWrites()', () => {
  test('reports puts and deletions below a prefix until the subscription is disposed of', async () => {
    const { store, seen, subscription } = subscribe();
    await store.transact({ compare: [], then: [put('a/1'), put('b/1'), { do: 'get', key: 'a/2' }] });
    await store.transact({ compare: [], then: [{ do: 'delete', key: 'a/1' }] });
    subscription[Symbol.dispose]();
    await store.transact({ compare: [], then: [put('a/3')] });
    expect(seen).toEqual([
      { key: 'a/1', value, revision: 2 },
      { key: 'a/1', value: undefined, revision: 3 },
    ]);
  });

  test('reports only the operations of the branch that ran', async () => {
    const { store, seen } = subscribe();
    const compare = [{ key: 'a/1', field: 'create', is: '>', revision: 0 }] as const;
    await store.transact({ compare, then: [put('a/then')], otherwise: [put('a/otherwise')] });
    expect(seen).toMatchObject([{ key: 'a/otherwise' }]);
  });

  test('reports missed changes only if a failed transaction may have written below a prefix', async () => {
    const fail = (): Promise<never> => Promise.reject(new Error('No response'));
    const { store, seen } = subscribe({ range: fail, transact: fail });
    for (const key of ['b/1', 'a/1'])
      await expect(store.transact({ compare: [], then: [put(key)] })).rejects.toThrow('No response');
    expect(seen).toEqual(['missed']);
  });
});

test('ChangeSubscribers lists no prefix that another one covers, so that no change is reported twice', () => {
  const subscribers = new ChangeSubscribers();
  const listener = { changed: () => undefined, missed: () => undefined };
  subscribers.subscribe(['a/b/', 'c/'], listener);
  const wider = subscribers.subscribe(['a/', 'c/'], listener);
  expect(subscribers.prefixes).toEqual(['c/', 'a/']);
  wider[Symbol.dispose]();
  expect(subscribers.prefixes).toEqual(['a/b/', 'c/']);
});
