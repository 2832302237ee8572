/** Checks that secrets are stored in the external etcd, and so survive the replacement of every server. @module */
import { namespaceObject, waitForWebhookTrust } from '../run/installation.ts';
import type { Step } from '../run/story.ts';
import { account, bindingObject, writeOrThrow, writerPod } from '../run/workloads.ts';
import { buildWrite, ci, expectNewPodToRead, inServiceNamespace, shop } from './service.ts';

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
