/**
 * Checks the status, conditions and events that the controller reports on a real API server: who wrote a secret, which
 * pod opened it, why a pod waits, and the command that resolves it.
 * @module
 */
import { X509Certificate } from 'node:crypto';
import type { Step } from '../run/story.ts';
import { helmApply, namespaceObject, prepareValues, waitForWebhookTrust } from '../run/installation.ts';
import {
  account,
  bindingObject,
  writeOrThrow,
  waitForPassword,
  plainPod,
  readerWorkload,
  writerPod,
} from '../run/workloads.ts';
import type { World } from '../run/world.ts';
import { ci, pipeline, serviceNamespace, shop } from './installed.ts';

const inShop = `-n ${shop}`;
const waitingReasons = ['NotWritten', 'RewriteNeeded', 'KeysMissing'] as const;

interface Recipient {
  readonly metadata: { readonly name: string; readonly ownerReferences: readonly { readonly uid: string }[] };
  readonly spec: { readonly podUid: string; readonly bindings: readonly string[] };
  readonly status?: {
    readonly phase: string;
    readonly keyset?: string;
    readonly chain?: readonly string[];
    readonly versions?: readonly { readonly version?: number; readonly openedAt?: string }[];
  };
}

function listRecipients(world: World): readonly Recipient[] {
  return (world.read(`${inShop} secretrecipients`) as { readonly items: readonly Recipient[] }).items;
}

/** Returns a condition of the binding as `<status> <reason>`. */
function readCondition(world: World, type: string): string {
  const found = `{.status.conditions[?(@.type=="${type}")]`;
  return world.kubectl([
    ...inShop.split(' '),
    'get',
    'lsb',
    'orders-db',
    '-o',
    `jsonpath=${found}.status} ${found}.reason}`,
  ]);
}

async function waitForCondition(world: World, type: string, expected: string): Promise<void> {
  await world.eventually(
    `the condition ${type} was not ${expected}`,
    () => readCondition(world, type) === expected,
    90,
  );
}

/** Returns the messages of the pod events that have this reason. */
function readEventMessages(
  world: World,
  namespace: string,
  reason: (typeof waitingReasons)[number] | 'NotInjected',
): readonly string[] {
  const words = `-n ${namespace} get events --field-selector=reason=${reason},involvedObject.kind=Pod -o jsonpath={.items[*].message}`;
  return world
    .kubectl(words)
    .split('\n')
    .filter((line) => line !== '');
}

async function waitForEvent(world: World, reason: (typeof waitingReasons)[number], command: string): Promise<void> {
  await world.eventually(
    `no ${reason} event contained "${command}"`,
    () => readEventMessages(world, shop, reason).some((message) => message.includes(command)),
    90,
  );
}

const writeCommand = `letterlock secret write db --binding ${shop}/orders-db`;

export const steps: readonly Step[] = [
  {
    title: 'the chart installs, and the controller accepts a binding with one reader and one writer',
    seconds: 300,
    async run(world) {
      helmApply(world, 'install', serviceNamespace, await prepareValues(world, serviceNamespace));
      await waitForWebhookTrust(world);
      const image = await world.image('app');
      world.apply([
        ...[shop, ci].map((name) => namespaceObject(name)),
        account(shop, 'orders'),
        account(shop, 'billing'),
        account(ci, 'deployer'),
      ]);
      world.apply([
        bindingObject(shop, pipeline),
        writerPod(image, ci, 'writer', 'deployer'),
        readerWorkload(image, shop, { replicas: 1 }),
      ]);
      await waitForCondition(world, 'Accepted', 'True Accepted');
    },
  },
  {
    title: 'a pod that waits for a write gets an event with the write command, and its recipient is AwaitingWrite',
    async run(world) {
      await waitForEvent(world, 'NotWritten', writeCommand);
      await waitForCondition(world, 'Populated', 'False NotWritten');
      await world.eventually('no recipient was AwaitingWrite', () =>
        listRecipients(world).some(({ status }) => status?.phase === 'AwaitingWrite'),
      );
    },
  },
  {
    title: 'after a write, kubectl get shows the writer and the pod that opened the secret',
    async run(world) {
      world.kubectl(`-n ${ci} wait --for=condition=Ready --timeout=90s pod/writer`, { seconds: 100 });
      writeOrThrow(world, { by: { namespace: ci, pod: 'writer' }, to: shop, password: 'first' });
      await waitForPassword(world, { namespace: shop, count: 1, password: 'first' });
      await waitForCondition(world, 'Delivered', 'True Delivered');
      await world.eventually(
        'the recipient was not Opened',
        () => listRecipients(world)[0]?.status?.phase === 'Opened',
      );
      const table = world.kubectl(`${inShop} get lsb,lsr`);
      for (const text of [`sa:${ci}/deployer`, 'Opened', '["orders-db"]']) {
        if (!table.includes(text)) throw new Error(`kubectl get lsb,lsr does not show ${text}:\n${table}`);
      }
      for (const line of table.split('\n')) world.note(line);
    },
  },
  {
    title: 'a recipient shows the opened version, the time of opening, and the certificate chain of its own pod',
    run(world) {
      const [recipient] = listRecipients(world);
      const { versions, chain = [], keyset } = recipient!.status!;
      if (versions?.[0]?.version !== 1 || versions[0].openedAt === undefined)
        throw new Error(`The recipient shows the versions ${JSON.stringify(versions)}`);
      const [leaf, ca] = chain.map((text) => new X509Certificate(Buffer.from(text, 'base64url')));
      const { podUid } = recipient!.spec;
      if (leaf?.subjectAltName?.endsWith(`/ns/${shop}/sa/orders/pod/${podUid}`) !== true)
        throw new Error(`The certificate was issued to ${leaf?.subjectAltName}`);
      if (ca === undefined || !leaf.verify(ca.publicKey))
        throw new Error('The CA in the chain did not sign the certificate');
      if (keyset?.split('.').length !== 3) throw new Error('The recipient has no keyset');
    },
  },
  {
    title: 'the edit role may change a binding and read recipients, but not create recipients or write a status',
    isRow: true,
    run(world) {
      world.apply([
        {
          apiVersion: 'rbac.authorization.k8s.io/v1',
          kind: 'RoleBinding',
          metadata: { name: 'editor', namespace: shop },
          roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'edit' },
          subjects: [{ kind: 'User', name: 'editor', apiGroup: 'rbac.authorization.k8s.io' }],
        },
      ]);
      const canEditor = (verb: string, resource: string): string =>
        world.tryKubectl(`${inShop} auth can-i ${verb} ${resource} --as=editor`).stdout.trim();
      const answers = [
        canEditor('patch', 'secretbindings.letterlock.dev'),
        canEditor('patch', 'secretbindings.letterlock.dev --subresource=status'),
        canEditor('patch', 'secretrecipients.letterlock.dev --subresource=status'),
        canEditor('create', 'secretrecipients.letterlock.dev'),
        canEditor('get', 'secretrecipients.letterlock.dev'),
      ].join(' ');
      if (answers !== 'yes no no no yes') throw new Error(`kubectl auth can-i printed: ${answers}`);
    },
  },
  {
    title: 'a recipient is deleted with its pod, and the replacement pod gets a new one',
    async run(world) {
      const [before] = listRecipients(world);
      world.kubectl(`${inShop} delete pod ${before!.metadata.name} --timeout=60s`, { seconds: 70 });
      await world.eventually(
        'the recipients did not match the running pods',
        () => {
          const now = listRecipients(world);
          return now.length === 1 && now[0]!.spec.podUid !== before!.spec.podUid && now[0]!.status?.phase === 'Opened';
        },
        120,
      );
    },
  },
  {
    title: 'the controller recreates a recipient that was deleted',
    async run(world) {
      const [{ metadata }] = listRecipients(world) as [Recipient];
      world.kubectl(`${inShop} delete lsr ${metadata.name}`);
      await world.eventually(
        'the recipient was not recreated',
        () => listRecipients(world)[0]?.status?.phase === 'Opened',
      );
    },
  },
  {
    title:
      'a binding reports RewriteNeeded after a ServiceAccount is added without sharing, until the secret is written again',
    async run(world) {
      const workload = { serviceAccountNames: ['orders', 'billing'], shareEarlierValuesWith: [] };
      world.apply([bindingObject(shop, pipeline, { workload })]);
      await waitForCondition(world, 'Populated', 'False RewriteNeeded');
      writeOrThrow(world, { by: { namespace: ci, pod: 'writer' }, to: shop, password: 'second' });
      await waitForCondition(world, 'Populated', 'True Written');
      await waitForCondition(world, 'Delivered', 'True Delivered');
    },
  },
  {
    title: 'a new pod waits with KeysMissing when a file needs a key that was never written',
    seconds: 240,
    async run(world) {
      const files = [{ path: 'db/token', key: 'token' }];
      world.apply([
        bindingObject(shop, pipeline, { secrets: [{ name: 'db', keys: ['username', 'password', 'token'], files }] }),
      ]);
      world.kubectl(`${inShop} delete pod -l app=orders --timeout=60s`, { seconds: 70 });
      await waitForEvent(world, 'KeysMissing', writeCommand.replace('write', 'update'));
      await waitForCondition(world, 'Delivered', 'False KeysMissing');
    },
  },
  {
    title: 'a secret is retained when its binding is deleted and recreated',
    async run(world) {
      world.apply([bindingObject(shop, pipeline)]);
      await waitForCondition(world, 'Populated', 'True Written');
      world.kubectl(`${inShop} delete lsb orders-db --timeout=30s`);
      world.apply([bindingObject(shop, pipeline, { retainFor: '1m' })]);
      await waitForCondition(world, 'Populated', 'True Written');
      world.kubectl(`${inShop} delete lsb orders-db --timeout=30s`);
    },
  },
  {
    title: 'a pod without an agent in a labelled namespace gets a NotInjected event, and an agent once it is recreated',
    async run(world) {
      const image = await world.image('app');
      world.apply([plainPod(image, ci, 'plain')]);
      world.kubectl(`label namespace ${ci} letterlock.dev/inject=enabled`);
      const remedy = `kubectl -n ${ci} delete pod plain`;
      await world.eventually('no NotInjected event contained the command that recreates the pod', () =>
        readEventMessages(world, ci, 'NotInjected').some((message) => message.includes(remedy)),
      );
      if (readEventMessages(world, ci, 'NotInjected').length !== 1)
        throw new Error('Another pod also has a NotInjected event');
      world.kubectl(`-n ${ci} delete pod plain --timeout=60s`, { seconds: 70 });
      world.apply([plainPod(image, ci, 'plain')]);
      const names = world.kubectl(`-n ${ci} get pod plain -o jsonpath={.spec.initContainers[*].name}`);
      if (!names.includes('letterlock-agent')) throw new Error(`The recreated pod has the init containers ${names}`);
      world.kubectl(`label namespace ${ci} letterlock.dev/inject-`);
    },
  },
  {
    title: 'the secrets of a deleted binding are purged after retainFor, so a binding with the same name starts empty',
    seconds: 240,
    async run(world) {
      await world.eventually(
        'the server did not log a purge',
        () =>
          world
            .kubectl(`-n ${serviceNamespace} logs letterlock-server-0`)
            .includes('Purged the secrets of a deleted binding'),
        180,
      );
      world.apply([bindingObject(shop, pipeline)]);
      await waitForCondition(world, 'Populated', 'False NotWritten');
    },
  },
  {
    title: 'deleting a binding with deletionPolicy Purge destroys its secrets immediately',
    async run(world) {
      world.apply([bindingObject(shop, pipeline, { deletionPolicy: 'Purge' })]);
      await waitForCondition(world, 'Accepted', 'True Accepted');
      await world.eventually('the binding had no finalizer', () =>
        world
          .kubectl(`${inShop} get lsb orders-db -o jsonpath={.metadata.finalizers}`)
          .includes('letterlock.dev/purge'),
      );
      writeOrThrow(world, { by: { namespace: ci, pod: 'writer' }, to: shop, password: 'third' });
      await waitForCondition(world, 'Populated', 'True Written');
      world.kubectl(`${inShop} delete lsb orders-db --timeout=60s`, { seconds: 70 });
      world.apply([bindingObject(shop, pipeline)]);
      await waitForCondition(world, 'Populated', 'False NotWritten');
    },
  },
];
