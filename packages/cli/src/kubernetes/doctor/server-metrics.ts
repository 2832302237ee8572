/** Reads the Prometheus metrics of the servers, which serve them whether or not they are sealed. @module */
import type { Kubectl } from '../kubectl.ts';
import type { Pod } from '../objects.ts';

export interface Sample {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

export interface ServerMetrics {
  readonly pod: string;
  readonly samples: readonly Sample[];
}

/** The server's health port, as the chart sets it. */
export const healthPort = 9090;

/** Reads the metrics of each running server. A server that cannot be reached is left out. */
export async function readServerMetrics(kubectl: Kubectl, servers: readonly Pod[]): Promise<readonly ServerMetrics[]> {
  const running = servers.filter(({ status }) => status?.containerStatuses?.some(({ state }) => state?.running));
  const all = await Promise.all(
    running.map(async ({ metadata: { namespace = '', name: pod } }) => {
      const place = `/api/v1/namespaces/${namespace}/pods/${pod}:${healthPort}/proxy/metrics`;
      const { isOk, stdout } = await kubectl(['get', '--raw', place, '--request-timeout=2s']);
      // The chart's NetworkPolicy usually blocks the API server's proxy, but not a forwarded port.
      const text = isOk
        ? stdout
        : await kubectl.readForwarded?.({ namespace, pod, port: healthPort, path: '/metrics', isText: true });
      return typeof text === 'string' ? [{ pod, samples: parseMetrics(text) }] : [];
    }),
  );
  return all.flat();
}

/** Parses Prometheus's text format. */
export function parseMetrics(text: string): readonly Sample[] {
  return Array.from(text.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm), ([, name = '', labels = '', value]) => ({
    name,
    labels: Object.fromEntries(Array.from(labels.matchAll(/(\w+)="([^"]*)"/g), ([, key, label]) => [key, label])),
    value: Number(value),
  }));
}

/** Returns the samples of one metric from all servers. */
export function findSamples(metrics: readonly ServerMetrics[], name: string): readonly Sample[] {
  return metrics.flatMap(({ samples }) => samples.filter((sample) => sample.name === name));
}
