/** A team delivers values through SecretEnvelopes, reverts one, and writes one directly. @module */
import { deepStrictEqual, match, ok, strictEqual } from 'node:assert';
import { join } from 'node:path';
import { installSteps } from '../run/install-steps.ts';
import { namespaceObject } from '../run/installation.ts';
import type { Step } from '../run/story.ts';
import { account, readerWorkload, waitForPassword } from '../run/workloads.ts';
import type { World } from '../run/world.ts';
import {
  asTeam,
  buildBinding,
  canTeam,
  createEnvelope,
  createTeam,
  health,
  judgeHealth,
  ordersEnvelope,
  other,
  readEnvelope,
  runSuggestedCommand,
  service,
  shop,
  waitForReason,
} from './tenant.ts';

const definition = join(import.meta.dirname, '../../crds/secretenvelope.yaml');

/** Applies an envelope, and returns the object as the API server stored it, before the controller could see it. */
const apply = (yaml: string): object => JSON.parse(asTeam('apply -o json -f -', yaml)) as object;

async function expectStored(world: World, version: number, password: string): Promise<void> {
  await waitForReason(world, 'Stored', 'stored');
  strictEqual(readEnvelope().status.version, version);
  await waitForPassword(world, { namespace: shop, count: 1, password, seconds: 120 });
}

export const steps: readonly Step[] = [
  ...installSteps(service),
  {
    title: 'a server whose cluster lacks the CRD serves bindings, and the CRD can be applied later',
    async run(world) {
      world.kubectl('delete crd secretenvelopes.letterlock.dev');
      const readLog = (): string => world.kubectl(`-n ${service} logs letterlock-server-0`);
      await world.eventually('the server did not miss the CRD', () => readLog().includes('lacks the CRD'), 90);
      world.apply([namespaceObject(shop), namespaceObject(other), account(shop, 'orders')]);
      world.facts.set('team', createTeam(world));
      asTeam('apply -f -', buildBinding(world, 'binding-first'));
      asTeam('wait --for=condition=Ready secretbinding/binding-first --timeout=40s');
      world.kubectl(['apply', '--server-side', '-f', definition]);
      world.kubectl('wait --for=condition=Established crd/secretenvelopes.letterlock.dev');
    },
  },
  {
    title: 'an envelope that is applied after its binding is stored, and is not healthy before that',
    // The first run builds the health checker.
    seconds: 400,
    async run(world) {
      asTeam('letterlock envelope key --out letterlock.pub');
      strictEqual(judgeHealth(apply(createEnvelope('any', 'binding-first'))), health.waiting);
      await waitForReason(world, 'Stored', 'stored', { name: 'binding-first.db' });
      strictEqual(readEnvelope('binding-first.db').status.signedBy, 'id:team');
    },
  },
  {
    title: 'an envelope that is applied before its binding waits, and a pod then receives its value',
    seconds: 240,
    async run(world) {
      world.facts.set('first', createEnvelope('first'));
      apply(world.facts.get('first')!);
      await waitForReason(world, 'BindingMissing', 'waiting');
      asTeam('apply -f -', buildBinding(world, 'orders-db'));
      asTeam(`wait --for=condition=Ready lse/${ordersEnvelope} --timeout=40s`);
      asTeam('apply -f -', readerWorkload(await world.image('app'), shop, { replicas: 1 }));
      await expectStored(world, 1, 'first');
      for (const line of asTeam('get lse').trim().split('\n')) world.note(line);
      match(asTeam(`events --for secretenvelope/${ordersEnvelope}`), /Normal +Stored/);
    },
  },
  {
    title: 'the team cannot write the status of an envelope',
    run() {
      const requests = ['patch lse', 'patch lse --subresource=status', 'update lse --subresource=status'];
      deepStrictEqual(requests.map(canTeam), [true, false, false]);
    },
  },
  {
    title: 'applying the envelope again changes nothing, and deleting it destroys nothing',
    async run(world) {
      const before = readEnvelope();
      apply(world.facts.get('first')!);
      strictEqual(readEnvelope().metadata.resourceVersion, before.metadata.resourceVersion);
      asTeam(`delete lse ${ordersEnvelope}`);
      match(asTeam('letterlock secret versions db --binding orders-db'), /stored/i);
      apply(world.facts.get('first')!);
      await expectStored(world, 1, 'first');
    },
  },
  {
    title: 'an edited envelope is not healthy until it is stored, and the running pod follows',
    async run(world) {
      strictEqual(judgeHealth(apply(createEnvelope('second'))), health.waiting);
      await expectStored(world, 2, 'second');
    },
  },
  {
    title: 'a revert is refused, and the command in the status brings the earlier value back',
    async run(world) {
      apply(world.facts.get('first')!);
      const message = await waitForReason(world, 'Replayed', 'refused');
      world.note(message);
      await waitForPassword(world, { namespace: shop, count: 1, password: 'second' });
      apply(runSuggestedCommand(message));
      await expectStored(world, 3, 'first');
    },
  },
  {
    title: 'a direct write wins, the envelope stays healthy, and the command in the status catches Git up',
    async run(world) {
      asTeam('letterlock secret write db --binding orders-db --from-env-file -', 'username=orders\npassword=direct\n');
      const message = await waitForReason(world, 'Overwritten', 'stored');
      world.note(message);
      ok(message.endsWith('--from-version 4'));
      await waitForPassword(world, { namespace: shop, count: 1, password: 'direct' });
      apply(runSuggestedCommand(message));
      await expectStored(world, 5, 'direct');
    },
  },
];
