/** Admins rotate the instance key, and users, a keeper and the publisher follow as the guide describes. @module */
import { match, notStrictEqual, strictEqual } from 'node:assert';
import { namespaceFlag, waitForServers } from '../04-durable/installation.ts';
import { namespaceObject } from '../run/installation.ts';
import { readKeyId } from '../run/keepers.ts';
import { runAs, startReader, writePassword } from '../run/people.ts';
import type { Step } from '../run/story.ts';
import { account, bindingObject, readerWorkload, waitForPassword } from '../run/workloads.ts';
import type { World } from '../run/world.ts';
import { approve, unseal, waitForListening } from './quorum.ts';
import { keeperNamespace, keptShop, publishedShop, shop } from './teardown.ts';

const readFingerprint = (world: World): string => /^fingerprint +(\S+)/m.exec(runAs(world, 'anna', 'trust show'))![1]!;

/** Installs or updates the keeper, and returns its id. */
function installKeeper(world: World): string {
  const options = `--binding ${keptShop}/orders-db --namespace ${keeperNamespace} --trust ${readFingerprint(world)}`;
  return world.kubectl(`letterlock keeper install keeper ${options} --quiet`, { seconds: 120 }).trim();
}

async function scaleKeptReaders(world: World, replicas: number): Promise<void> {
  world.apply([readerWorkload(await world.image('app'), keptShop, { replicas })]);
}

function waitForPublished(world: World, password: string): Promise<void> {
  const read = `-n ${publishedShop} get secret db --ignore-not-found -o jsonpath={.data.password}`;
  return world.eventually(
    `the Secret did not have the password ${password}`,
    () => atob(world.kubectl(read)) === password,
    180,
  );
}

export const steps: readonly Step[] = [
  {
    title: 'a keeper passes a key to a pod, and the publisher publishes a Secret',
    seconds: 500,
    async run(world) {
      await waitForServers(world);
      world.apply([
        ...[keeperNamespace, keptShop, publishedShop].map((name) => namespaceObject(name)),
        account(keptShop, 'orders'),
      ]);
      const writers = { identities: [{ name: 'writer', thumbprint: readKeyId(world, 'writer'), secrets: ['db'] }] };
      const keepers = [{ name: 'keeper', thumbprint: installKeeper(world) }];
      const secrets = [{ name: 'db', keys: ['username', 'password'], asSecret: { name: 'db', publish: true } }];
      const unused = { namespace: shop, name: 'unused' };
      world.apply([
        bindingObject(keptShop, unused, { writers, keyHeldBy: 'Pod', keepers }),
        bindingObject(publishedShop, unused, { writers, secrets }),
      ]);
      for (const namespace of [keptShop, publishedShop]) {
        world.kubectl(`-n ${namespace} wait --for=condition=Ready secretbinding/orders-db --timeout=55s`);
        writePassword(world, namespace, 'before');
      }
      await scaleKeptReaders(world, 1);
      await waitForPassword(world, { namespace: keptShop, count: 1, password: 'before', seconds: 180 });
      await waitForPublished(world, 'before');
    },
  },
  {
    title: 'after the instance key is rotated, the admins unseal with their pins, and other users must pin it again',
    seconds: 500,
    async run(world) {
      const before = readFingerprint(world);
      const check = approve(world, '--rotate-instance-key', ['dora', 'anna']);
      for (const name of ['dora', 'carla', 'anna']) runAs(world, name, check);
      notStrictEqual(readFingerprint(world), before);
      match(runAs(world, 'writer', 'envelope key', { status: 8 }), /its fingerprint has changed/);
      world.kubectl(`${namespaceFlag} delete pod -l app.kubernetes.io/component=server`, { seconds: 100 });
      await waitForListening(world);
      unseal(world, ['carla', 'dora']);
      await startReader(world, shop, 'after-rotation', 'second');
    },
  },
  {
    title: 'the keeper logs the new fingerprint and passes no key, until it is installed again with the new one',
    seconds: 600,
    async run(world) {
      await scaleKeptReaders(world, 2);
      const readLog = (): string => world.kubectl(`-n ${keeperNamespace} logs deployment/keeper`);
      const fingerprint = readFingerprint(world);
      await world.eventually('the keeper did not log the new fingerprint', () => readLog().includes(fingerprint), 180);
      strictEqual(world.kubectl(`-n ${keptShop} get deployment orders -o jsonpath={.status.readyReplicas}`), '1');
      installKeeper(world);
      await waitForPassword(world, { namespace: keptShop, count: 2, password: 'before', seconds: 180 });
    },
  },
  {
    title: "after a writer pins the new fingerprint, its values reach the keeper's pods and the unchanged publisher",
    seconds: 500,
    async run(world) {
      runAs(world, 'writer', `envelope key --trust ${readFingerprint(world)}`);
      for (const namespace of [keptShop, publishedShop]) writePassword(world, namespace, 'after');
      await waitForPassword(world, { namespace: keptShop, count: 2, password: 'after', seconds: 180 });
      await waitForPublished(world, 'after');
    },
  },
];
