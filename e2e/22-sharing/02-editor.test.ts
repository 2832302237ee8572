/**
 * Shows that a user who may edit bindings, but may not create pods, cannot extend a stored value to anyone. The user
 * tries to get the values of the binding `main` to pods of the ServiceAccount `intruder`.
 * @module
 */
import assert from 'node:assert/strict';
import { setTimeout as pause } from 'node:timers/promises';
import { toSecretEnvelope, type LetterlockClient } from '@letterlock/client';
import { createNamespaceAdmin, type NamespaceAdmin } from '../run/namespace-admin.ts';
import { readIdentity, withClient } from '../run/sdk-client.ts';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import {
  buildBinding,
  evidenceOf,
  holder,
  patchWords,
  readValues,
  secretOf,
  service,
  shop,
  valuesOf,
  waitForReason,
  waitForRefusal,
  waitForValues,
} from './tenant.ts';

let editor: NamespaceAdmin;
const main = secretOf('main');
const allowCopyFrom = { binding: 'main', secret: 'db' };
const copy = { ...secretOf('copy'), from: { ...allowCopyFrom, keyHeldBy: 'Service' } } as const;
const allowCopy = [
  ...`-n ${shop} patch lsb copy --type=json -p`.split(' '),
  JSON.stringify([{ op: 'add', path: '/spec/secrets/0/allowCopyFrom', value: allowCopyFrom }]),
];

function asEditor<T>(world: World, work: (client: LetterlockClient) => Promise<T>): Promise<T> {
  return withClient(world, { service, key: 'editor' }, work);
}

/** Checks that `orders` receives a version of a binding, and that `intruder` is refused it. */
async function expectOnlyOrders(
  world: World,
  { binding = 'main', ver }: { readonly binding?: string; readonly ver: number },
  values: string,
): Promise<void> {
  await waitForValues(world, `orders.${binding}`, values);
  await waitForRefusal(world, `intruder.${binding}`, ver);
  assert.equal(readValues(world, `intruder.${binding}`), undefined);
}

export const steps: readonly Step[] = [
  {
    title: 'a user who may edit bindings but not create pods is refused each of the three ways to share values',
    run(world) {
      editor = createNamespaceAdmin(world, shop, { name: 'editor' });
      world.kubectl(`-n ${shop} delete rolebinding editor`);
      for (const role of ['letterlock-view', 'letterlock-edit'])
        world.kubectl(`-n ${shop} create rolebinding ${role} --clusterrole=${role} --serviceaccount=${shop}:editor`);
      assert.equal(editor.tryKubectl('auth can-i create pods').stdout.trim(), 'no');
      const workload = { serviceAccountNames: ['orders', 'intruder'], shareEarlierValuesWith: ['intruder'] };
      for (const words of [
        patchWords('main', { workload }),
        patchWords('main', { recipients: [holder(world, 'editor')] }),
        allowCopy,
      ])
        assert.match(editor.tryKubectl(words).stderr, /'letterlock-share'.*permission to create pods/);
    },
  },
  {
    title: 'the user may add a ServiceAccount and become a writer, but the new pods do not receive the stored value',
    async run(world) {
      const writers = { identities: ['person', 'editor'].map((name) => ({ ...holder(world, name), secrets: ['*'] })) };
      for (const binding of ['copy', 'main'])
        editor.kubectl(patchWords(binding, { workload: { serviceAccountNames: ['orders', 'intruder'] }, writers }));
      await waitForReason(world, 'main', 'Populated', 'RewriteNeeded');
      await asEditor(world, (client) => client.register(evidenceOf('main')));
      await expectOnlyOrders(world, { ver: 2 }, 'orders:second');
    },
  },
  {
    title: 'changing one key does not give the other key to the added ServiceAccount',
    async run(world) {
      const values = valuesOf({ username: 'changed' });
      const written = await asEditor(world, (client) => client.updateBindingSecret({ ...main, values }));
      await expectOnlyOrders(world, written, 'changed:second');
    },
  },
  {
    title: 'a change is refused if the added ServiceAccount is the only one',
    async run(world) {
      editor.kubectl(patchWords('main', { workload: { serviceAccountNames: ['intruder'] } }));
      await waitForReason(world, 'main', 'Populated', 'RewriteNeeded');
      const values = valuesOf({ username: 'again' });
      const updating = asEditor(world, (client) => client.updateBindingSecret({ ...main, values }));
      await assert.rejects(updating, { code: 'denied', reason: 'earlier_values_not_shared' });
      editor.kubectl(patchWords('main', { workload: { serviceAccountNames: ['orders', 'intruder'] } }));
      await waitForReason(world, 'main', 'Populated', 'RewriteNeeded');
    },
  },
  {
    title: 'a copy is refused without allowCopyFrom, and with it reaches only the ServiceAccounts of the source',
    async run(world) {
      await asEditor(world, async (client) => {
        await assert.rejects(client.copyBindingSecret(copy), { code: 'denied', reason: 'copy_not_allowed' });
        world.kubectl(allowCopy);
        await waitForReason(world, 'copy', 'Shared', 'Shared');
        const { ver } = await client.copyBindingSecret(copy);
        await expectOnlyOrders(world, { binding: 'copy', ver }, 'changed:second');
      });
    },
  },
  {
    title: 'a rollback does not give an earlier version to the added ServiceAccount',
    async run(world) {
      const written = await asEditor(world, (client) => client.rollbackBindingSecret({ ...main, ver: 1 }));
      await expectOnlyOrders(world, written, 'orders:first');
    },
  },
  {
    title: 'exporting an earlier version and applying the envelope does not give it to the added ServiceAccount',
    async run(world) {
      // An envelope is stored only if it was signed in a later second than the last write.
      await pause(1100);
      const { envelope, keys } = await asEditor(world, (client) => client.exportBindingSecret({ ...main, ver: 2 }));
      const object = toSecretEnvelope({ envelope, keys, writer: readIdentity(world, 'editor') });
      editor.kubectl('create -f -', { input: JSON.stringify(object) });
      await expectOnlyOrders(world, { ver: 5 }, 'orders:second');
    },
  },
  {
    title: 'the added ServiceAccount receives a later full write, after which a rollback is refused',
    async run(world) {
      await asEditor(world, async (client) => {
        await client.writeBindingSecret({ ...main, values: valuesOf({ username: 'new', password: 'known' }) });
        await waitForValues(world, 'intruder.main', 'new:known');
        await assert.rejects(client.rollbackBindingSecret({ ...main, ver: 1 }), {
          reason: 'earlier_values_not_shared',
        });
      });
    },
  },
  {
    title:
      "a waiting pod starts with the value within seconds after a user who may create pods runs the status's command",
    async run(world) {
      const message = await waitForReason(world, 'copy', 'Populated', 'RewriteNeeded');
      const command = message.slice(message.indexOf('kubectl '));
      assert.match(world.tryShell(command, { variables: editor.variables }).stderr, /permission to create pods/);
      const started = Date.now();
      assert.equal(world.tryShell(command).status, 0);
      await waitForValues(world, 'intruder.copy', 'changed:second', 30);
      world.note(`${Date.now() - started} ms after: ${command}`);
      await waitForReason(world, 'copy', 'Populated', 'Written');
    },
  },
  {
    title: 'recreating a binding for readers does not let the user read its retained values',
    async run(world) {
      editor.kubectl('delete lsb copy');
      const spec = { workload: undefined, keyHeldBy: 'Reader', recipients: [holder(world, 'editor')] };
      editor.kubectl('create -f -', { input: JSON.stringify(buildBinding(world, 'copy', [], { spec })) });
      await waitForReason(world, 'copy', 'Populated', 'RewriteNeeded');
      const reading = asEditor(world, (client) => client.readBindingSecret(secretOf('copy')));
      await assert.rejects(reading, { code: 'not_found' });
    },
  },
];
