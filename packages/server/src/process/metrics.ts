/**
 * Defines the Prometheus counters and histograms. Every label has a fixed set of values, so clients cannot create new
 * series.
 * @module
 */
import type { Store } from '@letterlock/core';
import type { RouteName } from '@letterlock/protocol';
import { Counter, Histogram, Registry } from 'prom-client';
import { damageSources, wrapTransitions } from '../http/ports.ts';
import { storeFailureReasons } from '../store/counted-store.ts';

/** The possible outcomes of an admission review. `refused` means that the request was not a valid review. */
const admissionOutcomes = ['inject', 'leave', 'deny', 'refused'] as const;
export type AdmissionOutcome = (typeof admissionOutcomes)[number];

interface CounterRow {
  readonly name: string;
  readonly help: string;
  readonly label?: string;
  /** All values of the label, if they are known in advance. */
  readonly values?: readonly string[];
}

/**
 * The counters, keyed by the method that increments each. A labelled counter's method takes the label value and a
 * count.
 */
const counters = {
  proofFailed: {
    name: 'failed_proofs_total',
    help: 'Requests whose authentication proof (a signature by the client) was not valid',
  },
  connectionRefused: {
    name: 'unparsable_requests_total',
    help: 'Requests that were malformed, timed out, or failed during the TLS handshake',
  },
  wrapChanged: {
    name: 'wrap_transitions_total',
    help: 'State changes of one-time secrets (wraps), by transition',
    label: 'transition',
    values: wrapTransitions,
  },
  secretChanged: {
    name: 'secret_transitions_total',
    help: 'Events on secret versions, by kind of event: written, read, destroyed or expired',
    label: 'transition',
    values: ['written', 'read', 'destroyed', 'expired'],
  },
  sweepFailed: {
    name: 'sweep_failures_total',
    help: 'Failed runs of the background task that deletes expired records',
  },
  recordsDamaged: {
    name: 'damaged_records_total',
    help: 'Stored records that could not be decrypted, by the component that found them; alert on any increase',
    label: 'met_by',
    values: damageSources,
  },
  enrolmentAlarmed: {
    name: 'enrolment_alarms_total',
    help: 'Attempts to enrol an already enrolled agent with a different key although the agent has not restarted. Each attempt suggests a stolen ServiceAccount token; alert on any increase',
  },
  agentRefused: {
    name: 'agents_refused_total',
    help: 'Calls from agents that were refused because this replica already serves its limit of agents',
  },
  certificateReloaded: {
    name: 'certificate_reloads_total',
    help: 'Reloads of the certificate files, by outcome',
    label: 'outcome',
    values: ['ok', 'failed'],
  },
  adminRefused: {
    name: 'refused_admins_total',
    help: 'Rejected requests from known admins, either to submit an unseal share or to run a signed operation',
  },
  peerAsked: {
    name: 'peer_asked_total',
    help: 'Requests in which this replica asked another replica to unseal it, by outcome',
    label: 'outcome',
    values: ['unsealed', 'failed'],
  },
  peerUnsealed: { name: 'peer_granted_total', help: 'Times that this replica has unsealed another replica' },
  peerRefused: {
    name: 'peer_refused_total',
    help: 'Times that this replica refused to unseal another replica, by reason',
    label: 'reason',
  },
  storeFailed: {
    name: 'store_failures_total',
    help: 'Calls to the store that failed, by reason',
    label: 'reason',
    values: storeFailureReasons,
  },
  admissionDecided: {
    name: 'admission_reviews_total',
    help: 'Admission reviews, by outcome',
    label: 'outcome',
    values: admissionOutcomes,
  },
} as const satisfies Readonly<Record<string, CounterRow>>;

type Count<Row> = Row extends { readonly values: readonly (infer Value)[] }
  ? (value: Value, count?: number) => void
  : Row extends { readonly label: string }
    ? (value: string) => void
    : () => void;
type Counts = { readonly [Name in keyof typeof counters]: Count<(typeof counters)[Name]> };

export interface Metrics extends Counts {
  /**
   * Counts and times an API request.
   * @param route - The route's name, or `none` if no route matched.
   */
  responseSent(route: RouteName | 'none', status: number, seconds: number): void;
  storeCallCompleted(call: keyof Store, seconds: number): void;
  /** Counts and times a request to the webhook, including one that was not a valid admission review. */
  admissionAnswered(outcome: AdmissionOutcome, seconds: number): void;
  /** This server's Prometheus registry. Besides the counters and histograms, it holds the gauges. */
  readonly registry: Registry;
}

/** The histogram buckets in seconds. They range from a cached read to a request that waits for a slow store. */
const buckets = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 10];

export function createMetrics(): Metrics {
  const registry = new Registry();
  const registers = [registry];
  const requests = new Counter({
    name: 'letterlock_http_requests_total',
    help: 'Completed API requests, by route and status',
    labelNames: ['route', 'status'],
    registers,
  });
  const durations = new Histogram({
    name: 'letterlock_http_request_duration_seconds',
    help: 'Time from receiving the request headers to sending the response, by route',
    labelNames: ['route'],
    buckets,
    registers,
  });
  const storeCalls = new Histogram({
    name: 'letterlock_store_call_duration_seconds',
    help: 'Duration of calls to the store, including failed calls',
    labelNames: ['call'],
    buckets,
    registers,
  });
  const admissions = new Histogram({
    name: 'letterlock_admission_review_duration_seconds',
    help: 'Time from receiving the headers of an admission review to sending the response',
    buckets,
    registers,
  });
  const counts = registerCounters(registry);

  // Looking up a series by its labels costs more than incrementing it, so each series is looked up once and cached.
  const requestSeries = new Map<string, Counter.Internal>();
  const durationSeries = new Map<string, Histogram.Internal<'route'>>();
  const storeCallSeries = { range: storeCalls.labels('range'), transact: storeCalls.labels('transact') };

  return {
    ...counts,
    responseSent(route, status, seconds) {
      const key = `${route} ${status}`;
      let count = requestSeries.get(key);
      if (count === undefined) {
        count = requests.labels(route, String(status));
        requestSeries.set(key, count);
      }
      count.inc();
      let duration = durationSeries.get(route);
      if (duration === undefined) {
        duration = durations.labels(route);
        durationSeries.set(route, duration);
      }
      duration.observe(seconds);
    },
    storeCallCompleted: (call, seconds) => storeCallSeries[call].observe(seconds),
    admissionAnswered(outcome, seconds) {
      counts.admissionDecided(outcome);
      admissions.observe(seconds);
    },
    registry,
  };
}

function registerCounters(registry: Registry): Counts {
  const functions = Object.entries<CounterRow>(counters).map(([name, row]) => {
    const { label, values = [] } = row;
    const labelNames = label === undefined ? [] : [label];
    const counter = new Counter({ name: `letterlock_${row.name}`, help: row.help, labelNames, registers: [registry] });
    if (label === undefined) return [name, () => counter.inc()];
    const series = new Map(values.map((value) => [value, counter.labels(value)]));
    // Start each series at 0. Otherwise, `increase()` would miss the first event.
    for (const each of series.values()) each.inc(0);
    return [name, (value: string, count = 1) => (series.get(value) ?? counter.labels(value)).inc(count)];
  });
  return Object.fromEntries(functions) as Counts;
}
