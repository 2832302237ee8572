/**
 * An in-memory Kubernetes API server for tests. It supports resource versions, paged lists, watches, finalizers, and
 * server-side apply of top-level fields and of a ConfigMap's keys.
 * @module
 */
import { randomUUID } from 'node:crypto';
import { ApiError, type ApiClient, type ApiRequest } from '../api-client.ts';

interface Stored {
  [member: string]: unknown;
  metadata: Record<string, unknown> & { name: string; resourceVersion: string };
}

interface WatchEvent {
  readonly collection: string;
  readonly version: number;
  readonly event: { readonly type: string; readonly object: Stored };
}

/** Produces a fixed response for one path, such as the TokenReview endpoint. */
type Responder = (body: unknown) => unknown;

interface Target {
  readonly collection: string;
  readonly namespace: string | undefined;
  readonly resource: string;
  readonly name: string | undefined;
  readonly subresource: string | undefined;
}

const pathPattern =
  /^(\/api\/v1|\/apis\/[^/]+\/[^/]+)(?:\/namespaces\/([^/]+)(?=\/))?\/([^/]+)(?:\/([^/]+))?(?:\/([^/]+))?$/;

export class FakeApi implements ApiClient {
  /** All requests received so far, in order. */
  readonly requests: ApiRequest[] = [];
  readonly responses = new Map<string, Responder>();
  /** The error that every request throws while this is set. */
  failure: ApiError | undefined;
  /** Simulates an admission policy: requests for which this function returns true fail with 422. */
  rejects: (request: ApiRequest) => boolean = () => false;
  readonly #collections = new Map<string, Map<string, Stored>>();
  /** The keys that each field manager last applied to each ConfigMap. */
  readonly #appliedKeys = new Map<string, readonly string[]>();
  #version = 100;
  #forgottenBefore = 0;
  readonly #events: WatchEvent[] = [];
  #wake = Promise.withResolvers<void>();
  #closed = 0;

  async send(request: ApiRequest): Promise<unknown> {
    await Promise.resolve();
    this.requests.push(request);
    if (this.failure !== undefined) throw this.failure;
    if (request.signal?.aborted === true) throw new ApiError(0, 'Aborted');
    if (this.rejects(request)) throw new ApiError(422, 'Invalid');
    const responder = this.responses.get(request.path);
    if (responder !== undefined) return clone(responder(request.body));
    const target = parsePath(request.path);
    return clone(this.#respond(request, target));
  }

  async *watch(request: ApiRequest): AsyncIterable<unknown> {
    this.requests.push(request);
    if (this.failure !== undefined) throw this.failure;
    const { collection, namespace } = parsePath(request.path);
    let after = Number(request.query?.['resourceVersion']);
    if (after < this.#forgottenBefore) {
      yield { type: 'ERROR', object: { kind: 'Status', code: 410, reason: 'Expired' } };
      return;
    }
    const closed = this.#closed;
    const aborted = new Promise<void>((resolve) => {
      request.signal?.addEventListener('abort', () => resolve(), { once: true });
    });
    while (closed === this.#closed && request.signal?.aborted !== true) {
      const wake = this.#wake.promise;
      // Scan only the new events, so that a benchmark with thousands of objects does not take quadratic time.
      const unseen = this.#events.slice(this.#events.findLastIndex(({ version }) => version <= after) + 1);
      after = unseen.at(-1)?.version ?? after;
      const due = unseen.filter(
        (each) =>
          each.collection === collection &&
          (namespace === undefined || each.event.object.metadata['namespace'] === namespace),
      );
      for (const { event } of due) yield clone(event);
      if (due.length === 0) await Promise.race([wake, aborted]);
    }
    if (request.signal?.aborted === true) throw new ApiError(0, 'Aborted');
  }

  /** Closes every watch, as a real API server does periodically. */
  closeWatches(): void {
    this.#closed += 1;
    this.#wakeWatches();
  }

  /** Discards the event history, so that a watch from an earlier resource version fails with 410. */
  forget(): void {
    this.#forgottenBefore = this.#version + 1;
    this.#version += 1;
    this.#events.length = 0;
  }

  /** Sends a raw event to the watches of a collection. */
  emit(collection: string, event: object): void {
    this.#version += 1;
    this.#events.push({ collection, version: this.#version, event: event as WatchEvent['event'] });
    this.#wakeWatches();
  }

  #respond(request: ApiRequest, target: Target): unknown {
    const { method, body, query } = request;
    if (method === 'POST' && query?.['dryRun'] === 'All') return body;
    if (method === 'GET') return target.name === undefined ? this.#list(request, target) : this.#getOrThrow(target);
    if (method === 'POST') return this.#create(target, body as Stored);
    if (method === 'PUT') return this.#replace(target, body as Stored);
    if (method === 'PATCH') return this.#patch(request, target, body as Stored);
    return this.#delete(target);
  }

  #list({ query }: ApiRequest, target: Target): unknown {
    const all = [...(this.#collections.get(target.collection)?.values() ?? [])].filter(
      ({ metadata }) => target.namespace === undefined || metadata['namespace'] === target.namespace,
    );
    const from = Number(query?.['continue'] ?? 0);
    const limit = Number(query?.['limit'] ?? all.length);
    const next = from + limit;
    return {
      kind: 'List',
      metadata: { resourceVersion: String(this.#version), ...(next < all.length ? { continue: String(next) } : {}) },
      items: all.slice(from, next),
    };
  }

  #getOrThrow(target: Target): Stored {
    const found = this.#collections.get(target.collection)?.get(getKey(target));
    if (found === undefined) throw new ApiError(404, 'NotFound');
    return found;
  }

  #create(target: Target, body: Stored): Stored {
    const { generateName, ...metadata } = body.metadata;
    const name = metadata.name ?? `${String(generateName)}${randomUUID().slice(0, 5)}`;
    if (this.#collections.get(target.collection)?.has(getKey({ ...target, name })) === true) {
      throw new ApiError(409, 'AlreadyExists');
    }
    return this.#store(target, 'ADDED', {
      ...body,
      metadata: {
        ...metadata,
        name,
        ...(target.namespace === undefined ? {} : { namespace: target.namespace }),
        uid: randomUUID(),
        generation: 1,
        creationTimestamp: '2026-01-01T00:00:00Z',
        resourceVersion: '',
      },
    });
  }

  #replace(target: Target, body: Stored): Stored {
    const before = this.#getOrThrow(target);
    const { resourceVersion } = body.metadata;
    if (resourceVersion !== undefined && resourceVersion !== before.metadata.resourceVersion) {
      throw new ApiError(409, 'Conflict');
    }
    return this.#change(target, before, { ...body, metadata: { ...before.metadata, ...body.metadata } });
  }

  /** Returns a ConfigMap's data after an apply. As in Kubernetes, a manager removes only the keys that it had set. */
  #applyData(manager: string, target: Target, before: Stored | undefined, { data = {} }: Stored): object {
    const owner = `${manager} ${getKey(target)}`;
    const owned = this.#appliedKeys.get(owner) ?? [];
    this.#appliedKeys.set(owner, Object.keys(data as object));
    const others = Object.entries(before?.['data'] ?? {}).filter(([key]) => !owned.includes(key));
    return { ...Object.fromEntries(others), ...(data as object) };
  }

  #patch({ contentType, query }: ApiRequest, target: Target, sent: Stored): Stored {
    const isApply = contentType === 'application/apply-patch+yaml';
    if (isApply && query?.['fieldManager'] === undefined) throw new ApiError(400, 'BadRequest');
    const before = this.#collections.get(target.collection)?.get(getKey(target));
    const body =
      isApply && target.resource === 'configmaps'
        ? { ...sent, data: this.#applyData(String(query?.['fieldManager']), target, before, sent) }
        : sent;
    if (before === undefined) {
      if (!isApply || target.subresource !== undefined) throw new ApiError(404, 'NotFound');
      return this.#create(target, body);
    }
    const { status, metadata, ...rest } = body;
    if (target.subresource === 'status') return this.#change(target, before, { ...before, status });
    const expectedVersion = (metadata as { resourceVersion?: string } | undefined)?.resourceVersion;
    if (expectedVersion !== undefined && expectedVersion !== before.metadata.resourceVersion) {
      throw new ApiError(409, 'Conflict');
    }
    return this.#change(target, before, { ...before, ...rest, metadata: { ...before.metadata, ...metadata } });
  }

  #delete(target: Target): unknown {
    const before = this.#getOrThrow(target);
    if (((before.metadata['finalizers'] ?? []) as unknown[]).length > 0) {
      return this.#change(target, before, {
        ...before,
        metadata: { ...before.metadata, deletionTimestamp: '2026-01-01T00:00:00Z' },
      });
    }
    this.#remove(target, before);
    return { kind: 'Status', status: 'Success' };
  }

  #change(target: Target, before: Stored, after: Stored): Stored {
    const isSame = JSON.stringify(before) === JSON.stringify(after);
    if (isSame) return before;
    const isNewSpec = JSON.stringify(before['spec']) !== JSON.stringify(after['spec']);
    const generation = Number(before.metadata['generation']) + (isNewSpec ? 1 : 0);
    const stored = { ...after, metadata: { ...after.metadata, generation } };
    const { deletionTimestamp, finalizers } = after.metadata;
    if (deletionTimestamp !== undefined && ((finalizers ?? []) as unknown[]).length === 0) {
      this.#remove(target, stored);
      return stored;
    }
    return this.#store(target, 'MODIFIED', stored);
  }

  #store(target: Target, type: string, object: Stored): Stored {
    this.#version += 1;
    const stored = clone(object) as Stored;
    stored.metadata.resourceVersion = String(this.#version);
    const collection = this.#collections.get(target.collection) ?? new Map<string, Stored>();
    this.#collections.set(target.collection, collection);
    collection.set(getKey({ ...target, name: stored.metadata.name }), stored);
    this.#events.push({ collection: target.collection, version: this.#version, event: { type, object: stored } });
    this.#wakeWatches();
    return stored;
  }

  #remove(target: Target, before: Stored): void {
    this.#version += 1;
    this.#collections.get(target.collection)?.delete(getKey(target));
    const object = { ...before, metadata: { ...before.metadata, resourceVersion: String(this.#version) } };
    this.#events.push({ collection: target.collection, version: this.#version, event: { type: 'DELETED', object } });
    this.#wakeWatches();
  }

  #wakeWatches(): void {
    const { resolve } = this.#wake;
    this.#wake = Promise.withResolvers<void>();
    resolve();
  }
}

function parsePath(path: string): Target {
  const [, root, namespace, resource, name, subresource] = pathPattern.exec(path) ?? [];
  if (root === undefined || resource === undefined) throw new ApiError(404, 'NotFound');
  return { collection: `${root}/${resource}`, namespace, resource, name, subresource };
}

function getKey({ namespace, name }: Pick<Target, 'namespace' | 'name'>): string {
  return `${namespace ?? ''}/${name ?? ''}`;
}

function clone(value: unknown): unknown {
  return value === undefined ? undefined : JSON.parse(JSON.stringify(value));
}
