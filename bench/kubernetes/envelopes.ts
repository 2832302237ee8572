/**
 * Measures the time to store a tenth of the SecretEnvelopes and then all of them, and the work that stored envelopes
 * cause while nothing changes. Each envelope has its own binding. Bindings cause work too, so the idle work is measured
 * twice: with the envelopes, and after deleting them, which leaves the bindings and their values in place.
 * @module
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { createIdentity, createSecretEnvelope } from '@letterlock/client';
import { getField, getList } from '@letterlock/server/kube';
import { openKubernetesApi } from '@letterlock/server/testing';
import { withForwards } from '../../e2e/run/forward.ts';
import { namespaceObject } from '../../e2e/run/installation.ts';
import type { World } from '../../e2e/run/world.ts';
import { service } from './bench-cluster.ts';
import type { Benchmark, BenchmarkOptions } from './benchmark.ts';
import { formatTable } from './figures.ts';

type Api = ReturnType<typeof openKubernetesApi>;
type Resource = 'secretbindings' | 'secretenvelopes';

/** Counters since the server started. `requests` counts those for SecretEnvelopes, except watches. */
interface Work {
  readonly storeCalls: number;
  readonly requests: number;
  readonly cpuSeconds: number;
}

const concurrency = 16;
const timeoutSeconds = 900;
/** Long enough for the reconciliations that follow the last status update. */
const settleSeconds = 20;
const writer = createIdentity();

async function run({ cluster, print, bindings, minutes }: BenchmarkOptions): Promise<void> {
  const { world } = await cluster();
  const api = openKubernetesApi(world.kubeconfig);
  const publicKey = world.kubectl('letterlock envelope key');
  const sizes = [Math.ceil(bindings / 10), bindings];
  const applied: { readonly count: number; readonly seconds: number; readonly work: Work }[] = [];
  // The first round warms up the server, and is not reported.
  for (const [round, count] of [sizes[0]!, ...sizes].entries()) {
    const namespace = getNamespace(round);
    world.apply([namespaceObject(namespace)]);
    const names = Array.from({ length: count }, (_, index) => `b-${index}`);
    await createAll(api, namespace, 'secretbindings', names.map(buildBinding));
    const values = new Map([['password', 'measured']]);
    const objects = await Promise.all(
      names.map((binding) => createSecretEnvelope({ namespace, binding, secret: 'db', values, publicKey, writer })),
    );
    await sleep(2000);
    const [before, begin] = [await readWork(world), performance.now()];
    await createAll(api, namespace, 'secretenvelopes', objects);
    const seconds = (performance.now() - begin) / 1000;
    if (round > 0) applied.push({ count, seconds, work: subtract(await readWork(world), before) });
  }
  const rows = applied.map(({ count, seconds, work }) => [
    String(count),
    seconds.toFixed(1),
    ((seconds * 1000) / count).toFixed(1),
    ((work.cpuSeconds * 1000) / count).toFixed(1),
  ]);
  const heading = ['envelopes', 'until all are Ready, s', 'per envelope, ms', 'server CPU per envelope, ms'];
  for (const line of formatTable(heading, rows)) print(line);
  const [few, many] = [applied[0]!, applied[1]!];
  print(
    `${(many.count / few.count).toFixed(1)} times the envelopes took ${(many.seconds / few.seconds).toFixed(1)} times as long.`,
  );

  const idleSeconds = minutes * 15;
  const withEnvelopes = await measureIdle(world, idleSeconds);
  for (const round of [0, 1, 2])
    await api.send({ method: 'DELETE', path: getPath(getNamespace(round), 'secretenvelopes'), timeoutSeconds });
  const idleRows = [
    [`${2 * few.count + many.count} stored envelopes`, ...withEnvelopes],
    ['the same bindings and values, without envelopes', ...(await measureIdle(world, idleSeconds))],
  ];
  const idleHeading = [
    `idle for ${idleSeconds} s`,
    'store calls per second',
    'API requests for envelopes',
    'server CPU, millicores',
  ];
  for (const line of formatTable(idleHeading, idleRows)) print(line);
}

const getNamespace = (round: number): string => `letterlock-bench-envelopes-${round}`;
const getPath = (namespace: string, resource: Resource): string =>
  `/apis/letterlock.dev/v1alpha1/namespaces/${namespace}/${resource}`;

function buildBinding(name: string): object {
  const spec = {
    workload: { serviceAccountNames: ['orders'] },
    secrets: [{ name: 'db', keys: ['password'] }],
    writers: { identities: [{ name: 'bench', thumbprint: writer.id, secrets: ['*'] }] },
  };
  return { apiVersion: 'letterlock.dev/v1alpha1', kind: 'SecretBinding', metadata: { name }, spec };
}

/** Creates objects, and waits until a watch has reported each of them as Ready. */
async function createAll(api: Api, namespace: string, resource: Resource, objects: readonly object[]): Promise<void> {
  const path = getPath(namespace, resource);
  const remaining = objects.values();
  const create = async (): Promise<void> => {
    for (const body of remaining) await api.send({ method: 'POST', path, body, timeoutSeconds: 60 });
  };
  const watch = async (): Promise<void> => {
    const ready = new Set<unknown>();
    for await (const event of api.watch({ method: 'GET', path, query: { watch: 'true' }, timeoutSeconds })) {
      const isReady = getList(event, 'object', 'status', 'conditions').some(
        (each) => getField(each, 'type') === 'Ready' && getField(each, 'status') === 'True',
      );
      if (isReady && ready.add(getField(event, 'object', 'metadata', 'name')).size === objects.length) return;
    }
    throw new Error(`The watch closed when ${ready.size} of ${objects.length} ${resource} were Ready`);
  };
  await Promise.all([watch(), ...Array.from({ length: concurrency }, create)]);
}

/** Returns the formatted store calls per second, API requests and millicores. */
async function measureIdle(world: World, seconds: number): Promise<readonly string[]> {
  await sleep(settleSeconds * 1000);
  const [before, begin] = [await readWork(world), performance.now()];
  await sleep(seconds * 1000);
  const { storeCalls, requests, cpuSeconds } = subtract(await readWork(world), before);
  const elapsed = (performance.now() - begin) / 1000;
  return [(storeCalls / elapsed).toFixed(1), String(requests), ((cpuSeconds * 1000) / elapsed).toFixed(1)];
}

async function readWork(world: World): Promise<Work> {
  const cluster = world.kubectl('get --raw /metrics');
  const target = { namespace: service, pods: ['letterlock-server-0'], port: 9090 };
  const server = await withForwards(world, target, async ([address]) =>
    (await fetch(`http://${address}/metrics`)).text(),
  );
  return {
    storeCalls: sumSamples(server, /^letterlock_store_call_duration_seconds_count/),
    requests: sumSamples(cluster, /^apiserver_request_total\{.*resource="secretenvelopes"(?!.*verb="WATCH")/),
    cpuSeconds: sumSamples(server, /^process_cpu_seconds_total/),
  };
}

/** @throws Error if the metric is absent although it must have samples. */
function sumSamples(metrics: string, pattern: RegExp): number {
  const lines = metrics.split('\n').filter((line) => pattern.test(line));
  if (lines.length === 0) throw new Error(`No metric matches ${pattern}`);
  return lines.reduce((sum, line) => sum + Number(line.slice(line.lastIndexOf(' '))), 0);
}

function subtract(after: Work, before: Work): Work {
  return {
    storeCalls: after.storeCalls - before.storeCalls,
    requests: after.requests - before.requests,
    cpuSeconds: after.cpuSeconds - before.cpuSeconds,
  };
}

export const envelopes: Benchmark = {
  description: 'time to store many SecretEnvelopes, and the work that they cause while nothing changes',
  run,
};
