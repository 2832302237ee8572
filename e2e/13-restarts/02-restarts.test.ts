/**
 * Checks that an update restarts applications that read their secret only at startup. The kubelet restarts them in
 * place, or the service evicts them within their PodDisruptionBudget.
 * @module
 */
import type { Step } from '../run/story.ts';
import { listRunningPods } from '../run/workloads.ts';
import {
  application,
  waitForFileWrites,
  waitForPassword,
  listPasswordsRead,
  replicas,
  readRestartCounts,
  shop,
  watchForSeconds,
  writePassword,
} from './applications.ts';

const budget = (maxUnavailable: number, name = 'careful'): object => ({
  apiVersion: 'policy/v1',
  kind: 'PodDisruptionBudget',
  metadata: { name, namespace: shop },
  spec: { maxUnavailable, selector: { matchLabels: { app: 'careful' } } },
});

function demandOneUnavailable(minReady: number): void {
  if (minReady !== replicas - 1) throw new Error(`${minReady} of ${replicas} pods were ready at the worst moment`);
}

export const steps: readonly Step[] = [
  {
    title: 'a new password restarts the containers in place, one pod at a time',
    async run(world) {
      const before = listRunningPods(world, shop).join();
      writePassword(world, 'second');
      demandOneUnavailable(await waitForPassword(world, 'orders', 'second', 120));
      if (listRunningPods(world, shop).join() !== before)
        throw new Error('The pods were replaced instead of restarted in place');
    },
  },
  {
    title: 'writing the same password again restarts no container',
    async run(world) {
      const before = readRestartCounts(world, 'orders');
      writePassword(world, 'second');
      await waitForFileWrites(world, 'orders', 2);
      await watchForSeconds(6);
      const after = readRestartCounts(world, 'orders');
      if (after !== before) throw new Error(`The restart counts changed from ${before} to ${after}`);
    },
  },
  {
    title: 'pods with a preStop hook are not restarted while their PodDisruptionBudget allows no eviction',
    seconds: 200,
    async run(world) {
      const lifecycle = { preStop: { sleep: { seconds: 1 } } };
      world.apply([application(await world.image('app'), 'careful', { lifecycle }), budget(0)]);
      await waitForPassword(world, 'careful', 'second', 90);
      writePassword(world, 'third');
      await waitForPassword(world, 'orders', 'third', 100);
      const read = listPasswordsRead(world, 'careful');
      if (!read.every((line) => line.endsWith(' second'))) throw new Error(read.join('\n'));
    },
  },
  {
    title: 'pods with a preStop hook are evicted one at a time once their PodDisruptionBudget allows it',
    seconds: 200,
    async run(world) {
      const before = listRunningPods(world, shop, 'careful');
      world.apply([budget(1)]);
      demandOneUnavailable(await waitForPassword(world, 'careful', 'third', 180));
      if (listRunningPods(world, shop, 'careful').some((pod) => before.includes(pod)))
        throw new Error('A pod was not replaced');
    },
  },
  {
    title: 'a pod that two budgets select is not evicted, and an event names the cause',
    async run(world) {
      const before = listRunningPods(world, shop, 'careful').join();
      world.apply([budget(1, 'second-budget')]);
      writePassword(world, 'fourth');
      const messages = `-n ${shop} get events --field-selector reason=RestartNeeded -o jsonpath={.items[*].message}`;
      const isReported = (): boolean => world.kubectl(messages).includes('more than one PodDisruptionBudget');
      await world.eventually('no event named the budgets', isReported, 100);
      if (listRunningPods(world, shop, 'careful').join() !== before) throw new Error('A pod was replaced');
    },
  },
];
