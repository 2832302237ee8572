/**
 * Checks the webhook's `caBundle`. The server publishes the CA, but only the webhook-ca program may write it into the
 * webhook configuration.
 * @module
 */
import type { Step } from '../run/story.ts';
import type { Outcome, World } from '../run/world.ts';
import { waitForWebhookTrust } from '../run/installation.ts';
import { serviceNamespace } from './workloads.ts';

const configuration = 'mutatingwebhookconfiguration letterlock-injector';
const withoutBundle = JSON.stringify([{ op: 'remove', path: '/webhooks/0/clientConfig/caBundle' }]);
const change = ['patch', ...configuration.split(' '), '--type=json', '-p', withoutBundle];

/** Returns the `caBundle` of the first webhook. */
const readCaBundle = (world: World): string =>
  world.kubectl(`get ${configuration} -o jsonpath={.webhooks[0].clientConfig.caBundle}`);

const changeAs = (world: World, account: string): Outcome =>
  world.tryKubectl([...change, '--dry-run=server', `--as=system:serviceaccount:${serviceNamespace}:${account}`]);

/** Waits until a dry run of creating a pod returns it with the agent. */
async function waitForInjection(world: World): Promise<void> {
  await world.eventually('no pod was injected', () => {
    const words = `run trial -n default --image=none --dry-run=server -o yaml --labels=letterlock.dev/inject=true`;
    return world.tryKubectl(words).stdout.includes('name: letterlock-agent');
  });
}

export const steps: readonly Step[] = [
  {
    title: 'the server may not change the webhook configuration',
    isRow: true,
    run(world) {
      const { status, stderr } = changeAs(world, 'letterlock-server');
      if (status === 0 || !stderr.includes('cannot patch resource'))
        throw new Error(`RBAC did not reject the change: ${stderr}`);
    },
  },
  {
    title: 'the webhook-ca program may change the webhook configuration',
    isRow: true,
    run(world) {
      const { status, stderr } = changeAs(world, 'letterlock-webhook-ca');
      if (status !== 0) throw new Error(stderr);
    },
  },
  {
    title: "the webhook's caBundle is restored after it is removed",
    async run(world) {
      const before = readCaBundle(world);
      world.kubectl(change);
      await waitForWebhookTrust(world);
      if (readCaBundle(world) !== before) throw new Error('The restored caBundle differs from the original');
      await waitForInjection(world);
    },
  },
  {
    title: "the API server trusts the webhook's new CA after its TLS Secret is deleted",
    async run(world) {
      const before = readCaBundle(world);
      world.kubectl(`-n ${serviceNamespace} delete secret letterlock-webhook-tls`);
      await world.eventually('the caBundle did not change', () => readCaBundle(world) !== before, 60);
      await waitForInjection(world);
      world.note(world.kubectl(`-n ${serviceNamespace} logs deploy/letterlock-webhook-ca`).trim().split('\n').at(-1)!);
    },
  },
];
