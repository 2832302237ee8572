import { describe, expect, test } from '@jest/globals';
import type { UnsealStatus } from '@letterlock/client';
import { waitForHolds } from './confirm-hold.ts';

/** Waits for a server that sends these lists of unsealers, and then repeats the last one. */
function wait(lists: (UnsealStatus['unsealers'] | 'down')[], recorded?: string, timeoutMilliseconds = 20_000) {
  const unsealStatus = async (): Promise<UnsealStatus> => {
    const unsealers = lists.length > 1 ? lists.shift() : lists[0];
    if (unsealers === 'down') throw new Error('The server is down');
    return { unsealers } as UnsealStatus;
  };
  const { signal } = new AbortController();
  return waitForHolds({ unsealStatus }, { signal, record: async () => recorded, timeoutMilliseconds });
}

describe('waitForHolds()', () => {
  test('returns an empty list for a service without unsealers', async () => {
    expect(await wait([undefined])).toEqual([]);
  });

  test('waits until every unsealer has confirmed or has the hold in its state', async () => {
    const lists = [
      [{ id: 'a' }, { id: 'b' }],
      [{ id: 'a', holds: true }, { id: 'b' }],
    ];
    expect(await wait(lists, 'b')).toMatchObject([{ holds: true }, { holds: true }]);
  });

  test('reports an unsealer that has not confirmed in time', async () => {
    expect(await wait([[{ id: 'a', name: 'east' }], 'down'], undefined, 1)).toEqual([
      { id: 'a', name: 'east', holds: false },
    ]);
  });

  test('returns undefined if the server never responds', async () => {
    expect(await wait(['down'])).toBeUndefined();
  });
});
