import { expect, test } from '@jest/globals';
import { Limiter } from './limiter.ts';

test('runs at most the given number of operations at once, and frees the place of one that fails', async () => {
  const limiter = new Limiter(2);
  let [running, peak] = [0, 0];
  const operation = async (): Promise<void> => {
    running += 1;
    peak = Math.max(peak, running);
    await Promise.resolve();
    running -= 1;
    throw new Error('failed');
  };
  const results = Promise.allSettled(Array.from({ length: 5 }, () => limiter.run(operation)));
  expect(limiter.isIdle).toBe(false);
  expect(await results).toHaveLength(5);
  expect([peak, limiter.isIdle]).toEqual([2, true]);
});
