/**
 * Records Kubernetes events. An event with the same reason is recorded at most once a minute per object.
 * @module
 */
import type { Logger } from 'pino';
import { buildApiPath, type ApiClient } from './api-client.ts';

/** The object that an event is about. */
export interface EventSubject {
  /** The object's type. The default is a pod. */
  readonly resource?: { readonly apiVersion: string; readonly kind: string };
  readonly namespace?: string | undefined;
  readonly name: string;
  readonly uid: string;
}

export interface EventText {
  /** The event's type. Defaults to `Warning`. */
  readonly type?: 'Normal';
  /** A machine-readable reason in UpperCamelCase. */
  readonly reason: string;
  readonly message: string;
}

export interface EventRecorder {
  /** Sends an event in the background. It never throws or blocks, because losing an event is harmless. */
  record(subject: EventSubject, text: EventText): void;
  /** Waits for the events that are still being sent. */
  settle(): Promise<void>;
}

const component = 'letterlock';
const repeatIntervalSeconds = 60;
/** The API server's limit for an event's message. */
const maxMessageCharacters = 1024;
const maxRemembered = 10_000;
const maxInFlight = 8;
/**
 * The number of events that may be sent in a burst. A token bucket of this size limits the event rate across all objects.
 */
const burst = 50;
const refillPerSecond = 5;

export function createEventRecorder(options: {
  readonly api: ApiClient;
  readonly log: Logger;
  readonly nowSeconds: () => number;
  /** The name of this replica as it appears in the events that it records, such as its pod's name. */
  readonly instance: string;
}): EventRecorder {
  const lastSeconds = new Map<string, number>();
  const inFlight = new Set<Promise<void>>();
  let tokens = burst;
  let refilledSeconds = options.nowSeconds();

  function isAllowed(key: string, nowSeconds: number): boolean {
    const last = lastSeconds.get(key);
    if (last !== undefined && nowSeconds - last < repeatIntervalSeconds) return false;
    tokens = Math.min(burst, tokens + Math.max(0, nowSeconds - refilledSeconds) * refillPerSecond);
    refilledSeconds = nowSeconds;
    if (tokens < 1 || inFlight.size >= maxInFlight) return false;
    tokens -= 1;
    lastSeconds.delete(key);
    lastSeconds.set(key, nowSeconds);
    if (lastSeconds.size > maxRemembered) lastSeconds.delete(lastSeconds.keys().next().value!);
    return true;
  }

  return {
    record(
      { namespace = '', name, uid, resource = { apiVersion: 'v1', kind: 'Pod' } },
      { type = 'Warning', reason, message },
    ) {
      const nowSeconds = options.nowSeconds();
      if (!isAllowed(`${uid} ${reason}`, nowSeconds)) return;
      const time = new Date(nowSeconds * 1000).toISOString().replace('.000Z', 'Z');
      const body = {
        apiVersion: 'v1',
        kind: 'Event',
        metadata: { generateName: `${name.slice(0, 200)}.`, namespace },
        involvedObject: { ...resource, namespace, name, uid },
        type,
        reason,
        message: message.slice(0, maxMessageCharacters),
        source: { component },
        reportingComponent: component,
        reportingInstance: options.instance,
        firstTimestamp: time,
        lastTimestamp: time,
        count: 1,
      };
      const path = buildApiPath({ apiVersion: 'v1', resource: 'events', namespace });
      const sending = options.api
        .send({ method: 'POST', path, body })
        .then(() => undefined)
        // This failure is expected in a namespace that is being deleted.
        .catch((error: unknown) => options.log.debug({ error, reason }, 'Could not record an event'))
        .finally(() => inFlight.delete(sending));
      inFlight.add(sending);
    },
    async settle() {
      await Promise.all(inFlight);
    },
  };
}
