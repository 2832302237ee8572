/** Changes the admins and the instance key under the running pods of the first file. @module */
import assert from 'node:assert/strict';
import { demandAsAdmin, listPods, namespaceFlag, servers, waitForServers } from '../04-durable/installation.ts';
import { checkNewPodReads, ci, shop, waitForReaders } from '../04-durable/workloads.ts';
import type { Step } from '../run/story.ts';
import { write } from '../run/workloads.ts';
import type { World } from '../run/world.ts';

let changedAt = 0;

const readPublishedKey = (world: World): string =>
  world.kubectl(`-n ${shop} get configmap letterlock-trust -o jsonpath={.data.instance-key\\.json}`);

export const steps: readonly Step[] = [
  {
    title: 'a quorum rotates the instance key, and the service publishes the new key without sealing',
    async run(world) {
      const before = readPublishedKey(world);
      const change = 'quorum change --remove carla --rotate-instance-key --file change.signed';
      await demandAsAdmin(world, 'anna', change);
      await demandAsAdmin(world, 'ben', change);
      await demandAsAdmin(world, 'anna', 'share check');
      await demandAsAdmin(world, 'ben', 'share check');
      changedAt = Date.now();
      await world.eventually('the published key did not change', () => readPublishedKey(world) !== before);
      await waitForServers(world);
      const logs = servers.map((pod) => world.kubectl(`${namespaceFlag} logs ${pod}`)).join('');
      assert.match(logs, /Rotated the stored keys/);
      assert.doesNotMatch(logs, /rolled back/);
      assert.ok(listPods(world, 'server').every(({ restarts }) => restarts === 0));
    },
  },
  {
    title: 'a new pod reads the value from before the change',
    run: (world) => checkNewPodReads(world, 'after-the-new-key', 'after-the-outage'),
  },
  {
    title: 'the running agents follow the new key, and write and receive a new value',
    seconds: 300,
    async run(world) {
      const password = 'after-the-new-key';
      const isWritten = (): boolean =>
        write(world, { by: { namespace: ci, pod: 'writer' }, to: shop, password }).stdout.endsWith(' 201');
      await world.eventually('no write succeeded', isWritten, 180);
      await waitForReaders(world, password);
      world.note(`${((Date.now() - changedAt) / 1000).toFixed(1)} s after the change`);
    },
  },
];
