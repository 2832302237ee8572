import { expect, test } from '@jest/globals';
import type { ControllerView, UnsealedSources } from './controller-ports.ts';
import { createTaskScheduler } from './periodic-tasks.ts';
import { createCleanUpTasks } from './secret-binding/clean-up-tasks.ts';

test('runs one step of the key sweep at a time, and continues after a step fails', async () => {
  const warned: string[] = [];
  const log = { warn: (_: object, message: string) => warned.push(message) } as never;
  const tasks = createCleanUpTasks({ options: { log } } as unknown as ControllerView, () => undefined);
  const scheduler = createTaskScheduler(tasks, log);
  const steps: PromiseWithResolvers<boolean>[] = [];
  const sources = {
    sweepKeys: () => {
      steps.push(Promise.withResolvers());
      return steps.at(-1)!.promise;
    },
  } as unknown as UnsealedSources;
  scheduler.tick(sources);
  scheduler.tick(sources);
  expect(steps).toHaveLength(1);
  steps[0]!.reject(new Error('The store is unavailable'));
  await scheduler.settle();
  expect(warned).toEqual(['Could not destroy the unused encryption keys of SecretBindings']);
  scheduler.tick(sources);
  expect(steps).toHaveLength(2);
  steps[1]!.resolve(true);
  await scheduler.settle();
});

test('reports the namespaces in which a sweep retained or purged a deleted binding', async () => {
  const view = {
    options: { log: { info: () => undefined } },
    world: { isCurrent: () => true },
    readDeletions: async () => ({}),
  };
  const reported: string[] = [];
  const [purge] = createCleanUpTasks(view as unknown as ControllerView, (deleted) => reported.push(...deleted.keys()));
  const purgeRetained: UnsealedSources['purgeRetained'] = async ({ retained }) => {
    retained?.('shop', 'orders-db', 1);
    return ['web/login'];
  };
  await purge?.run({ purgeRetained } as UnsealedSources);
  expect(reported).toEqual(['shop', 'web']);
});

test.each([
  { state: 'stays current', isCurrentLater: true, cleared: 1 },
  { state: 'becomes stale', isCurrentLater: false, cleared: 0 },
])('reports whether a sweep skipped bindings if the cache $state', async (row) => {
  const facts = { isCurrent: true, cleared: 0 };
  const readDeletions = async () => ({ clear: async () => void (facts.cleared += 1) });
  const view = { options: {}, bindings: new Map(), world: { isCurrent: () => facts.isCurrent }, readDeletions };
  const [purge] = createCleanUpTasks(view as unknown as ControllerView, () => undefined);
  const purgeRetained: UnsealedSources['purgeRetained'] = async ({ exists, hasSkipped, deletions }) => {
    facts.isCurrent = row.isCurrentLater;
    exists('shop', 'orders-db');
    facts.isCurrent = true;
    if (hasSkipped?.() !== true) await deletions.clear();
    return [];
  };
  await purge?.run({ purgeRetained } as UnsealedSources);
  expect(facts.cleared).toBe(row.cleared);
});
