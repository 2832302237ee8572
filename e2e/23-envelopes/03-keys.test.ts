/** Envelopes for a keeper, a rotation of the envelope key, and a restart that loses that key. @module */
import { match } from 'node:assert';
import { readKeyId, scaleKeeper, startKeeper } from '../run/keepers.ts';
import type { Step } from '../run/story.ts';
import { account, podSpec, readerWorkload, waitForPassword } from '../run/workloads.ts';
import type { World } from '../run/world.ts';
import { asTeam, buildBinding, createEnvelope, keeper, service, shop, waitForReason } from './tenant.ts';

const kept = { name: 'kept.db' };
const apply = (manifest: string | object): string => asTeam('apply -f -', manifest);
const waitForKeptPassword = (world: World, password: string): Promise<void> =>
  waitForPassword(world, { namespace: shop, app: 'kept', count: 1, password, seconds: 120 });

export const steps: readonly Step[] = [
  {
    title: 'with keyHeldBy: Pod, an envelope for the service is refused, and the status calls its value exposed',
    async run(world) {
      for (const name of [keeper, 'person']) world.letterlock(`key generate --out ${name}.key`);
      const keepers = [{ name: 'keeper', thumbprint: readKeyId(world, keeper) }];
      apply(account(shop, 'kept'));
      apply(buildBinding(world, 'kept', { keyHeldBy: 'Pod', keepers }));
      apply(createEnvelope('exposed', 'kept'));
      match(await waitForReason(world, 'WrongKeyHolder', 'refused', kept), /treat it as exposed/);
    },
  },
  {
    title: 'a keeper passes the values of envelopes to a pod, and a revert is refused',
    seconds: 400,
    async run(world) {
      await startKeeper(world, keeper, { service, binding: `${shop}/kept` });
      scaleKeeper(world, keeper, 1);
      asTeam('letterlock envelope key --binding kept --out kept.pub');
      const first = createEnvelope('kept-first', 'kept', 'kept.pub');
      apply(first);
      await waitForReason(world, 'Stored', 'stored', kept);
      const image = await world.image('app');
      const workload = readerWorkload(image, shop, { name: 'kept', replicas: 1 }) as { spec: { template: object } };
      workload.spec.template = { ...workload.spec.template, spec: podSpec(image, 'kept') };
      apply(workload);
      await waitForKeptPassword(world, 'kept-first');
      apply(createEnvelope('kept-second', 'kept', 'kept.pub'));
      await waitForKeptPassword(world, 'kept-second');
      apply(first);
      await waitForReason(world, 'Replayed', 'refused', kept);
    },
  },
  {
    title: 'after a rotation, the older key opens envelopes until it is retired, and stored envelopes stay healthy',
    seconds: 240,
    async run(world) {
      world.kubectl('letterlock envelope rotate-key --key anna.key');
      const stored = createEnvelope('rotated');
      apply(stored);
      await waitForReason(world, 'Stored', 'stored');
      world.kubectl('letterlock envelope retire-key --yes --key anna.key');
      asTeam('delete -f -', stored);
      apply(stored);
      await waitForReason(world, 'Stored', 'stored');
      apply(createEnvelope('retired'));
      const message = await waitForReason(world, 'UnknownKey', 'refused');
      match(message, /retired/);
      await waitForPassword(world, { namespace: shop, count: 1, password: 'rotated' });
      asTeam('letterlock envelope key --out letterlock.pub');
      apply(createEnvelope('current'));
      await waitForPassword(world, { namespace: shop, count: 1, password: 'current' });
    },
  },
  {
    title: 'an envelope is no longer healthy after a transient service has restarted and lost its value',
    seconds: 240,
    async run(world) {
      await waitForReason(world, 'Stored', 'stored');
      world.kubectl(`-n ${service} delete pod letterlock-server-0`);
      asTeam('wait --for=condition=Stalled lse/orders-db.db --timeout=55s');
      match(await waitForReason(world, 'UnknownKey', 'refused'), /transient service restarted/);
    },
  },
];
