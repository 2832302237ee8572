/** Checks what the CRD, RBAC and the admission policies allow. The requests are dry runs, or change nothing. @module */
import { deepStrictEqual } from 'node:assert/strict';
import type { Step } from '../run/story.ts';
import { withoutPolicy } from '../run/without-policy.ts';
import { podSpec } from '../run/workloads.ts';
import type { Outcome, World } from '../run/world.ts';
import { binding, expectRefusal, expectSuccess, publishedSecret, service, unserved, web } from './published.ts';

type Request = (world: World, image: string) => Outcome;

const dryRun = '--dry-run=server';
const publisher = `--as=system:serviceaccount:${service}:letterlock-publisher`;
const server = `--as=system:serviceaccount:${service}:letterlock-server`;
/** The permissions on Secrets of three users, who may all edit bindings. */
const users = { creator: ['create'], reader: ['get'], owner: ['create', 'get'] };
const ownedBy = (kind: string, name: string, apiVersion = 'letterlock.dev/v1alpha1', uid = 'made-up'): object => ({
  ownerReferences: [{ apiVersion, kind, name, uid, controller: true }],
});
const owned = ownedBy('SecretBinding', 'web');
const workload = { serviceAccountNames: ['app'] };
const keeper = [{ name: 'keeper', thumbprint: 'A'.repeat(43) }];

const create = (world: World, object: object, ...words: readonly string[]): Outcome =>
  world.tryKubectl(['create', '-f', '-', dryRun, ...words], { input: JSON.stringify(object) });
const secret = (name: string, metadata: object, more: object = {}): object => ({
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: { name, namespace: web, ...metadata },
  ...more,
});
const secretPath = (name: string): string => `/api/v1/namespaces/${web}/secrets/${name}?dryRun=All`;
// `--raw` is needed, because kubectl would otherwise read the Secret first.
const replace =
  (name: string, metadata: object): Request =>
  (world) =>
    world.tryKubectl(['replace', '--raw', secretPath(name), '-f', '-', publisher], {
      input: JSON.stringify(secret(name, metadata)),
    });
const edit =
  (user: string, op: string, path: string, value?: unknown): Request =>
  (world) =>
    world.tryKubectl([
      '-n',
      web,
      'patch',
      'lsb',
      'web',
      dryRun,
      `--as=${user}`,
      '--type=json',
      '-p',
      JSON.stringify([{ op, path, value }]),
    ]);
const publish =
  (user: string): Request =>
  (world) =>
    create(world, binding(world, 'new', { secrets: [publishedSecret('new')] }), `--as=${user}`);
/** Patches the status of the binding `web`. The user also needs `get`, because kubectl reads the status first. */
const patchStatus =
  (user: string, status: object): Request =>
  (world) =>
    world.tryKubectl([
      '-n',
      web,
      'patch',
      'lsb',
      'web',
      '--subresource=status',
      dryRun,
      user,
      '--type=merge',
      '-p',
      JSON.stringify({ status }),
    ]);

const remove =
  (name: string, option = ''): Request =>
  (world) =>
    world.tryKubectl(['delete', '--raw', `${secretPath(name)}${option}`, publisher]);
const createPod =
  (replicaSet: string, ...words: readonly string[]): Request =>
  (world, image) => {
    const metadata = { name: 'new', namespace: service, ...ownedBy('ReplicaSet', replicaSet, 'apps/v1') };
    return create(
      world,
      { apiVersion: 'v1', kind: 'Pod', metadata, spec: podSpec(image, 'letterlock-publisher') },
      ...words,
    );
  };

const invalidSpecs: readonly (readonly [title: string, spec: object, message: string])[] = [
  [
    'publish with keyHeldBy: Pod',
    { keyHeldBy: 'Pod', keepers: keeper, workload, secrets: [publishedSecret('a')] },
    'not allowed when keyHeldBy is Pod or Reader',
  ],
  [
    'publish with keyHeldBy: Reader',
    { keyHeldBy: 'Reader', recipients: keeper, secrets: [publishedSecret('a')] },
    'not allowed when keyHeldBy is Pod or Reader',
  ],
  [
    'publish with opens: Once',
    { secrets: [{ ...publishedSecret('a'), opens: 'Once' }] },
    'is not allowed with "opens: Once"',
  ],
  [
    'two secrets with one name',
    { secrets: [publishedSecret('a'), { ...publishedSecret('a'), name: 'other' }] },
    'the same asSecret.name',
  ],
  [
    'an unpublished secret without a workload',
    { secrets: [publishedSecret('a'), { name: 'other', keys: ['a'] }] },
    'spec.workload: is required',
  ],
  [
    'a type without publish',
    { workload, secrets: [publishedSecret('a', { publish: false, type: 'Opaque' })] },
    'allowed only with "publish: true"',
  ],
  [
    'a ServiceAccount token',
    { secrets: [publishedSecret('a', { type: 'kubernetes.io/service-account-token' })] },
    'cannot be published',
  ],
  [
    'a TLS Secret without its keys',
    { secrets: [publishedSecret('a', { type: 'kubernetes.io/tls' })] },
    'needs the keys tls.crt and tls.key',
  ],
  [
    'a bootstrap token',
    { secrets: [publishedSecret('a', { type: 'bootstrap.kubernetes.io/token' })] },
    'cannot be published',
  ],
  ["a Helm release's type", { secrets: [publishedSecret('a', { type: 'helm.sh/release.v1' })] }, 'cannot be published'],
  ["a Helm release's name", { secrets: [publishedSecret('sh.helm.release.v1.a.v1')] }, 'cannot be published'],
  ["a Helm release's label", { secrets: [publishedSecret('a', { labels: { owner: 'helm' } })] }, 'cannot be published'],
  ['a reserved label', { secrets: [publishedSecret('a', { labels: { 'letterlock.dev/a': 'a' } })] }, 'is reserved'],
  [
    'a reserved annotation',
    { secrets: [publishedSecret('a', { annotations: { 'letterlock.dev/adopt': 'a' } })] },
    'is reserved',
  ],
];

/** The requests that each policy must reject, and that must succeed without the policy. */
const rejected: Readonly<Record<string, Readonly<Record<string, Request>>>> = {
  publish: {
    'a user who may not get Secrets publishes': publish('creator'),
    'a user who may not create Secrets publishes': publish('reader'),
    'such a user renames a Secret': edit('reader', 'replace', '/spec/secrets/0/asSecret/name', 'other'),
    'such a user changes a type': edit('reader', 'replace', '/spec/secrets/0/asSecret/type', 'Opaque'),
    'such a user adds a template': edit('reader', 'add', '/spec/secrets/1/asSecret/templates', [
      { key: 'a', template: 'b' },
    ]),
    'such a user publishes another secret under the same name': edit(
      'reader',
      'replace',
      '/spec/secrets/0/name',
      'other',
    ),
    'the service changes status.published': patchStatus(server, { published: [] }),
    'a user changes status.published': patchStatus('--as=owner', { published: [] }),
    'such a user adds a key': edit('reader', 'add', '/spec/secrets/0/keys/-', 'ca.crt'),
    'such a user adds a published secret': edit('reader', 'add', '/spec/secrets/-', publishedSecret('other')),
    'such a user changes a writer': edit('reader', 'replace', '/spec/writers/identities/0/thumbprint', 'A'.repeat(43)),
  },
  'publisher-secrets': {
    'the publisher creates a Secret without an owner': (world) => create(world, secret('new', {}), publisher),
    'the publisher sets the annotation for adoption': (world) =>
      create(world, secret('new', { ...owned, annotations: { 'letterlock.dev/adopt': 'web' } }), publisher),
    'the publisher creates a ServiceAccount token': (world) =>
      create(
        world,
        secret(
          'new',
          { ...owned, annotations: { 'kubernetes.io/service-account.name': 'default' } },
          { type: 'kubernetes.io/service-account-token' },
        ),
        publisher,
      ),
    'the publisher creates a bootstrap token': (world) =>
      create(world, secret('new', owned, { type: 'bootstrap.kubernetes.io/token' }), publisher),
    "the publisher creates a Secret in Letterlock's namespace": (world) =>
      create(world, secret('new', { ...owned, namespace: service }), publisher),
    'the publisher replaces a foreign Secret': replace('foreign', owned),
    'the publisher replaces a foreign Secret with itself': replace('foreign', {}),
    "the publisher replaces another binding's Secret": replace('api-token', owned),
    'the publisher adopts a Secret that was offered to another binding': replace('offered', owned),
    'the publisher deletes a foreign Secret': remove('foreign'),
    'the publisher deletes a Secret that has a finalizer': remove('finalized'),
    'the publisher deletes a Secret and orphans its dependents': remove('api-token', '&propagationPolicy=Orphan'),
    'the publisher does so with the older option': remove('api-token', '&orphanDependents=true'),
    "the publisher uses a Helm release's type": (world) =>
      create(world, secret('new', owned, { type: 'helm.sh/release.v1' }), publisher),
    "the publisher uses a Helm release's name": (world) =>
      create(world, secret('sh.helm.release.v1.a.v1', owned), publisher),
    "the publisher uses a Helm release's label": (world) =>
      create(world, secret('new', { ...owned, labels: { owner: 'helm' } }), publisher),
  },
  binding: {
    'the service gives a binding an owner, so that the garbage collector would delete it': (world) =>
      world.tryKubectl([
        '-n',
        web,
        'patch',
        'lsb',
        'web',
        dryRun,
        server,
        '--type=merge',
        '-p',
        JSON.stringify({ metadata: ownedBy('ConfigMap', 'missing', 'v1') }),
      ]),
  },
  'publisher-status': {
    "the publisher changes the service's part of the status": patchStatus(publisher, { recipientCount: 7 }),
  },
  'publisher-pods': {
    "someone forges the owner of a pod with the publisher's ServiceAccount": createPod('letterlock-publisher-1'),
    'another ReplicaSet creates such a pod': createPod(
      'other-1',
      '--as=system:serviceaccount:kube-system:replicaset-controller',
    ),
  },
};

/** The requests for the publisher's credentials, which the policies for the servers also reject. */
const rejectedAsForServers: readonly (readonly [policy: string, request: Request])[] = [
  ['server-token', (world) => world.tryKubectl(`-n ${service} create token letterlock-publisher`)],
  [
    'token',
    (world) =>
      world.tryKubectl(`-n ${service} create token letterlock-publisher --audience=letterlock-write:cluster.local`),
  ],
  [
    'exec',
    (world) => world.tryKubectl(`-n ${service} exec deployment/letterlock-publisher -- /nodejs/bin/node --version`),
  ],
  [
    'server-secrets',
    (world) =>
      create(
        world,
        secret(
          'new',
          { namespace: service, annotations: { 'kubernetes.io/service-account.name': 'letterlock-publisher' } },
          { type: 'kubernetes.io/service-account-token' },
        ),
      ),
  ],
];

/** Builds a Role, and binds it to users that are given by name or as an `--as` flag. */
function grant(
  namespace: string,
  name: string,
  grantees: readonly string[],
  rules: readonly object[],
): readonly object[] {
  const apiGroup = 'rbac.authorization.k8s.io';
  const common = { apiVersion: `${apiGroup}/v1`, metadata: { name: `story-${name}`, namespace } };
  const subjects = grantees.map((user) => ({ apiGroup, kind: 'User', name: user.replace('--as=', '') }));
  return [
    { ...common, kind: 'Role', rules },
    { ...common, kind: 'RoleBinding', roleRef: { apiGroup, kind: 'Role', name: common.metadata.name }, subjects },
  ];
}

const onSecrets = (verbs: readonly string[]): object => ({ apiGroups: [''], resources: ['secrets'], verbs });
const onBindings = (verbs: readonly string[]): object => ({
  apiGroups: ['letterlock.dev'],
  resources: ['secretbindings', 'secretbindings/status'],
  verbs,
});

export const steps: readonly Step[] = [
  {
    title: 'the publisher can read no Secret and write only in its namespaces, and the server can do neither',
    run(world) {
      const list = (user: string, namespace: string): readonly string[] =>
        ['get', 'list', 'watch', 'patch', 'create', 'update', 'delete'].filter(
          (verb) => world.tryKubectl(`-n ${namespace} auth can-i ${verb} secrets ${user}`).status === 0,
        );
      deepStrictEqual(
        [list(publisher, web), list(publisher, unserved), list(server, web)],
        [['create', 'update', 'delete'], [], []],
      );
    },
  },
  {
    title: 'users with different permissions and Secrets with different owners exist',
    run(world) {
      const uid = world.kubectl(`-n ${web} get lsb web -o jsonpath={.metadata.uid}`);
      world.apply([
        secret('finalized', { ...ownedBy('SecretBinding', 'web', undefined, uid), finalizers: ['example.com/wait'] }),
        secret('foreign', {}),
        secret('offered', { annotations: { 'letterlock.dev/adopt': 'registry' } }),
        ...Object.entries(users).flatMap(([name, verbs]) =>
          grant(web, name, [name], [onSecrets(verbs), onBindings(['get', 'create', 'patch'])]),
        ),
        ...grant(web, 'status', [publisher, server], [onBindings(['get'])]),
        // Without `publisher.namespaces`, the publisher has this permission, and only the policy protects the namespace.
        ...grant(service, 'own', [publisher], [onSecrets(['create'])]),
      ]);
    },
  },
  ...invalidSpecs.map(([title, spec, message]): Step => ({
    title: `the API server rejects ${title}`,
    isRow: true,
    run: (world) => expectRefusal(create(world, binding(world, 'invalid', spec)), message),
  })),
  {
    title:
      'a user who may create and get Secrets may publish, and others may make unrelated changes or stop publishing',
    isRow: true,
    run(world) {
      const requests = [
        publish('owner'),
        edit('owner', 'replace', '/spec/secrets/0/asSecret/name', 'other'),
        edit('reader', 'add', '/metadata/finalizers', ['example.com/wait']),
        edit('reader', 'add', '/spec/deletionPolicy', 'Purge'),
        edit('reader', 'remove', '/spec/secrets/1'),
      ];
      for (const request of requests) expectSuccess(request(world, ''));
    },
  },
  ...Object.entries(rejected).map(([policy, requests]): Step => ({
    title: `policy ${policy} rejects requests that succeed without it`,
    isRow: true,
    async run(world) {
      const image = await world.image('app');
      const isRejected = (request: Request): boolean =>
        request(world, image).stderr.includes(`Policy 'letterlock-${policy}'`);
      const rows = Object.entries(requests);
      deepStrictEqual(
        rows.filter(([, request]) => !isRejected(request)).map(([title]) => title),
        [],
      );
      await withoutPolicy(world, policy, async () => {
        for (const [title, request] of rows) {
          await world.eventually(
            `the request still failed when ${title}`,
            () => request(world, image).status === 0,
            20,
          );
        }
      });
      await world.eventually('the policy was not enforced again', () => isRejected(rows[0]![1]));
    },
  })),
  ...rejectedAsForServers.map(([policy, request]): Step => ({
    title: `policy ${policy} protects the publisher's credentials`,
    isRow: true,
    run: (world) => expectRefusal(request(world, ''), `Policy 'letterlock-${policy}'`),
  })),
];
