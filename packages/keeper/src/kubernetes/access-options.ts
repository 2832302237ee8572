/**
 * The types that describe how to reach the API server. Importing this file does not load the Kubernetes client library.
 * @module
 */

export type Environment = Readonly<Record<string, string | undefined>>;

/**
 * The source of the API server's address and of the credentials: either the pod's ServiceAccount or kubeconfig files.
 */
export type ClusterAccess =
  | { readonly from: 'pod'; readonly environment: Environment; readonly folder: string }
  | {
      readonly from: 'kubeconfig';
      readonly environment: Environment;
      readonly files: readonly string[];
      readonly context: string | undefined;
    };

export interface ReadOptions {
  /** Cancels requests and stops credential plugins. */
  readonly signal?: AbortSignal | undefined;
  /**
   * The timeout of each request, including the time that a credential plugin takes. Default: 10 s in a pod, and 20 s
   * elsewhere.
   */
  readonly timeoutMilliseconds?: number | undefined;
  /** The advice for a pod that lacks a permission. By default, it refers to the keeper's manifest. */
  readonly podAdvice?: string | undefined;
}
