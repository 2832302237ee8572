/**
 * Many pods at once, as after a drain or an upgrade, in turn without the agent, with a sidecar that does nothing, and with the agent: when they are Ready,
 * and the processor time that they took.
 * @module
 */
import { cpus } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { createApiClientOf } from '@letterlock/server/testing';
import { podSpec } from '../../e2e/run/workloads.ts';
import type { World } from '../../e2e/run/world.ts';
import { shop } from './bench-cluster.ts';
import { percentile, tableLines } from './figures.ts';
import type { Part, PartOptions } from './part.ts';

type Api = ReturnType<typeof createApiClientOf>;

interface Event {
  readonly object: {
    readonly metadata: { readonly name: string };
    readonly status: {
      readonly phase?: string;
      readonly message?: string;
      readonly conditions?: readonly { readonly type: string; readonly status: string }[];
    };
  };
}
interface Summary {
  readonly pods: readonly {
    readonly podRef: { readonly name: string; readonly namespace: string };
    readonly containers?: readonly {
      readonly name: string;
      readonly cpu?: { readonly usageCoreNanoSeconds?: number };
    }[];
  }[];
}

const pods = `/api/v1/namespaces/${shop}/pods`;
export const label = 'measured';
const kinds = [
  { kind: 'without', words: 'without the agent', annotations: {} },
  { kind: 'empty', words: 'with an empty sidecar', annotations: {}, hasEmptySidecar: true },
  { kind: 'with', words: 'with the agent', annotations: { 'letterlock.dev/inject': 'true' } },
] as const;
/** Of the smaller row: many pods are enough at once, and each round of a hundred takes minutes. */
const fewRounds = 2;
const limitSeconds = 600;
/** The kubelet looks at its containers every 10 to 15 s. */
const kubeletMilliseconds = 20_000;
const nanosecondsPerMillisecond = 1_000_000;

export interface PodsToStart {
  readonly count: number;
  /** Stands in their label, by which they are deleted. */
  readonly kind: string;
  readonly annotations: Readonly<Record<string, string>>;
  readonly image: string;
  /** What Kubernetes itself takes for any sidecar that the application waits for. */
  readonly hasEmptySidecar?: boolean;
}

function specOf({ image, hasEmptySidecar = false }: PodsToStart): object {
  const spec = podSpec(image, 'orders') as { readonly containers: readonly object[] };
  const startupProbe = { exec: { command: ['true'] }, periodSeconds: 1, timeoutSeconds: 60 };
  const sidecar = { ...spec.containers[0], name: 'empty', restartPolicy: 'Always', startupProbe };
  return hasEmptySidecar ? { ...spec, initContainers: [sidecar] } : spec;
}

/** Of all processors of this machine, which runs the whole cluster. */
function busyMilliseconds(): number {
  return cpus().reduce((sum, { times: { user, nice, sys, irq } }) => sum + user + nice + sys + irq, 0);
}

/** The API server ends a watch that falls behind; the next one begins with every pod as it is by then. */
async function* watchPods(api: Api, kind: string): AsyncIterable<Event> {
  const query = { watch: 'true', labelSelector: `${label}=${kind}` };
  for (const end = performance.now() + limitSeconds * 1000; performance.now() < end;) {
    yield* api.follow({ method: 'GET', path: pods, query, timeoutSeconds: limitSeconds }) as AsyncIterable<Event>;
  }
}

/** Milliseconds from the first request until each is Ready. */
export async function startAll(api: Api, wanted: PodsToStart): Promise<number[]> {
  const { count, kind, annotations } = wanted;
  const begin = performance.now();
  const making = Promise.all(
    Array.from({ length: count }, (_, index) => {
      const named = { name: `at-once-${index}`, labels: { [label]: kind }, annotations };
      const body = { apiVersion: 'v1', kind: 'Pod', metadata: named, spec: specOf(wanted) };
      return api.ask({ method: 'POST', path: pods, body, timeoutSeconds: 60 });
    }),
  );
  const ready = new Map<string, number>();
  const follow = async (): Promise<void> => {
    for await (const { object } of watchPods(api, kind)) {
      const { phase, message } = object.status;
      // Nothing would come of waiting for it, such as after an eviction by the kubelet.
      if (phase === 'Failed') throw new Error(`Pod ${object.metadata.name} has failed: ${message}`);
      const isReady = object.status.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True');
      if (isReady === true && !ready.has(object.metadata.name)) {
        ready.set(object.metadata.name, performance.now() - begin);
      }
      if (ready.size === count) return;
    }
    throw new Error(`Only ${ready.size} of ${count} pods (${kind}) were Ready after ${limitSeconds} s`);
  };
  await Promise.all([making, follow()]);
  return [...ready.values()];
}

export function deleteAll(world: World, kind: string): void {
  world.kubectl(`-n ${shop} delete pod -l ${label}=${kind} --wait=true`, { seconds: limitSeconds });
}

/** Milliseconds of processor time since the start of each agent, with the startup command. */
function agentTimes(world: World): readonly number[] {
  const nodes = world.kubectl('get nodes -o jsonpath={.items[*].metadata.name}').split(' ');
  return nodes.flatMap((node) => {
    const summary = JSON.parse(world.kubectl(`get --raw /api/v1/nodes/${node}/proxy/stats/summary`)) as Summary;
    return summary.pods
      .filter(({ podRef }) => podRef.namespace === shop && podRef.name.startsWith('at-once-'))
      .flatMap(({ containers = [] }) => containers.filter(({ name }) => name === 'letterlock-agent'))
      .flatMap(({ cpu }) => cpu?.usageCoreNanoSeconds ?? [])
      .map((nanoseconds) => nanoseconds / nanosecondsPerMillisecond);
  });
}

async function run({ cluster, print, pods: few, manyPods }: PartOptions): Promise<void> {
  const { world, appImage } = await cluster();
  const api = createApiClientOf(world.kubeconfig);
  const rows: string[][] = [];
  for (const [count, rounds] of [
    [few, fewRounds],
    [manyPods, 1],
  ] as const) {
    const ready = { without: [] as number[], empty: [] as number[], with: [] as number[] };
    const busy = { without: 0, empty: 0, with: 0 };
    const agents: number[] = [];
    for (let round = 0; round < rounds; round += 1) {
      for (const { kind, words, ...pod } of kinds) {
        const busyBefore = busyMilliseconds();
        const times = await startAll(api, { ...pod, count, kind, image: appImage });
        busy[kind] += busyMilliseconds() - busyBefore;
        ready[kind].push(...times);
        print(`${count} ${words}: all were Ready after ${(Math.max(...times) / 1000).toFixed(1)} s`);
        if (kind === 'with') {
          await pause(kubeletMilliseconds);
          agents.push(...agentTimes(world));
        }
        deleteAll(world, kind);
      }
    }
    for (const { kind, words } of kinds) {
      const seconds = [50, 95, 100].map((percent) => (percentile(ready[kind], percent) / 1000).toFixed(1));
      const time = kind === 'with' && agents.length > 0 ? percentile(agents, 50).toFixed(0) : '';
      rows.push([`${count} ${words}`, seconds.join(' / '), (busy[kind] / count / rounds).toFixed(0), time]);
    }
  }
  const heading = ['pods at once', 'Ready, s p50 / p95 / last', 'CPU of the cluster a pod, ms', 'of an agent, ms'];
  for (const line of tableLines(heading, rows)) print(line);
}

export const podsAtOnce: Part = { what: 'many pods at once, with and without the agent, in turn', run };
