/** Chooses the namespace of a command in the same way as kubectl. @module */
import { createUsageError } from '../errors/exit-status.ts';
import type { OptionSpecs } from '../program/command.ts';
import { createKubectl, type ClusterChoice, type Kubectl } from './kubectl.ts';

export const namespaceOption = {
  '-n, --namespace <name>': 'the namespace; default: the namespace of the kubeconfig context',
} as const satisfies OptionSpecs;

/** The options that choose a cluster and a namespace in it. */
export interface NamespaceChoice extends ClusterChoice {
  readonly namespace?: string | undefined;
}

/** Checks whether a string is a DNS label, as the names of namespaces, bindings and their secrets must be. */
export function isDnsLabel(text: string): boolean {
  return /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/.test(text);
}

/**
 * Returns the value of `--namespace`, or else the namespace of the kubeconfig context, or else `default`.
 * @throws A usage error if the name is invalid, or if kubectl has no such context.
 */
export async function resolveNamespace(
  choice: NamespaceChoice,
  kubectl: Kubectl = createKubectl(choice),
): Promise<string> {
  const namespace = choice.namespace ?? (await readContextNamespace(kubectl));
  if (isDnsLabel(namespace)) return namespace;
  throw createUsageError(
    'Cannot use the namespace: its name must have 1 to 63 lower-case letters, digits and hyphens',
    'for example: -n shop',
  );
}

async function readContextNamespace(kubectl: Kubectl): Promise<string> {
  const words = ['config', 'view', '--minify', '--output=jsonpath={.contexts[0].context.namespace}'];
  const { isOk, stdout, stderr } = await kubectl(words);
  if (isOk) return stdout.trim() || 'default';
  throw createUsageError(
    `Cannot find the namespace of the kubeconfig context: ${stderr.trim().split('\n').at(-1)}`,
    'name the namespace with -n, or choose a context with --context',
  );
}
