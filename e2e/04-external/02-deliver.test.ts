/** Checks that secrets are stored in the external etcd, and so survive the replacement of every server. @module */
import { namespaceObject, waitForWebhookTrust } from '../run/installation.ts';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import { account, bindingObject, writeOrThrow, readingJob, writerPod } from '../run/workloads.ts';
import { buildWrite, ci, inServiceNamespace, shop } from './service.ts';

/** Checks that a new pod receives the secret. */
async function expectNewPodToRead(world: World, name: string): Promise<void> {
  world.apply([readingJob(await world.image('app'), shop, name)]);
  world.kubectl(`-n ${shop} wait --for=condition=Complete job/${name} --timeout=50s`);
  const password = world.kubectl(`-n ${shop} logs job/${name} -c app`);
  if (password !== 'stored') throw new Error(`The pod read ${password}`);
}

export const steps: readonly Step[] = [
  {
    title: 'a pod receives a secret that another pod wrote',
    async run(world) {
      await waitForWebhookTrust(world);
      world.apply([namespaceObject(shop), namespaceObject(ci)]);
      const writer = { namespace: ci, name: 'deployer' };
      world.apply([account(shop, 'orders'), account(ci, 'deployer'), bindingObject(shop, writer)]);
      world.kubectl(`-n ${shop} wait --for=condition=Ready secretbinding/orders-db --timeout=30s`);
      world.apply([writerPod(await world.image('app'), ci, 'writer', 'deployer')]);
      world.kubectl(`-n ${ci} wait --for=condition=Ready pod/writer --timeout=50s`);
      writeOrThrow(world, buildWrite('stored'));
      await expectNewPodToRead(world, 'first');
    },
  },
  {
    title: 'a new pod receives the secret after every server pod is replaced',
    async run(world) {
      world.kubectl(`${inServiceNamespace} rollout restart statefulset/letterlock-server`);
      world.kubectl(`${inServiceNamespace} rollout status statefulset/letterlock-server --timeout=120s`, {
        seconds: 130,
      });
      await expectNewPodToRead(world, 'again');
    },
  },
];
