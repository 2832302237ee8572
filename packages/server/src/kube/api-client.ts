/** What the rest of this folder needs of the API server, and what can go wrong. Every call has a deadline; of a refusal only status and reason are kept. @module */
import { listOf, memberOf } from './kubernetes-object.ts';

export const contentTypes = {
  json: 'application/json',
  /** Server-side apply; JSON is YAML. */
  apply: 'application/apply-patch+yaml',
  merge: 'application/merge-patch+json',
} as const;

export interface ApiRequest {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  /** Absolute, each name in it escaped; made by `pathOf`. */
  readonly path: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly body?: object;
  /** Default: application/json. */
  readonly contentType?: (typeof contentTypes)[keyof typeof contentTypes];
  /** Default 10. */
  readonly timeoutSeconds?: number;
  readonly signal?: AbortSignal;
}

export interface ApiClient {
  /** The answer's body as JSON. @throws ApiError for every other outcome */
  ask(request: ApiRequest): Promise<unknown>;
  /**
   * The lines of an answer that does not end, each parsed; ends when the server ends it.
   * @throws ApiError, with status 0 when the deadline passes
   */
  follow(request: ApiRequest): AsyncIterable<unknown>;
}

export interface ResourcePlace {
  /** `v1`, or `group/version`. */
  readonly apiVersion: string;
  readonly resource: string;
  readonly namespace?: string | undefined;
  readonly name?: string | undefined;
  readonly subresource?: string | undefined;
}

/** Path of a resource, or of the collection without a name. */
export function pathOf({ apiVersion, resource, namespace, name, subresource }: ResourcePlace): string {
  const root = apiVersion.includes('/') ? `/apis/${apiVersion}` : `/api/${apiVersion}`;
  const words = [namespace === undefined ? undefined : 'namespaces', namespace, resource, name, subresource];
  return [root, ...words.filter((word) => word !== undefined).map(encodeURIComponent)].join('/');
}

/** Shape: `status` of HTTP, 0 without an answer; `reason` as the API server gives it, such as NotFound, or our own. */
export class ApiError extends Error {
  override readonly name = 'ApiError';
  readonly status: number;
  readonly reason: string;
  /** Whether the response blames a PodDisruptionBudget. An eviction's status alone does not show that. */
  readonly isAboutDisruptionBudget: boolean;

  constructor(status: number, reason: string, isAboutDisruptionBudget = false) {
    super(status === 0 ? `No answer from the API server: ${reason}` : `The API server answered ${status} ${reason}`);
    this.status = status;
    this.reason = reason;
    this.isAboutDisruptionBudget = isAboutDisruptionBudget;
  }
}

/**
 * Builds the error for a response that is not a success. The response's message is not retained.
 * @source kube-apiserver 1.36, pkg/registry/core/pod/storage/eviction.go
 */
export function createResponseError(status: number, body: unknown): ApiError {
  const isAboutDisruptionBudget =
    listOf(body, 'details', 'causes').some((cause) => memberOf(cause, 'reason') === 'DisruptionBudget') ||
    memberOf(body, 'details', 'kind') === 'poddisruptionbudget' ||
    String(memberOf(body, 'message')).startsWith('This pod has more than one PodDisruptionBudget');
  return new ApiError(status, reasonOf(body, 'Unknown'), isAboutDisruptionBudget);
}

/** Whether an error says this status, also across module realms. */
export function hasStatus(error: unknown, status: number): boolean {
  return typeof error === 'object' && error !== null && 'status' in error && error.status === status;
}

/** What was asked for; undefined where the API server answered with one of these statuses. @throws every other error */
export async function unlessStatus<T>(asked: Promise<T>, ...statuses: readonly number[]): Promise<T | undefined> {
  try {
    return await asked;
  } catch (error) {
    if (statuses.some((status) => hasStatus(error, status))) return undefined;
    throw error;
  }
}

const reasonPattern = /^[A-Za-z]{1,64}$/;

/** The reason of a Status object; anything else is no reason that may be repeated. */
export function reasonOf(body: unknown, fallback: string): string {
  const reason = typeof body === 'object' && body !== null && 'reason' in body ? body.reason : undefined;
  return typeof reason === 'string' && reasonPattern.test(reason) ? reason : fallback;
}
