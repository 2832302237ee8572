/**
 * Stops the server, and with it the webhook. Pods that request injection are refused with a clear error, and nothing
 * else in the cluster is affected.
 * @module
 */
import { namespaceObject, waitForWebhookTrust } from '../run/installation.ts';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import { waitForPassword, readPassword, plainPod, listRunningPods, write, writerPod } from '../run/workloads.ts';
import { ci, other, service, shop, buildWrite, writers } from './outages.ts';

/** A namespace whose label requests injection for all of its pods. */
const labelled = 'letterlock-outages-labelled';

/** Applies a pod that must be refused, and returns the API server's error. */
function applyRefusedPod(world: World, object: object): string {
  const { status, stderr } = world.tryKubectl('apply -f -', { input: JSON.stringify(object) });
  if (status === 0) throw new Error('The pod was accepted');
  return stderr;
}

function demandMessage(output: string, entry: 'pod' | 'namespace'): void {
  if (!output.includes(`failed calling webhook "${entry}.injector.letterlock.dev"`)) throw new Error(output);
}

export const steps: readonly Step[] = [
  {
    title: 'running pods retain their files when the server is scaled to zero',
    async run(world) {
      world.apply([namespaceObject(labelled, { 'letterlock.dev/inject': 'enabled' })]);
      world.kubectl(`-n ${labelled} wait --for=create serviceaccount/default --timeout=30s`);
      world.kubectl(`-n ${service} scale statefulset letterlock-server --replicas=0`);
      world.kubectl(`-n ${service} wait --for=delete pod/letterlock-server-0 --timeout=60s`, { seconds: 70 });
      for (const namespace of [shop, other]) {
        const found = readPassword(world, namespace, listRunningPods(world, namespace)[0]!);
        if (found === undefined || found === '') throw new Error(`A pod of ${namespace} has no file`);
      }
    },
  },
  {
    title: 'while the server is down, a pod that requests injection is refused with an error that names the webhook',
    isRow: true,
    async run(world) {
      const asking = { 'letterlock.dev/inject': 'true' };
      demandMessage(applyRefusedPod(world, plainPod(await world.image('app'), shop, 'asking', asking)), 'pod');
    },
  },
  {
    title: 'while the server is down, a pod in a namespace labelled for injection is refused',
    isRow: true,
    async run(world) {
      demandMessage(applyRefusedPod(world, plainPod(await world.image('app'), labelled, 'asking')), 'namespace');
    },
  },
  {
    title: 'while the server is down, a FailedCreate event explains why a Deployment cannot replace a pod',
    isRow: true,
    async run(world) {
      world.kubectl(`-n ${shop} delete ${listRunningPods(world, shop)[0]!} --wait=true`);
      await world.eventually('no FailedCreate event named the webhook', () => {
        const path = '{range .items[?(@.reason=="FailedCreate")]}{.message}{"\\n"}{end}';
        const output = world.kubectl(['-n', shop, 'get', 'events', '-o', `jsonpath=${path}`]);
        return output.includes('failed calling webhook "pod.injector.letterlock.dev"');
      });
    },
  },
  {
    title: 'while the server is down, pods start if they do not request injection or opt out of it',
    isRow: true,
    async run(world) {
      const image = await world.image('app');
      const optingOut = { 'letterlock.dev/inject': 'false' };
      world.apply([plainPod(image, shop, 'plain'), plainPod(image, labelled, 'plain', optingOut)]);
      for (const namespace of [shop, labelled]) {
        world.kubectl(`-n ${namespace} wait --for=condition=Ready pod/plain --timeout=40s`);
        world.kubectl(`-n ${namespace} delete pod plain --wait=true`);
      }
    },
  },
  {
    title: 'while the server is down, other kinds of object can still be created, changed and deleted',
    isRow: true,
    run(world) {
      const name = 'letterlock-outages-free';
      const inside = { name: 'free', namespace: name };
      const objects = [
        { apiVersion: 'v1', kind: 'ConfigMap', metadata: inside, data: { a: '1' } },
        { apiVersion: 'v1', kind: 'Secret', metadata: inside, stringData: { a: '1' } },
        { apiVersion: 'v1', kind: 'ServiceAccount', metadata: inside },
        { apiVersion: 'v1', kind: 'Service', metadata: inside, spec: { ports: [{ port: 80 }] } },
      ];
      world.apply([{ apiVersion: 'v1', kind: 'Namespace', metadata: { name } }]);
      world.apply(objects);
      world.kubectl(`-n ${name} label configmap free changed=yes`);
      world.kubectl(`-n ${name} create token free`);
      world.kubectl(`-n ${shop} label ${listRunningPods(world, shop)[0]!} changed=yes`);
      world.kubectl(`-n ${shop} annotate lsb orders-db changed=yes`);
      world.kubectl(`delete namespace ${name} --timeout=50s`);
    },
  },
  {
    title: 'when the server returns, a Deployment gets its missing pod back and receives a new secret',
    seconds: 200,
    async run(world) {
      world.kubectl(`-n ${service} scale statefulset letterlock-server --replicas=1`);
      world.kubectl(`-n ${service} rollout status statefulset/letterlock-server --timeout=60s`, { seconds: 70 });
      await waitForWebhookTrust(world);
      // The server is a new transient instance, so the secret must be written again. Recreate the writer, because a new
      // pod gets the new trust bundle immediately.
      world.kubectl(`-n ${ci} delete pod ${writers[shop]} --wait=true`);
      world.apply([writerPod(await world.image('app'), ci, writers[shop], writers[shop])]);
      world.kubectl(`-n ${ci} wait --for=condition=Ready pod/${writers[shop]} --timeout=50s`);
      await world.eventually('the write was refused', () =>
        write(world, buildWrite(shop, 'after-return')).stdout.endsWith(' 201'),
      );
      const count = Number(world.kubectl(`-n ${shop} get deployment orders -o jsonpath={.spec.replicas}`));
      await waitForPassword(world, { namespace: shop, count, password: 'after-return', seconds: 170 });
    },
  },
];
