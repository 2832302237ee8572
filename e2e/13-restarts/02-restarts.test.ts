/** An update restarts applications that read once: in place by their kubelets, or by eviction with regard to a budget. @module */
import type { Step } from '../run/story.ts';
import { runningPods } from '../run/workloads.ts';
import {
  application,
  filesWritten,
  leastReadyUntil,
  readBy,
  replicas,
  restartsOf,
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

function demandOneAway(least: number): void {
  if (least !== replicas - 1) throw new Error(`${least} of ${replicas} pods were ready at the worst moment`);
}

export const steps: readonly Step[] = [
  {
    title: 'a new password: the same pods restart their containers, one after the other',
    seconds: 150,
    async run(world) {
      const before = runningPods(world, shop).join();
      writePassword(world, 'second');
      demandOneAway(await leastReadyUntil(world, 'orders', 'second', 120));
      if (runningPods(world, shop).join() !== before) throw new Error('They are other pods');
    },
  },
  {
    title: 'the same password again restarts nobody',
    seconds: 60,
    async run(world) {
      const before = restartsOf(world, 'orders');
      writePassword(world, 'second');
      await filesWritten(world, 'orders', 2);
      await watchForSeconds(6);
      const after = restartsOf(world, 'orders');
      if (after !== before) throw new Error(`Restarts were ${before}, and are ${after}`);
    },
  },
  {
    title: 'pods with a preStop hook are to be evicted, and a budget of none keeps them',
    seconds: 200,
    async run(world) {
      const lifecycle = { preStop: { sleep: { seconds: 1 } } };
      world.apply([application(await world.image('app'), 'careful', { lifecycle }), budget(0)]);
      await leastReadyUntil(world, 'careful', 'second', 90);
      writePassword(world, 'third');
      await leastReadyUntil(world, 'orders', 'third', 100);
      const read = readBy(world, 'careful');
      if (!read.every((line) => line.endsWith(' second'))) throw new Error(read.join('\n'));
    },
  },
  {
    title: 'with a budget of one they are replaced, one after the other',
    seconds: 200,
    async run(world) {
      const before = runningPods(world, shop, 'careful');
      world.apply([budget(1)]);
      demandOneAway(await leastReadyUntil(world, 'careful', 'third', 180));
      if (runningPods(world, shop, 'careful').some((pod) => before.includes(pod)))
        throw new Error('One is the same pod');
    },
  },
  {
    title: 'a pod that two budgets select is not evicted, and an event names the cause',
    seconds: 120,
    async run(world) {
      const before = runningPods(world, shop, 'careful').join();
      world.apply([budget(1, 'second-budget')]);
      writePassword(world, 'fourth');
      const messages = `-n ${shop} get events --field-selector reason=RestartNeeded -o jsonpath={.items[*].message}`;
      const isReported = (): boolean => world.kubectl(messages).includes('more than one PodDisruptionBudget');
      await world.eventually('no event named the budgets', isReported, 100);
      if (runningPods(world, shop, 'careful').join() !== before) throw new Error('A pod was replaced');
    },
  },
];
