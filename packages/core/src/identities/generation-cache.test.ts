import { describe, expect, test } from '@jest/globals';
import { GenerationCache } from './generation-cache.ts';

interface Value {
  readonly value: string;
}
const read = (value: string) => async (): Promise<Value> => ({ value });
const unread = (): Promise<Value> => Promise.reject(new Error('was read'));

describe('GenerationCache', () => {
  test('reads a value only once', async () => {
    const cache = new GenerationCache<Value>(10);
    expect(await cache.load('a', read('1'))).toEqual({ value: '1' });
    expect(await cache.load('a', unread)).toEqual({ value: '1' });
    expect(cache.get('a')).toEqual({ value: '1' });
  });

  test('does not cache a missing value', async () => {
    const cache = new GenerationCache<Value>(10);
    expect(await cache.load('a', async () => undefined)).toBeUndefined();
    expect(await cache.load('a', read('1'))).toEqual({ value: '1' });
  });

  test('retains entries that are in use and drops the others to stay within its bound', async () => {
    const cache = new GenerationCache<Value>(10);
    for (let number = 0; number < 100; number += 1) {
      await cache.load(`k${number}`, read(String(number)));
      expect(cache.get('k0')).toEqual({ value: '0' });
    }
    const cached = Array.from({ length: 100 }, (_, number) => cache.get(`k${number}`)).filter(
      (entry) => entry !== undefined,
    );
    expect(cached.length).toBeLessThanOrEqual(20);
    expect(cache.get('k1')).toBeUndefined();
  });

  test.each([
    { name: 'one entry', key: 'a', left: [undefined, { value: 'b' }] },
    { name: 'all entries', key: undefined, left: [undefined, undefined] },
  ])('invalidate() removes $name', async ({ key, left }) => {
    const cache = new GenerationCache<Value>(10);
    for (const name of ['a', 'b']) await cache.load(name, read(name));
    cache.invalidate(key);
    expect([cache.get('a'), cache.get('b')]).toEqual(left);
  });

  test('invalidates an entry in the older generation too', async () => {
    const cache = new GenerationCache<Value>(1);
    for (const name of ['a', 'b']) await cache.load(name, read(name));
    cache.invalidate('a');
    expect(cache.get('a')).toBeUndefined();
  });

  test('does not cache a value that was read before an invalidation', async () => {
    const cache = new GenerationCache<Value>(10);
    const reading = cache.load('a', async () => {
      cache.invalidate('a');
      return { value: 'old' };
    });
    expect(await reading).toEqual({ value: 'old' });
    expect(cache.get('a')).toBeUndefined();
  });
});
