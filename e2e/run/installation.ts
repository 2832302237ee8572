/** Installs the chart for a story with everything real: its images, two admins, and where it is wanted the agent's digest. @module */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { World } from './world.ts';

/** Name of the release. Of the service there is one in a cluster, so stories that install it come one after the other. */
export const release = 'letterlock';
export const chart = join(import.meta.dirname, '../../charts/letterlock');

/** The least that a user gives: the certificates of the admins, and where the images are. */
export interface LeastValues {
  readonly image: object;
  readonly agent: { readonly image: object; readonly [member: string]: unknown };
  readonly init: { readonly certificates: readonly string[] };
  readonly [member: string]: unknown;
}

/** With the digest of the agent, as an installation should be. */
export interface ServiceValues extends LeastValues {
  readonly agent: LeastValues['agent'] & { readonly formerDigests: readonly string[] };
}

/** Values with the agent's digest, which an image that was never pushed has only there. Makes the namespace. */
export async function valuesOf(world: World, namespace: string): Promise<ServiceValues> {
  const least = await leastValuesOf(world, namespace);
  return { ...least, agent: { ...least.agent, formerDigests: [await world.imageDigest('agent')] } };
}

/** The least values: images of this checkout and two new admins, whose keys are in the folder of the steps. Makes the namespace. */
export async function leastValuesOf(world: World, namespace: string): Promise<LeastValues> {
  const certificates = ['anna', 'ben'].map((name) => {
    world.letterlock(`init admin --name ${name} --force`);
    return readFileSync(join(world.folder, `${name}.crt`), 'utf8');
  });
  world.apply([namespaceObject(namespace)]);
  return {
    image: imageValues(await world.image('server')),
    agent: { image: imageValues(await world.image('agent')) },
    init: { certificates },
  };
}

/** Installs or upgrades, and waits until the server is Ready. */
export function helmApply(world: World, verb: 'install' | 'upgrade', namespace: string, values: object): string {
  writeFileSync(join(world.folder, 'values.json'), JSON.stringify(values));
  // The definitions outlive a release.
  const takeOwnership = verb === 'install' ? '--take-ownership' : '';
  const words = `${verb} ${release} ${chart} --namespace ${namespace} --values values.json ${takeOwnership} --wait --timeout 120s`;
  return world.helm(
    words.split(' ').filter((word) => word !== ''),
    { seconds: 130 },
  );
}

/** Uninstalls it where it still is, and deletes its namespace and others. */
export function uninstallService(world: World, namespace: string, ...others: readonly string[]): void {
  // Their pods end while Helm waits for its own.
  if (others.length > 0) world.kubectl(`delete namespace ${others.join(' ')} --ignore-not-found --wait=false`);
  helmUninstall(world, namespace);
  deleteNamespaces(world, ...others, namespace);
}

/** Deletes the namespaces and waits until they are gone. */
export function deleteNamespaces(world: World, ...namespaces: readonly string[]): void {
  world.kubectl(`delete namespace ${namespaces.join(' ')} --ignore-not-found --timeout=90s`, { seconds: 100 });
}

export function helmUninstall(world: World, namespace: string): void {
  world.helm(`uninstall ${release} --namespace ${namespace} --ignore-not-found --wait --timeout 90s`, { seconds: 100 });
}

/** Waits until the API server is told whom to trust for the webhook: pods that ask can be made from then on. */
export async function webhookTrusted(world: World): Promise<void> {
  await world.eventually('the webhook had no caBundle', () => {
    const path = '{.webhooks[*].clientConfig.caBundle}';
    const words = `get mutatingwebhookconfiguration letterlock-injector -o jsonpath=${path}`;
    return (
      world
        .kubectl(words)
        .split(' ')
        .filter((bundle) => bundle !== '').length === 2
    );
  });
}

/** Under Pod Security `restricted`. */
export function namespaceObject(name: string, labels: Readonly<Record<string, string>> = {}): object {
  const all = { 'pod-security.kubernetes.io/enforce': 'restricted', ...labels };
  return { apiVersion: 'v1', kind: 'Namespace', metadata: { name, labels: all } };
}

/** `registry/repository:tag` as the chart wants it. A digest behind the tag stays part of it. */
export function imageValues(image: string): object {
  const slash = image.lastIndexOf('/');
  const colon = image.lastIndexOf(':');
  return { registry: image.slice(0, slash), repository: image.slice(slash + 1, colon), tag: image.slice(colon + 1) };
}
