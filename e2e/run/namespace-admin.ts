/** Creates a user who has the role `admin` in some namespaces, and nothing else. @module */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { CommandOptions, Outcome, World } from './world.ts';

export interface NamespaceAdmin {
  /** The user's home folder, which starts empty. */
  readonly home: string;
  /** HOME and KUBECONFIG, to pass as `variables` to any method of `World`. */
  readonly variables: { readonly HOME: string; readonly KUBECONFIG: string };
  /** Runs kubectl as the user, and returns its standard output. `letterlock …` runs the plugin. */
  kubectl(words: string | readonly string[], options?: CommandOptions): string;
  /** Runs kubectl as the user, and returns the outcome even if it fails. */
  tryKubectl(words: string | readonly string[], options?: CommandOptions): Outcome;
}

/**
 * Binds a new ServiceAccount to the role `admin`, and writes a kubeconfig for it. The namespaces must exist.
 * @param namespace - The user's namespace, which is also the default namespace of the kubeconfig.
 * @param options - `name` tells several users apart, and `alsoIn` lists further namespaces that the user administers.
 */
export function createNamespaceAdmin(
  world: World,
  namespace: string,
  { name = 'team', alsoIn = [] }: { readonly name?: string; readonly alsoIn?: readonly string[] } = {},
): NamespaceAdmin {
  world.kubectl(`-n ${namespace} create serviceaccount ${name}`);
  for (const each of [namespace, ...alsoIn])
    world.kubectl(`-n ${each} create rolebinding ${name} --clusterrole=admin --serviceaccount=${namespace}:${name}`);
  const token = world.kubectl(`-n ${namespace} create token ${name}`).trim();
  const config = JSON.parse(world.kubectl('config view --minify --flatten -o json')) as {
    readonly users: readonly { readonly name: string }[];
    readonly contexts: readonly { readonly context: object }[];
  };
  const users = config.users.map((user) => ({ name: user.name, user: { token } }));
  const contexts = config.contexts.map((entry) => ({ ...entry, context: { ...entry.context, namespace } }));
  const home = join(world.folder, `${namespace}-${name}`);
  const variables = { HOME: home, KUBECONFIG: `${home}.kubeconfig` };
  mkdirSync(home);
  writeFileSync(variables.KUBECONFIG, JSON.stringify({ ...config, users, contexts }), { mode: 0o600 });
  const asUser = (options: CommandOptions = {}): CommandOptions => ({
    ...options,
    variables: { ...variables, ...options.variables },
  });
  return {
    home,
    variables,
    kubectl: (words, options) => world.kubectl(words, asUser(options)),
    tryKubectl: (words, options) => world.tryKubectl(words, asUser(options)),
  };
}
