/**
 * Reads the facts that are needed to verify a server's pod, either with kubectl or directly from the API server. The
 * server's image has no kubectl, so an unsealer in a pod calls the API server.
 * @module
 */
import type { ReadApi } from '@letterlock/keeper';
import { CommandError } from '../errors/exit-status.ts';
import { read, readLog, type Kubectl } from './kubectl.ts';
import { readIssuer, type ClusterFacts, type Pod } from './objects.ts';

/** The reads of a cluster that verify a server. Each method throws if the cluster is unavailable or denies the read. */
export interface ClusterReader {
  readIssuer(): Promise<Pick<ClusterFacts, 'issuer' | 'jwks'>>;
  /** Returns undefined if the pod does not exist. */
  readPod(namespace: string, name: string): Promise<Pod | undefined>;
  readLog(source: Parameters<typeof readLog>[1]): Promise<readonly string[]>;
}

/** Wraps kubectl in a reader, and returns any other reader unchanged. */
export function toClusterReader(client: Kubectl | ClusterReader): ClusterReader {
  if (typeof client !== 'function') return client;
  return {
    readIssuer: () => readIssuer(client),
    readPod: (namespace, name) => read<Pod>(client, ['pod', name, '-n', namespace]),
    readLog: (source) => readLog(client, source),
  };
}

/** Creates a reader that calls the API server directly. */
export function readThroughApi(api: ReadApi): ClusterReader {
  const readJson = async (path: string): Promise<unknown> => {
    const text = await api(path);
    try {
      return text === undefined ? undefined : (JSON.parse(text) as unknown);
    } catch {
      throw new CommandError('unavailable', `Cannot read ${path} from the cluster: the response is not JSON`);
    }
  };
  return {
    async readIssuer() {
      const { issuer } = ((await readJson('/.well-known/openid-configuration')) ?? {}) as { readonly issuer?: unknown };
      if (typeof issuer === 'string') return { issuer, jwks: await readJson('/openid/v1/jwks') };
      throw new CommandError(
        'unavailable',
        "Cannot read the cluster's token issuer",
        'check its OpenID configuration at /.well-known/openid-configuration',
      );
    },
    readPod: async (namespace, name) => (await readJson(formatPodPath(namespace, name))) as Pod | undefined,
    readLog: async ({ namespace, pod, container }) =>
      (await api(`${formatPodPath(namespace, pod)}/log?container=${container}`))?.split('\n') ?? [],
  };
}

function formatPodPath(namespace: string, name: string): string {
  return `/api/v1/namespaces/${encodeURIComponent(namespace)}/pods/${encodeURIComponent(name)}`;
}
