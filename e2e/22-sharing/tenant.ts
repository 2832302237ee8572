/** Builds the bindings and pods of the sharing stories, and checks what the pods receive. @module */
import { readKeyId } from '../run/keepers.ts';
import { podSpec } from '../run/workloads.ts';
import type { World } from '../run/world.ts';

export const service = 'letterlock-sharing';
export const shop = 'letterlock-sharing-shop';
/** The name of the keeper, its key and its namespace. */
export const keeper = 'letterlock-sharing-keeper';

/** Returns the SDK's name for the secret `db` of a binding whose key the service holds. */
export const secretOf = (binding: string) =>
  ({ namespace: shop, binding, secret: 'db', keyHeldBy: 'Service' }) as const;
export const evidenceOf = (binding: string) => ({ evidence: { t: 'binding', ns: shop, name: binding } }) as const;
export const valuesOf = (values: Readonly<Record<string, string>>): ReadonlyMap<string, string> =>
  new Map(Object.entries(values));
/** Builds an entry for `keepers` or `recipients` from the key file `<name>.key`. */
export const holder = (world: World, name: string) => ({ name, thumbprint: readKeyId(world, name) });

/**
 * Builds a binding with the secret `db`, which `person.key` may write.
 * @param more - Fields that replace or extend the spec, and fields for the secret.
 */
export function buildBinding(
  world: World,
  name: string,
  serviceAccountNames: readonly string[],
  more: { readonly spec?: object; readonly secret?: object } = {},
): object {
  const files = ['username', 'password'].map((key) => ({ path: `db/${key}`, key }));
  return {
    apiVersion: 'letterlock.dev/v1alpha1',
    kind: 'SecretBinding',
    metadata: { name, namespace: shop },
    spec: {
      workload: { serviceAccountNames },
      secrets: [{ name: 'db', keys: ['username', 'password'], files, ...more.secret }],
      writers: { identities: [{ ...holder(world, 'person'), secrets: ['*'] }] },
      ...more.spec,
    },
  };
}

/** Builds the pod `<account>.<binding>`, which uses only that binding. */
export function buildPod(image: string, account: string, binding: string) {
  const annotations = { 'letterlock.dev/inject': 'true', 'letterlock.dev/binding': binding };
  const metadata = { name: `${account}.${binding}`, namespace: shop, annotations };
  return { apiVersion: 'v1', kind: 'Pod', metadata, spec: podSpec(image, account) };
}

/** Builds the Deployment `kept` for the binding of that name, because keepers refuse pods without a template. */
export function buildKeptDeployment(image: string): object {
  const { metadata, spec } = buildPod(image, 'orders', 'kept');
  const labels = { app: 'kept' };
  return {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name: 'kept', namespace: shop },
    spec: {
      selector: { matchLabels: labels },
      template: { metadata: { labels, annotations: metadata.annotations }, spec },
    },
  };
}

/** Returns the kubectl arguments that apply a merge patch to a binding's spec. */
export function patchWords(binding: string, spec: object): readonly string[] {
  return ['-n', shop, 'patch', 'lsb', binding, '--type=merge', '-p', JSON.stringify({ spec })];
}

/** Waits until the service has seen the binding's current spec and reports the reason, and returns the message. */
export async function waitForReason(world: World, binding: string, type: string, reason: string): Promise<string> {
  let message: string | undefined;
  await world.eventually(`the condition ${type} of ${binding} did not have the reason ${reason}`, () => {
    const { metadata, status } = world.read(`-n ${shop} lsb ${binding}`) as {
      readonly metadata: { readonly generation: number };
      readonly status?: { readonly conditions: readonly Readonly<Record<string, string | number>>[] };
    };
    const found = status?.conditions.find((each) => each['type'] === type && each['reason'] === reason);
    message = found?.['observedGeneration'] === metadata.generation ? String(found['message']) : undefined;
    return message !== undefined;
  });
  return message!;
}

/** Returns `<username>:<password>` from a pod's files, or undefined if the pod has not started. */
export function readValues(world: World, pod: string): string | undefined {
  const script = 'cd /run/letterlock/db && echo "$(cat username):$(cat password)"';
  const { status, stdout } = world.tryKubectl(['-n', shop, 'exec', pod, '-c', 'app', '--', 'sh', '-c', script]);
  return status === 0 ? stdout.trim() : undefined;
}

/** Waits until a pod's files contain `<username>:<password>`. */
export async function waitForValues(world: World, pod: string, expected: string, seconds = 90): Promise<void> {
  await world.eventually(`${pod} did not have ${expected}`, () => readValues(world, pod) === expected, seconds);
}

/** Waits until a pod's agent has asked for a version, and the service has refused. */
export async function waitForRefusal(world: World, pod: string, version: number): Promise<void> {
  await world.eventually(`the service did not refuse version ${version} to ${pod}`, () =>
    world
      .tryKubectl(`-n ${shop} logs ${pod} -c letterlock-agent`)
      .stdout.split('\n')
      .some((line) => line.includes(`"version":${version},`) && line.includes('not_found')),
  );
}
