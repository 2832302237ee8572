/**
 * Starts pods under the chart and images of commit 2488e399, and upgrades the service. The agents of those pods, and a
 * keeper of that commit, must then handle every new kind of version.
 * @module
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { createSecretEnvelope, formatPublicKeyFile, type LetterlockClient } from '@letterlock/client';
import {
  buildBinding,
  buildKeptDeployment,
  buildPod,
  evidenceOf,
  holder,
  keeper,
  patchWords,
  secretOf,
  service,
  shop,
  valuesOf,
  waitForReason,
  waitForValues,
} from '../22-sharing/tenant.ts';
import { readImageDigest, type BuiltImage } from '../run/build-image.ts';
import { importImagesStep } from '../run/install-steps.ts';
import {
  helmApply,
  imageValues,
  namespaceObject,
  prepareValues,
  release,
  waitForWebhookTrust,
  type ServiceValues,
} from '../run/installation.ts';
import { readKeyId, scaleKeeper, withService } from '../run/keepers.ts';
import { readIdentity, withClient } from '../run/sdk-client.ts';
import type { Step } from '../run/story.ts';
import { account } from '../run/workloads.ts';
import type { World } from '../run/world.ts';
import { buildReleasedImages, releasedCommit, releasedSource, skipReason } from './released.ts';

let released: Readonly<Record<'server' | 'agent', BuiltImage>>;
let values: ServiceValues;
const main = secretOf('main');

function asWriter<T>(world: World, work: (client: LetterlockClient) => Promise<T>): Promise<T> {
  return withClient(world, { service, key: 'person' }, work);
}

const allSteps: readonly Step[] = [
  importImagesStep,
  {
    title: `the chart and images of ${releasedCommit} are built from Git history and installed`,
    seconds: 300,
    async run(world) {
      released = buildReleasedImages();
      // An earlier story may have left this CRD, which the upgrade could not adopt.
      world.kubectl('delete crd secretenvelopes.letterlock.dev --ignore-not-found');
      for (const { file } of Object.values(released)) world.importImage(file);
      values = await prepareValues(world, service);
      const agent = { image: imageValues(released.agent.image), formerDigests: [readImageDigest(released.agent.file)] };
      const old = { ...values, image: imageValues(released.server.image), agent };
      writeFileSync(join(world.folder, 'released.json'), JSON.stringify(old));
      const words = `install ${release} ${releasedSource}/charts/letterlock --namespace ${service} --values released.json`;
      world.helm(`${words} --take-ownership --force-conflicts --wait --timeout 120s`, { seconds: 130 });
      await waitForWebhookTrust(world);
    },
  },
  {
    title: 'four pods get the released agent, which keeps running while the service is upgraded',
    seconds: 300,
    async run(world) {
      for (const name of ['person', 'dba', keeper]) world.letterlock(`key generate --out ${name}.key`);
      world.apply([namespaceObject(shop)]);
      world.apply([
        account(shop, 'orders'),
        account(shop, 'worker'),
        buildBinding(world, 'main', ['orders']),
        buildBinding(world, 'copy', ['orders']),
        buildBinding(world, 'kept', ['orders'], { spec: { keyHeldBy: 'Pod', keepers: [holder(world, keeper)] } }),
      ]);
      world.kubectl(`-n ${shop} wait --for=condition=Ready lsb --all --timeout=50s`);
      const image = await world.image('app');
      const pods = ['main', 'copy'].map((binding) => buildPod(image, 'orders', binding));
      world.apply([buildKeptDeployment(image), ...pods, buildPod(image, 'worker', 'main')]);
      await world.eventually(
        'the Deployment had no pod',
        () => world.kubectl(`-n ${shop} get pods -l app -o name`) !== '',
      );
      const running = 'jsonpath={.status.initContainerStatuses[0].state.running.startedAt}';
      world.kubectl(`-n ${shop} wait --for=${running} pods --all --timeout=90s`, { seconds: 100 });
      const images = world.kubectl(`-n ${shop} get pods -o jsonpath={.items[*].spec.initContainers[0].image}`);
      assert.deepEqual(images.split(' '), Array<string>(4).fill(released.agent.image));
      const formerDigests = [...values.agent.formerDigests, readImageDigest(released.agent.file)];
      const agent = { ...values.agent, formerImages: [released.agent.image], formerDigests };
      helmApply(world, 'upgrade', service, { ...values, agent });
      await waitForReason(world, 'main', 'Populated', 'InstanceReplaced');
      await asWriter(world, async (client) => {
        await client.register(evidenceOf('main'));
        await client.writeBindingSecret({
          ...main,
          ver: 1,
          values: valuesOf({ username: 'orders', password: 'first' }),
        });
      });
      // The kubelet takes up to 90 seconds to show the new instance's trust bundle to a pod.
      await waitForValues(world, 'orders.main', 'orders:first', 150);
    },
  },
  {
    title: 'a released agent reads a version in which one key was changed',
    async run(world) {
      await asWriter(world, (client) =>
        client.updateBindingSecret({ ...main, values: valuesOf({ password: 'changed' }) }),
      );
      await waitForValues(world, 'orders.main', 'orders:changed');
    },
  },
  {
    title: 'a released agent reads a rollback',
    async run(world) {
      await asWriter(world, (client) => client.rollbackBindingSecret({ ...main, ver: 1 }));
      await waitForValues(world, 'orders.main', 'orders:first');
    },
  },
  {
    title: 'a released agent reads a copy',
    async run(world) {
      const allowCopyFrom = { binding: 'main', secret: 'db' };
      world.apply([buildBinding(world, 'copy', ['orders'], { secret: { allowCopyFrom } })]);
      await waitForReason(world, 'copy', 'Shared', 'Shared');
      const from = { ...allowCopyFrom, keyHeldBy: 'Service' } as const;
      await asWriter(world, (client) => client.copyBindingSecret({ ...secretOf('copy'), from }));
      await waitForValues(world, 'orders.copy', 'orders:first');
    },
  },
  {
    title: 'a released agent reads a value that is shared with its ServiceAccount',
    async run(world) {
      const workload = { serviceAccountNames: ['orders', 'worker'], shareEarlierValuesWith: ['worker'] };
      world.kubectl(patchWords('main', { workload }));
      await waitForValues(world, 'worker.main', 'orders:first');
    },
  },
  {
    title: 'a released keeper and agent deliver a version that is also encrypted to a recipient',
    seconds: 240,
    async run(world) {
      world.kubectl(patchWords('kept', { recipients: [holder(world, 'dba')] }));
      await waitForReason(world, 'kept', 'Shared', 'Shared');
      for (const key of ['dba', keeper])
        await withClient(world, { service, key }, (client) => client.register(evidenceOf('kept')));
      world.apply([namespaceObject(keeper)]);
      world.kubectl(`-n ${keeper} create secret generic keeper --from-file=keeper.key=${keeper}.key`);
      const manifest = `${releasedSource}/packages/cli/bin/letterlock keeper manifest --binding ${shop}/kept --namespace ${keeper} --key-secret keeper --image ${released.server.image}`;
      const { status, stderr } = await withService(world, service, (variables) =>
        world.tryShell(`${manifest} | kubectl apply -f -`, { variables }),
      );
      assert.equal(status, 0, stderr);
      scaleKeeper(world, keeper, 1);
      const to = [readKeyId(world, 'dba'), readKeyId(world, keeper)];
      const write = { ...secretOf('kept'), keyHeldBy: 'Pod', to, ver: 1 } as const;
      const { recipients } = await asWriter(world, (client) =>
        client.writeBindingSecret({ ...write, values: valuesOf({ username: 'kept', password: 'both' }) }),
      );
      assert.equal(recipients.length, 2);
      await waitForValues(world, 'deployment/kept', 'kept:both');
    },
  },
  {
    title: 'a released agent reads a value that was stored from a SecretEnvelope',
    async run(world) {
      // An envelope is stored only if it was signed in a later second than the last write.
      await pause(1100);
      const envelopeKey = await asWriter(world, (client) => client.envelopeKey());
      const envelope = await createSecretEnvelope({
        namespace: shop,
        binding: 'main',
        secret: 'db',
        publicKey: formatPublicKeyFile({ keyHeldBy: 'Service', envelopeKey }),
        values: valuesOf({ username: 'git', password: 'enveloped' }),
        writer: readIdentity(world, 'person'),
      });
      world.apply([envelope]);
      await waitForValues(world, 'orders.main', 'git:enveloped');
    },
  },
];

export const steps: readonly Step[] = allSteps.map((step) => ({ ...step, skipReason }));
