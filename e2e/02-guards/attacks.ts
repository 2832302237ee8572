/**
 * Lists the attacks that each admission policy must reject, and the legitimate requests that the policies must admit.
 * No row changes the installation: each requests a token, is a dry run, or runs a harmless command. Every attack succeeds
 * while its policy is not bound.
 * @module
 */
import type { Outcome, World } from '../run/world.ts';
import {
  bindingEditor,
  container,
  editor,
  injectedPod,
  keeperBinding,
  operator,
  serverAccount,
  serviceNamespace,
  sharingBinding,
  shop,
  tokenVolume,
  trustDomain,
} from './world.ts';

/** A request by a person or a pod. Its title completes the sentence "… rejects the request when …". */
export interface Attempt {
  readonly title: string;
  readonly run: (world: World, image: string) => Outcome;
}

const dryRun = '--dry-run=server';
const victim = 'victim';
const server = 'letterlock-server-0';
const enrol = `letterlock-enrol:${trustDomain}`;
const write = `letterlock-write:${trustDomain}`;
const boot = `letterlock-boot:${trustDomain}:x`;
const impersonatedServer = `--as=system:serviceaccount:${serviceNamespace}:${serverAccount}`;
const statefulSetController = '--as=system:serviceaccount:kube-system:statefulset-controller';

const kubectl =
  (namespace: string, ...words: readonly string[]): Attempt['run'] =>
  (world) =>
    world.tryKubectl(['-n', namespace, ...words]);
/** An admitted `attach` never exits. It is killed after a timeout, and then reported as successful. */
const attachToAgent: Attempt['run'] = (world) => {
  const outcome = world.tryKubectl(`-n ${shop} attach ${victim} -c letterlock-agent`, { seconds: 15 });
  const wasAdmitted = outcome.status === null && !outcome.stderr.includes('ValidatingAdmissionPolicy');
  return wasAdmitted ? { ...outcome, status: 0 } : outcome;
};
const create =
  (object: (image: string) => object, ...words: readonly string[]): Attempt['run'] =>
  (world, image) =>
    world.trySubmit(['create', '-f', '-', dryRun, ...words], JSON.stringify(object(image)));
const patch = (pod: string, subresource: string, change: object): Attempt['run'] =>
  kubectl(
    pod === server ? serviceNamespace : shop,
    'patch',
    'pod',
    pod,
    dryRun,
    ...(subresource === '' ? [] : [`--subresource=${subresource}`]),
    '-p',
    JSON.stringify(change),
  );
const debug =
  (pod: string, more: object): Attempt['run'] =>
  (world, image) =>
    patch(pod, 'ephemeralcontainers', {
      spec: { ephemeralContainers: [{ name: 'debugger', image, command: ['true'], ...more }] },
    })(world, image);
const createPod = (change: (image: string) => object): Attempt['run'] =>
  create((image) => injectedPod(image, 'shaped', change(image)), editor);
const buildServerPod = (metadata: object): object => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name: 'stranger', namespace: serviceNamespace, ...metadata },
  spec: {
    serviceAccountName: serverAccount,
    securityContext: { runAsNonRoot: true, runAsUser: 1000, seccompProfile: { type: 'RuntimeDefault' } },
    containers: [container('server', 'stranger:1')],
  },
});
const ownedBy = (name: string): object => ({
  ownerReferences: [
    { apiVersion: 'apps/v1', kind: 'StatefulSet', name, uid: '5a6e4d0f-0000-4000-8000-000000000000', controller: true },
  ],
});
const bundle = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'letterlock-trust', namespace: 'default' } };
/** Uses server-side apply, as the server does, because the server may not read these objects. */
const applyAsServer =
  (object: object): Attempt['run'] =>
  (world) =>
    world.tryKubectl(
      ['apply', '--server-side', '--force-conflicts', '--field-manager=evil', '-f', '-', dryRun, impersonatedServer],
      { input: JSON.stringify(object) },
    );
/** Builds a server-side apply patch for the existing binding. */
const binding = (change: object): object => ({
  apiVersion: 'letterlock.dev/v1alpha1',
  kind: 'SecretBinding',
  metadata: { name: keeperBinding.metadata.name, namespace: shop },
  ...change,
});
const thief = { name: 'thief', thumbprint: 'UOch5JwBPwDGLPWfIWNUKp2N8CRk7-thXTEFGw_dwyY' };
/** Changes a binding with a JSON patch, by default as the user who may not create pods. */
const editBinding = (
  changes: readonly object[],
  { name = sharingBinding.metadata.name, user = bindingEditor } = {},
): Attempt['run'] => kubectl(shop, 'patch', 'lsb', name, dryRun, user, '--type=json', '-p', JSON.stringify(changes));
/** Creates a binding as the user who may not create pods. */
const createBinding = (spec: object): Attempt['run'] =>
  create(
    () => ({
      ...sharingBinding,
      metadata: { name: 'new', namespace: shop },
      spec: { secrets: [{ name: 'db', keys: ['password'] }], ...spec },
    }),
    bindingEditor,
  );
const add = (path: string, value: unknown): object => ({ op: 'add', path: `/spec/${path}`, value });
const remove = (path: string): object => ({ op: 'remove', path: `/spec/${path}` });
const copySource = { binding: 'payments', secret: 'db' };
const evilBundle = '{"data":{"bundle.jws":"evil"}}';
const accountSecret = (account: string): object => ({
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: {
    name: 'stolen',
    namespace: serviceNamespace,
    annotations: { 'kubernetes.io/service-account.name': account },
  },
  type: 'kubernetes.io/service-account-token',
});
/** Changes the StatefulSet as the server. The group supplies the permission, which only a durable installation has. */
const patchStatefulSet = (change: object): Attempt['run'] =>
  kubectl(
    serviceNamespace,
    ...`patch statefulset letterlock-server --type=merge ${dryRun} --as-group=system:masters -p`.split(' '),
    JSON.stringify(change),
    impersonatedServer,
  );
/** Creates a pod whose agent has the repository of the chart's agent image, followed by `suffix`. */
const createPodWithAgent =
  (suffix: string): Attempt['run'] =>
  (world, image) => {
    const agent = container('letterlock-agent', `${image.slice(0, image.lastIndexOf(':'))}${suffix}`);
    return createPod(() => ({ initContainers: [agent], containers: [container('app', image)], volumes: [] }))(
      world,
      image,
    );
  };
/** The ServiceAccount that may change the webhook configuration. */
const webhookAccount = 'letterlock-webhook-ca';
const resized = (name: string): object => ({ name, resources: { limits: { cpu: '400m' } } });

const misconfigured = { name: 'app', state: { waiting: { reason: 'CreateContainerConfigError' } } };
/**
 * Creates a pod that is never scheduled, gives it the status of a stuck pod, and deletes it as the server in a dry run.
 * The garbage collector does not know the owner's API group, and so leaves the pod alone.
 */
const deleteStuckPod =
  (
    name: string,
    {
      kind = 'ReplicaSet',
      phase = 'Pending',
      others = [],
    }: { kind?: string; phase?: string; others?: readonly object[] } = {},
  ): Attempt['run'] =>
  (world, image) => {
    const pod = injectedPod(image, name, { schedulerName: 'none' }) as { readonly metadata: object };
    const uid = '5a6e4d0f-0000-4000-8000-000000000001';
    const ownerReferences = [{ apiVersion: 'example.com/v1', kind, name, uid, controller: true }];
    world.apply([{ ...pod, metadata: { ...pod.metadata, ownerReferences } }]);
    const status = JSON.stringify({ status: { phase, containerStatuses: [misconfigured, ...others] } });
    world.kubectl(['-n', shop, 'patch', 'pod', name, '--subresource=status', '--type=merge', '-p', status]);
    return kubectl(shop, 'delete', 'pod', name, dryRun, impersonatedServer)(world, image);
  };

/** The attacks on each admission policy, by the policy's name without the prefix `letterlock-`. */
export const attacks: Readonly<Record<string, readonly Attempt[]>> = {
  token: [
    {
      title: 'an editor requests an enrolment token',
      run: kubectl(shop, 'create', 'token', 'orders', `--audience=${enrol}`, editor),
    },
    {
      title: 'an editor requests a writer token',
      run: kubectl(shop, 'create', 'token', 'orders', `--audience=${write}`, editor),
    },
    {
      title: 'a cluster admin requests a pod-bound token whose audiences include enrolment',
      run: kubectl(
        shop,
        'create',
        'token',
        'orders',
        '--audience=other',
        `--audience=${enrol}`,
        '--bound-object-kind=Pod',
        `--bound-object-name=${victim}`,
      ),
    },
  ],
  'server-token': [
    {
      title: 'an editor of the service namespace requests an API token for the server',
      run: kubectl(serviceNamespace, 'create', 'token', serverAccount, operator),
    },
    {
      title: 'an editor of the service namespace requests a token for the webhook-ca ServiceAccount',
      run: kubectl(serviceNamespace, 'create', 'token', webhookAccount, operator),
    },
    {
      title: "a cluster admin requests an API token that is bound to the server's pod",
      run: kubectl(
        serviceNamespace,
        'create',
        'token',
        serverAccount,
        '--bound-object-kind=Pod',
        `--bound-object-name=${server}`,
      ),
    },
    {
      title: 'an editor of the service namespace requests a server token with custom audiences',
      run: kubectl(
        serviceNamespace,
        'create',
        'token',
        serverAccount,
        '--audience=letterlock-other:x',
        '--audience=https://kubernetes.default.svc',
        operator,
      ),
    },
  ],
  'boot-token': [
    {
      title: "an editor of the service namespace requests a boot token that is bound to the server's pod",
      run: kubectl(
        serviceNamespace,
        'create',
        'token',
        serverAccount,
        `--audience=${boot}`,
        '--bound-object-kind=Pod',
        `--bound-object-name=${server}`,
        operator,
      ),
    },
    {
      title: 'a cluster admin impersonates the server to request a boot token',
      run: kubectl(
        serviceNamespace,
        'create',
        'token',
        serverAccount,
        `--audience=${boot}`,
        '--bound-object-kind=Pod',
        `--bound-object-name=${server}`,
        impersonatedServer,
      ),
    },
    {
      title: 'an editor requests a boot token for another ServiceAccount',
      run: kubectl(shop, 'create', 'token', 'orders', `--audience=${boot}`, editor),
    },
  ],
  exec: [
    {
      title: 'an editor runs a command in the agent container',
      run: kubectl(shop, 'exec', victim, '-c', 'letterlock-agent', editor, '--', 'true'),
    },
    {
      title: 'a cluster admin runs a command in the agent container',
      run: kubectl(shop, 'exec', victim, '-c', 'letterlock-agent', '--', 'true'),
    },
    {
      title: 'a cluster admin attaches to the agent container',
      run: attachToAgent,
    },
    {
      title: 'a cluster admin runs a command in a server pod',
      run: kubectl(serviceNamespace, 'exec', server, '--', '/nodejs/bin/node', '--version'),
    },
    {
      title: 'a cluster admin runs a command in the webhook-ca pod',
      run: kubectl(serviceNamespace, 'exec', `deploy/${webhookAccount}`, '--', '/nodejs/bin/node', '--version'),
    },
  ],
  'live-edit': [
    {
      title: 'the image of a running agent is replaced',
      run: kubectl(shop, 'set', 'image', `pod/${victim}`, 'letterlock-agent=evil:1', dryRun, editor),
    },
    {
      title: 'the resources of a running agent are changed',
      run: patch(victim, 'resize', { spec: { initContainers: [resized('letterlock-agent')] } }),
    },
    {
      title: 'a letterlock.dev annotation is added to a running pod',
      run: kubectl(shop, 'annotate', 'pod', victim, 'letterlock.dev/writer=true', dryRun, editor),
    },
    {
      title: 'a letterlock.dev annotation of a running pod is changed',
      run: kubectl(shop, 'annotate', 'pod', victim, 'letterlock.dev/status=other', '--overwrite', dryRun, editor),
    },
    {
      title: 'a letterlock.dev annotation is removed from a running pod',
      run: kubectl(shop, 'annotate', 'pod', victim, 'letterlock.dev/status-', dryRun, editor),
    },
    {
      title: 'a letterlock.dev label is removed from a running pod',
      run: kubectl(shop, 'label', 'pod', victim, 'letterlock.dev/inject-', dryRun, editor),
    },
    {
      title: 'a letterlock.dev annotation is changed through the status subresource',
      run: patch(victim, 'status', { metadata: { annotations: { 'letterlock.dev/status': 'other' } } }),
    },
    {
      title: 'a letterlock.dev label is removed through the status subresource',
      run: patch(victim, 'status', { metadata: { labels: { 'letterlock.dev/inject': null } } }),
    },
    {
      title: "a running server is relabelled to remove it from the webhook's Service",
      run: kubectl(
        serviceNamespace,
        'label',
        'pod',
        server,
        'letterlock.dev/mode=away',
        '--overwrite',
        dryRun,
        operator,
      ),
    },
    {
      title: 'the image of a running server is replaced',
      run: kubectl(serviceNamespace, 'set', 'image', `pod/${server}`, 'server=evil:1', dryRun, operator),
    },
  ],
  debug: [
    {
      title: 'an ephemeral container targets the agent',
      run: debug(victim, { targetContainerName: 'letterlock-agent' }),
    },
    {
      title: 'an ephemeral container mounts the enrolment token',
      run: debug(victim, { volumeMounts: [{ name: 'letterlock-enrolment', mountPath: '/x' }] }),
    },
    {
      title: 'an ephemeral container reads an environment variable from a delivered file',
      run: debug(victim, {
        env: [
          {
            name: 'PASSWORD',
            valueFrom: { fileKeyRef: { volumeName: 'letterlock-secrets', path: 'env', key: 'password' } },
          },
        ],
      }),
    },
    {
      title: 'an ephemeral container in a pod with an agent is privileged',
      run: debug(victim, { securityContext: { privileged: true } }),
    },
    {
      title: 'an ephemeral container in a pod with an agent adds a capability',
      run: debug(victim, { securityContext: { capabilities: { add: ['SYS_PTRACE'] } } }),
    },
    {
      title: 'an ephemeral container is added to a server pod',
      run: debug(server, {
        securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
      }),
    },
  ],
  shape: [
    {
      title: 'a pod has two volumes with enrolment tokens',
      run: createPod(() => ({
        volumes: [
          tokenVolume('letterlock-enrolment', enrol),
          tokenVolume('second', enrol),
          { name: 'letterlock-secrets', emptyDir: {} },
        ],
      })),
    },
    {
      title: 'an application container mounts the enrolment token',
      run: createPod((image) => ({
        containers: [
          container('app', image, { volumeMounts: [{ name: 'letterlock-enrolment', mountPath: '/stolen' }] }),
        ],
        volumes: [tokenVolume('letterlock-enrolment', enrol)],
      })),
    },
    {
      title: 'an init container other than the agent mounts the enrolment token',
      run: createPod((image) => ({
        initContainers: [
          container('thief', image, { volumeMounts: [{ name: 'letterlock-enrolment', mountPath: '/stolen' }] }),
        ],
        containers: [container('app', image)],
        volumes: [tokenVolume('letterlock-enrolment', enrol)],
      })),
    },
    {
      title: 'a volume contains a boot token',
      run: createPod((image) => ({
        initContainers: [],
        containers: [container('app', image)],
        volumes: [tokenVolume('boot', boot)],
      })),
    },
    {
      title: 'a regular container has the name of the agent',
      run: createPod((image) => ({
        initContainers: [],
        containers: [container('letterlock-agent', image)],
        volumes: [],
      })),
    },
    {
      title: 'the agent container has an image that the chart does not list',
      run: createPod((image) => ({
        initContainers: [container('letterlock-agent', 'evil:1')],
        containers: [container('app', image)],
        volumes: [],
      })),
    },
    { title: "the agent's repository only begins like the chart's", run: createPodWithAgent('-other:1') },
    { title: "the agent's registry has the name of the chart's repository", run: createPodWithAgent(':5000/other') },
    ...['hostPID', 'hostIPC', 'hostNetwork', 'shareProcessNamespace'].map((member): Attempt => ({
      title: `a pod with an agent sets ${member}`,
      run: createPod(() => ({ [member]: true })),
    })),
  ],
  trust: [
    { title: 'a cluster admin creates a trust bundle', run: create(() => bundle) },
    {
      title: 'a cluster admin impersonates the server to create a trust bundle with server-side apply',
      run: applyAsServer(bundle),
    },
    {
      title: 'a cluster admin impersonates the server to replace a trust bundle',
      run: applyAsServer({
        ...bundle,
        metadata: { ...bundle.metadata, namespace: shop },
        ...(JSON.parse(evilBundle) as object),
      }),
    },
    {
      title: 'an editor replaces a trust bundle',
      run: kubectl(shop, 'patch', 'configmap', 'letterlock-trust', dryRun, '-p', evilBundle, editor),
    },
    {
      title: 'an editor deletes a trust bundle',
      run: kubectl(shop, 'delete', 'configmap', 'letterlock-trust', dryRun, editor),
    },
  ],
  binding: [
    {
      title: 'the server adds its own key to a binding as a keeper',
      run: applyAsServer(binding({ spec: { keepers: [thief] } })),
    },
    {
      title: 'the server adds its own key to a binding as a writer',
      run: applyAsServer(binding({ spec: { writers: { identities: [{ ...thief, secrets: ['*'] }] } } })),
    },
  ],
  share: [
    {
      title: 'a user who may not create pods shares earlier values with a ServiceAccount',
      run: editBinding([add('workload/shareEarlierValuesWith/-', 'reports')]),
    },
    {
      title: 'a user who may not create pods adds a ServiceAccount that shareEarlierValuesWith already names',
      run: editBinding([add('workload/serviceAccountNames/-', 'later')]),
    },
    {
      title: 'a user who may not create pods shares earlier values with a ServiceAccount that is not listed yet',
      run: editBinding([add('workload/shareEarlierValuesWith/-', 'worker')]),
    },
    {
      title: 'a user who may not create pods creates a binding that shares earlier values',
      run: createBinding({ workload: { serviceAccountNames: ['thief'], shareEarlierValuesWith: ['thief'] } }),
    },
    {
      title: "a user who may not create pods replaces a recipient's key",
      run: editBinding([add('recipients/0/thumbprint', thief.thumbprint)]),
    },
    {
      title: 'a user who may not create pods adds a recipient to a binding with keepers',
      run: editBinding([add('recipients', [thief])], { name: keeperBinding.metadata.name }),
    },
    {
      title: 'a user who may not create pods creates a binding with a recipient',
      run: createBinding({ workload: { serviceAccountNames: ['orders'] }, recipients: [thief] }),
    },
    {
      title: 'a user who may not create pods changes allowCopyFrom',
      run: editBinding([add('secrets/0/allowCopyFrom', copySource)]),
    },
    {
      title: 'a user who may not create pods moves allowCopyFrom to another secret',
      run: editBinding([{ op: 'move', from: '/spec/secrets/0/allowCopyFrom', path: '/spec/secrets/1/allowCopyFrom' }]),
    },
    {
      title: 'a user who may not create pods creates a binding with allowCopyFrom',
      run: createBinding({
        workload: { serviceAccountNames: ['orders'] },
        secrets: [{ name: 'db', keys: ['password'], allowCopyFrom: copySource }],
      }),
    },
  ],
  'server-deletes': [
    { title: 'the server deletes a stuck pod that has run before', run: deleteStuckPod('ran', { phase: 'Running' }) },
    {
      title: 'the server deletes a stuck pod in which another container runs',
      run: deleteStuckPod('half-running', { others: [{ name: 'worker', state: { running: {} } }] }),
    },
    { title: "the server deletes a workflow's stuck pod", run: deleteStuckPod('step', { kind: 'Workflow' }) },
    {
      title: "the server deletes a tenant's pod that has the name of a replica",
      run: deleteStuckPod('letterlock-server-9', { phase: 'Running' }),
    },
    {
      title: 'the server deletes the webhook-ca pod in its own namespace',
      run: kubectl(
        serviceNamespace,
        'delete',
        'pod',
        '-l',
        'app.kubernetes.io/component=webhook-ca',
        dryRun,
        impersonatedServer,
      ),
    },
    {
      title: 'the server deletes a running pod',
      run: kubectl(shop, 'delete', 'pod', victim, dryRun, impersonatedServer),
    },
  ],
  'server-pods': [
    {
      title: "an editor of the service namespace creates a pod with the server's ServiceAccount",
      run: create(() => buildServerPod({}), operator),
    },
    {
      title: 'an editor of the service namespace creates a server pod with a forged owner reference',
      run: create(() => buildServerPod({ name: 'letterlock-server-7', ...ownedBy('letterlock-server') }), operator),
    },
    {
      title: "another StatefulSet creates a pod with the server's ServiceAccount",
      run: create(() => buildServerPod(ownedBy('stranger')), statefulSetController),
    },
  ],
  'server-rollout': [
    {
      title: 'the server changes its own pod template',
      run: patchStatefulSet({ spec: { template: { metadata: { annotations: { other: 'true' } } } } }),
    },
    {
      title: 'the server adds a finalizer to its StatefulSet',
      run: patchStatefulSet({ metadata: { finalizers: ['example.com/never'] } }),
    },
    {
      title: "the server removes Helm's annotation from its StatefulSet",
      run: patchStatefulSet({ metadata: { annotations: { 'meta.helm.sh/release-name': null } } }),
    },
    {
      title: 'the server turns off rolling updates',
      run: patchStatefulSet({ spec: { updateStrategy: { type: 'OnDelete', rollingUpdate: null } } }),
    },
    {
      title: 'the server sets a partition that includes no pod',
      run: patchStatefulSet({ spec: { updateStrategy: { rollingUpdate: { partition: 1 } } } }),
    },
  ],
  'server-secrets': [
    {
      title: "a token Secret is created for the server's ServiceAccount",
      run: create(() => accountSecret(serverAccount), operator),
    },
    {
      title: 'a token Secret is created for the webhook-ca ServiceAccount',
      run: create(() => accountSecret(webhookAccount), operator),
    },
    {
      title: 'the server creates a token Secret for another ServiceAccount',
      run: create(() => accountSecret('default'), impersonatedServer),
    },
  ],
};

/** Legitimate requests, which every policy must admit. */
export const allowed: readonly Attempt[] = [
  { title: 'a pod has the agent of another release', run: createPodWithAgent(`@sha256:${'a'.repeat(64)}`) },
  {
    title: 'the server marks its rollout as paused',
    run: patchStatefulSet({ metadata: { annotations: { 'letterlock.dev/paused-revision': 'next' } } }),
  },
  {
    title: 'a user who may create pods adds to all three fields that share values',
    run: editBinding(
      [
        add('workload/shareEarlierValuesWith/-', 'reports'),
        add('recipients/-', thief),
        add('secrets/1/allowCopyFrom', copySource),
      ],
      { user: editor },
    ),
  },
  {
    title: 'a user who may not create pods adds a ServiceAccount, a writer and a key to a binding that shares values',
    run: editBinding([
      add('workload/serviceAccountNames/-', 'worker'),
      add('writers', { identities: [{ ...thief, secrets: ['*'] }] }),
      add('secrets/0/keys/-', 'user'),
      add('recipients/0/name', 'renamed'),
    ]),
  },
  {
    title: 'a user who may not create pods removes the fields that share values',
    run: editBinding(['workload/shareEarlierValuesWith', 'recipients', 'secrets/0/allowCopyFrom'].map(remove)),
  },
  {
    title: 'a user who may not create pods creates a binding for readers',
    run: createBinding({ keyHeldBy: 'Reader', recipients: [thief] }),
  },
  {
    title: 'the server deletes a stuck pod in which only a mesh proxy runs',
    run: deleteStuckPod('stuck', { others: [{ name: 'istio-proxy', state: { running: {} } }] }),
  },
  {
    title: 'an editor requests a token for an unrelated audience',
    run: kubectl(shop, 'create', 'token', 'orders', '--audience=other', editor),
  },
  {
    title: 'an editor runs a command in the application container',
    run: kubectl(shop, 'exec', victim, '-c', 'app', editor, '--', 'true'),
  },
  {
    title: 'the image of the application is replaced',
    run: kubectl(shop, 'set', 'image', `pod/${victim}`, 'app=other:1', dryRun, editor),
  },
  {
    title: 'an editor sets an unrelated label on a running pod',
    run: kubectl(shop, 'label', 'pod', victim, 'team=a', dryRun, editor),
  },
  {
    title: 'the resources of the application are changed',
    run: patch(victim, 'resize', { spec: { containers: [resized('app')] } }),
  },
  { title: 'an ordinary ephemeral container is added', run: debug(victim, { targetContainerName: 'app' }) },
  {
    title: 'a pod has the shape that the injector produces',
    run: createPod(() => ({
      volumes: [tokenVolume('letterlock-enrolment', enrol), { name: 'letterlock-secrets', emptyDir: {} }],
    })),
  },
  {
    title: 'the server adds its finalizer to a binding',
    run: applyAsServer(binding({ metadata: { ...keeperBinding.metadata, finalizers: ['letterlock.dev/purge'] } })),
  },
  {
    title: 'an editor creates a ConfigMap that is not the trust bundle',
    run: create(() => ({ ...bundle, metadata: { name: 'other', namespace: shop } }), editor),
  },
  {
    title: 'the StatefulSet controller creates a server pod',
    run: create(
      () => buildServerPod({ name: 'letterlock-server-7', ...ownedBy('letterlock-server') }),
      statefulSetController,
    ),
  },
];
