import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterEach, describe, expect, jest, test } from '@jest/globals';
import type { CachedPod } from '@letterlock/core';
import { agentContainerName, ProblemError } from '@letterlock/protocol';
import { createLog } from '../../process/log.ts';
import type { UnsealedSources } from '../controller-ports.ts';
import { PodTracker } from './pod-tracker.ts';

const pods = Array.from({ length: 100 }, (_, index) => ({
  metadata: { name: `pod-${index}`, uid: String(index), resourceVersion: '1' },
  spec: { initContainers: [{ name: agentContainerName }] },
})) as unknown as readonly CachedPod[];
const allChanged = pods.map(({ metadata }) => `changed ${metadata.uid}`);

/** Creates a tracker whose reports of changed pods do not finish until the test calls `release`. */
function createTracker(failure?: Error) {
  const reported: string[] = [];
  const released = Promise.withResolvers<void>();
  const sources = {
    podChanged: async ({ metadata }: CachedPod) => {
      reported.push(`changed ${metadata.uid}`);
      await released.promise;
      if (failure !== undefined) throw failure;
    },
    podGone: async (uid: string) => void reported.push(`gone ${uid}`),
    podsListed: async () => undefined,
  } as unknown as UnsealedSources;
  const release = (): Promise<void> => {
    released.resolve();
    return nextTurn();
  };
  return { tracker: new PodTracker({ unsealed: () => sources, log: createLog('silent') }), reported, release };
}

describe('PodTracker', () => {
  test('reports new pods 15 at a time, and continues after a report has failed', async () => {
    const { tracker, reported, release } = createTracker(new Error('The record is damaged'));
    for (const pod of pods) tracker.reportAddition(pod);
    await nextTurn();
    expect(reported).toHaveLength(15);
    await release();
    expect(reported).toEqual(allChanged);
  });

  test('reports a change and a deletion ahead of the new pods, and drops the outdated reports', async () => {
    const { tracker, reported, release } = createTracker();
    for (const pod of pods) tracker.reportAddition(pod);
    tracker.reportChange(pods[98]!);
    tracker.reportDeletion(pods[99]!);
    expect(reported.slice(15)).toEqual(['changed 98', 'gone 99']);
    await release();
    expect(reported.slice(17)).toEqual(allChanged.slice(15, 98));
  });

  test('reports a waiting pod only once if the full report after an unseal includes it too', async () => {
    const { tracker, reported, release } = createTracker();
    tracker.requestFullReport();
    for (const pod of pods) tracker.reportAddition(pod);
    tracker.reportList(pods, 0);
    await release();
    expect(reported.filter((each) => each === 'changed 50')).toHaveLength(1);
  });
});

describe('PodTracker while the store is unavailable', () => {
  afterEach(() => void jest.useRealTimers());

  test('repeats the latest report of each pod and of the list, until it succeeds', async () => {
    jest.useFakeTimers();
    const stored: string[] = [];
    let isAvailable = false;
    const store = async (text: string) => {
      if (!isAvailable) throw new ProblemError('unavailable', { reason: 'store_unavailable' });
      stored.push(text);
    };
    const sources = {
      podChanged: ({ metadata }: CachedPod) => store(`changed ${metadata.uid}`),
      podGone: (uid: string) => store(`gone ${uid}`),
      podsListed: () => store('listed'),
    } as unknown as UnsealedSources;
    const tracker = new PodTracker({ unsealed: () => sources, log: createLog('silent') });
    tracker.requestFullReport();
    tracker.reportList(pods.slice(0, 99), 0);
    tracker.reportChange(pods[99]!);
    tracker.reportDeletion(pods[0]!);
    await jest.advanceTimersByTimeAsync(12_000);

    isAvailable = true;
    await jest.advanceTimersByTimeAsync(60_000);

    expect(stored.toSorted()).toEqual(['listed', 'gone 0', ...allChanged.slice(1)].toSorted());
  });
});
