/**
 * The connection to the API server: where it is and who asks, from the pod's own files or a kubeconfig. The one place that constructs the client library.
 * @module
 */
import {
  HttpMethod,
  IsomorphicFetchHttpLibrary,
  KubeConfig,
  RequestContext,
  type Cluster,
  type ResponseContext,
} from '@kubernetes/client-node';
import { proxyUrlFor } from '@letterlock/protocol';
import { ApiError, contentTypes, createResponseError, type ApiClient, type ApiRequest } from './api-client.ts';

/** `in-cluster`, or the path of a kubeconfig. */
export type KubernetesAccess = string;

const defaultTimeoutSeconds = 10;
/** How long requests share connections: those of later ones are made with the certificates that the files have by then. */
const sharedMilliseconds = 60_000;
/** Longest answer, bytes: a page of 500 large pods fits. */
const answerLimitBytes = 33_554_432;
/** Longest line of a watch: an object has at most 1.5 MiB in etcd, and the API server writes `<` as `\u003c`. */
const lineLimitBytes = 10_485_760;

/** @throws TypeError for a kubeconfig that cannot be used */
export function openKubernetesApi(access: KubernetesAccess): ApiClient {
  const config = new KubeConfig();
  if (access === 'in-cluster') config.loadFromCluster();
  else {
    config.loadFromFile(access);
    config.clusters = config.clusters.map((cluster) => throughProxy(cluster, process.env));
  }
  return createApiClient(config);
}

/**
 * As kubectl connects: by the proxy of the kubeconfig, else by that of the environment. Not from inside the cluster, where
 * pods often have the variables of their node without the exceptions for its API server.
 */
export function throughProxy(cluster: Cluster, variables: Readonly<Record<string, string | undefined>>): Cluster {
  const proxyUrl = cluster.proxyUrl ?? proxyUrlFor(cluster.server, variables);
  return proxyUrl === undefined ? cluster : { ...cluster, proxyUrl };
}

/** @throws TypeError where the server would not be checked */
export function createApiClient(config: KubeConfig): ApiClient {
  const cluster = config.getCurrentCluster();
  if (cluster === null) throw new TypeError('Cannot use the kubeconfig: it names no cluster');
  if (!cluster.server.startsWith('https://') || cluster.skipTLSVerify) {
    throw new TypeError('Cannot use the kubeconfig: the API server must be checked by its certificate');
  }
  const base = cluster.server.replace(/\/+$/, '');
  const library = new IsomorphicFetchHttpLibrary();
  let shared: { readonly connections: ReturnType<RequestContext['getDispatcher']>; readonly until: number } | undefined;

  /** The library makes connections anew for each request, which costs both sides more than most answers. */
  function shareConnections(context: RequestContext): void {
    const now = performance.now();
    if (shared === undefined || now >= shared.until) {
      shared = { connections: context.getDispatcher(), until: now + sharedMilliseconds };
    }
    if (shared.connections !== undefined) context.setDispatcher(shared.connections);
  }

  async function send(request: ApiRequest, signal: AbortSignal): Promise<ResponseContext> {
    const query = new URLSearchParams(request.query).toString();
    const context = new RequestContext(
      `${base}${request.path}${query === '' ? '' : `?${query}`}`,
      HttpMethod[request.method],
    );
    // JSON where there is a choice; the keys of a cluster come as a type of their own.
    context.setHeaderParam('Accept', `${contentTypes.json}, */*`);
    if (request.body !== undefined) {
      context.setHeaderParam('Content-Type', request.contentType ?? contentTypes.json);
      context.setBody(JSON.stringify(request.body));
    }
    context.setSignal(signal);
    try {
      await config.applySecurityAuthentication(context);
      shareConnections(context);
      return await library.send(context).toPromise();
    } catch (error) {
      // They may lead to an API server that is gone.
      shared = undefined;
      throw notAnswered(error);
    }
  }

  return {
    async ask(request) {
      const signal = deadlineOf(request);
      const response = await send(request, signal);
      const text = await readText(response);
      const body = parse(text);
      const { httpStatusCode: status } = response;
      if (status < 200 || status > 299) throw createResponseError(status, body);
      if (body === undefined) throw new ApiError(0, 'AnswerUnreadable');
      return body;
    },
    async *follow(request) {
      const signal = deadlineOf(request);
      const response = await send(request, signal);
      const { httpStatusCode: status } = response;
      if (status !== 200) throw createResponseError(status, parse(await readText(response)));
      for await (const line of linesOf(response)) {
        const event = parse(line);
        if (event === undefined) throw new ApiError(0, 'AnswerUnreadable');
        yield event;
      }
    },
  };
}

function deadlineOf({ timeoutSeconds = defaultTimeoutSeconds, signal }: ApiRequest): AbortSignal {
  const deadline = AbortSignal.timeout(timeoutSeconds * 1000);
  return signal === undefined ? deadline : AbortSignal.any([deadline, signal]);
}

async function readText(response: ResponseContext): Promise<string> {
  const pieces: Uint8Array[] = [];
  let length = 0;
  try {
    for await (const piece of bytesOf(response)) {
      length += piece.length;
      if (length > answerLimitBytes) throw new ApiError(0, 'AnswerTooLarge');
      pieces.push(piece);
    }
  } catch (error) {
    throw notAnswered(error);
  }
  return Buffer.concat(pieces, length).toString('utf8');
}

async function* linesOf(response: ResponseContext): AsyncGenerator<string> {
  // Joined once: a long line comes in hundreds of pieces.
  let begun: string[] = [];
  let length = 0;
  const decoder = new TextDecoder();
  try {
    for await (const piece of bytesOf(response)) {
      const [rest = '', ...others] = decoder.decode(piece, { stream: true }).split('\n');
      begun.push(rest);
      length += rest.length;
      if (length > lineLimitBytes) throw new ApiError(0, 'AnswerTooLarge');
      for (const next of others) {
        const line = begun.join('');
        if (line !== '') yield line;
        begun = [next];
        length = next.length;
      }
    }
  } catch (error) {
    throw notAnswered(error);
  }
}

function bytesOf(response: ResponseContext): AsyncIterable<Uint8Array> {
  return (response.body.stream() ?? []) as unknown as AsyncIterable<Uint8Array>;
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text) as unknown;
  } catch {
    return undefined;
  }
}

/** The library's errors may quote addresses and headers; only what kind they are is kept. */
function notAnswered(error: unknown): ApiError {
  if (error instanceof ApiError) return error;
  const { name, code, cause } = (error ?? {}) as { name?: unknown; code?: unknown; cause?: { code?: unknown } };
  if (name === 'TimeoutError') return new ApiError(0, 'Timeout');
  if (name === 'AbortError') return new ApiError(0, 'Aborted');
  const known = [code, cause?.code].find((each) => typeof each === 'string' && /^[A-Z_]{1,64}$/.test(each));
  return new ApiError(0, typeof known === 'string' ? known : 'Unreachable');
}
