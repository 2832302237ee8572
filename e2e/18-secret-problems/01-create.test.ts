/** Creates all of the story's workloads at once: some before their binding claims the Secret, and some after. @module */
import { namespaceObject } from '../run/installation.ts';
import { sharedInstallSteps } from '../run/shared-installation.ts';
import type { Step } from '../run/story.ts';
import { account, podSpec, writeOrThrow, writerPod } from '../run/workloads.ts';
import { buildBinding, buildWorkload, ci, migrating, secretName, shop, type WorkloadOptions } from './workloads.ts';

const beforeClaim: readonly WorkloadOptions[] = [
  { kind: 'Deployment', name: 'early-deployment' },
  { kind: 'StatefulSet', name: 'early-set', isMounting: true },
  { kind: 'Job', name: 'early-job' },
  { kind: 'Pod', name: 'early-pod' },
  { kind: 'Job', name: 'hook', account: 'hook', hasAgent: false, isMounting: true },
  { kind: 'Pod', name: 'no-agent', hasAgent: false },
  { kind: 'Pod', name: 'host-no-agent', hasAgent: false, spec: { hostIPC: true } },
  { kind: 'Pod', name: 'old', namespace: migrating, hasAgent: false, isMounting: true },
  { kind: 'StatefulSet', name: 'apostrophe', namespace: migrating },
];

const afterClaim: readonly WorkloadOptions[] = [
  { kind: 'Deployment', name: 'missing-key', key: 'token' },
  { kind: 'StatefulSet', name: 'twice', account: 'twice' },
  { kind: 'Job', name: 'host', spec: { hostIPC: true } },
];

export const steps: readonly Step[] = [
  ...sharedInstallSteps,
  {
    title: 'pods that name a Secret are admitted while their binding does not claim that Secret',
    async run(world) {
      const image = await world.image('app');
      world.apply([
        namespaceObject(shop, { 'pod-security.kubernetes.io/enforce': 'privileged' }),
        namespaceObject(migrating),
        namespaceObject(ci),
        ...['orders', 'hook', 'twice'].map((name) => account(shop, name)),
        account(migrating, 'orders'),
        account(ci, 'deployer'),
        buildBinding(shop, { isClaiming: false }),
        buildBinding(migrating),
        {
          apiVersion: 'v1',
          kind: 'Secret',
          metadata: { name: secretName, namespace: migrating },
          stringData: { password: 'old' },
        },
        writerPod(image, ci, 'writer', 'deployer'),
      ]);
      for (const namespace of [shop, migrating])
        world.kubectl(`-n ${namespace} wait --for=condition=Ready secretbinding/orders-db --timeout=40s`);
      // Nothing listens on this port of the node, so pulling the image fails at once.
      const pulling = { ...podSpec('localhost:1/private', 'orders'), imagePullSecrets: [{ name: secretName }] };
      world.apply([
        ...beforeClaim.map((options) => buildWorkload(image, options)),
        buildWorkload(image, { kind: 'Pod', name: 'pulling', hasAgent: false, spec: pulling }),
      ]);
      world.kubectl(`-n ${ci} wait --for=condition=Ready pod/writer --timeout=90s`, { seconds: 100 });
      const by = { namespace: ci, pod: 'writer' };
      writeOrThrow(world, { by, to: shop, password: 'from-letterlock' });
      writeOrThrow(world, { by, to: migrating, password: "canary's" });
      await world.eventually('not every controller had created its pod', () => {
        const apps = world.kubectl(`-n ${shop} get pods -o jsonpath={.items[*].metadata.labels.app}`).split(' ');
        return ['early-deployment', 'early-set', 'early-job'].every((app) => apps.includes(app));
      });
    },
  },
  {
    title:
      'two bindings that claim the Secret for one ServiceAccount report a conflict, and a third for other pods does not',
    async run(world) {
      const image = await world.image('app');
      const rivals = ['first', 'second'].map((name) => buildBinding(shop, { name, accounts: ['twice'] }));
      world.apply([buildBinding(shop), ...rivals]);
      for (const name of ['first', 'second'])
        world.kubectl(`-n ${shop} wait --for=condition=SecretNamesUnique=False secretbinding/${name} --timeout=40s`);
      world.kubectl(`-n ${shop} wait --for=condition=SecretNamesUnique secretbinding/orders-db --timeout=40s`);
      world.apply(afterClaim.map((options) => buildWorkload(image, options)));
    },
  },
];
