/** Backs up and restores an external etcd, as an etcd user that has access to one prefix only. @module */
import { match, strictEqual } from 'node:assert';
import { withForwards } from '../run/forward.ts';
import type { Step } from '../run/story.ts';
import { writeOrThrow } from '../run/workloads.ts';
import type { World } from '../run/world.ts';
import { platform } from './platform.ts';
import { buildWrite, expectNewPodToRead, inServiceNamespace } from './service.ts';

const servers = 'statefulset/letterlock-server';
const serverPods = '-l app.kubernetes.io/component=server';

function waitForRollout(world: World): void {
  world.kubectl(`${inServiceNamespace} rollout status ${servers} --timeout=180s`, { seconds: 190 });
}

function unseal(world: World, admin: string, expected: number): void {
  const { status, stderr } = world.tryKubectl(`letterlock unseal --restored --key ${admin}.key`, { seconds: 120 });
  strictEqual(status, expected, stderr);
}

export const steps: readonly Step[] = [
  {
    title: "the chart's CronJob backs up the external etcd",
    seconds: 420,
    run(world) {
      world.recycleVolumes();
      world.letterlock('key generate --single --out backup.key');
      world.letterlock('key certificate --key backup.key --name backup --out backup.crt');
      const values = '--set backup.enabled=true,backup.storage.size=1Gi --set-file backup.certificate=backup.crt';
      world.helm(`upgrade letterlock charts/letterlock ${inServiceNamespace} --reuse-values ${values}`);
      waitForRollout(world);
      world.kubectl(`${inServiceNamespace} create job first --from=cronjob/letterlock-backup`);
      world.kubectl(`${inServiceNamespace} wait --for=condition=Complete job/first --timeout=120s`, { seconds: 125 });
      world.kubectl('letterlock backup fetch --out external.backup', { seconds: 120 });
      match(world.letterlock('backup verify external.backup --key backup.key'), /^verified +the whole file/m);
    },
  },
  {
    title: 'the backup is restored through a tunnel over a newer value, and a new pod receives the older one',
    seconds: 600,
    async run(world) {
      writeOrThrow(world, buildWrite('newer'));
      world.kubectl(`${inServiceNamespace} scale ${servers} --replicas=0`);
      world.kubectl(`${inServiceNamespace} wait --for=delete pod ${serverPods} --timeout=90s`, { seconds: 95 });
      await withForwards(world, { namespace: platform, pods: ['etcd'], port: 2379 }, ([address]) => {
        const files = '--etcd-ca-file members.crt --etcd-cert-file letterlock.crt --etcd-key-file letterlock.key';
        world.letterlock(`restore external.backup --key backup.key --yes --etcd-endpoints https://${address} ${files}`);
      });
      world.kubectl(`${inServiceNamespace} scale ${servers} --replicas=3`);
      const countListening = (): number =>
        world.tryKubectl(`${inServiceNamespace} logs ${serverPods} --tail=-1`).stdout.split('"msg":"Listening"')
          .length - 1;
      await world.eventually('not every server was listening', () => countListening() === 3, 180);
      unseal(world, 'anna', 6);
      unseal(world, 'ben', 0);
      waitForRollout(world);
      await expectNewPodToRead(world, 'restored');
    },
  },
];
