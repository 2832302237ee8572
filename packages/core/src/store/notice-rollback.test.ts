/**
 * Tests real rollbacks, and situations that only resemble one.
 * @module
 */
import { describe, expect, test } from '@jest/globals';
import { MemoryStore } from './memory-store.ts';
import { noticeRollback } from './notice-rollback.ts';
import type { Store } from './store.ts';
import { FaultyStore } from './testing/faulty-store.ts';

const key = 'a';
const read = { compare: [], then: [{ do: 'get', key }] } as const;

async function write(store: Store, count = 1): Promise<void> {
  const put = { do: 'put', key, value: new Uint8Array(1) } as const;
  for (let written = 0; written < count; written += 1) await store.transact({ compare: [], then: [put] });
}

/** A store that can be swapped for an older one, and that can delay a response after computing it. */
class Replaceable implements Store {
  inner: Store = new MemoryStore();
  /** The promise that the next response waits for. */
  hold: Promise<void> | undefined;

  range: Store['range'] = async (request) => this.#respond(this.inner.range(request));
  transact: Store['transact'] = async (transaction) => this.#respond(this.inner.transact(transaction));

  async #respond<T>(pending: Promise<T>): Promise<T> {
    const { hold } = this;
    this.hold = undefined;
    const response = await pending;
    await hold;
    return response;
  }
}

function createDetector(isServing = true) {
  const inner = new Replaceable();
  let rollbacks = 0;
  const store = noticeRollback(inner, () => {
    rollbacks += 1;
    return isServing;
  });
  return { inner, store, rollbacks: () => rollbacks };
}

describe('noticeRollback()', () => {
  test.each([
    { name: 'a read', call: (store: Store) => store.range({ key }) },
    { name: 'a page', call: (store: Store) => store.range({ prefix: key, limit: 1 }) },
    { name: 'a transaction', call: (store: Store) => store.transact(read) },
  ])('reports a rollback immediately and rejects $name', async ({ call }) => {
    const { inner, store, rollbacks } = createDetector();
    await write(store, 5);
    inner.inner = new MemoryStore();
    await write(inner.inner, 2);
    await expect(call(store)).rejects.toMatchObject({ code: 'unavailable', reason: 'store_rolled_back' });
    expect(rollbacks()).toBe(1);
    // The older state is now the baseline, so that an unseal can read it.
    await call(store);
    expect(rollbacks()).toBe(1);
  });

  test('reports a rollback once when several calls are in flight', async () => {
    const { inner, store, rollbacks } = createDetector();
    await write(store, 5);
    inner.inner = new MemoryStore();
    const responses = await Promise.allSettled([store.range({ key }), store.transact(read), store.range({ key })]);
    expect(responses.map(({ status }) => status)).toEqual(['rejected', 'rejected', 'rejected']);
    expect(rollbacks()).toBe(1);
  });

  test('returns the response when the callback returns false', async () => {
    const { inner, store, rollbacks } = createDetector(false);
    await write(store, 5);
    inner.inner = new MemoryStore();
    expect((await store.range({ key })).entries).toEqual([]);
    expect(rollbacks()).toBe(1);
  });

  test('does not mistake an out-of-order response for a rollback', async () => {
    const { inner, store, rollbacks } = createDetector();
    await write(store);
    const held = Promise.withResolvers<void>();
    inner.hold = held.promise;
    const early = store.range({ key });
    await write(store, 3);
    held.resolve();
    expect((await early).revision).toBeLessThan((await store.range({ key })).revision);
    expect(rollbacks()).toBe(0);
  });

  test('does not raise the baseline for a response that predates the rollback', async () => {
    const { inner, store, rollbacks } = createDetector();
    await write(store, 5);
    const held = Promise.withResolvers<void>();
    inner.hold = held.promise;
    const early = store.range({ key });
    inner.inner = new MemoryStore();
    await expect(store.range({ key })).rejects.toMatchObject({ code: 'unavailable' });
    held.resolve();
    await early;
    await store.range({ key });
    expect(rollbacks()).toBe(1);
  });

  test('does not mistake lost requests or responses for a rollback', async () => {
    const memory = new MemoryStore();
    const faulty = new FaultyStore(memory, ({ index }) => (['none', 'answer_lost', 'lost'] as const)[index] ?? 'none');
    let rollbacks = 0;
    const store = noticeRollback(faulty, () => (rollbacks += 1) > 0);
    await write(store);
    await expect(write(store)).rejects.toMatchObject({ reason: 'store_no_answer' });
    await expect(write(store)).rejects.toMatchObject({ reason: 'store_no_answer' });
    await write(store);
    expect(rollbacks).toBe(0);
  });
});
