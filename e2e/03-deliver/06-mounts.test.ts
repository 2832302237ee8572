/**
 * Checks that a binding's `mountPath` and `containers` decide where files appear, and that neither an annotation nor a
 * second binding exposes them to other containers.
 * @module
 */
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import { writeUntilAccepted, listedBinding, twoContainerPod } from './more-workloads.ts';
import { account, shop } from './workloads.ts';

const sh = (world: World, container: string, script: string): string =>
  world.tryKubectl(['-n', shop, 'exec', 'places', '-c', container, '--', 'sh', '-c', script]).stdout;

/** Checks that a pod with these annotations is rejected with a message that contains every fragment. */
async function assertPodRejected(world: World, annotations: object, ...fragments: readonly string[]): Promise<void> {
  const pod = twoContainerPod(await world.image('app'), 'refused', annotations);
  const { status, stderr } = world.trySubmit('create -f -', JSON.stringify(pod));
  if (status === 0) throw new Error('The pod was accepted');
  for (const fragment of fragments) if (!stderr.includes(fragment)) throw new Error(`Expected ${fragment}: ${stderr}`);
}

export const steps: readonly Step[] = [
  {
    title: "files appear under the binding's mountPath, and only in the containers that it lists",
    async run(world) {
      world.apply([
        account(shop, 'places'),
        listedBinding('places', { mountPath: '/etc/orders', containers: ['app'] }),
      ]);
      // The write also shows that the server knows the binding, which it needs to choose the pod's mounts.
      await writeUntilAccepted(world, 'places', 'places', { value: 'here' });
      world.apply([twoContainerPod(await world.image('app'), 'places')]);
      world.kubectl(`-n ${shop} wait --for=condition=Ready pod/places --timeout=50s`);
      const found = sh(world, 'app', 'cat /etc/orders/places/value');
      if (found !== 'here') throw new Error(`The file is ${found}`);
      const mounts = [
        ['app', 'mounts:\n/etc/orders\n'],
        ['web', 'mounts:\n'],
      ] as const;
      for (const [container, expected] of mounts) {
        const output = sh(world, container, `echo mounts:; awk '$2 ~ /orders|letterlock/ {print $2}' /proc/mounts`);
        if (output !== expected) throw new Error(`${container} has ${output}`);
      }
    },
  },
  {
    title: 'rejects a pod whose annotation names a container that the binding does not list',
    run: (world) =>
      assertPodRejected(
        world,
        { 'letterlock.dev/containers': 'app,web' },
        'letterlock.dev/containers',
        'does not list',
      ),
  },
  {
    title: 'a running pod still receives updates, but not the secrets of a new binding for another container',
    async run(world) {
      world.apply([listedBinding('second', { containers: ['web'] })]);
      await writeUntilAccepted(world, 'second', 'second', { value: 'not for app' });
      await writeUntilAccepted(world, 'places', 'places', { value: 'changed' });
      await world.eventually(
        'the update was not delivered',
        () => sh(world, 'app', 'cat /etc/orders/places/value') === 'changed',
      );
      const files = sh(world, 'app', 'ls /etc/orders');
      if (files !== 'agent.sock\nplaces\n') throw new Error(`The folder has ${files}`);
      const bindings = world.kubectl(`-n ${shop} get lsr places -o jsonpath={.spec.bindings}`);
      if (bindings !== '["places"]') throw new Error(`The pod receives ${bindings}`);
    },
  },
  {
    title: 'rejects a pod whose two bindings list different containers, unless an annotation selects one binding',
    async run(world) {
      await assertPodRejected(world, {}, 'places and second', 'letterlock.dev/containers', 'letterlock.dev/binding');
      world.apply([twoContainerPod(await world.image('app'), 'decided', { 'letterlock.dev/binding': 'second' })]);
      world.kubectl(`-n ${shop} wait --for=condition=Ready pod/decided --timeout=50s`);
      const read = 'exec decided -c web -- cat /run/letterlock/second/value';
      const found = world.kubectl(`-n ${shop} ${read}`);
      if (found !== 'not for app') throw new Error(`The file is ${found}`);
      world.kubectl(`-n ${shop} delete pod places decided --wait=false`);
    },
  },
];
