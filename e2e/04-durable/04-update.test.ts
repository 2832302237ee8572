/**
 * Upgrades to a server image that is not on the allowlist. The rollout stops at its first replica, and continues once
 * the admins have added the image.
 * @module
 */
import { waitForDoctor } from '../run/doctor.ts';
import { imageValues } from '../run/installation.ts';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import { demandAsAdmin, waitForServers, helm, namespaceFlag, listPods, servers, withValues } from './installation.ts';
import { admitPodsDuringRollout, waitForReaders, checkNewPodReads, startReading, writePassword } from './workloads.ts';

/** The first pod to be replaced. A StatefulSet rollout starts with the highest ordinal. */
const first = servers[2];

const describeServers = (world: World): string =>
  listPods(world, 'server')
    .map(({ name, image, isReady }) => `${name} ${image} ${isReady ? 'Ready' : 'waiting'}`)
    .join(', ');

export const steps: readonly Step[] = [
  {
    title: 'an upgrade to an image that is not on the allowlist stops at its first replica',
    seconds: 240,
    async run(world) {
      const successor = await world.image('successor');
      helm(world, 'upgrade', withValues(world, { image: imageValues(successor) }));
      await world.eventually(
        'no ImageNotListed event appeared',
        () => world.kubectl(`${namespaceFlag} get events -o jsonpath={.items[*].reason}`).includes('ImageNotListed'),
        120,
      );
      const { name, isReady } = listPods(world, 'server').find(({ image }) => image === successor) ?? {};
      if (name !== first || isReady === true) throw new Error(`The servers are ${describeServers(world)}`);
    },
  },
  {
    title: 'the notes that Helm prints after an upgrade do not ask for initialisation',
    run(world) {
      const notes = world.helm(`get notes letterlock ${namespaceFlag}`);
      if (notes.includes('letterlock init') || !notes.includes('letterlock status')) throw new Error(notes);
    },
  },
  {
    title: 'while the upgrade is blocked, the other replicas accept writes and serve new pods',
    seconds: 240,
    async run(world) {
      await checkNewPodReads(world, 'during-update', 'third');
      await writePassword(world, 'fourth');
      await waitForReaders(world, 'fourth');
      const waiting = listPods(world, 'server').filter(({ isReady }) => !isReady);
      if (waiting.length !== 1 || waiting[0]?.name !== first)
        throw new Error(`The servers are ${describeServers(world)}`);
    },
  },
  {
    title: 'kubectl letterlock doctor names the blocked replica, its image and the command that unblocks it',
    async run(world) {
      const parts = [first, await world.imageDigest('successor'), 'letterlock quorum images'];
      await waitForDoctor(world, ({ stdout }) => {
        const finding = /^\w+ +server images:.*/m.exec(stdout)?.[0] ?? '';
        return parts.every((part) => finding.includes(part));
      });
    },
  },
  {
    title: 'once two admins allow the image, the upgrade finishes without a failed read or a refused pod',
    seconds: 300,
    async run(world) {
      const digests = `${await world.imageDigest('server')} ${await world.imageDigest('successor')}`;
      const stop = startReading(world);
      const waiting = await demandAsAdmin(world, 'anna', `quorum images ${digests} --file images.signed`);
      if (!waiting.includes('1 of 2')) throw new Error(waiting);
      await demandAsAdmin(world, 'carla', `quorum images ${digests} --file images.signed`);
      const { attempts, refusals } = await admitPodsDuringRollout(world);
      await waitForServers(world);
      const successor = await world.image('successor');
      const old = listPods(world, 'server').filter(({ image }) => image !== successor);
      if (old.length > 0) throw new Error(`The servers are ${describeServers(world)}`);
      const { reads, failures } = await stop();
      world.note(`${reads} reads, ${failures} failed; pods were submitted ${attempts} times`);
      if (refusals.length > 0) throw new Error(`The webhook refused pods:\n${refusals.join('')}`);
      if (reads === 0 || failures > 0) throw new Error(`${failures} of ${reads} reads failed`);
    },
  },
  {
    title: 'after the upgrade, a new pod reads the earlier secret and running pods receive updates',
    seconds: 240,
    async run(world) {
      await checkNewPodReads(world, 'after-update', 'fourth');
      await writePassword(world, 'fifth');
      await waitForReaders(world, 'fifth');
    },
  },
];
