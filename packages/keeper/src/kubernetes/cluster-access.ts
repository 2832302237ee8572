/** Decides how to reach the API server, and loads the Kubernetes client library when it is first needed. @module */
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import type { ReadApi, ReplaceApi } from '../read-api.ts';
import type { ClusterAccess, Environment, ReadOptions } from './access-options.ts';

/** The options that choose a cluster. They have the same names as kubectl's flags. */
export interface ClusterChoice {
  readonly kubeconfig?: string | undefined;
  readonly context?: string | undefined;
}

/**
 * The folder in which the kubelet mounts a pod's ServiceAccount token and the cluster's CA certificate.
 * @source https://kubernetes.io/docs/tasks/run-application/access-api-from-pod/#directly-accessing-the-rest-api
 */
const serviceAccountFolder = '/var/run/secrets/kubernetes.io/serviceaccount';

/**
 * Chooses the credentials for the API server. In a pod, these are the pod's ServiceAccount, unless the user has named a
 * kubeconfig or a context. Otherwise they come from the kubeconfig files.
 * @param folder - Where the ServiceAccount's token and CA certificate are mounted.
 * @returns undefined if there is neither a token nor a kubeconfig file.
 */
export function findClusterAccess(
  { kubeconfig, context }: ClusterChoice,
  environment: Environment,
  folder: string = serviceAccountFolder,
): ClusterAccess | undefined {
  const { KUBECONFIG, KUBERNETES_SERVICE_HOST, HOME } = environment;
  const isChosen = [kubeconfig, context, KUBECONFIG].some(Boolean);
  if (!isChosen && KUBERNETES_SERVICE_HOST && existsSync(join(folder, 'token'))) {
    return { from: 'pod', environment, folder };
  }
  if (kubeconfig) return { from: 'kubeconfig', environment, files: [kubeconfig], context };
  const candidates = KUBECONFIG ? KUBECONFIG.split(delimiter) : HOME ? [join(HOME, '.kube/config')] : [];
  const files = candidates.filter((file) => existsSync(file));
  return files.length === 0 ? undefined : { from: 'kubeconfig', environment, files, context };
}

/**
 * Returns a function that reads from the API server. The Kubernetes client library is not loaded, and no connection is
 * opened, until the function is first called.
 */
export function openClusterApi(access: ClusterAccess, options: ReadOptions = {}): ReadApi {
  let opening: Promise<ReadApi> | undefined;
  return async (path) => {
    opening ??= import('./api-reader.ts').then(({ createApiReader }) => createApiReader(access, options));
    return (await opening)(path);
  };
}

/** Returns a function that replaces objects. Like {@link openClusterApi}, it loads the library at the first call. */
export function openClusterWriter(access: ClusterAccess, options: ReadOptions = {}): ReplaceApi {
  let opening: Promise<ReplaceApi> | undefined;
  return async (path, object) => {
    opening ??= import('./api-reader.ts').then(({ createApiWriter }) => createApiWriter(access, options));
    return (await opening)(path, object);
  };
}
