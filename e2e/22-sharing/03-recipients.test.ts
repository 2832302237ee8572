/** Checks that recipients read a binding's values, and that they stop doing so without the admission policies. @module */
import assert from 'node:assert/strict';
import { chart, release } from '../run/installation.ts';
import { asPerson, readKeyId, scaleKeeper, startKeeper } from '../run/keepers.ts';
import { withClient } from '../run/sdk-client.ts';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import {
  evidenceOf,
  holder,
  keeper,
  patchWords,
  secretOf,
  service,
  shop,
  waitForReason,
  waitForValues,
} from './tenant.ts';

const dba = { service, key: 'dba' };

function readPassword(world: World, binding: string, keyHeldBy: 'Service' | 'Pod'): Promise<string> {
  return withClient(world, dba, async (client) => {
    using read = await client.readBindingSecret({ ...secretOf(binding), keyHeldBy });
    return Buffer.from(read.values.get('password')!.expose()).toString();
  });
}

export const steps: readonly Step[] = [
  {
    title: 'a recipient registers through the binding, and reads a value that was written before it was added',
    async run(world) {
      world.kubectl(patchWords('main', { recipients: [holder(world, 'dba')] }));
      await waitForReason(world, 'main', 'Shared', 'Shared');
      await withClient(world, dba, (client) => client.register(evidenceOf('main')));
      assert.equal(await readPassword(world, 'main', 'Service'), 'known');
    },
  },
  {
    title: "a recipient of a binding with keepers reads a value after the status's command has written it again",
    seconds: 240,
    async run(world) {
      await startKeeper(world, keeper, { service, binding: `${shop}/kept` });
      scaleKeeper(world, keeper, 1);
      const write = `secret write db --binding ${shop}/kept --to ${readKeyId(world, keeper)} --from-env-file -`;
      await asPerson(world, service, write, 'username=kept\npassword=before\n');
      await waitForValues(world, 'deployment/kept', 'kept:before');
      world.kubectl(patchWords('kept', { recipients: [holder(world, 'dba')] }));
      const message = await waitForReason(world, 'kept', 'Shared', 'RewriteNeeded');
      await assert.rejects(readPassword(world, 'kept', 'Pod'), { code: 'not_found' });
      const command = message.slice(message.indexOf('secret write'));
      await asPerson(world, service, `${command} --from-env-file -`, 'username=kept\npassword=after\n');
      await waitForValues(world, 'deployment/kept', 'kept:after');
      assert.equal(await readPassword(world, 'kept', 'Pod'), 'after');
      await waitForReason(world, 'kept', 'Shared', 'Shared');
    },
  },
  {
    title: 'without the admission policies, the status says that sharing is disabled and a recipient is not accepted',
    seconds: 240,
    async run(world) {
      const upgrade = `upgrade ${release} ${chart} --namespace ${service} --reuse-values --set policies.enabled=false`;
      world.helm(`${upgrade} --wait --timeout 120s`, { seconds: 130 });
      world.note(await waitForReason(world, 'main', 'Shared', 'SharingDisabled'));
      // The transient service has restarted, and so has forgotten the recipient's registration.
      const registering = withClient(world, dba, (client) => client.register(evidenceOf('main')));
      await assert.rejects(registering, { code: 'denied' });
      await withClient(world, { service, key: 'person' }, (client) => client.register(evidenceOf('main')));
    },
  },
];
