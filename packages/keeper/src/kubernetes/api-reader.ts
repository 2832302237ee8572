/** Reads objects and logs from the API server, and replaces objects, with the Kubernetes client library. @module */
import {
  HttpMethod,
  IsomorphicFetchHttpLibrary,
  RequestContext,
  type KubeConfig,
  type ResponseContext,
} from '@kubernetes/client-node';
import { KeeperError } from '../keeper-error.ts';
import type { ReadApi, ReplaceApi } from '../read-api.ts';
import type { ClusterAccess, ReadOptions } from './access-options.ts';
import { loadKubeConfig } from './kubeconfig.ts';

const defaultTimeoutMilliseconds = { pod: 10_000, kubeconfig: 20_000 } as const;
const maxResponseBytes = 16 * 1024 * 1024;
const maxDetailLength = 300;
/**
 * How long connections to the API server are reused. New connections pick up any certificate files that have been
 * rotated in the meantime.
 */
const connectionLifetimeMilliseconds = 60_000;

interface ApiResponse {
  readonly status: number;
  readonly body: string;
}

/**
 * Creates a function that reads from the API server. The kubeconfig is loaded at the first request, and again whenever
 * the API server rejects the credentials.
 */
export function createApiReader(access: ClusterAccess, options: ReadOptions): ReadApi {
  const reader = new ApiReader(access, options);
  return (path) => reader.read(path);
}

/** Creates a function that replaces an object. It authenticates like {@link createApiReader}. */
export function createApiWriter(access: ClusterAccess, options: ReadOptions): ReplaceApi {
  const reader = new ApiReader(access, options);
  return (path, object) => reader.replace(path, object);
}

class ApiReader {
  readonly #podAdvice: string;
  readonly #http = new IsomorphicFetchHttpLibrary();
  readonly #signal: AbortSignal | undefined;
  readonly #timeoutMilliseconds: number;
  #access: ClusterAccess;
  #config: KubeConfig | undefined;
  #authenticating: Promise<RequestContext> | undefined;
  #connections: { readonly pool: ReturnType<RequestContext['getDispatcher']>; readonly expiresAt: number } | undefined;

  constructor(access: ClusterAccess, { signal, timeoutMilliseconds, podAdvice }: ReadOptions) {
    this.#podAdvice = podAdvice ?? 'apply what "letterlock keeper manifest" prints';
    this.#access = access;
    this.#signal = signal;
    this.#timeoutMilliseconds = timeoutMilliseconds ?? defaultTimeoutMilliseconds[access.from];
  }

  async read(path: string): Promise<string | undefined> {
    const { status, body } = await this.#send(path);
    if (status === 200) return body;
    // The API server returns 400 for the log of a container that has not started.
    if (status === 404 || status === 400) return undefined;
    throw this.#createError(`read ${path}`, { status, body });
  }

  async replace(path: string, object: object): Promise<boolean> {
    const response = await this.#send(path, JSON.stringify(object));
    if (response.status === 200 || response.status === 409) return response.status === 200;
    throw this.#createError(`write ${path}`, response);
  }

  #createError(action: string, { status, body }: ApiResponse): KeeperError {
    const isInPod = this.#access.from === 'pod';
    const message = `Cannot ${action} of the cluster: the API server returned ${status}${describeStatus(body)}`;
    if (status === 403 || (status === 401 && isInPod)) {
      const next = isInPod ? this.#podAdvice : 'ask a cluster admin for permission';
      return new KeeperError('denied', message, next);
    }
    return new KeeperError('unavailable', message, status === 401 ? 'log in to the cluster again' : undefined);
  }

  /**
   * Sends a GET request to the API server, or a PUT request if there is a body. Retries once, because a load balancer
   * may have dropped an idle connection or a token may have been rotated.
   */
  async #send(path: string, body?: string): Promise<ApiResponse> {
    const timeout = AbortSignal.timeout(this.#timeoutMilliseconds);
    const signal = this.#signal === undefined ? timeout : AbortSignal.any([timeout, this.#signal]);
    for (let isRetry = false; ; isRetry = true) {
      const request = await this.#createRequest(path, body, signal);
      try {
        const response = await this.#http.send(request).toPromise();
        const result = { status: response.httpStatusCode, body: await readBody(response) };
        if (result.status !== 401) return result;
        [this.#config, this.#connections] = [undefined, undefined];
        if (isRetry) return result;
      } catch (error) {
        this.#signal?.throwIfAborted();
        if (error instanceof KeeperError) throw error;
        // Discard the whole connection pool, because its other connections probably lead to the same unavailable
        // server.
        if (this.#connections?.pool === request.getDispatcher()) this.#connections = undefined;
        if (timeout.aborted) throw unreachable(`no response within ${this.#timeoutMilliseconds / 1000} s`);
        if (isRetry) throw unreachable(describeNetworkError(error));
      }
    }
  }

  async #createRequest(path: string, body: string | undefined, signal: AbortSignal): Promise<RequestContext> {
    // Concurrent requests share one run of a credential plugin.
    this.#authenticating ??= this.#authenticate().finally(() => (this.#authenticating = undefined));
    const authenticated = await this.#authenticating;
    const method = body === undefined ? HttpMethod.GET : HttpMethod.PUT;
    const request = new RequestContext(`${authenticated.getUrl().replace(/\/$/, '')}${path}`, method);
    if (body !== undefined) {
      request.setHeaderParam('Content-Type', 'application/json');
      request.setBody(body);
    }
    for (const [name, value] of Object.entries(authenticated.getHeaders())) request.setHeaderParam(name, value);
    request.setHeaderParam('Accept', 'application/json, */*');
    request.setSignal(signal);
    // Reuse one connection pool. By default the Kubernetes client library creates a pool for each request, which costs
    // a TLS handshake every time.
    const now = performance.now();
    if (this.#connections === undefined || now >= this.#connections.expiresAt) {
      this.#connections = { pool: authenticated.getDispatcher(), expiresAt: now + connectionLifetimeMilliseconds };
    }
    if (this.#connections.pool !== undefined) request.setDispatcher(this.#connections.pool);
    return request;
  }

  /**
   * Returns a request for the API server's root URL with the current credentials applied. Real requests copy its
   * headers.
   */
  async #authenticate(): Promise<RequestContext> {
    const limits = { signal: this.#signal, timeoutMilliseconds: this.#timeoutMilliseconds };
    const config = (this.#config ??= loadKubeConfig(this.#access, limits));
    if (this.#access.from === 'kubeconfig') this.#access = { ...this.#access, context: config.getCurrentContext() };
    try {
      const request = new RequestContext(config.getCurrentCluster()!.server, HttpMethod.GET);
      await config.applySecurityAuthentication(request);
      return request;
    } catch (error) {
      this.#signal?.throwIfAborted();
      this.#config = undefined;
      throw new KeeperError(
        'unavailable',
        `Cannot get credentials for the cluster: ${describeCredentialError(error)}`,
        this.#access.from === 'pod' ? 'check the pod’s ServiceAccount' : 'check them with "kubectl auth whoami"',
      );
    }
  }
}

async function readBody(response: ResponseContext): Promise<string> {
  const parts: Uint8Array[] = [];
  let bytes = 0;
  for await (const part of (response.body.stream() ?? []) as unknown as AsyncIterable<Uint8Array>) {
    bytes += part.length;
    if (bytes > maxResponseBytes) throw unreachable(`the response is larger than ${maxResponseBytes} bytes`);
    parts.push(part);
  }
  return Buffer.concat(parts).toString('utf8');
}

/**
 * Returns the message of a Kubernetes Status object, which names details such as the missing permission or the
 * unreachable kubelet.
 */
function describeStatus(body: string): string {
  try {
    const { message } = JSON.parse(body) as { readonly message?: unknown };
    return typeof message === 'string' ? ` (${message.slice(0, maxDetailLength)})` : '';
  } catch {
    return '';
  }
}

/**
 * Describes a failed `fetch`. Only the error's cause is used, because the error's own message can quote an invalid
 * Authorization header.
 */
function describeNetworkError(error: unknown): string {
  let { cause } = error as { readonly cause?: NodeJS.ErrnoException };
  while (cause?.cause !== undefined) cause = cause.cause as NodeJS.ErrnoException;
  return cause?.message || cause?.code || 'the request could not be sent';
}

function describeCredentialError(error: unknown): string {
  const { name, message } = error as Error;
  // Do not show the message of a JSON syntax error. It quotes the plugin's output, which may hold a token.
  if (name === 'SyntaxError') return 'the credential plugin did not print valid JSON';
  const lastLine = message.trim().split('\n').at(-1)!.slice(0, maxDetailLength);
  return lastLine || 'the credential plugin failed or timed out without a message';
}

function unreachable(why: string): KeeperError {
  return new KeeperError(
    'unavailable',
    `Cannot reach the Kubernetes API server: ${why}`,
    'check the network connection to the API server',
  );
}
