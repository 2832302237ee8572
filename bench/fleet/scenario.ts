/** Defines a scenario of the fleet benchmark, and the measurements and checks that the scenarios share. @module */
import { setTimeout as pause } from 'node:timers/promises';
import { sum, waitUntil, type Fleet } from './fleet.ts';

export interface ScenarioOptions {
  /** The number of agents, or undefined for the scenario's default. */
  readonly agents: number | undefined;
  /** How long to measure idle replicas. */
  readonly idleSeconds: number;
  /** The folder for CPU profiles and logs, if they are wanted. */
  readonly profile: string | undefined;
  /** Prints a claim with its outcome. A false claim makes the benchmark exit with 1 after it has printed its figures. */
  readonly claim: (text: string, isTrue: boolean) => void;
}

export interface Scenario {
  readonly description: string;
  readonly run: (options: ScenarioOptions) => Promise<void>;
}

/** The time that the controller gets to finish the status updates that follow a change. */
const settleSeconds = 60;
const quietMilliseconds = 2000;
const reconnectSeconds = 360;
const progressMilliseconds = 15_000;

/**
 * Waits until the controller has written no status for two seconds, or for at most a minute.
 * @returns The number of API requests since they were last counted, by verb and resource.
 */
export async function settle(fleet: Fleet): Promise<ReadonlyMap<string, number>> {
  const total = new Map<string, number>();
  const deadline = performance.now() + settleSeconds * 1000;
  for (let isBusy = true; isBusy && performance.now() < deadline;) {
    await pause(quietMilliseconds);
    const counts = await fleet.api.call('takeCounts');
    for (const [kind, count] of counts) total.set(kind, (total.get(kind) ?? 0) + count);
    isBusy = counts.keys().some((kind) => kind.startsWith('PATCH secret'));
  }
  return total;
}

/**
 * Measures the CPU use of all replicas together, in percent of one core, while nothing is changed. The counts of API
 * requests start again with the measurement.
 */
export async function measureIdlePercent(fleet: Fleet, seconds: number): Promise<number> {
  // V8 compacts its heap a few times after a burst of work. That cost belongs to the burst.
  await pause(seconds * 500);
  await fleet.api.call('takeCounts');
  const [before, begin] = [fleet.readCpuSeconds(), performance.now()];
  await pause(seconds * 1000);
  return (100 * (fleet.readCpuSeconds() - before)) / ((performance.now() - begin) / 1000);
}

/**
 * Waits until every agent is receiving updates, and each has a connection to a running replica. A long wait prints its
 * progress, so that a run that times out still shows why.
 */
export async function waitUntilConnected(fleet: Fleet): Promise<void> {
  let reportAt = performance.now() + progressMilliseconds;
  await waitUntil('every agent is connected', reconnectSeconds, async () => {
    const connected = await fleet.countConnected();
    if (performance.now() > reportAt) {
      reportAt = performance.now() + progressMilliseconds;
      const running = fleet.replicas.filter(({ isRunning }) => isRunning);
      console.error(
        `${new Date().toISOString()} ${connected} of ${fleet.agents} agents are connected;`,
        `connections: ${countConnections(fleet).join(', ')};`,
        `CPU seconds: ${running.map((replica) => replica.readCpuSeconds().toFixed(0)).join(', ')};`,
        `MiB: ${running.map((replica) => replica.readMemory().now.toFixed(0)).join(', ')};`,
        `warnings: ${formatCounts(await fleet.readWarnings())}`,
      );
    }
    // An agent may not have noticed yet that its replica is gone, so also ask the kernel.
    return connected === fleet.agents && sum(countConnections(fleet)) >= fleet.agents;
  });
}

export function countConnections({ replicas }: Fleet): readonly number[] {
  return replicas.map((replica) => replica.countConnections());
}

/** Checks that every replica has at least half of an equal share of the connections. */
export function isSpread(connections: readonly number[]): boolean {
  return Math.min(...connections) >= sum(connections) / connections.length / 2;
}

/** Formats how often each text occurs, most frequent first. */
export function formatCounts(texts: readonly string[]): string {
  const groups = [...Map.groupBy(texts, (text) => text)].toSorted(([, one], [, other]) => other.length - one.length);
  return groups.map(([text, { length }]) => `${length} × ${text}`).join('; ') || 'none';
}
