/**
 * Runs three replicas with all agents and then with a tenth of them. Each run starts the agents, leaves them
 * idle, writes a secret that every tenth agent reads, kills one replica, and restarts all replicas.
 * @module
 */
import { formatTable, percentile } from '../kubernetes/figures.ts';
import { measureFanOut, type FanOut } from './fan-out.ts';
import { Fleet, sum } from './fleet.ts';
import { killOne, restartAll, type Outage } from './outage.ts';
import { formatCounts, isSpread, measureIdlePercent, settle, type Scenario, type ScenarioOptions } from './scenario.ts';

const defaultAgents = 600;
const agentsPerBinding = 10;
/** The replicas get the memory limits of the sizing table in docs/how-to/operations.md. */
const memoryStepMebibytes = 512;
const agentsPerMemoryStep = 2500;
const growth = 10;
/** How much more each agent may cost in the large run than in the small run, to allow for noise. */
const tolerance = 1.25;
/** An agent that retried every 200 ms would reach this number of attempts in two seconds. */
const maxDialsPerAgent = 10;
/** Without jitter, all displaced agents would connect at once. */
const maxBusiestShare = 0.25;

interface Figures {
  readonly agents: number;
  readonly memoryMebibytes: number;
  readonly startSeconds: number;
  readonly startCpuMilliseconds: number;
  readonly startRequests: ReadonlyMap<string, number>;
  readonly idlePercent: number;
  readonly idleRequests: number;
  /** The resident memory of each replica in MiB: before the agents started, with idle agents, and at its peak. */
  readonly emptyMemory: readonly number[];
  readonly idleMemory: readonly number[];
  readonly peakMemory: readonly number[];
  readonly fanOut: FanOut;
  readonly wrongFiles: number;
  readonly kill: Outage;
  readonly restart: Outage;
}

async function measure(agents: number, bindings: number, options: ScenarioOptions): Promise<Figures> {
  const { idleSeconds, profile } = options;
  const report = (step: string): void => console.error(`${new Date().toISOString()} ${agents} agents: ${step}`);
  report('starting the replicas');
  const memoryMebibytes = Math.ceil(agents / agentsPerMemoryStep) * memoryStepMebibytes;
  await using fleet = await Fleet.start({ replicas: 3, bindings, memoryMebibytes, profile });
  const readMemory = (kind: 'now' | 'peak'): number[] => fleet.replicas.map((replica) => replica.readMemory()[kind]);
  await settle(fleet);
  const emptyMemory = readMemory('now');

  report('starting the agents');
  const [cpuBefore, begin] = [fleet.readCpuSeconds(), performance.now()];
  await fleet.addAgents(agents);
  const startSeconds = (performance.now() - begin) / 1000;
  const startRequests = await settle(fleet);
  const startCpuMilliseconds = (1000 * (fleet.readCpuSeconds() - cpuBefore)) / agents;

  report(
    `idle after ${startCpuMilliseconds.toFixed(1)} CPU ms for each agent; warnings so far: ${formatCounts((await fleet.takeEvents()).warnings)}`,
  );
  const idlePercent = await measureIdlePercent(fleet, idleSeconds);
  const idleRequests = sum([...(await fleet.api.call('takeCounts')).values()]) / idleSeconds;
  const idleMemory = readMemory('now');

  report(`writing the popular secret; idle: ${idlePercent.toFixed(1)} % of a core, ${formatEach(idleMemory)} MiB`);
  const fanOut = await measureFanOut(fleet, bindings);
  const wrongFiles = await fleet.countWrongFiles();
  report(
    `killing one replica; deliveries: ${formatPercentiles(fanOut.deliveries)} ms, other requests: ${formatPercentiles(fanOut.others)} ms`,
  );
  const kill = await killOne(fleet);
  const peakMemory = readMemory('peak');
  report(`restarting all replicas; after the kill: ${formatOutage(kill)}; peak: ${formatEach(peakMemory)} MiB`);
  const restart = await restartAll(fleet);
  report(`done; after the restart: ${formatOutage(restart)}`);
  peakMemory.push(...readMemory('peak'));
  const start = { startSeconds, startCpuMilliseconds, startRequests };
  const memory = { memoryMebibytes, emptyMemory, idleMemory, peakMemory };
  return { agents, ...start, idlePercent, idleRequests, ...memory, fanOut, wrongFiles, kill, restart };
}

const formatPercentiles = (values: readonly number[]): string =>
  [50, 99].map((percent) => percentile(values, percent).toFixed(0)).join(' / ');
const formatEach = (values: readonly number[]): string => values.map((value) => value.toFixed(0)).join(', ');
const formatOutage = ({ seconds, connections, warnings }: Outage): string =>
  `${seconds.toFixed(0)} s, connections: ${formatEach(connections)}, warnings: ${formatCounts(warnings)}`;

/** The costs that must grow no faster than the number of agents, each divided by that number. */
const costs: Readonly<Record<string, (figures: Figures) => number>> = {
  'CPU ms per started agent': ({ startCpuMilliseconds }) => startCpuMilliseconds,
  'idle millicores per 1,000 agents': ({ idlePercent, agents }) => (idlePercent * 10_000) / agents,
  'added KiB per agent': ({ idleMemory, emptyMemory, agents }) =>
    ((sum(idleMemory) - sum(emptyMemory)) * 1024) / agents,
  'CPU ms per delivered update': ({ fanOut }) => fanOut.cpuMilliseconds,
  'CPU ms per agent after the restart': ({ restart }) => restart.cpuMilliseconds,
};

const rows: Readonly<Record<string, (figures: Figures) => string>> = {
  'seconds to start the agents': ({ startSeconds }) => startSeconds.toFixed(0),
  'API requests per started agent': ({ startRequests, agents }) =>
    (sum([...startRequests.values()]) / agents).toFixed(1),
  'idle % of a core, all replicas': ({ idlePercent }) => idlePercent.toFixed(1),
  'idle API requests per second': ({ idleRequests }) => idleRequests.toFixed(1),
  'MiB without agents': ({ emptyMemory }) => formatEach(emptyMemory),
  'MiB with idle agents': ({ idleMemory }) => formatEach(idleMemory),
  'peak MiB of a replica': ({ peakMemory }) => Math.max(...peakMemory).toFixed(0),
  'memory limit, MiB': ({ memoryMebibytes }) => String(memoryMebibytes),
  'readers of the write': ({ fanOut }) => String(fanOut.readers),
  'ms until a reader has it (p50 / p99)': ({ fanOut }) => formatPercentiles(fanOut.deliveries),
  'ms of other requests (p50 / p99)': ({ fanOut }) => formatPercentiles(fanOut.others),
  'kill: seconds until all are connected': ({ kill }) => kill.seconds.toFixed(1),
  'kill: attempts per displaced agent': ({ kill }) => kill.dialsPerAgent.toFixed(1),
  'kill: connections': ({ kill }) => formatEach(kill.connections),
  'restart: seconds until the replicas are ready': ({ restart }) => restart.downSeconds.toFixed(1),
  'restart: seconds until all are connected': ({ restart }) => restart.seconds.toFixed(1),
  'restart: attempts per agent': ({ restart }) => restart.dialsPerAgent.toFixed(1),
  'restart: connections': ({ restart }) => formatEach(restart.connections),
};

function checkClaims(small: Figures, large: Figures, claim: ScenarioOptions['claim']): void {
  for (const [name, cost] of Object.entries(costs))
    claim(`The cost grows no faster than the number of agents: ${name}`, cost(large) <= cost(small) * tolerance);
  const fits = ({ peakMemory, memoryMebibytes }: Figures): boolean => Math.max(...peakMemory) < memoryMebibytes;
  claim('Every replica stays below its memory limit', fits(small) && fits(large));
  const { fanOut, wrongFiles, kill, restart } = large;
  claim('Every agent has the latest value of its own secret', small.wrongFiles + wrongFiles === 0);
  claim('Every other request is answered during a write', small.fanOut.failedOthers + fanOut.failedOthers === 0);
  for (const [name, outage] of Object.entries({ kill, restart })) {
    const { dialsPerAgent, busiestShare, rewrites } = outage;
    claim(`No agent loses or rewrites its files after the ${name}`, outage.wrongFiles + rewrites === 0);
    claim(`The agents back off after the ${name}`, dialsPerAgent <= maxDialsPerAgent);
    const busiest = `${(busiestShare * 100).toFixed(0)} % in the busiest 100 ms`;
    claim(`The agents do not connect all at once after the ${name} (${busiest})`, busiestShare <= maxBusiestShare);
  }
  claim('The connections spread over the survivors of the kill', isSpread(kill.connections.slice(1)));
  claim('The connections spread over all replicas after the restart', isSpread(restart.connections));
}

async function run(options: ScenarioOptions): Promise<void> {
  const { agents = defaultAgents } = options;
  const bindings = Math.ceil(agents / agentsPerBinding);
  const large = await measure(agents, bindings, options);
  const small = await measure(Math.ceil(agents / growth), bindings, { ...options, profile: undefined });
  const table = [
    ...Object.entries(costs).map(([name, cost]) => [name, cost(small).toFixed(1), cost(large).toFixed(1)]),
    ...Object.entries(rows).map(([name, format]) => [name, format(small), format(large)]),
  ];
  console.log(formatTable([`${bindings} bindings`, `${small.agents} agents`, `${agents} agents`], table).join('\n'));
  const requests = [...large.startRequests].map(([kind, count]) => `${count} ${kind}`);
  console.log(`API requests while ${agents} agents started: ${requests.join(', ')}`);
  checkClaims(small, large, options.claim);
}

export const scale: Scenario = {
  description: `three replicas during a start, a write, a kill and a restart, at two sizes (${defaultAgents} agents)`,
  run,
};
