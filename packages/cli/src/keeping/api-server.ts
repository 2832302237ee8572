/** Chooses how a keeper or a waiting writer reads from the Kubernetes API server. @module */
import { findClusterAccess, KeeperError, Limiter, openClusterApi, type ReadApi } from '@letterlock/keeper';
import type { Context } from '../context.ts';
import { kubectlOf, notRead, type ClusterChoice, type Kubectl } from '../kubernetes/kubectl.ts';
import type { Environment } from '../settings.ts';

const maxKubectlProcesses = 16;

/** Returns whether this process runs in a pod with a ServiceAccount token, and the user has named no other cluster. */
export function isInPod(choice: ClusterChoice, environment: Environment): boolean {
  return findClusterAccess(choice, environment)?.from === 'pod';
}

/**
 * Returns a reader that uses the pod's ServiceAccount or the user's kubeconfig. Where there is neither, the reader
 * runs kubectl, because the kubectl of some distributions knows a kubeconfig in a location of its own.
 */
export function openApiServer(
  { environment, signal }: Pick<Context, 'environment' | 'signal'>,
  choice: ClusterChoice,
): ReadApi {
  const access = findClusterAccess(choice, environment);
  return access === undefined ? readWithKubectl(kubectlOf(choice)) : openClusterApi(access, { signal });
}

function readWithKubectl(kubectl: Kubectl): ReadApi {
  const processes = new Limiter(maxKubectlProcesses);
  return async (path) => {
    const { isOk, stdout, stderr } = await processes.run(() => kubectl(['get', '--raw', path]));
    if (isOk) return stdout;
    if (/\((?:NotFound|BadRequest)\)/.test(stderr)) return undefined;
    const { exit, message, next } = notRead(`${path} of the cluster`, stderr);
    throw new KeeperError(exit === 'denied' ? exit : 'unavailable', message, next);
  };
}
