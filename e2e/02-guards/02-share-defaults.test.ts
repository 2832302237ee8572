/** Checks how the MutatingAdmissionPolicy maintains `shareEarlierValuesWith` for each way of editing a binding. @module */
import assert from 'node:assert/strict';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import { bindingEditor, editor, serverAccount, serviceNamespace, shop } from './world.ts';

interface Stored {
  readonly metadata: { readonly generation: number };
  readonly spec: { readonly workload: { readonly shareEarlierValuesWith?: readonly string[] } };
}

/** One request, and the list that the binding must have afterwards. */
interface Edit {
  /** The kubectl command. All commands except `patch` receive a whole manifest. */
  readonly by: 'apply' | 'apply --server-side' | 'replace' | 'patch';
  readonly accounts?: readonly string[];
  /** The list in the request. A patch removes the field if this is null. */
  readonly declares?: readonly string[] | null;
  /** The default is a user who may create pods. */
  readonly user?: string;
  readonly expects: readonly string[] | undefined;
}

const server = `--as=system:serviceaccount:${serviceNamespace}:${serverAccount}`;

const histories: Readonly<Record<string, readonly Edit[]>> = {
  ...Object.fromEntries(
    (['apply', 'apply --server-side'] as const).flatMap((by) => [
      [
        `"kubectl ${by}" shares with an added ServiceAccount until it is removed`,
        [
          { by, accounts: ['a'], expects: undefined },
          { by, accounts: ['a', 'b'], expects: ['b'] },
          { by, accounts: ['a', 'b'], expects: ['b'] },
          { by, accounts: ['a'], expects: undefined },
        ],
      ],
      [
        `"kubectl ${by}" gets exactly the list that its manifest sets`,
        [
          { by, accounts: ['a'], declares: [], expects: [] },
          { by, accounts: ['a', 'b'], declares: [], expects: [] },
          { by, accounts: ['a', 'b'], declares: ['b'], expects: ['b'] },
          { by, accounts: ['a', 'b', 'c'], declares: ['b'], expects: ['b'] },
          { by: 'replace', accounts: ['a', 'b', 'c'], expects: undefined },
        ],
      ],
    ]),
  ),
  '"kubectl replace" preserves the list, and "kubectl patch" can remove it': [
    { by: 'apply', accounts: ['a'], expects: undefined },
    { by: 'patch', declares: ['a'], expects: ['a'] },
    { by: 'replace', accounts: ['a', 'b'], expects: ['a', 'b'] },
    { by: 'replace', accounts: ['a', 'b'], user: bindingEditor, expects: ['a', 'b'] },
    { by: 'patch', declares: null, user: bindingEditor, expects: undefined },
  ],
  'a user who may not create pods can add and restore ServiceAccounts, but shares nothing': [
    { by: 'apply', accounts: ['a'], expects: undefined },
    { by: 'patch', accounts: ['a', 'b'], expects: ['b'] },
    { by: 'patch', accounts: ['a', 'b', 'c'], user: bindingEditor, expects: ['b'] },
    { by: 'patch', accounts: ['a', 'b', 'c', 'd'], expects: ['b', 'd'] },
    { by: 'patch', accounts: ['a', 'c', 'd'], user: bindingEditor, expects: ['d'] },
    { by: 'patch', accounts: ['a', 'b', 'c', 'd'], user: bindingEditor, expects: ['d'] },
  ],
};

function send(world: World, name: string, { by, accounts, declares, user = editor }: Omit<Edit, 'expects'>): Stored {
  const workload = { serviceAccountNames: accounts, shareEarlierValuesWith: declares };
  const manifest = {
    apiVersion: 'letterlock.dev/v1alpha1',
    kind: 'SecretBinding',
    metadata: { name, namespace: shop },
    spec: { workload, secrets: [{ name: 'db', keys: ['password'] }] },
  };
  const words =
    by === 'patch' ? `patch lsb ${name} --type=merge -p ${JSON.stringify({ spec: { workload } })}` : `${by} -f -`;
  return JSON.parse(
    world.kubectl(`-n ${shop} ${words} ${user} -o json`, { input: JSON.stringify(manifest) }),
  ) as Stored;
}

function skipReason(world: World): string | undefined {
  const resources = world.kubectl('api-resources --api-group=admissionregistration.k8s.io -o name');
  return resources.includes('mutatingadmissionpolicies') ? undefined : 'the cluster has no MutatingAdmissionPolicies';
}

export const steps: readonly Step[] = [
  ...Object.entries(histories).map(([title, edits], number): Step => ({
    title,
    skipReason,
    run(world) {
      for (const edit of edits) {
        const { workload } = send(world, `history-${number}`, edit).spec;
        assert.deepEqual(workload.shareEarlierValuesWith, edit.expects, JSON.stringify({ edit, workload }));
      }
    },
  })),
  {
    title:
      "the server's finalizer patch leaves a shared binding's spec alone, and the server cannot add a ServiceAccount",
    skipReason,
    run(world) {
      send(world, 'finalized', { by: 'apply', accounts: ['a'] });
      const before = send(world, 'finalized', { by: 'apply', accounts: ['a', 'b'] });
      const patch = `-n ${shop} patch lsb finalized ${server} --dry-run=server --type=merge -o json -p`;
      const after = JSON.parse(
        world.kubectl(`${patch} {"metadata":{"finalizers":["letterlock.dev/purge"]}}`),
      ) as Stored;
      assert.deepEqual([after.spec, after.metadata.generation], [before.spec, before.metadata.generation]);
      const { stderr } = world.tryKubectl(`${patch} {"spec":{"workload":{"serviceAccountNames":["a","b","c"]}}}`);
      assert.match(stderr, /ValidatingAdmissionPolicy 'letterlock-binding'/);
    },
  },
];
