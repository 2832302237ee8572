/** Runs commands as this story's namespace admin, and builds the team's bindings and pods. @module */
import { join } from 'node:path';
import { podSpec } from '../run/workloads.ts';
import type { CommandOptions, Outcome, World } from '../run/world.ts';

export const service = 'letterlock-change-values';
/** The namespace that the page uses. */
export const shop = 'shop';
export const keepers = 'letterlock-change-keepers';

/** Returns the variables of the user that the story's first step creates. */
export function getTeamVariables(world: World): NonNullable<CommandOptions['variables']> {
  const home = join(world.folder, `${shop}-team`);
  return { HOME: home, KUBECONFIG: `${home}.kubeconfig` };
}

/** Runs kubectl as the namespace admin, and returns its standard output. `letterlock …` runs the plugin. */
export function kubectl(world: World, words: string, input = ''): string {
  return world.kubectl(words, { variables: getTeamVariables(world), input, seconds: 150 });
}

/** Runs kubectl as the namespace admin, and returns the outcome even if it fails. */
export function tryKubectl(world: World, words: string, input = ''): Outcome {
  return world.tryKubectl(words, { variables: getTeamVariables(world), input, seconds: 150 });
}

/** Returns the namespace admin's key, as a binding lists it. */
export function describeTeamKey(world: World): { readonly name: string; readonly thumbprint: string } {
  return { name: 'team', thumbprint: kubectl(world, 'letterlock key show --quiet').trim() };
}

/** Builds a binding for the ServiceAccount of the same name, whose secret `db` has `password` and `user`. */
export function buildBinding(world: World, name: string, spec: object = {}): object {
  return {
    apiVersion: 'letterlock.dev/v1alpha1',
    kind: 'SecretBinding',
    metadata: { name },
    spec: {
      workload: { serviceAccountNames: [name] },
      secrets: [{ name: 'db', keys: ['password', 'user'] }],
      writers: { identities: [{ ...describeTeamKey(world), secrets: ['*'] }] },
      ...spec,
    },
  };
}

/** Creates a ServiceAccount and its binding, and waits until the service has accepted the binding. */
export function createBinding(world: World, name: string, spec: object = {}): void {
  kubectl(world, `create serviceaccount ${name}`);
  kubectl(world, 'apply -f -', JSON.stringify(buildBinding(world, name, spec)));
  kubectl(world, `wait --for=condition=Ready lsb/${name} --timeout=60s`);
}

/** Writes the password `first` and the user `orders`. */
export function writeFirst(world: World, binding: string): void {
  kubectl(
    world,
    `letterlock secret write db --binding ${binding} --from-literal password=first --from-literal user=orders`,
  );
}

/** Creates a pod with the container `app` that requests the agent. */
export async function createPod(world: World, name: string, account: string): Promise<void> {
  const metadata = { name, annotations: { 'letterlock.dev/inject': 'true' } };
  const spec = podSpec(await world.image('app'), account);
  kubectl(world, 'create -f -', JSON.stringify({ apiVersion: 'v1', kind: 'Pod', metadata, spec }));
}

/** Returns the content of one of a pod's files, or undefined if the pod lacks it. The page's pod is `orders`. */
export function readFile(world: World, pod: string, key: string): string | undefined {
  const { status, stdout } = tryKubectl(
    world,
    `exec ${pod} -c ${pod === 'orders' ? pod : 'app'} -- cat /run/letterlock/db/${key}`,
  );
  return status === 0 ? stdout : undefined;
}

/** Waits until a pod has this value. */
export function waitForValue(world: World, pod: string, key: string, value: string): Promise<void> {
  return world.eventually(`${pod} did not get the expected ${key}`, () => readFile(world, pod, key) === value, 120);
}
