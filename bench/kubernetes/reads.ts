/** A new version of a secret that fifty pods have: how long until all have read it, and what a read costs the server. @module */
import { setTimeout as pause } from 'node:timers/promises';
import { createApiClientOf } from '@letterlock/server/testing';
import { demandWrite } from '../../e2e/run/workloads.ts';
import type { World } from '../../e2e/run/world.ts';
import { service, shop, writer } from './bench-cluster.ts';
import { cpuSecondsIn, percentile, tableLines } from './figures.ts';
import type { Part, PartOptions } from './part.ts';
import { deleteAll, label, startAll } from './pods-at-once.ts';

const count = 50;
const kind = 'reading';
const updates = 20;
/** Long enough for all to read; an agent that is later skips a version, and the measurement says so. */
const betweenUpdatesMilliseconds = 3000;

/** Past the API server: the guards let nobody into a server. */
function serverCpuSeconds(world: World): number {
  const path = '{.status.containerStatuses[0].containerID}';
  const container = world.kubectl(`-n ${service} get pod letterlock-server-0 -o jsonpath=${path}`);
  return cpuSecondsIn(
    world.runInContainer(container, ['/nodejs/bin/node', '-p', 'fs.readFileSync("/proc/1/stat", "utf8")']),
  );
}

/** When agents have logged this, by the version; all have the clock of this machine. */
function timesOf(world: World, pods: string, message: string): ReadonlyMap<number, readonly number[]> {
  const lines = world.kubectl(`logs ${pods} -c letterlock-agent --tail=-1`).trim().split('\n');
  const said = lines.map(
    (line) => JSON.parse(line) as { readonly msg: string; readonly version: number; readonly time: string },
  );
  const groups = Map.groupBy(
    said.filter(({ msg }) => msg === message),
    ({ version }) => version,
  );
  return new Map(groups.entries().map(([version, all]) => [version, all.map(({ time }) => Date.parse(time))]));
}

async function run({ cluster, print }: PartOptions): Promise<void> {
  const { world, appImage } = await cluster();
  const annotations = { 'letterlock.dev/inject': 'true' };
  await startAll(createApiClientOf(world.kubeconfig), { count, kind, annotations, image: appImage });
  await pause(betweenUpdatesMilliseconds);
  const before = serverCpuSeconds(world);
  for (let update = 0; update < updates; update += 1) {
    demandWrite(world, { by: { namespace: writer, pod: 'writer' }, to: shop, password: `update-${update}` });
    await pause(betweenUpdatesMilliseconds);
  }
  const cpuMilliseconds = (1000 * (serverCpuSeconds(world) - before)) / updates / count;
  const reads = timesOf(world, `-n ${shop} -l ${label}=${kind}`, 'Read a secret');
  const writes = [...timesOf(world, `-n ${writer} writer`, 'Wrote a secret')].slice(-updates);
  const untilAll = writes.map(([version, [written]]) => {
    const times = reads.get(version) ?? [];
    if (times.length < count)
      throw new Error(`Cannot measure: only ${times.length} of ${count} pods read a version in time`);
    return Math.max(...times) - written!;
  });
  deleteAll(world, kind);
  const heading = ['pods', 'until all have read, ms p50 / p95', 'CPU of the server a read, ms'];
  const row = [
    `${count}`,
    [50, 95].map((percent) => percentile(untilAll, percent)).join(' / '),
    cpuMilliseconds.toFixed(1),
  ];
  for (const line of tableLines(heading, [row])) print(line);
  print(`${updates} updates; the server's time is all of it, with the writes and the watches of the pods`);
}

export const reads: Part = { what: 'fifty pods read each new version at once', run };
