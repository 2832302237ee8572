/**
 * Checks that uninstalling leaves only the CRDs and blocks nothing, and that the service can then be installed in
 * another namespace.
 * @module
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { helmApply, helmUninstall, waitForWebhookTrust } from '../run/installation.ts';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import {
  account,
  writeOrThrow,
  waitForPassword,
  readPassword,
  plainPod,
  readerWorkload,
  listRunningPods,
  writerPod,
} from '../run/workloads.ts';
import { definitions, demandNothingNew, listObjects } from './inventory.ts';
import { ci, facts, purgedBinding, second, service, shop } from './lifecycle.ts';

const before = (world: World): readonly string[] => JSON.parse(world.facts.get(facts.before)!) as string[];

/** Deletes the objects that users created, which uninstalling never removes. */
function deleteWorkloads(world: World): void {
  world.kubectl(`-n ${shop} delete deployment/orders secretbinding/orders-db serviceaccount/orders --timeout=30s`);
  world.kubectl(`-n ${ci} delete pod/writer serviceaccount/deployer --timeout=30s`);
}

/** Returns the commands under "Uninstall by hand" in the installation guide. */
function readManualUninstall(): string {
  const guide = readFileSync(join(import.meta.dirname, '../../docs/how-to/install-on-kubernetes.md'), 'utf8');
  const block = /^## Uninstall by hand$.*?^```sh\n(.*?)^```$/ms.exec(guide)?.[1];
  if (block === undefined) throw new Error('The guide has no sh block under "Uninstall by hand"');
  return block;
}

/**
 * Runs a script until it succeeds. It retries because an admission policy can go on refusing requests for a moment
 * after it is deleted. Later checks verify that the script left nothing behind.
 */
async function runUntilSuccess(world: World, script: string): Promise<void> {
  await world.eventually('the commands failed', () => world.tryShell(script).status === 0);
}

export const steps: readonly Step[] = [
  {
    title: 'running pods retain their files when Helm uninstalls the release',
    run(world) {
      helmUninstall(world, service);
      const found = readPassword(world, shop, listRunningPods(world, shop)[0]!);
      if (found !== 'fourth') throw new Error(`The reader has ${found}`);
    },
  },
  {
    title: 'after uninstalling, a pod that requests injection starts because the webhook is gone',
    async run(world) {
      const asking = { 'letterlock.dev/inject': 'true' };
      world.apply([plainPod(await world.image('app'), shop, 'asking', asking)]);
      world.kubectl(`-n ${shop} wait --for=condition=Ready pod/asking --timeout=30s`);
      world.kubectl(`-n ${shop} delete pod asking --wait=true`);
    },
  },
  {
    title: 'after uninstalling, bindings have no finalizers and can be deleted',
    run(world) {
      const finalizers = world.kubectl(`-n ${shop} get lsb orders-db -o jsonpath={.metadata.finalizers}`);
      if (finalizers !== '') throw new Error(`The binding has the finalizers ${finalizers}`);
      deleteWorkloads(world);
    },
  },
  {
    title: 'after uninstalling, the CRDs are the only Letterlock objects left in the cluster',
    run: (world) => demandNothingNew(world, before(world), definitions),
  },
  {
    title: 'a new installation in another namespace adopts the CRDs and delivers a secret',
    seconds: 240,
    async run(world) {
      const image = await world.image('app');
      helmApply(world, 'install', second, JSON.parse(world.facts.get(facts.values)!) as object);
      await waitForWebhookTrust(world);
      world.apply([account(shop, 'orders'), account(ci, 'deployer'), purgedBinding]);
      world.kubectl(`-n ${shop} wait --for=condition=Ready secretbinding/orders-db --timeout=30s`);
      world.apply([readerWorkload(image, shop, { replicas: 1 }), writerPod(image, ci, 'writer', 'deployer')]);
      world.kubectl(`-n ${ci} wait --for=condition=Ready pod/writer --timeout=50s`);
      writeOrThrow(world, { by: { namespace: ci, pod: 'writer' }, to: shop, password: 'fifth' });
      await waitForPassword(world, { namespace: shop, count: 1, password: 'fifth' });
    },
  },
  {
    title: "if the clean-up Job does not run, the service's objects remain and a finalizer blocks deleting a binding",
    async run(world) {
      world.kubectl(`delete namespace ${second} --timeout=90s`, { seconds: 100 });
      // Delete the cluster-scoped objects, which Helm would remove even without the Job.
      const deleteClusterObjects = readManualUninstall()
        .split('\n')
        .find((line) => line.includes('clusterrolebinding'));
      await runUntilSuccess(world, deleteClusterObjects!);
      const known = new Set([...before(world), ...definitions]);
      const left = listObjects(world).filter((each) => !known.has(each));
      for (const each of [`ConfigMap ${shop}/letterlock-trust`, `ConfigMap ${ci}/letterlock-trust`, 'SecretRecipient '])
        if (!left.some((object) => object.startsWith(each)))
          throw new Error(`Expected ${each} to remain, found: ${left.join(', ')}`);
      const { status } = world.tryKubectl(`-n ${shop} delete secretbinding/orders-db --timeout=3s`);
      if (status === 0) throw new Error('The finalizer did not block the deletion of the binding');
    },
  },
  {
    title: "the guide's manual uninstall commands clean up, so that the binding's namespace can be deleted",
    seconds: 240,
    async run(world) {
      await runUntilSuccess(world, readManualUninstall());
      world.kubectl(`delete namespace ${shop} --timeout=60s`, { seconds: 70 });
      world.kubectl(`-n ${ci} delete pod/writer serviceaccount/deployer --timeout=30s`);
    },
  },
  {
    title: 'deleting the CRDs returns the cluster to its state before the installation',
    async run(world) {
      world.kubectl(
        'delete crd secretbindings.letterlock.dev secretenvelopes.letterlock.dev secretrecipients.letterlock.dev --timeout=50s',
      );
      await demandNothingNew(world, before(world));
      const ours = listObjects(world).filter((each) => each.toLowerCase().includes('letterlock.dev'));
      if (ours.length > 0) throw new Error(`These objects remain: ${ours.join(', ')}`);
    },
  },
];
