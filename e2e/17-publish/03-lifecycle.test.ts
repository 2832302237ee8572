/** Follows one published Secret through writes, edits, changes to its binding, and outages. @module */
import { deepStrictEqual, doesNotMatch, match, notStrictEqual, strictEqual } from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { withForwards } from '../run/forward.ts';
import type { Step } from '../run/story.ts';
import { withoutPolicy } from '../run/without-policy.ts';
import type { World } from '../run/world.ts';
import {
  binding,
  describeData,
  findSecret,
  publishedSecret,
  restoreSeconds,
  service,
  waitForPassword,
  waitForReason,
  web,
  writePassword,
} from './published.ts';

/** The marks by which Argo CD and Flux recognise the objects that they applied. */
const tracking = {
  labels: { 'app.kubernetes.io/instance': 'shop', 'kustomize.toolkit.fluxcd.io/name': 'shop' },
  annotations: { 'argocd.argoproj.io/tracking-id': 'shop:letterlock.dev/SecretBinding:web/orders' },
};

function applyOrders(world: World, secret: object): void {
  const spec = { workload: { serviceAccountNames: ['orders'] }, secrets: [secret], deletionPolicy: 'Purge' };
  world.apply([binding(world, 'orders', spec, tracking)]);
}

const waitUntilGone = (world: World, name: string): Promise<void> =>
  world.eventually(`the Secret ${name} still existed`, () => findSecret(world, name) === undefined);

const patchSecret = (world: World, name: string, change: object): string =>
  world.kubectl(['-n', web, 'patch', 'secret', name, '-p', JSON.stringify(change)]);

export const steps: readonly Step[] = [
  {
    title: 'adding publish to a secret that was already written publishes its value, without tracking labels',
    async run(world) {
      applyOrders(world, { name: 'db', keys: ['password'] });
      await writePassword(world, 'orders', 'first-value');
      applyOrders(world, publishedSecret('orders', { labels: { team: 'shop' } }));
      await waitForPassword(world, 'orders', 'first-value');
      const { labels, annotations, ownerReferences = [] } = findSecret(world, 'orders')!.metadata;
      deepStrictEqual(
        [labels, annotations, ownerReferences.map(({ kind, name }) => `${kind}/${name}`)],
        [{ team: 'shop', 'letterlock.dev/published-by': 'orders' }, undefined, ['SecretBinding/orders']],
      );
    },
  },
  {
    title: 'a write reaches the Secret, and the periodic rewrite then leaves Secrets and bindings unchanged',
    async run(world) {
      await writePassword(world, 'orders', 'second-value');
      await waitForPassword(world, 'orders', 'second-value');
      await waitForReason(world, 'orders', 'Published');
      const readVersions = (): string =>
        world.kubectl(`-n ${web} get secret/orders lsb/registry -o jsonpath={.items[*].metadata.resourceVersion}`);
      const before = readVersions();
      match(before, /^\d+ \d+$/);
      await sleep((restoreSeconds + 2) * 1000);
      strictEqual(readVersions(), before);
    },
  },
  {
    title: 'the publisher restores a Secret that was edited, deleted or made immutable',
    async run(world) {
      patchSecret(world, 'orders', { stringData: { password: 'edited', added: 'key' } });
      await waitForPassword(world, 'orders', 'second-value');
      world.kubectl(`-n ${web} delete secret orders --wait=false`);
      await waitForPassword(world, 'orders', 'second-value');
      patchSecret(world, 'orders', { immutable: true, stringData: { password: 'frozen' } });
      await waitForPassword(world, 'orders', 'second-value');
      strictEqual(findSecret(world, 'orders')?.immutable, undefined);
    },
  },
  {
    title: 'a new type recreates the Secret, unless the API server would refuse the new Secret',
    async run(world) {
      const { uid } = findSecret(world, 'orders')!.metadata;
      applyOrders(world, publishedSecret('orders', { type: 'kubernetes.io/ssh-auth' }));
      await waitForReason(world, 'orders', 'SecretRefused');
      strictEqual(findSecret(world, 'orders')?.metadata.uid, uid);
      applyOrders(world, publishedSecret('orders', { type: 'kubernetes.io/basic-auth' }));
      await waitForReason(world, 'orders', 'Published');
      strictEqual(findSecret(world, 'orders')?.type, 'kubernetes.io/basic-auth');
    },
  },
  {
    title: 'a foreign Secret is not overwritten, even without the policy, and the renamed Secret stays meanwhile',
    async run(world) {
      await withoutPolicy(world, 'publisher-secrets', async () => {
        // Wait until the API server has dropped the policy, so that the publisher's check and write see the same state.
        const asPublisher = `--as=system:serviceaccount:${service}:letterlock-publisher`;
        const probe = `-n ${web} create secret generic new --dry-run=server ${asPublisher}`;
        await world.eventually('the policy was still enforced', () => world.tryKubectl(probe).status === 0);
        applyOrders(world, publishedSecret('foreign'));
        await waitForReason(world, 'orders', 'PolicyNotEnforced');
      });
      await waitForReason(world, 'orders', 'SecretExists');
      deepStrictEqual([describeData(world, 'foreign'), describeData(world, 'orders')], ['', 'password=second-value']);
    },
  },
  {
    title: 'renaming moves the Secret, and removing publish deletes it',
    async run(world) {
      applyOrders(world, publishedSecret('renamed'));
      await waitForPassword(world, 'renamed', 'second-value');
      await waitUntilGone(world, 'orders');
      applyOrders(world, publishedSecret('renamed', { publish: false }));
      await waitUntilGone(world, 'renamed');
      await world.eventually(
        'the status still listed a Secret',
        () => world.kubectl(`-n ${web} get lsb orders -o jsonpath={.status.published}`) === '',
      );
      notStrictEqual(findSecret(world, 'foreign'), undefined);
      applyOrders(world, publishedSecret('orders'));
      await waitForPassword(world, 'orders', 'second-value');
    },
  },
  {
    title: 'the publisher restores a Secret while the service is down, and follows the new, empty service',
    seconds: 240,
    async run(world) {
      world.kubectl(`-n ${service} scale statefulset/letterlock-server --replicas=0`);
      world.kubectl(`-n ${service} wait --for=delete pod/letterlock-server-0 --timeout=50s`);
      world.kubectl(`-n ${web} delete secret orders --wait=false`);
      await waitForPassword(world, 'orders', 'second-value');
      world.kubectl(`-n ${service} scale statefulset/letterlock-server --replicas=1`);
      world.kubectl(`-n ${web} wait --for=condition=Populated=False lsb/orders lsb/web --timeout=120s`, {
        seconds: 130,
      });
      world.kubectl(`-n ${service} wait --for=condition=Ready pod/letterlock-server-0 --timeout=50s`);
      strictEqual(describeData(world, 'orders'), 'password=second-value');
      await writePassword(world, 'orders', 'third-value');
      await waitForPassword(world, 'orders', 'third-value');
    },
  },
  {
    title: "the publisher's log and metrics report its work, and contain no value",
    async run(world) {
      const pod = world.kubectl(
        `-n ${service} get pods -l app.kubernetes.io/component=publisher -o jsonpath={.items[0].metadata.name}`,
      );
      const log = world.kubectl(`-n ${service} logs ${pod}`);
      // The NetworkPolicy blocks the API server's proxy if the pod runs on another node, so forward a port instead.
      const metrics = await withForwards(world, { namespace: service, pods: [pod], port: 9090 }, async ([address]) =>
        (await fetch(`http://${address}/metrics`)).text(),
      );
      match(log, /"name":"orders".*"msg":"Published a Secret"/);
      match(metrics, /^letterlock_publisher_operations_total\{operation="delete",outcome="ok"\} 2$/m);
      doesNotMatch(log + metrics, new RegExp(`second-value|${btoa('second-value')}`));
    },
  },
  {
    title: 'a restarted publisher leaves the Secrets whose values the service has lost',
    async run(world) {
      const before = describeData(world, 'web-tls');
      world.kubectl(`-n ${service} delete pod -l app.kubernetes.io/component=publisher`);
      await waitForReason(world, 'web', 'NotWritten');
      match(before ?? '', /BEGIN CERTIFICATE/);
      strictEqual(describeData(world, 'web-tls'), before);
    },
  },
  {
    title: 'deleting a binding deletes its Secret, unless the Secret is orphaned',
    async run(world) {
      world.kubectl(`-n ${web} delete lsb registry --cascade=orphan`);
      world.kubectl(`-n ${web} delete lsb orders`);
      await waitUntilGone(world, 'orders');
      match(describeData(world, 'registry-login') ?? '', /robot/);
    },
  },
];
