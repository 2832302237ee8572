/** Checks how the MutatingAdmissionPolicy maintains `shareEarlierValuesWith` for each way of editing a binding. @module */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import { bindingEditor, editor, serverAccount, serviceNamespace, shop } from './world.ts';

interface Stored {
  readonly metadata: { readonly generation: number };
  readonly spec: { readonly workload: { readonly shareEarlierValuesWith?: readonly string[] } };
}

/** One request, and the list that the binding must have afterwards. */
interface Edit {
  /** The kubectl command, or Helm. All except `patch` receive a whole manifest. */
  readonly by: 'apply' | 'apply --server-side' | 'replace' | 'patch' | 'helm';
  readonly accounts?: readonly string[];
  /** The list in the request. A patch removes the field if this is null. */
  readonly declares?: readonly string[] | null;
  /** The default is a user who may create pods. */
  readonly user?: string;
  readonly expects: readonly string[] | undefined;
}

const type = { apiVersion: 'letterlock.dev/v1alpha1', kind: 'SecretBinding' };
const server = `--as=system:serviceaccount:${serviceNamespace}:${serverAccount}`;
const replaceAttempts = 5;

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
  'a Helm upgrade shares with an added ServiceAccount, and later upgrades preserve that': [
    { by: 'helm', accounts: ['a'], expects: undefined },
    { by: 'helm', accounts: ['a', 'b'], expects: ['b'] },
    { by: 'helm', accounts: ['b'], expects: ['b'] },
  ],
  'a list that was copied into the manifest is left alone': [
    { by: 'apply', accounts: ['a'], expects: undefined },
    { by: 'apply', accounts: ['a', 'b'], expects: ['b'] },
    { by: 'apply', accounts: ['a', 'b', 'c'], declares: ['b'], expects: ['b'] },
  ],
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
    ...type,
    metadata: { name, namespace: shop },
    spec: { workload, secrets: [{ name: 'db', keys: ['password'] }] },
  };
  if (by === 'helm') {
    const chart = join(world.folder, name);
    mkdirSync(join(chart, 'templates'), { recursive: true });
    writeFileSync(join(chart, 'Chart.yaml'), JSON.stringify({ apiVersion: 'v2', name, version: '1.0.0' }));
    writeFileSync(join(chart, 'templates/binding.yaml'), JSON.stringify(manifest, undefined, 2));
    world.helm(`upgrade --install ${name} ${chart} --namespace ${shop}`);
    return world.read(`-n ${shop} lsb ${name}`) as Stored;
  }
  const words =
    by === 'patch' ? `patch lsb ${name} --type=merge -p ${JSON.stringify({ spec: { workload } })}` : `${by} -f -`;
  const command = `-n ${shop} ${words} ${user} -o json`;
  const options = { input: JSON.stringify(manifest) };
  // "kubectl replace" reads the binding's resource version and then writes. The server may update the binding's status
  // in between, which is a conflict that any user would retry.
  const attempts = by === 'replace' ? replaceAttempts : 1;
  for (let attempt = 1; attempt < attempts; attempt += 1) {
    const { stdout, stderr, status } = world.tryKubectl(command, options);
    if (status === 0) return JSON.parse(stdout) as Stored;
    assert.match(stderr, /\(Conflict\)/);
  }
  return JSON.parse(world.kubectl(command, options)) as Stored;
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
      // The server may not get bindings, which "kubectl patch" would do first.
      const words = `-n ${shop} apply --server-side --force-conflicts --dry-run=server ${server} -o json -f -`;
      const finalizer = { ...type, metadata: { name: 'finalized', finalizers: ['letterlock.dev/purge'] } };
      const after = JSON.parse(world.kubectl(words, { input: JSON.stringify(finalizer) })) as Stored;
      assert.deepEqual([after.spec, after.metadata.generation], [before.spec, before.metadata.generation]);
      const widened = { ...finalizer, spec: { workload: { serviceAccountNames: ['c'] } } };
      const { stderr } = world.tryKubectl(words, { input: JSON.stringify(widened) });
      assert.match(stderr, /ValidatingAdmissionPolicy 'letterlock-binding'/);
    },
  },
];
