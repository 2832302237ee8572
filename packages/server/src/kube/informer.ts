/**
 * Caches all objects of one resource. It lists them, watches for changes, and lists again if the watch cannot resume.
 * It continues after any error, including one from a handler.
 * @module
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Logger } from 'pino';
import { ApiError, hasStatus, parseStatusReason, type ApiClient } from './api-client.ts';
import {
  getObjectKey,
  getField,
  getContinueToken,
  readObject,
  type IdentifiedObject,
  type KubernetesObject,
} from './kubernetes-object.ts';
import { ObjectStore } from './object-store.ts';

export interface InformerOptions<T extends IdentifiedObject> {
  readonly api: ApiClient;
  /** The API path of the collection. */
  readonly path: string;
  /** Limits the cache to the objects that match, such as `metadata.name=x`. */
  readonly fieldSelector?: string;
  /** The resource's name, for the log. */
  readonly resource: string;
  readonly log: Logger;
  /** Returns the Unix time in seconds. */
  readonly nowSeconds: () => number;
  /**
   * Reduces an object to the fields to cache. This saves memory, because the cache holds every object of this kind in
   * the cluster.
   */
  readonly transform: (object: KubernetesObject) => T;
  /**
   * Called when an object is added or modified.
   * @param before - The previous version of the same object, or undefined if the object is new.
   */
  readonly changed?: (object: T, before: T | undefined) => void;
  readonly gone?: (object: T) => void;
  /** Called each time the informer has listed all objects, with the time at which the listing started. */
  readonly listed?: (objects: readonly T[], startedSeconds: number) => void;
  /**
   * Called whenever the cache is known to be up to date: after each watch event or bookmark, after each list, and when
   * a watch closes normally.
   */
  readonly seen?: () => void;
  /** The number of objects in each page of a list. The default of 500 suits objects of up to 64 KiB. */
  readonly pageSize?: number;
  /**
   * Whether the cluster may lack the resource's CRD. The informer then logs that once instead of warning at each retry,
   * and lists the objects when the CRD appears. The default is false.
   */
  readonly isOptional?: boolean;
  /** Waits before a retry. Defaults to a timer that the signal cancels. */
  readonly pause?: (milliseconds: number, signal: AbortSignal) => Promise<void>;
}

/** The time after which the API server closes a watch. Each clean close proves that the connection is still alive. */
const watchSeconds = 60;
/** How long the informer waits beyond `watchSeconds` for the API server to close a watch, before it gives up. */
const watchGraceSeconds = 15;
const maxPageSize = 500;
const listTimeoutSeconds = 30;
const minBackoffMilliseconds = 500;
/**
 * The maximum delay before a failed list or watch request is retried. The delay is short, because new pods may have to
 * wait until the informer's cache is up to date again. After an API server restart, that can take two retries.
 */
const maxBackoffMilliseconds = 8000;

export class Informer<T extends IdentifiedObject> {
  readonly objects = new ObjectStore<T>();
  readonly #options: InformerOptions<T>;
  readonly #controller = new AbortController();
  #running: Promise<void> | undefined;
  #resourceVersion: string | undefined;
  #failures = 0;
  #isRelistRequested = false;
  /** The page size for lists. It is halved permanently whenever a page exceeds the response size limit. */
  #pageSize: number;
  #isDefinitionMissing = false;
  #currentWatch = new AbortController();
  readonly #synced = Promise.withResolvers<void>();

  constructor(options: InformerOptions<T>) {
    this.#options = options;
    this.#pageSize = options.pageSize ?? maxPageSize;
  }

  /** Resolves when all objects have been listed for the first time. */
  get synced(): Promise<void> {
    return this.#synced.promise;
  }

  start(): void {
    this.#running ??= this.#run();
  }

  /**
   * Interrupts the watch and lists all objects again. Use it when a handler has missed events and needs the full state.
   */
  listAgain(): void {
    this.#isRelistRequested = true;
    this.#currentWatch.abort();
  }

  async stop(): Promise<void> {
    this.#controller.abort();
    await this.#running;
  }

  get #selector(): Readonly<Record<string, string>> {
    const { fieldSelector } = this.#options;
    return fieldSelector === undefined ? {} : { fieldSelector };
  }

  async #run(): Promise<void> {
    const { signal } = this.#controller;
    const { pause = realPause } = this.#options;
    while (!signal.aborted) {
      const currentWatch = new AbortController();
      this.#currentWatch = currentWatch;
      try {
        if (this.#isRelistRequested) this.#resourceVersion = undefined;
        this.#isRelistRequested = false;
        if (this.#resourceVersion === undefined) await this.#list(signal);
        await this.#watch(AbortSignal.any([signal, currentWatch.signal]));
      } catch (error) {
        if (signal.aborted) return;
        // If `listAgain` interrupted the watch on purpose, skip the retry delay and list the objects again at once. The
        // delay still applies if the list request itself failed.
        if (currentWatch.signal.aborted && this.#isRelistRequested && this.#resourceVersion !== undefined) continue;
        this.#handleFailure(error);
        await pause(this.#computeBackoff(), signal);
      }
    }
  }

  async #list(signal: AbortSignal): Promise<void> {
    const startedSeconds = this.#options.nowSeconds();
    const found: T[] = [];
    let from: string | undefined;
    let resourceVersion: string;
    do {
      const page = await this.#fetchPage(from, signal);
      const [version, items] = [getField(page, 'metadata', 'resourceVersion'), getField(page, 'items')];
      if (typeof version !== 'string' || !Array.isArray(items)) throw new ApiError(0, 'AnswerUnreadable');
      found.push(...items.flatMap((item: unknown) => this.#read(item) ?? []));
      resourceVersion = version;
      from = getContinueToken(page);
    } while (from !== undefined);

    const before = this.objects.replaceAll(found);
    this.#resourceVersion = resourceVersion;
    this.#markCurrent();
    for (const object of before.values()) {
      if (this.objects.byUid(object.metadata.uid) === undefined) this.#gone(object);
    }
    for (const object of found) {
      const former = before.get(getObjectKey(object));
      if (former?.metadata.resourceVersion !== object.metadata.resourceVersion) this.#changed(object, former);
    }
    this.#runHandler(() => this.#options.listed?.(found, startedSeconds));
    this.#synced.resolve();
  }

  async #fetchPage(from: string | undefined, signal: AbortSignal): Promise<unknown> {
    const { api, path } = this.#options;
    try {
      return await api.send({
        method: 'GET',
        path,
        query: { ...this.#selector, limit: String(this.#pageSize), ...(from === undefined ? {} : { continue: from }) },
        timeoutSeconds: listTimeoutSeconds,
        signal,
      });
    } catch (error) {
      // All pages of a list must use the same limit, so the list restarts with the smaller size.
      const isTooLarge = error instanceof ApiError && error.reason === 'AnswerTooLarge';
      if (isTooLarge) this.#pageSize = Math.ceil(this.#pageSize / 2);
      throw error;
    }
  }

  async #watch(signal: AbortSignal): Promise<void> {
    const { api, path } = this.#options;
    const events = api.watch({
      method: 'GET',
      path,
      query: {
        ...this.#selector,
        watch: 'true',
        allowWatchBookmarks: 'true',
        resourceVersion: this.#resourceVersion!,
        timeoutSeconds: String(watchSeconds),
      },
      timeoutSeconds: watchSeconds + watchGraceSeconds,
      signal,
    });
    for await (const event of events) this.#handleEvent(event);
    this.#markCurrent();
  }

  #handleEvent(event: unknown): void {
    const [type, value] = [getField(event, 'type'), getField(event, 'object')];
    if (type === 'ERROR') {
      const code = getField(value, 'code');
      throw new ApiError(typeof code === 'number' ? code : 0, parseStatusReason(value, 'WatchError'));
    }
    if (type === 'BOOKMARK') {
      const version = getField(value, 'metadata', 'resourceVersion');
      if (typeof version !== 'string' || version === '') throw new ApiError(0, 'AnswerUnreadable');
      this.#resourceVersion = version;
      this.#markCurrent();
      return;
    }
    const object = this.#read(value);
    if (object === undefined) throw new ApiError(0, 'AnswerUnreadable');
    this.#resourceVersion = object.metadata.resourceVersion;
    this.#markCurrent();
    if (type === 'DELETED') {
      this.objects.delete(object);
      this.#gone(object);
    } else if (type === 'ADDED' || type === 'MODIFIED') {
      const before = this.objects.put(object);
      // The object was deleted and recreated under the same name, and the watch missed the deletion.
      if (before !== undefined && before.metadata.uid !== object.metadata.uid) this.#gone(before);
      this.#changed(object, before);
    } else throw new ApiError(0, 'AnswerUnreadable');
  }

  #read(value: unknown): T | undefined {
    const object = readObject(value);
    if (object === undefined) {
      this.#options.log.warn({ resource: this.#options.resource }, 'Skipped a malformed Kubernetes object');
      return undefined;
    }
    return this.#options.transform(object);
  }

  #markCurrent(): void {
    this.#failures = 0;
    this.#isDefinitionMissing = false;
    this.#runHandler(() => this.#options.seen?.());
  }

  #handleFailure(error: unknown): void {
    const { log, resource, isOptional } = this.#options;
    this.#failures += 1;
    if (isOptional === true && hasStatus(error, 404)) {
      if (!this.#isDefinitionMissing)
        log.info({ resource }, 'The cluster lacks the CRD of this resource; waiting for it');
      this.#isDefinitionMissing = true;
      this.#resourceVersion = undefined;
      return;
    }
    // List all objects again if the watch cannot resume: either its resource version has expired (HTTP 410), or a
    // response was unreadable and may have contained an event.
    const mustRelist = hasStatus(error, 410) || (error instanceof ApiError && error.reason === 'AnswerUnreadable');
    if (mustRelist) this.#resourceVersion = undefined;
    log.warn(
      { resource, error, failures: this.#failures, listsAgain: mustRelist },
      'A Kubernetes list or watch failed; retrying',
    );
  }

  #computeBackoff(): number {
    return Math.min(minBackoffMilliseconds * 2 ** (this.#failures - 1), maxBackoffMilliseconds);
  }

  /**
   * Calls the `changed` handler.
   * @param before - The cached object with the same name, which may have a different UID.
   */
  #changed(object: T, before: T | undefined): void {
    const same = before?.metadata.uid === object.metadata.uid ? before : undefined;
    this.#runHandler(() => this.#options.changed?.(object, same));
  }

  #gone(object: T): void {
    this.#runHandler(() => this.#options.gone?.(object));
  }

  /** Runs a handler and logs its errors, so that a bug in a handler does not stop the informer. */
  #runHandler(run: () => void): void {
    try {
      run();
    } catch (error) {
      this.#options.log.error({ resource: this.#options.resource, error }, "An informer's handler failed");
    }
  }
}

async function realPause(milliseconds: number, signal: AbortSignal): Promise<void> {
  await sleep(milliseconds, undefined, { signal, ref: false }).catch(() => undefined);
}
