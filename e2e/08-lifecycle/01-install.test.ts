/** Records the cluster's objects, then installs the service with a binding, a writer and a reader. @module */
import { helmApply, namespaceObject, prepareValues, waitForWebhookTrust } from '../run/installation.ts';
import type { Step } from '../run/story.ts';
import {
  account,
  writeOrThrow,
  waitForPassword,
  readerWorkload,
  listRunningPods,
  writerPod,
} from '../run/workloads.ts';
import { listObjects } from './inventory.ts';
import { ci, facts, purgedBinding, purgeFinalizer, second, service, shop } from './lifecycle.ts';

export const steps: readonly Step[] = [
  {
    title: 'the server image, two agent images and the application image are built and imported',
    seconds: 240,
    async run(world) {
      for (const name of ['server', 'agent', 'agent-successor', 'app'] as const) world.note(await world.image(name));
    },
  },
  {
    title: "the cluster's objects are recorded before Letterlock is installed",
    async run(world) {
      const namespaces = [service, second, shop, ci];
      world.apply(namespaces.map((name) => namespaceObject(name)));
      for (const name of namespaces) {
        world.kubectl(`-n ${name} wait --for=create serviceaccount/default --timeout=30s`);
        world.kubectl(`-n ${name} wait --for=create configmap/kube-root-ca.crt --timeout=30s`);
      }
      const before = listObjects(world);
      world.facts.set(facts.before, JSON.stringify(before));
      world.note(`${before.length} objects`);
    },
  },
  {
    title: 'Helm installs the chart in transient mode',
    seconds: 240,
    async run(world) {
      const values = await prepareValues(world, service);
      world.facts.set(facts.values, JSON.stringify(values));
      helmApply(world, 'install', service, values);
      await waitForWebhookTrust(world);
    },
  },
  {
    title: 'a binding with deletionPolicy: Purge delivers a secret and gets the purge finalizer',
    async run(world) {
      const image = await world.image('app');
      world.apply([account(shop, 'orders'), account(ci, 'deployer'), purgedBinding]);
      world.kubectl(`-n ${shop} wait --for=condition=Ready secretbinding/orders-db --timeout=30s`);
      world.apply([readerWorkload(image, shop, { replicas: 1 }), writerPod(image, ci, 'writer', 'deployer')]);
      world.kubectl(`-n ${ci} wait --for=condition=Ready pod/writer --timeout=50s`);
      writeOrThrow(world, { by: { namespace: ci, pod: 'writer' }, to: shop, password: 'first' });
      await waitForPassword(world, { namespace: shop, count: 1, password: 'first' });
      world.facts.set(facts.reader, listRunningPods(world, shop)[0]!);
      const finalizers = world.kubectl(`-n ${shop} get lsb orders-db -o jsonpath={.metadata.finalizers}`);
      if (!finalizers.includes(purgeFinalizer)) throw new Error(`The binding has the finalizers ${finalizers}`);
    },
  },
];
