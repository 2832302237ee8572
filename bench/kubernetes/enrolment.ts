/**
 * Measures the server's CPU time for an enrolment, and for a new agent's connection and first read. This checkout and
 * the baseline release take turns. A fake API server responds immediately, so the figures show only the service's own
 * cost.
 * @module
 */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { RpcClient } from '@letterlock/agent/testing';
import type { Benchmark, BenchmarkOptions } from './benchmark.ts';
import { startEnrolmentTarget, type EnrolledPod, type EnrolmentTarget } from './enrolment-target.ts';
import { formatTable, percentile } from './figures.ts';

const concurrency = 4;
const warmUpRounds = 2;
const rounds = 7;
/** The pause in which a server closes the connections of one round, so that the next round does not pay for them. */
const settleMilliseconds = 100;

/** The server's CPU time for each pod of one round, in milliseconds. */
type Round = Readonly<Record<keyof typeof titles, number>>;
const titles = { enrolment: 'enrolment', firstRead: 'connection and first read' } as const;

/** Runs a step for a number of pods, and returns the server's CPU time for each. */
async function measureCpu(
  target: EnrolmentTarget,
  pods: number,
  step: (index: number) => Promise<unknown>,
): Promise<number> {
  const before = await target.readCpuMilliseconds();
  const work = async (worker: number): Promise<void> => {
    for (let index = worker; index < pods; index += concurrency) await step(index);
  };
  await Promise.all(Array.from({ length: concurrency }, (_, worker) => work(worker)));
  return ((await target.readCpuMilliseconds()) - before) / pods;
}

async function runRound(target: EnrolmentTarget, count: number): Promise<Round> {
  const pods: EnrolledPod[] = [];
  const clients: RpcClient[] = [];
  try {
    const enrolment = await measureCpu(target, count, async () => pods.push(await target.enrol()));
    const firstRead = await measureCpu(target, count, async (index) =>
      clients.push(await target.connectAndRead(pods[index]!)),
    );
    return { enrolment, firstRead };
  } finally {
    for (const client of clients) client.close();
    await sleep(settleMilliseconds);
  }
}

async function run({ print, manyPods }: BenchmarkOptions): Promise<void> {
  const folder = execFileSync(join(import.meta.dirname, '../baseline.sh'), {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  await using baselineTarget = await startEnrolmentTarget(folder.trim());
  await using currentTarget = await startEnrolmentTarget(undefined);
  const baseline = { target: baselineTarget, results: [] as Round[] };
  const current = { target: currentTarget, results: [] as Round[] };
  for (let round = -warmUpRounds; round < rounds; round += 1) {
    for (const { target, results } of round % 2 === 0 ? [baseline, current] : [current, baseline]) {
      const result = await runRound(target, manyPods);
      if (round >= 0) results.push(result);
    }
  }
  const rows = (['enrolment', 'firstRead'] as const).map((step) => {
    const [before = [], now = []] = [baseline, current].map(({ results }) => results.map((result) => result[step]));
    const ratios = now.map((milliseconds, round) => milliseconds / before[round]!);
    const medians = [before, now, ratios].map((values) => percentile(values, 50).toFixed(2));
    return [titles[step], ...medians, `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`];
  });
  print(`Server CPU time for each pod, as medians of ${rounds} rounds of ${manyPods} pods`);
  for (const line of formatTable(['work', 'baseline, ms', 'this checkout, ms', 'ratio', 'range of ratios'], rows))
    print(line);
}

export const enrolment: Benchmark = {
  description: "server CPU time for enrolment and an agent's first read, against the baseline (needs no cluster)",
  run,
};
