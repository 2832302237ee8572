/** Kills replicas, and measures how the agents reconnect. @module */
import { sum, type Fleet } from './fleet.ts';
import { countConnections, waitUntilConnected } from './scenario.ts';

export interface Outage {
  /** The number of agents that lost their connection. */
  readonly displaced: number;
  /** The seconds from the kill until a replica was ready again. It is 0 if a replica survived. */
  readonly downSeconds: number;
  /** The seconds from the kill until every agent was receiving updates again. */
  readonly seconds: number;
  readonly dialsPerAgent: number;
  /** The most attempts to connect within 100 ms, divided by the number of displaced agents. */
  readonly busiestShare: number;
  /** The number of agents whose file was missing or wrong, added up over a check during and a check after the outage. */
  readonly wrongFiles: number;
  /** How often an agent replaced its files. No secret changes, so none should. */
  readonly rewrites: number;
  /** The replicas' CPU time for each displaced agent, from the time at which they were ready. */
  readonly cpuMilliseconds: number;
  readonly connections: readonly number[];
  readonly warnings: readonly string[];
}

const windowMilliseconds = 100;

/** Kills the first replica, which is the leader. It is started again once its agents have moved to the others. */
export async function killOne(fleet: Fleet): Promise<Outage> {
  const victims = fleet.replicas.slice(0, 1);
  const outage = await measure(fleet, victims, () => Promise.resolve());
  await fleet.revive(victims);
  return outage;
}

/** Kills all replicas at once, and starts and unseals them again. */
export function restartAll(fleet: Fleet): Promise<Outage> {
  return measure(fleet, fleet.replicas, () => fleet.revive(fleet.replicas));
}

async function measure(fleet: Fleet, victims: Fleet['replicas'], recover: () => Promise<void>): Promise<Outage> {
  const displaced = sum(victims.map((replica) => replica.countConnections()));
  await fleet.takeEvents();
  const begin = performance.now();
  await fleet.kill(victims);
  const wrongDuring = fleet.countWrongFiles();
  await recover();
  const downSeconds = victims.length < fleet.replicas.length ? 0 : (performance.now() - begin) / 1000;
  const cpuBefore = fleet.readCpuSeconds();
  await waitUntilConnected(fleet);
  const seconds = (performance.now() - begin) / 1000;
  const cpuSeconds = fleet.readCpuSeconds() - cpuBefore;
  const wrongFiles = (await wrongDuring) + (await fleet.countWrongFiles());
  const { dials, writes, warnings } = await fleet.takeEvents();
  const windows = Map.groupBy(dials, (at) => Math.floor(at / windowMilliseconds));
  return {
    displaced,
    downSeconds,
    seconds,
    dialsPerAgent: dials.length / displaced,
    busiestShare: Math.max(...windows.values().map(({ length }) => length)) / displaced,
    wrongFiles,
    rewrites: writes.length,
    cpuMilliseconds: (1000 * cpuSeconds) / displaced,
    connections: countConnections(fleet),
    warnings,
  };
}
