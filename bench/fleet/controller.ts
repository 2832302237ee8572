/**
 * Measures the CPU use of one replica with 1,000 idle bindings, and the time until a binding's status shows a write.
 * The last release and this checkout run side by side, each with its own etcd.
 * @module
 */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { getField, getList } from '@letterlock/server/kube';
import { formatTable, percentile } from '../kubernetes/figures.ts';
import { Fleet, waitUntil } from './fleet.ts';
import { locateBinding } from './layout.ts';
import { measureIdlePercent, settle, type Scenario, type ScenarioOptions } from './scenario.ts';

const bindings = 1000;
const maxPercent = 2;
/** The idle time is a multiple of this, so that it covers whole rounds of the last release's 15-second poll. */
const roundSeconds = 30;
const timedWrites = 20;
const statusSeconds = 60;
const storeCalls = 'letterlock_store_call_duration_seconds_count';

async function waitForVersion(fleet: Fleet, binding: number, version: number): Promise<void> {
  const { namespace, name } = locateBinding(binding);
  const path = `/apis/letterlock.dev/v1alpha1/namespaces/${namespace}/secretbindings/${name}`;
  await waitUntil(`the status of ${name} shows version ${version}`, statusSeconds, async () => {
    const [secret] = getList(await fleet.api.call('send', { method: 'GET', path }), 'status', 'secrets');
    return getField(secret, 'latestVersion') === version;
  });
}

async function waitUntilIdle(fleet: Fleet): Promise<void> {
  for (let binding = 0; binding < bindings; binding += 1) await waitForVersion(fleet, binding, 1);
  await settle(fleet);
}

async function measureIdle(
  fleet: Fleet,
  seconds: number,
): Promise<{ readonly percent: number; readonly calls: number }> {
  const replica = fleet.replicas[0]!;
  const [before, begin] = [await replica.readMetric(storeCalls), performance.now()];
  const percent = await measureIdlePercent(fleet, seconds);
  // The calls include those of the pause before the measurement.
  const calls = (await replica.readMetric(storeCalls)) - before;
  return { percent, calls: calls / ((performance.now() - begin) / 1000) };
}

/** Writes to bindings in different namespaces, and returns the seconds until each status showed its write. */
function timeWrites(fleet: Fleet): Promise<readonly number[]> {
  const time = async (_: unknown, index: number): Promise<number> => {
    const binding = (index * bindings) / timedWrites;
    await pause(index * 250);
    await fleet.write(binding);
    const begin = performance.now();
    await waitForVersion(fleet, binding, 2);
    return (performance.now() - begin) / 1000;
  };
  return Promise.all(Array.from({ length: timedWrites }, time));
}

async function run({ idleSeconds, profile, claim }: ScenarioOptions): Promise<void> {
  const checkout = execFileSync(join(import.meta.dirname, '../baseline.sh'), { encoding: 'utf8' }).trim();
  await using released = await Fleet.start({ replicas: 1, bindings, checkout });
  await using current = await Fleet.start({ replicas: 1, bindings, profile });
  const fleets = [released, current];
  await Promise.all(fleets.map(waitUntilIdle));
  const seconds = Math.ceil(idleSeconds / roundSeconds) * roundSeconds;
  const [before, now] = await Promise.all([measureIdle(released, seconds), measureIdle(current, seconds)]);
  const delays = await Promise.all(fleets.map(timeWrites));
  const rows = [before, now].map(({ percent, calls }, index) => [
    index === 0 ? 'last release' : 'this checkout',
    percent.toFixed(1),
    calls.toFixed(1),
    percentile(delays[index]!, 50).toFixed(1),
    Math.max(...delays[index]!).toFixed(1),
  ]);
  const heading = ['server', '% of a core', 'store calls per s', 'write to status, median s', 'slowest s'];
  console.log(`${bindings} bindings, idle for ${seconds} s`);
  console.log(formatTable(heading, rows).join('\n'));
  console.log(`CPU time relative to the last release: ${(now.percent / before.percent).toFixed(2)}`);
  claim(`The idle replica uses at most ${maxPercent} % of a core`, now.percent <= maxPercent);
}

export const controller: Scenario = {
  description: `CPU use of one replica with ${bindings} idle bindings, compared with the last release`,
  run,
};
