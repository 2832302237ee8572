import { setImmediate } from 'node:timers/promises';
import { describe, expect, test } from '@jest/globals';
import { WorkQueue } from './work-queue.ts';

/** Creates a queue with a manually advanced clock. */
function open(run: (key: string) => number | undefined = () => undefined) {
  const clock = { milliseconds: 0 };
  const started: string[] = [];
  const failed: string[] = [];
  const queue = new WorkQueue({
    run: async (key) => {
      started.push(key);
      return run(key);
    },
    failed: (key) => void failed.push(key),
    getNamespace: (key) => key.split('/')[0]!,
    nowMilliseconds: () => clock.milliseconds,
    isOpen: () => true,
  });
  /** Advances the clock in ticks, and lets the started runs finish. */
  async function pass(milliseconds: number): Promise<void> {
    for (const end = clock.milliseconds + milliseconds; clock.milliseconds < end; clock.milliseconds += 10) {
      queue.tick();
      await setImmediate();
    }
  }
  return { queue, clock, started, failed, pass };
}

describe('WorkQueue', () => {
  test('does not let ten thousand keys in one namespace delay other namespaces', async () => {
    const { queue, started, pass } = open();
    for (let index = 0; index < 10_000; index += 1) queue.add(`crowd/${index}`);
    queue.tick();
    queue.add('shop/db');
    queue.add('shop/mail');
    queue.add('bank/db');
    await pass(1000);
    expect(started).toHaveLength(10_003);
    // Four keys were already running. After them, the three namespaces take turns.
    expect(started.indexOf('shop/mail')).toBeLessThan(12);
    expect(started.indexOf('bank/db')).toBeLessThan(12);
    expect(started.indexOf('shop/db')).toBeLessThan(started.indexOf('shop/mail'));
  });

  test('runs a key once a second when it is added a hundred times a second, and once more after the last change', async () => {
    let edit = 0;
    const seen: number[] = [];
    const { queue, pass } = open(() => void seen.push(edit));
    while (edit < 300) {
      edit += 1;
      queue.add('shop/db');
      await pass(10);
    }
    expect(seen).toEqual([1, 101, 201]);
    await pass(1000);
    expect(seen).toEqual([1, 101, 201, 300]);
    await pass(5000);
    expect(seen).toHaveLength(4);
  });

  test('runs a key once a second when it is removed and added a hundred times a second', async () => {
    const { queue, started, pass } = open();
    for (let tick = 0; tick < 100; tick += 1) {
      queue.add('shop/db');
      await pass(10);
      queue.forget('shop/db');
    }
    expect(started).toEqual(['shop/db']);
  });

  test('runs each delayed key at its own time, and earlier if it is added again without a delay', async () => {
    const times: string[] = [];
    const { queue, clock, pass } = open((key) => void times.push(`${key} ${clock.milliseconds}`));
    for (const [name, delay] of Object.entries({ a: 900, b: 300, c: 600 })) queue.add(`shop/${name}`, delay);
    await pass(400);
    queue.add('shop/a');
    await pass(1000);
    expect(times).toEqual(['shop/b 300', 'shop/a 400', 'shop/c 600']);
  });

  test('does not run a queued key that was removed', async () => {
    const { queue, started, pass } = open();
    for (const name of ['a', 'b', 'c', 'd', 'e', 'f']) queue.add(`shop/${name}`);
    queue.tick();
    queue.forget('shop/e');
    await pass(1000);
    expect(started).toEqual(['shop/a', 'shop/b', 'shop/c', 'shop/d', 'shop/f']);
  });

  test('runs a key again after the requested delay, and retries a failing key with backoff', async () => {
    const times: number[] = [];
    const { queue, clock, failed, pass } = open((key) => {
      if (key === 'shop/later') return times.push(clock.milliseconds) === 1 ? 3 : undefined;
      if (failed.length < 3) throw new Error('not yet');
      return undefined;
    });
    queue.add('shop/later');
    await pass(10_000);
    expect(times).toEqual([0, 3000]);
    queue.add('shop/failing');
    await pass(2990);
    expect(failed).toHaveLength(2);
    await pass(5000);
    expect(failed).toHaveLength(3);
  });
});
