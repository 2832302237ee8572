/**
 * Keeps the agents' watch streams up to date. A stream sleeps until something that it depends on changes: its pod, a
 * binding that names its ServiceAccount, or one of its stored records. The stream is then evaluated from the current
 * state, so a notification carries no data and grants nothing. A slow resync covers a notification that was lost.
 * @module
 */
import type {
  BindingsChange,
  MachineClock,
  Secrets,
  WatchedBindings,
  WatchedRecords,
  WorkloadAuthorities,
  Wraps,
} from '@letterlock/core';
import { isProblemError, ProblemError, type WorkloadIdentity } from '@letterlock/protocol';
import { isOnce, StreamEvents, type StreamEventsOptions, type WatchedSecret, type Written } from './stream-events.ts';
import { TopicIndex } from './topic-index.ts';
import { WakeQueue } from './wake-queue.ts';

/** The services that watch streams depend on. They exist from one unseal until the next seal. */
export interface WatchedSession {
  readonly secrets: Pick<Secrets, 'latest'>;
  readonly wraps: Pick<Wraps, 'latest'>;
  readonly keepers?: StreamEventsOptions['keepers'];
  readonly watchedRecords: Pick<WatchedRecords, keyof WatchedRecords>;
  readonly bindings: Pick<WatchedBindings, 'isCurrent' | 'subscribe'>;
  readonly authorities: Pick<WorkloadAuthorities, 'seq'>;
}

export interface WatchHubOptions {
  readonly session: WatchedSession;
  /** Returns whether the session is still in use, which means that the server has not been sealed since it began. */
  readonly isUnsealed: () => boolean;
  readonly clock: Pick<MachineClock, 'nowSeconds'>;
  /**
   * The mean time after which a stream is evaluated although nothing has woken it. Infinity turns that off. The default
   * of five minutes makes the resync cheaper than the connections' keepalive pings.
   */
  readonly resyncMilliseconds?: number | undefined;
  /** Closes the hub when the server shuts down. */
  readonly closing?: AbortSignal | undefined;
}

export interface WatchStream extends Pick<StreamEventsOptions, 'wantsPlans' | 'emit'> {
  readonly workload: Pick<WorkloadIdentity, 'ns' | 'sa' | 'pod'>;
  /** When the agent's certificate expires, in Unix seconds. */
  readonly notAfter: number;
  /**
   * Returns whether the pod is still enrolled.
   * @throws ProblemError with the code `bad_proof` once the agent's certificate has expired or is no longer trusted.
   */
  readonly isStillEnrolled: () => Promise<boolean>;
  /** Returns the secrets that the pod may read now. */
  readonly listSecrets: () => readonly WatchedSecret[];
  readonly signal: AbortSignal;
}

interface Follower {
  readonly stream: WatchStream;
  readonly events: StreamEvents;
  readonly outcome: PromiseWithResolvers<void>;
  /** The time of the next evaluation if nothing wakes the stream, on the clock of `performance.now()`. */
  dueMilliseconds: number;
  /** The number of evaluations since the last change that have found the pod waiting for a keeper. */
  waits: number;
}

const defaultResyncMilliseconds = 300_000;
/** The interval of the checks for which there is no notification. They read only memory. */
const tickMilliseconds = 250;
/**
 * The longest pause between evaluations while a pod waits for a keeper. The keeper's response wakes the stream, but an
 * evaluation may have relied on a cached request that a keeper had just deleted, and must then repeat the request.
 */
const maxKeeperPauseMilliseconds = 60_000;
/** The number of streams that are evaluated at once. Their reads fill two batches to etcd. */
const maxEvaluations = 30;
/** The number of evaluations that must find the store unavailable in a row before the queued streams are closed too. */
const maxFailures = 2 * maxEvaluations;

export class WatchHub {
  readonly #options: WatchHubOptions;
  readonly #followers = new Set<Follower>();
  /** The streams by their pod's UID and by its enrolment record's key. A change to either concerns only that pod. */
  readonly #byPod = new TopicIndex<Follower>();
  readonly #byServiceAccount = new TopicIndex<Follower>();
  /** The streams by the store keys and prefixes of their secrets' records. */
  readonly #byRecord = new TopicIndex<Follower>();
  readonly #queue = new WakeQueue<Follower>((follower) => this.#evaluate(follower), maxEvaluations);
  /** The reads that the streams share, by store key. An entry lasts until its key changes or until the next tick. */
  readonly #reads = new Map<string, Promise<Written>>();
  readonly #resources = new DisposableStack();
  #atLastTick: { readonly seconds: number; readonly seq: number };
  #failures = 0;

  /** Starts following the session's changes, until the server is sealed or `close` is called. */
  constructor(options: WatchHubOptions) {
    this.#options = options;
    const { watchedRecords, bindings, authorities } = options.session;
    this.#atLastTick = { seconds: options.clock.nowSeconds(), seq: authorities.seq };
    this.#resources.use(
      watchedRecords.subscribe({ changed: ({ key }) => this.#recordChanged(key), missed: () => this.#wakeAll() }),
    );
    this.#resources.use(bindings.subscribe((change) => this.#bindingsChanged(change)));
    this.#resources.adopt(setInterval(() => this.#tick(), tickMilliseconds).unref(), clearInterval);
    const close = (): void => this.close();
    options.closing?.addEventListener('abort', close);
    this.#resources.defer(() => options.closing?.removeEventListener('abort', close));
  }

  /**
   * Sends events until the stream is aborted, or until the pod loses access to a secret. The agent then opens a new
   * stream, which starts with the full state.
   * @throws ProblemError with the code `sealed`, `unavailable`, or `bad_proof` if the pod has been revoked.
   */
  async follow(stream: WatchStream): Promise<void> {
    const { session, isUnsealed } = this.#options;
    const { workload, signal, wantsPlans, emit } = stream;
    if (!isUnsealed()) throw new ProblemError('sealed');
    if (signal.aborted || this.#resources.disposed) return;
    const events = new StreamEvents({
      readLatest: (watched) => this.#readShared(watched),
      keepers: session.keepers,
      wantsPlans,
      emit,
      isClosed: () => !this.#followers.has(follower),
    });
    const follower: Follower = {
      stream,
      events,
      outcome: Promise.withResolvers(),
      dueMilliseconds: Infinity,
      waits: 0,
    };
    this.#byPod.set(follower, [workload.pod, session.watchedRecords.getEnrolmentKey(workload.pod)]);
    this.#byServiceAccount.set(follower, [`${workload.ns}/${workload.sa}`]);
    this.#followers.add(follower);
    signal.addEventListener('abort', () => this.#finish(follower), { once: true });
    this.#queue.wakeNow(follower);
    await follower.outcome.promise;
  }

  /** Closes all streams without an error, and stops following changes. */
  close(): void {
    this.#resources.dispose();
    for (const follower of this.#followers) this.#finish(follower);
  }

  #recordChanged(key: string): void {
    this.#reads.delete(key);
    for (const follower of this.#byPod.find(key)) this.#queue.wakeNow(follower);
    this.#wake(this.#byRecord.find(key));
    for (let end = key.indexOf('/'); end !== -1; end = key.indexOf('/', end + 1)) {
      this.#wake(this.#byRecord.find(key.slice(0, end + 1)));
    }
  }

  #bindingsChanged(change: BindingsChange): void {
    if ('podUid' in change) for (const follower of this.#byPod.find(change.podUid)) this.#queue.wakeNow(follower);
    else this.#wake(this.#byServiceAccount.find(`${change.namespace}/${change.serviceAccount}`));
  }

  #wake(followers: Iterable<Follower>): void {
    for (const follower of followers) {
      follower.waits = 0;
      this.#queue.wake(follower);
    }
  }

  #wakeAll(): void {
    this.#reads.clear();
    for (const follower of this.#followers) this.#queue.wake(follower);
  }

  /** Notices sealing, stale bindings, a change of the CAs, and everything that depends on time. */
  #tick(): void {
    const { session, clock, isUnsealed } = this.#options;
    this.#reads.clear();
    const refusal = this.#findRefusal();
    if (refusal !== undefined) {
      for (const follower of this.#followers) this.#finish(follower, refusal);
      if (!isUnsealed()) this.close();
      return;
    }
    const before = this.#atLastTick;
    const now = { seconds: clock.nowSeconds(), seq: session.authorities.seq };
    this.#atLastTick = now;
    // A certificate's CA may have been retired. If the clock was set back, a certificate may not be valid yet.
    if (now.seq !== before.seq || now.seconds < before.seconds) this.#wakeAll();
    const milliseconds = performance.now();
    for (const follower of this.#followers) {
      if (follower.dueMilliseconds <= milliseconds || follower.stream.notAfter < now.seconds)
        this.#queue.wake(follower);
    }
  }

  /** Returns the error with which all streams must close, if there is one. */
  #findRefusal(): ProblemError | undefined {
    const { session, isUnsealed } = this.#options;
    if (!isUnsealed()) return new ProblemError('sealed');
    return session.bindings.isCurrent() ? undefined : new ProblemError('unavailable', { reason: 'watch_down' });
  }

  async #evaluate(follower: Follower): Promise<void> {
    const { stream, events } = follower;
    follower.dueMilliseconds = Infinity;
    try {
      if (!this.#options.isUnsealed()) throw new ProblemError('sealed');
      if (!(await stream.isStillEnrolled())) throw new ProblemError('bad_proof', { reason: 'workload_revoked' });
      this.#failures = 0;
      const refusal = this.#findRefusal();
      if (refusal !== undefined) throw refusal;
      if (!this.#followers.has(follower)) return;
      const secrets = stream.listSecrets();
      if (events.hasLostAccess(secrets)) {
        this.#finish(follower);
        return;
      }
      // Follow the records before reading them, so that no write can fall between the read and the subscription.
      this.#byRecord.set(
        follower,
        secrets.flatMap((watched) => this.#listRecords(watched, stream.workload.pod)),
      );
      follower.waits = (await events.send(secrets)) ? follower.waits + 1 : 0;
      follower.dueMilliseconds = performance.now() + this.#choosePause(follower.waits);
    } catch (error) {
      this.#finish(follower, error);
      // Without this, each queued stream would wait for its own timeout before its agent could try another replica.
      if (isProblemError(error) && error.code === 'unavailable' && (this.#failures += 1) >= maxFailures)
        for (const queued of this.#queue.queued) this.#finish(queued, error);
    }
  }

  #choosePause(waits: number): number {
    if (waits > 0) return Math.min(tickMilliseconds * 2 ** (waits - 1), maxKeeperPauseMilliseconds);
    // The jitter spreads out the streams of agents that connected together, as they do after a restart.
    return (this.#options.resyncMilliseconds ?? defaultResyncMilliseconds) * (0.5 + Math.random());
  }

  #listRecords(watched: WatchedSecret, podUid: string): readonly string[] {
    const { watchedRecords } = this.#options.session;
    const { path } = watched.permission.action;
    const latest = watchedRecords.getLatestKey(path, isOnce(watched));
    return watched.binding.keyHeldBy === 'Pod'
      ? [latest, ...watchedRecords.listKeeperPrefixes(podUid, path)]
      : [latest];
  }

  #readShared(watched: WatchedSecret): Promise<Written> {
    const { session } = this.#options;
    const key = session.watchedRecords.getLatestKey(watched.permission.action.path, isOnce(watched));
    const shared = this.#reads.get(key);
    if (shared !== undefined) return shared;
    const read = readLatest(session, watched);
    this.#reads.set(key, read);
    read.catch(() => this.#reads.delete(key));
    return read;
  }

  #finish(follower: Follower, error?: unknown): void {
    this.#followers.delete(follower);
    this.#queue.remove(follower);
    for (const index of [this.#byPod, this.#byServiceAccount, this.#byRecord]) index.set(follower, []);
    if (error === undefined) follower.outcome.resolve();
    else follower.outcome.reject(error);
  }
}

async function readLatest({ secrets, wraps }: WatchedSession, watched: WatchedSecret): Promise<Written> {
  if (!isOnce(watched)) return { version: await secrets.latest(watched.permission), wrap: '' };
  const wrap = await wraps.latest(watched.permission);
  return wrap === undefined ? { version: 0, wrap: '' } : { version: 1, wrap };
}
