/** A namespace admin imports Secrets that running workloads use, and then deletes them. @module */
import assert from 'node:assert/strict';
import { readBlocks } from '../guide/read-blocks.ts';
import { pageSeconds, runBlocks } from '../run/pages.ts';
import type { Step } from '../run/story.ts';
import { account } from '../run/workloads.ts';
import type { World } from '../run/world.ts';
import { apply, buildSpec, getUser, runInPod, shop, store } from './tenant.ts';

interface Report {
  readonly state: string;
  readonly serviceAccounts: readonly string[];
  readonly podsUsingSecret: readonly string[];
  readonly steps: readonly { readonly commands: readonly string[] }[];
}

const name = 'cache.keys';
const everyByte = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte)).toString('base64');

function importSecret(world: World): Report {
  return JSON.parse(getUser(world).kubectl(`letterlock import secret ${name} -o json`)) as Report;
}

/** Runs the commands that a report lists, as the user would paste them. */
function followSteps(world: World, { steps }: Report): void {
  const script = steps.flatMap(({ commands }) => commands).join(' && ');
  const { status, stderr } = world.tryShell(script, { variables: getUser(world).variables });
  assert.equal(status, 0, stderr);
}

export const steps: readonly Step[] = [
  {
    title: 'the commands that an import lists move a StatefulSet and a CronJob off a binary Secret',
    seconds: 300,
    async run(world) {
      const [user, image] = [getUser(world), await world.image('app')];
      const labels = { app: 'cache' };
      const mounts = { volumeMounts: [{ name: 'keys', mountPath: '/keys' }] };
      const volumes = [{ name: 'keys', secret: { secretName: name } }];
      const template = { metadata: { labels }, spec: buildSpec(image, 'cache', mounts, { volumes }) };
      const job = { template: { spec: buildSpec(image, 'backup', mounts, { volumes, restartPolicy: 'Never' }) } };
      apply(
        world,
        account(shop, 'cache'),
        { apiVersion: 'v1', kind: 'Secret', metadata: { name }, data: { bytes: everyByte, empty: '' } },
        {
          apiVersion: 'apps/v1',
          kind: 'StatefulSet',
          metadata: { name: 'cache' },
          spec: { selector: { matchLabels: labels }, template },
        },
        {
          apiVersion: 'batch/v1',
          kind: 'CronJob',
          metadata: { name: 'backup' },
          spec: { schedule: '@daily', suspend: true, jobTemplate: { spec: job } },
        },
      );
      user.kubectl('rollout status statefulset/cache');

      let report = importSecret(world);
      assert.partialDeepStrictEqual(report, {
        state: 'InUse',
        serviceAccounts: ['backup', 'cache'],
        podsUsingSecret: ['cache-0'],
      });
      followSteps(world, report);
      user.kubectl('rollout status statefulset/cache', { seconds: 100 });
      report = importSecret(world);
      assert.equal(report.state, 'Deletable');
      followSteps(world, report);

      assert.equal(importSecret(world).state, 'Deleted');
      user.kubectl('rollout restart statefulset/cache');
      user.kubectl('rollout status statefulset/cache', { seconds: 100 });
      assert.equal(runInPod(world, 'cache-0', 'cat /keys/bytes /keys/empty | base64').replaceAll('\n', ''), everyByte);
    },
  },
  {
    title: 'every command of the page on migrating works for a namespace admin',
    seconds: pageSeconds + 10,
    async run(world) {
      const variables = { ...getUser(world).variables, APP_IMAGE: await world.image('app') };
      runBlocks(world, readBlocks('docs/how-to/migrate-from-kubernetes-secrets.md'), variables);
      const report = getUser(world).kubectl(`letterlock import secret registry -n ${store}`);
      assert.match(report, /Letterlock maintains the Secret/);
    },
  },
];
