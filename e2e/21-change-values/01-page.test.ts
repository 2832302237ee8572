/** Runs the page on changing values as a namespace admin, and checks what running and new pods receive. @module */
import { deepStrictEqual, match, ok, strictEqual } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { readBlocks } from '../guide/read-blocks.ts';
import { installSteps } from '../run/install-steps.ts';
import { namespaceObject, prepareValues } from '../run/installation.ts';
import { createNamespaceAdmin } from '../run/namespace-admin.ts';
import { pageSeconds, runBlocks } from '../run/pages.ts';
import type { Step } from '../run/story.ts';
import { createPod, getTeamVariables, keepers, kubectl, readFile, service, shop, waitForValue } from './team.ts';

export const steps: readonly Step[] = [
  ...installSteps(service, async (world, namespace) => ({
    ...(await prepareValues(world, namespace)),
    publisher: { enabled: true },
  })),
  {
    title: 'every command of the page on changing values works for a user who is only a namespace admin',
    seconds: pageSeconds,
    async run(world) {
      world.apply([
        namespaceObject(shop, { 'pod-security.kubernetes.io/enforce': 'baseline' }),
        namespaceObject(keepers),
      ]);
      const { variables } = createNamespaceAdmin(world, shop, { alsoIn: [keepers] });
      runBlocks(world, readBlocks('docs/how-to/change-secret-values.md'), {
        ...variables,
        APP_IMAGE: await world.image('app'),
      });
    },
  },
  {
    title: "the page's pod has followed the rename and the copy, and an added ServiceAccount has the same password",
    async run(world) {
      const password = readFileSync(join(world.folder, 'password.txt'), 'utf8');
      match(password, /^\w{32}$/);
      await createPod(world, 'worker', 'worker');
      // Only the copy, which came after the rename, has brought this user name back.
      await waitForValue(world, 'orders', 'user', 'orders-v2');
      strictEqual(readFile(world, 'orders', 'password'), password);
      await waitForValue(world, 'worker', 'password', password);
      ok(!/allowCopyFrom|letterlock.dev\/rename/.test(kubectl(world, 'get lsb orders -o json')));
    },
  },
  {
    title: 'two writers who change different keys at the same time both succeed, and the pod gets both values',
    async run(world) {
      const thumbprint = kubectl(world, 'letterlock key generate --out colleague.key --quiet').trim();
      const value = { name: 'colleague', thumbprint, secrets: ['db'] };
      kubectl(
        world,
        `patch lsb orders --type json -p ${JSON.stringify([{ op: 'add', path: '/spec/writers/identities/-', value }])}`,
      );
      const script = `
        update() { for n in 1 2 3 4; do kubectl letterlock secret update db --binding orders --quiet --from-literal "$1=$1-$n" "\${@:2}"; done; }
        update user & first=$!
        update password --key colleague.key & second=$!
        wait $first; wait $second`;
      const { status, stdout, stderr } = world.tryShell(script, { variables: getTeamVariables(world), seconds: 150 });
      strictEqual(status, 0, stderr);
      const versions = stdout.trim().split('\n').map(Number);
      deepStrictEqual(
        versions.toSorted((one, other) => one - other),
        [3, 4, 5, 6, 7, 8, 9, 10],
      );
      await waitForValue(world, 'orders', 'user', 'user-4');
      await waitForValue(world, 'orders', 'password', 'password-4');
      match(kubectl(world, 'letterlock secret versions db --binding orders'), /colleague/);
    },
  },
];
