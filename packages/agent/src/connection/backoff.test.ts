import { describe, expect, test } from '@jest/globals';
import { Backoff } from './backoff.ts';

const limits = { initialMilliseconds: 200, maxMilliseconds: 1000, spreadMilliseconds: 2000 };

/** Records a timeout (T) or another failure (F), and returns the delay. */
const record = (backoff: Backoff, event: string): number =>
  event === 'T' ? backoff.recordTimeout() : backoff.recordFailure();

/** Returns the shortest and the longest delay that 500 pods choose after the same history. */
function findRange(history: (backoff: Backoff) => number): { readonly min: number; readonly max: number } {
  const delays = Array.from({ length: 500 }, () => history(new Backoff(limits)));
  return { min: Math.min(...delays), max: Math.max(...delays) };
}

describe('Backoff', () => {
  test.each([
    { name: 'the first failure of a new pod', events: '', from: 100, to: 200 },
    { name: 'the second failure', events: 'F', from: 200, to: 400 },
    { name: 'many failures', events: 'F'.repeat(40), from: 500, to: 1000 },
    { name: 'the first failure that follows a success', events: 'FFFS', from: 100, to: 2200 },
    { name: 'the second failure that follows a success', events: 'SF', from: 200, to: 400 },
    { name: 'the first timeout', events: '', last: 'T', from: 100, to: 4200 },
    { name: 'the third timeout', events: 'TFT', last: 'T', from: 500, to: 17_000 },
    { name: 'many timeouts', events: 'T'.repeat(40), last: 'T', from: 500, to: 41_000 },
    { name: 'a refusal that follows timeouts', events: 'TTTT', from: 500, to: 1000 },
    { name: 'the first timeout that follows a success', events: 'TTTSF', last: 'T', from: 200, to: 4400 },
  ])('spreads the delays from $from to $to ms after $name', ({ events, last = 'F', from, to }) => {
    const { min, max } = findRange((backoff) => {
      for (const event of events) {
        if (event === 'S') backoff.reset();
        else record(backoff, event);
      }
      return record(backoff, last);
    });
    expect(min).toBeGreaterThanOrEqual(from);
    expect(max).toBeLessThanOrEqual(to);
    expect(max - min).toBeGreaterThan((to - from) / 2);
  });
});
