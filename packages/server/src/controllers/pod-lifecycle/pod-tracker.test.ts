import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, test } from '@jest/globals';
import type { CachedPod } from '@letterlock/core';
import { agentContainerName } from '@letterlock/protocol';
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
    const { tracker, reported, release } = createTracker(new Error('The store is unavailable'));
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
