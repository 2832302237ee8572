/** Checks that each workload either starts by itself, or gets an event that `explain pod` repeats. @module */
import assert from 'node:assert/strict';
import { sharedNamespace } from '../run/shared-installation.ts';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import { migrating, secretName, shop } from './workloads.ts';

interface Event {
  readonly reason: string;
  readonly message: string;
  readonly involvedObject: { readonly name: string };
  readonly source?: { readonly component?: string };
}

const refusals = [
  { name: 'missing-key', when: 'needs a key that the binding lacks', says: /secret_key_missing: .*key token/ },
  {
    name: 'twice',
    when: 'names a Secret that two of its bindings claim',
    says: /secret_claimed_twice: .*first.*second/,
  },
  { name: 'host', when: 'uses a host namespace', says: /namespace_shared: .*publish/ },
];

const stuckPods = [
  { app: 'no-agent', when: 'has no agent', reason: 'SecretNeedsAgent', says: /letterlock\.dev\/inject/ },
  {
    app: 'host-no-agent',
    when: 'uses a host namespace',
    reason: 'SecretNotPublished',
    says: /hostIPC.*asSecret\.publish/,
  },
  { app: 'pulling', when: 'pulls its image with the Secret', reason: 'SecretNotPublished', says: /image pull secret/ },
  {
    app: 'early-pod',
    when: 'is older than the claim and has no controller',
    reason: 'SecretNotRewritten',
    says: /Recreate the pod/,
  },
  {
    app: 'hook',
    when: 'belongs to a Job with its own ServiceAccount',
    reason: 'SecretNotSelected',
    says: /add hook to/,
  },
];

export const steps: readonly Step[] = [
  ...refusals.map(({ name, when, says }): Step => ({
    title: `explain pod repeats the refusal of a pod that ${when}`,
    isRow: true,
    async run(world) {
      await waitForEvent(world, shop, name, 'FailedCreate');
      const { status, stderr } = world.tryKubectl(`letterlock explain pod ${name} -n ${shop}`);
      assert.match(stderr, says);
      assert.equal(status, 5);
    },
  })),
  ...stuckPods.map(({ app, when, reason, says }): Step => ({
    title: `an event and explain pod name the fix for a pod that ${when}`,
    isRow: true,
    async run(world) {
      const pod = findPod(world, app);
      assert.match((await waitForEvent(world, shop, pod, reason)).message, says);
      assert.match(explain(world, shop, pod), new RegExp(`^secret +${secretName}: ${reason}: .*${says.source}`, 'm'));
    },
  })),
  ...['early-deployment', 'early-job', 'early-set'].map((app): Step => ({
    title: `the pod of ${app} is recreated and gets the password, although it is older than the claim`,
    isRow: true,
    seconds: 200,
    async run(world) {
      await waitForEvent(world, shop, app, 'RecreatedForSecret');
      await world.eventually(
        `${app} had not printed the password`,
        () => world.tryKubectl(`-n ${shop} logs -l app=${app} -c app`).stdout.includes('from-letterlock'),
        90,
      );
      const recreations = listEvents(world, shop, app).filter(({ reason }) => reason === 'RecreatedForSecret');
      assert.equal(recreations.length, 1);
      const explanation = explain(world, shop, findPod(world, app));
      assert.match(explanation, /^secret +pg-auth: Rewritten: .* SecretBinding orders-db$/m);
    },
  })),
  {
    title: 'a pod waits for a value that cannot be a variable, and does not fall back to the Secret object',
    isRow: true,
    async run(world) {
      assert.match((await waitForEvent(world, migrating, 'apostrophe', 'FilesNotMade')).message, /apostrophes/);
      const explanation = explain(world, migrating, 'apostrophe-0');
      assert.match(explanation, /FilesNotMade: .*environment variable.*Write a different value/);
      assert.match(explanation, /^secret +pg-auth: Rewritten: .*the binding wins/m);
      assert.doesNotMatch(explanation, /canary/);
      assert.equal(world.kubectl(`-n ${migrating} get pod apostrophe-0 -o jsonpath={.status.phase}`), 'Pending');
    },
  },
  {
    title: 'the server may not delete a pod that has no agent, has no controller, or is not stuck',
    isRow: true,
    run(world) {
      world.kubectl(`-n ${migrating} wait --for=condition=PodReadyToStartContainers pod/apostrophe-0 --timeout=50s`);
      const asServer = `--as=system:serviceaccount:${sharedNamespace}:letterlock-server`;
      const pods = [`${findPod(world, 'hook')} -n ${shop}`, `early-pod -n ${shop}`, `apostrophe-0 -n ${migrating}`];
      for (const pod of pods) {
        const { stderr } = world.tryKubectl(`delete pod ${pod} --dry-run=server ${asServer}`);
        assert.match(stderr, /ValidatingAdmissionPolicy 'letterlock-server-deletes'/, pod);
      }
    },
  },
  {
    title: 'a pod that runs with a Secret object of the claimed name gets no warning',
    isRow: true,
    run(world) {
      world.kubectl(`-n ${migrating} wait --for=condition=Ready pod/old --timeout=40s`);
      assert.deepEqual(
        listEvents(world, migrating, 'old').filter(({ source }) => source?.component === 'letterlock'),
        [],
      );
      assert.match(explain(world, migrating, 'old'), /^secret +pg-auth: SecretObjectUsed: /m);
    },
  },
];

function explain(world: World, namespace: string, pod: string): string {
  return world.kubectl(`letterlock explain pod ${pod} -n ${namespace}`);
}

/** Returns the name of a workload's newest pod. */
function findPod(world: World, app: string): string {
  const newest = '--sort-by=.metadata.creationTimestamp -o jsonpath={.items[-1].metadata.name}';
  return world.kubectl(`-n ${shop} get pods -l app=${app} ${newest}`);
}

/** Lists the events about the objects whose names start with a prefix. */
function listEvents(world: World, namespace: string, prefix: string): readonly Event[] {
  const { items } = world.read(`events -n ${namespace}`) as { readonly items: readonly Event[] };
  return items.filter(({ involvedObject }) => involvedObject.name.startsWith(prefix));
}

async function waitForEvent(world: World, namespace: string, prefix: string, reason: string): Promise<Event> {
  const find = () => listEvents(world, namespace, prefix).find((event) => event.reason === reason);
  await world.eventually(`${prefix} had no event ${reason}`, () => find() !== undefined, 100);
  return find()!;
}
