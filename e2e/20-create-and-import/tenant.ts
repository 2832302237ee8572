/** The namespaces of this story, and the namespace admin who acts in them. @module */
import { createNamespaceAdmin, type NamespaceAdmin } from '../run/namespace-admin.ts';
import { podSpec } from '../run/workloads.ts';
import type { World } from '../run/world.ts';

export const service = 'letterlock-creating';
export const shop = 'letterlock-creating-shop';
/** The namespace that the page on migrating uses. */
export const store = 'store';

let user: NamespaceAdmin | undefined;

/** Returns the admin of both namespaces, who is created at the first call. */
export function getUser(world: World): NamespaceAdmin {
  return (user ??= createNamespaceAdmin(world, shop, { alsoIn: [store] }));
}

/** Applies objects as the namespace admin. */
export function apply(world: World, ...items: readonly object[]): void {
  getUser(world).kubectl('apply -f -', { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }) });
}

/** Builds a pod spec whose container has further fields, such as `envFrom`. */
export function buildSpec(image: string, account: string, container: object = {}, more: object = {}): object {
  const base = podSpec(image, account) as { readonly containers: readonly object[] };
  return { ...base, containers: [{ ...base.containers[0], ...container }], ...more };
}

/** Builds a pod that requests the agent. */
export function buildPod(name: string, spec: object): object {
  return { apiVersion: 'v1', kind: 'Pod', metadata: { name, annotations: { 'letterlock.dev/inject': 'true' } }, spec };
}

/** Waits until a pod is Ready, and returns the output of a script in its container. */
export function runInPod(world: World, pod: string, script: string): string {
  getUser(world).kubectl(`wait --for=condition=Ready pod/${pod} --timeout=90s`, { seconds: 100 });
  return getUser(world).kubectl(['exec', pod, '-c', 'app', '--', 'sh', '-c', script]);
}
