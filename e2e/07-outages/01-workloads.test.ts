/**
 * Checks that Deployments, StatefulSets and Jobs get their secrets, and that two namespaces stay isolated although they
 * use the same names.
 * @module
 */
import { namespaceObject } from '../run/installation.ts';
import { sharedInstallSteps } from '../run/shared-installation.ts';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import { writeOrThrow, waitForPassword, readerWorkload, readingJob, listRunningPods, write } from '../run/workloads.ts';
import { applicationObjects, ci, recordServer, other, shop, buildWrite, writerPods } from './outages.ts';

/** Applies a binding in the `other` namespace that must be rejected, and returns the API server's error. */
function tryBinding(world: World, workload: object): string {
  const binding = {
    apiVersion: 'letterlock.dev/v1alpha1',
    kind: 'SecretBinding',
    metadata: { name: 'greedy', namespace: other },
    spec: { workload, secrets: [{ name: 'db', keys: ['password'] }] },
  };
  const { status, stderr } = world.tryKubectl('apply --validate=strict -f -', { input: JSON.stringify(binding) });
  if (status === 0) throw new Error('The binding was accepted');
  return stderr;
}

export const steps: readonly Step[] = [
  ...sharedInstallSteps,
  {
    title: 'bindings with the same name in two namespaces get different keys',
    async run(world) {
      recordServer(world);
      world.apply([shop, other, ci].map((name) => namespaceObject(name)));
      world.apply(applicationObjects);
      for (const namespace of [shop, other])
        world.kubectl(`-n ${namespace} wait --for=condition=Ready secretbinding/orders-db --timeout=30s`);
      const [first, second] = [shop, other].map((namespace) =>
        world.kubectl(`-n ${namespace} get lsb orders-db -o jsonpath={.status.publicKey.x}`),
      );
      if (first === second) throw new Error('Both bindings have the same key');
      world.apply(writerPods(await world.image('app')));
      world.kubectl(`-n ${ci} wait --for=condition=Ready pod --all --timeout=50s`);
    },
  },
  {
    title: 'a Deployment, a StatefulSet and a Job read the secret that was written for their namespace',
    async run(world) {
      const image = await world.image('app');
      world.apply([
        readerWorkload(image, shop, { replicas: 3 }),
        readerWorkload(image, shop, { kind: 'StatefulSet', name: 'ledger', replicas: 2 }),
        readerWorkload(image, other, { replicas: 1 }),
      ]);
      writeOrThrow(world, buildWrite(shop, 'of-shop'));
      await waitForPassword(world, { namespace: shop, count: 3, password: 'of-shop' });
      await waitForPassword(world, { namespace: shop, app: 'ledger', count: 2, password: 'of-shop' });
      world.apply([readingJob(image, shop, 'migrate')]);
      world.kubectl(`-n ${shop} wait --for=condition=Complete job/migrate --timeout=50s`);
      const output = world.kubectl(`-n ${shop} logs job/migrate -c app`);
      if (output !== 'of-shop') throw new Error(`The Job read ${output}`);
    },
  },
  {
    title: 'a pod with the same binding name in another namespace waits, because its own secret is not written',
    async run(world) {
      await world.eventually('no NotWritten event appeared', () =>
        world.kubectl(`-n ${other} get events -o jsonpath={.items[*].reason}`).includes('NotWritten'),
      );
      const ready = world.kubectl(`-n ${other} get deployment orders -o jsonpath={.status.readyReplicas}`);
      if (ready !== '') throw new Error('The pod is Ready although its secret is not written');
    },
  },
  {
    title: "a write to the second namespace reaches its pod and leaves the first namespace's secret unchanged",
    async run(world) {
      writeOrThrow(world, buildWrite(other, 'of-other'));
      await waitForPassword(world, { namespace: other, count: 1, password: 'of-other' });
      await waitForPassword(world, { namespace: shop, count: 3, password: 'of-shop' });
    },
  },
  {
    title: "rejects a write to one namespace's binding by the other namespace's writer",
    isRow: true,
    run(world) {
      const { stdout, stderr } = write(world, buildWrite(other, 'stolen', shop));
      if (!stdout.endsWith(' 403')) throw new Error(`The write returned ${stdout}${stderr}`);
    },
  },
  {
    title: 'an agent rejects a request for a binding in another namespace',
    isRow: true,
    run(world) {
      const pod = listRunningPods(world, other)[0]!;
      const request = (path: string): string => {
        const script = `curl -s -o /dev/null -w '%{http_code}' --path-as-is --unix-socket /run/letterlock/agent.sock http://localhost/v1/secrets/${path}`;
        return world.kubectl(['-n', other, 'exec', pod, '-c', 'app', '--', 'sh', '-c', script]);
      };
      if (request('orders-db/db') !== '200') throw new Error('The pod cannot read its own secret');
      for (const path of [`${shop}/orders-db/db`, `../${shop}/orders-db/db`, `${shop}%2Forders-db/db`]) {
        const status = request(path);
        if (!status.startsWith('4')) throw new Error(`The request for ${path} returned ${status}`);
      }
    },
  },
  {
    title: 'the API server rejects a binding that names a workload in another namespace',
    isRow: true,
    run(world) {
      const unknown = tryBinding(world, { serviceAccountNames: ['orders'], namespace: shop });
      if (!unknown.includes('unknown field "spec.workload.namespace"')) throw new Error(unknown);
      for (const name of [`${shop}/orders`, `system:serviceaccount:${shop}:orders`]) {
        const output = tryBinding(world, { serviceAccountNames: [name] });
        if (!output.includes('spec.workload.serviceAccountNames')) throw new Error(output);
      }
    },
  },
  {
    title: 'a rolling update replaces all three pods of a Deployment, and each new pod gets its file',
    async run(world) {
      const before = new Set(listRunningPods(world, shop));
      world.kubectl(`-n ${shop} rollout restart deployment/orders`);
      world.kubectl(`-n ${shop} rollout status deployment/orders --timeout=90s`, { seconds: 100 });
      await waitForPassword(world, { namespace: shop, count: 3, password: 'of-shop' });
      if (listRunningPods(world, shop).some((pod) => before.has(pod))) throw new Error('A pod was not replaced');
    },
  },
  {
    title: 'a StatefulSet pod that is recreated with the same name enrols and gets its file',
    async run(world) {
      const uid = (): string => world.kubectl(`-n ${shop} get pod ledger-0 -o jsonpath={.metadata.uid}`);
      const before = uid();
      world.kubectl(`-n ${shop} delete pod ledger-0 --wait=true`);
      world.kubectl(`-n ${shop} rollout status statefulset/ledger --timeout=60s`, { seconds: 70 });
      if (uid() === before) throw new Error('The pod was not recreated');
      await waitForPassword(world, { namespace: shop, app: 'ledger', count: 2, password: 'of-shop' });
    },
  },
];
