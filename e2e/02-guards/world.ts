/**
 * Sets up this story: a transient installation, and a second namespace with a pod that looks injected. The story
 * deletes the webhook, because the admission policies must stop the attacks without it.
 * @module
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { World } from '../run/world.ts';

export const serviceNamespace = 'letterlock-guards';
export const shop = 'letterlock-guards-shop';
export const trustDomain = 'guards.example';
/** The name of the Helm release. The names of the server and its ServiceAccount do not depend on it. */
export const release = 'letterlock';
export const serverAccount = 'letterlock-server';
export const chart = join(import.meta.dirname, '../../charts/letterlock');

/** The kubectl flag that impersonates a user who may edit only the application's namespace. */
export const editor = '--as=guards-editor';
/** The kubectl flag that impersonates a user who may edit the service's namespace. */
export const operator = '--as=guards-operator';
/** The kubectl flag that impersonates a user who may edit the application's bindings, but may not create pods. */
export const bindingEditor = '--as=guards-binding-editor';

const podSecurity = { runAsNonRoot: true, runAsUser: 1000, seccompProfile: { type: 'RuntimeDefault' } };
const containerSecurity = { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } };

/** A binding with `keyHeldBy: Pod`. Anyone who can change its keepers can read its secrets. */
export const keeperBinding = {
  apiVersion: 'letterlock.dev/v1alpha1',
  kind: 'SecretBinding',
  metadata: { name: 'orders-db', namespace: shop },
  spec: {
    keyHeldBy: 'Pod',
    keepers: [{ name: 'shop-keeper', thumbprint: 'RUNJ5CLwUpcZHq0T4h09tSDlq-9SBV5JZLgvshP1k6E' }],
    workload: { serviceAccountNames: ['orders'] },
    secrets: [{ name: 'db', keys: ['password'] }],
  },
};

/** A binding that uses every field that shares stored values. `later` is not yet one of its ServiceAccounts. */
export const sharingBinding = {
  apiVersion: 'letterlock.dev/v1alpha1',
  kind: 'SecretBinding',
  metadata: { name: 'shared-db', namespace: shop },
  spec: {
    workload: { serviceAccountNames: ['reports', 'billing'], shareEarlierValuesWith: ['billing', 'later'] },
    recipients: [{ name: 'dba', thumbprint: keeperBinding.spec.keepers[0]!.thumbprint }],
    secrets: [
      { name: 'db', keys: ['password'], allowCopyFrom: { binding: 'old', secret: 'db' } },
      { name: 'api', keys: ['token'] },
    ],
  },
};

/** Builds a projected volume with a ServiceAccount token for this audience. */
export function tokenVolume(name: string, audience: string): object {
  return { name, projected: { sources: [{ serviceAccountToken: { audience, path: 'token' } }] } };
}

/** Builds a container that satisfies Pod Security `restricted`. */
export function container(name: string, image: string, more: object = {}): object {
  return { name, image, securityContext: containerSecurity, ...more };
}

/**
 * Builds a pod that looks injected to the admission policies.
 * @param spec - Fields that replace those of the default spec.
 */
export function injectedPod(image: string, name: string, spec: object = {}): object {
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: {
      name,
      namespace: shop,
      labels: { app: 'orders', 'letterlock.dev/inject': 'true' },
      annotations: { 'letterlock.dev/status': 'injected' },
    },
    spec: {
      serviceAccountName: 'orders',
      enableServiceLinks: false,
      terminationGracePeriodSeconds: 0,
      securityContext: podSecurity,
      initContainers: [
        container('letterlock-agent', image, {
          restartPolicy: 'Always',
          command: ['sleep', 'infinity'],
          resources: { requests: { cpu: '10m' }, limits: { cpu: '500m' } },
          volumeMounts: [{ name: 'letterlock-enrolment', mountPath: '/enrolment', readOnly: true }],
        }),
      ],
      containers: [
        container('app', image, {
          command: ['sleep', 'infinity'],
          volumeMounts: [{ name: 'letterlock-secrets', mountPath: '/run/letterlock', readOnly: true }],
        }),
      ],
      volumes: [
        tokenVolume('letterlock-enrolment', 'letterlock-test:shop'),
        { name: 'letterlock-secrets', emptyDir: { medium: 'Memory' } },
      ],
      ...spec,
    },
  };
}

/**
 * Creates both namespaces, an editor for each, and a trust bundle. Call it before the chart is installed, because the
 * policies would reject the bundle.
 */
export function createNamespaces(world: World): void {
  world.apply([
    namespaceObject(serviceNamespace, { 'pod-security.kubernetes.io/enforce': 'restricted' }),
    namespaceObject(shop),
    roleBinding(serviceNamespace, 'guards-operator'),
    roleBinding(shop, 'guards-editor'),
    roleBinding(shop, 'guards-binding-editor', 'letterlock-edit'),
    roleBinding(shop, 'guards-binding-editor', 'letterlock-view'),
    { apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name: 'orders', namespace: shop } },
    {
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: { name: 'letterlock-trust', namespace: shop },
      data: { 'bundle.jws': 'x' },
    },
  ]);
}

/** Installs the chart with two admins, and waits for its server. */
export async function installChart(world: World): Promise<void> {
  const certificates = ['anna', 'ben'].map((name) => {
    world.letterlock(`init admin --name ${name}`);
    return readFileSync(join(world.folder, `${name}.crt`), 'utf8');
  });
  const values = {
    image: imageValues(await world.image('server')),
    agent: { image: imageValues(await world.image('app')), formerDigests: [await world.imageDigest('app')] },
    ca: { trustDomain },
    init: { certificates },
  };
  writeFileSync(join(world.folder, 'values.json'), JSON.stringify(values));
  const words = `install ${release} ${chart} --namespace ${serviceNamespace} --values values.json --take-ownership`;
  world.note(world.helm(`${words} --wait --timeout 120s`, { seconds: 130 }).split('\n')[0] ?? '');
}

/** Splits `registry/repository:tag` into the chart's image values. */
function imageValues(image: string): object {
  const slash = image.lastIndexOf('/');
  const colon = image.lastIndexOf(':');
  return { registry: image.slice(0, slash), repository: image.slice(slash + 1, colon), tag: image.slice(colon + 1) };
}

function namespaceObject(name: string, labels: Readonly<Record<string, string>> = {}): object {
  return { apiVersion: 'v1', kind: 'Namespace', metadata: { name, labels } };
}

function roleBinding(namespace: string, user: string, role = 'edit'): object {
  return {
    apiVersion: 'rbac.authorization.k8s.io/v1',
    kind: 'RoleBinding',
    metadata: { name: `${user}-${role}`, namespace },
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: role },
    subjects: [{ apiGroup: 'rbac.authorization.k8s.io', kind: 'User', name: user }],
  };
}
