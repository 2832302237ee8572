/**
 * Runs upgrades that replace every object, as Flux's `upgrade.force` does. Such an upgrade discards anything that other
 * programs wrote into the release's objects.
 * @module
 */
import { chart, release } from '../run/installation.ts';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import { waitForServers, namespaceFlag, listPods } from './installation.ts';
import { waitForReaders, checkNewPodReads, writePassword } from './workloads.ts';

const kinds = ['member', 'client'] as const;
const certificates = (world: World, suffix: string): readonly string[] =>
  kinds.map((kind) =>
    world.kubectl(`${namespaceFlag} get secret letterlock-etcd-${kind}${suffix} -o jsonpath={.data}`),
  );

function upgradeByForce(world: World): void {
  const how = '--force-replace --server-side=false --timeout 120s';
  world.helm(`upgrade ${release} ${chart} ${namespaceFlag} --values values.json ${how}`, { seconds: 130 });
}

export const steps: readonly Step[] = [
  {
    title: "a forced upgrade preserves etcd certificates that an older chart stored in the release's Secrets",
    run(world) {
      const before = certificates(world, '-tls');
      for (const [index, kind] of kinds.entries()) {
        const patch = JSON.stringify({ data: JSON.parse(before[index]!) as object });
        world.kubectl([...namespaceFlag.split(' '), 'patch', 'secret', `letterlock-etcd-${kind}`, '-p', patch]);
        world.kubectl(`${namespaceFlag} delete secret letterlock-etcd-${kind}-tls`);
      }
      upgradeByForce(world);
      if (certificates(world, '').join('') !== '') throw new Error('Helm did not replace the Secrets of the release');
      if (certificates(world, '-tls').join() !== before.join()) throw new Error('The etcd certificates changed');
    },
  },
  {
    title: 'a second forced upgrade preserves the etcd certificates, and secrets are still delivered',
    seconds: 240,
    async run(world) {
      const before = certificates(world, '-tls');
      upgradeByForce(world);
      if (certificates(world, '-tls').join() !== before.join()) throw new Error('The etcd certificates changed');
      await waitForServers(world);
      if (listPods(world, 'etcd').some(({ isReady }) => !isReady)) throw new Error('An etcd member is not Ready');
      await checkNewPodReads(world, 'after-force', 'fifth');
      await writePassword(world, 'sixth');
      await waitForReaders(world, 'sixth');
    },
  },
];
