/**
 * Reads a SecretBinding from the Kubernetes API server, so that a writer need not trust the Letterlock service to say
 * who holds the binding's key.
 * @module
 */
import type { BindingPlace } from '@letterlock/client';
import { keyHolders, kubernetesGroup, type KeyHolder } from '@letterlock/protocol';
import type { Context } from '../program/context.ts';
import { CommandError } from '../errors/exit-status.ts';
import { isInPod, openApiServer } from '../keeper/api-server.ts';
import { hasKubeconfig, createKubectl, type ClusterChoice, type Kubectl } from '../kubernetes/kubectl.ts';
import { isIdentityId } from '../state/known-identities.ts';
import { listReaders, type BindingSpec } from './binding-object.ts';

/** The parts of a SecretBinding that decide whom a writer encrypts to. */
export interface ClusterBinding {
  readonly keyHeldBy: KeyHolder;
  /** The ids of the keepers and recipients that a writer encrypts to. With `keyHeldBy: Service`, there are none. */
  readonly holders: readonly string[];
  /** The names of the binding's one-time secrets (`opens: Once`). */
  readonly onceSecrets: readonly string[];
  readonly spec: BindingSpec;
}

export type BindingLookup =
  | { readonly outcome: 'found'; readonly binding: ClusterBinding }
  /** The writer has neither a kubeconfig nor a ServiceAccount. */
  | { readonly outcome: 'no-cluster' }
  /** The writer has Kubernetes credentials, but those credentials do not give access to this binding. */
  | { readonly outcome: 'no-access'; readonly reason: string }
  /** The writer's cluster does not have the binding, or the attempt to read it failed. */
  | { readonly outcome: 'not-found' | 'failed'; readonly reason: string };

const timeoutSeconds = 10;

/** Reads the binding with kubectl or, in a pod without a kubeconfig, with the pod's ServiceAccount. It never throws. */
export async function lookUpBinding(
  { namespace, binding }: BindingPlace,
  cluster: ClusterChoice,
  context: Pick<Context, 'environment' | 'signal'>,
  kubectl: Kubectl = createKubectl(cluster),
): Promise<BindingLookup> {
  const { environment } = context;
  const path = `/apis/${kubernetesGroup}/v1alpha1/namespaces/${namespace}/secretbindings/${binding}`;
  if (hasKubeconfig(cluster, environment)) return lookUpWithKubectl(path, kubectl);
  // A kubeconfig or context was requested, but the file is missing, for example because a CI job failed to create it.
  // Report `failed` instead of `no-cluster`. The result `no-cluster` would let the command skip its check of the
  // binding, and trust the service's claim about who holds the binding's key.
  if ([cluster.kubeconfig, cluster.context, environment['KUBECONFIG']].some(Boolean))
    return { outcome: 'failed', reason: 'the kubeconfig file for kubectl does not exist' };
  if (isInPod(cluster, environment)) return lookUpInPod(async () => openApiServer(context, cluster)(path));
  // The kubectl of k3s and similar distributions has a kubeconfig of its own. `kubectl config current-context` detects
  // that case without a network request.
  const current = await kubectl(['config', 'current-context']).catch(() => undefined);
  return current?.isOk === true ? lookUpWithKubectl(path, kubectl) : { outcome: 'no-cluster' };
}

/**
 * Reads the binding with a pod's ServiceAccount. Most failures return `no-access`, because they only mean that this pod
 * was not set up to read the binding. Having a token does not show that it was: Kubernetes mounts a token into almost
 * every pod, including CI runners in unrelated clusters. A NetworkPolicy may also block the API server. HTTP 429 and
 * 5xx return `failed`, because an overloaded or broken API server says nothing about the pod's access.
 * @param read - Returns the binding as JSON, or undefined if it does not exist.
 */
export async function lookUpInPod(read: () => Promise<string | undefined>): Promise<BindingLookup> {
  const result = await read().catch((error: unknown) => ({ message: error instanceof Error ? error.message : '' }));
  const overload = typeof result === 'object' ? /the API server returned (?:429|5\d\d)/.exec(result.message) : null;
  if (overload !== null) return { outcome: 'failed', reason: overload[0] };
  const binding = typeof result === 'string' ? parseBinding(result) : undefined;
  if (binding !== undefined) return { outcome: 'found', binding };
  return { outcome: 'no-access', reason: 'the ServiceAccount of this pod cannot read the binding' };
}

async function lookUpWithKubectl(path: string, kubectl: Kubectl): Promise<BindingLookup> {
  try {
    // With --raw, kubectl sends one request and skips API discovery.
    const words = ['get', '--raw', path, `--request-timeout=${timeoutSeconds}s`];
    const { isOk, stdout, stderr } = await kubectl(words);
    return isOk ? parseKubectlOutput(stdout) : classifyKubectlFailure(stderr);
  } catch (error) {
    const reason =
      error instanceof CommandError ? 'kubectl is not installed or not executable' : 'kubectl did not start';
    return { outcome: 'failed', reason };
  }
}

/** Parses the standard output of a successful `kubectl get`. */
export function parseKubectlOutput(stdout: string): BindingLookup {
  const binding = parseBinding(stdout);
  if (binding !== undefined) return { outcome: 'found', binding };
  return { outcome: 'failed', reason: 'the output of kubectl is not a SecretBinding' };
}

/** Classifies a failed `kubectl get` by its standard error. Empty standard error means that kubectl timed out. */
export function classifyKubectlFailure(stderr: string): BindingLookup {
  const lastLine = stderr.trim().split('\n').at(-1) ?? '';
  if (lastLine.includes('(NotFound)'))
    return { outcome: 'not-found', reason: 'the cluster that kubectl uses has no such binding' };
  // Return `no-access` only if RBAC denied an authenticated user. The word "Forbidden" alone does not show that,
  // because it can also come from a proxy, or be addressed to system:anonymous after the user's login has expired.
  const isDeniedByRbac = /\(Forbidden\).* cannot get resource "secretbindings"/.test(lastLine);
  if (isDeniedByRbac && !lastLine.includes('"system:anonymous"'))
    return { outcome: 'no-access', reason: 'your kubectl user is not allowed to read the binding' };
  return { outcome: 'failed', reason: lastLine === '' ? 'kubectl timed out' : `kubectl failed (${lastLine})` };
}

/**
 * Parses the JSON of a SecretBinding, or returns undefined if the JSON is anything else. `keyHeldBy` is required,
 * because the API server always fills it in.
 */
function parseBinding(json: string): ClusterBinding | undefined {
  try {
    const { spec } = JSON.parse(json) as { readonly spec: BindingSpec };
    const keyHeldBy = keyHolders.find((each) => each === spec.keyHeldBy);
    const holders = keyHeldBy === 'Service' ? [] : listReaders(spec);
    if (keyHeldBy === undefined || !holders.every((id) => isIdentityId(id))) return undefined;
    const onceSecrets = (spec.secrets ?? []).filter(({ opens }) => opens === 'Once').map(({ name }) => name);
    return { keyHeldBy, holders, onceSecrets, spec };
  } catch {
    return undefined;
  }
}
