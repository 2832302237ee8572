/** A namespace admin uses Letterlock with nothing but a kubeconfig. @module */
import { deepStrictEqual, match, ok, strictEqual } from 'node:assert';
import { namespaceObject } from '../run/installation.ts';
import { createNamespaceAdmin, type NamespaceAdmin } from '../run/namespace-admin.ts';
import { sharedInstallSteps, sharedNamespace } from '../run/shared-installation.ts';
import type { Step } from '../run/story.ts';
import { account, bindingObject, readerPod } from '../run/workloads.ts';
import type { World } from '../run/world.ts';
import { shop } from './teardown.ts';

const write = 'letterlock secret write db --binding orders-db --generate username:16 --from-file password=-';
const server = 'letterlock-server-0';
let user: NamespaceAdmin;

function applyBinding(): void {
  const thumbprint = user.kubectl('letterlock key show --quiet').trim();
  const writers = { identities: [{ name: 'me', thumbprint, secrets: ['db'] }] };
  const binding = bindingObject(shop, { namespace: shop, name: 'unused' }, { writers, retainFor: '1h' });
  user.kubectl('apply -f -', { input: JSON.stringify(binding) });
  user.kubectl('wait --for=condition=Ready secretbinding/orders-db --timeout=40s');
}

function listRetained(): readonly { readonly destroyAt: string }[] {
  return (JSON.parse(user.kubectl('letterlock binding retained --json')) as { retained: [] }).retained;
}

function hasList(world: World): boolean {
  return world.tryKubectl(`-n ${shop} get configmap letterlock-retained`).status === 0;
}

export const steps: readonly Step[] = [
  ...sharedInstallSteps,
  {
    title: 'a namespace admin verifies the service before the namespace has a binding',
    run(world) {
      world.apply([namespaceObject(shop), account(shop, 'orders')]);
      user = createNamespaceAdmin(world, shop);
      const { address, isVerified } = JSON.parse(user.kubectl('letterlock status --json')) as Record<string, unknown>;
      deepStrictEqual([address, isVerified], [`https://letterlock.${sharedNamespace}.svc:8443`, true]);
    },
  },
  {
    title: 'the user writes a secret without an address or a fingerprint, and a pod receives it',
    async run(world) {
      user.kubectl('letterlock key generate');
      applyBinding();
      user.kubectl(write, { input: 'first' });
      user.kubectl('apply -f -', { input: JSON.stringify(readerPod(await world.image('app'), shop, 'orders')) });
      user.kubectl('wait --for=condition=Ready pod/orders --timeout=120s', { seconds: 130 });
      strictEqual(user.kubectl('exec orders -c app -- cat /run/letterlock/db/password'), 'first');
      const forwards = world.tryShell(`grep -las 'KUBECONFIG=${user.variables.KUBECONFIG}' /proc/[0-9]*/environ`);
      strictEqual(forwards.stdout, '', 'a process of the user is still running');
    },
  },
  {
    title: "the user has no other access to the service's namespace",
    run() {
      const allowed = [
        'list pods',
        'get pods/other',
        'create pods/other --subresource=portforward',
        `create pods/${server} --subresource=exec`,
        `get pods/${server} --subresource=log`,
        'get configmaps/letterlock-server',
        'update configmaps/letterlock-trust',
      ].filter((request) => user.tryKubectl(`-n ${sharedNamespace} auth can-i ${request}`).stdout.trim() !== 'no');
      deepStrictEqual(allowed, []);
    },
  },
  {
    title: 'the values of a deleted binding are listed until the binding is recreated',
    async run(world) {
      deepStrictEqual(listRetained(), []);
      user.kubectl('delete secretbinding orders-db');
      await world.eventually('the retained values were not published', () => hasList(world), 15);
      const [{ destroyAt, ...secret } = { destroyAt: '' }] = listRetained();
      deepStrictEqual(secret, {
        namespace: shop,
        binding: 'orders-db',
        secret: 'db',
        version: 1,
        keyHeldBy: 'Service',
      });
      ok(Math.abs(Date.parse(destroyAt) - Date.now() - 3_600_000) < 60_000, `${destroyAt} is not in an hour`);
      world.note(user.kubectl(`letterlock -n ${shop} binding retained`).trim().split('\n').at(-1)!);
      user.kubectl('delete configmap letterlock-retained');
      await world.eventually('the deleted ConfigMap was not restored', () => hasList(world), 15);
      applyBinding();
      await world.eventually('the ConfigMap was not removed', () => !hasList(world), 15);
    },
  },
  {
    title: 'without the permission to forward a port, the error names it and the chart value',
    async run(world) {
      const role = `-n ${sharedNamespace} patch role letterlock-connect --type=json -p`;
      const setVerbs = async (verbs: readonly string[], answer: string): Promise<void> => {
        world.kubectl(`${role} ${JSON.stringify([{ op: 'replace', path: '/rules/2/verbs', value: verbs }])}`);
        const question = `-n ${sharedNamespace} auth can-i create pods/${server} --subresource=portforward`;
        await world.eventually('RBAC did not change', () => user.tryKubectl(question).stdout.trim() === answer);
      };
      await setVerbs(['list'], 'no');
      try {
        const { status, stderr } = user.tryKubectl(write, { input: 'refused' });
        match(stderr, /lack the permission "\w+ pods\/portforward".*kubectlAccess\.groups/);
        strictEqual(status, 4);
      } finally {
        await setVerbs(['create', 'get'], 'yes');
      }
    },
  },
  {
    title: 'the user writes again after the transient service has restarted with a new fingerprint',
    seconds: 240,
    async run(world) {
      user.kubectl('delete pod orders --now');
      world.kubectl(`-n ${sharedNamespace} delete pod ${server}`);
      const wait = `-n ${sharedNamespace} wait --for=condition=Ready pod/${server} --timeout=100s`;
      await world.eventually(
        'the server did not restart',
        () => world.tryKubectl(wait, { seconds: 110 }).status === 0,
        150,
      );
      const { status, stderr } = user.tryKubectl(write, { input: 'second' });
      match(stderr, /The service has restarted/);
      strictEqual(status, 0, stderr);
    },
  },
];
