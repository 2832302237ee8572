/** Measures the CPU use of one replica with idle agents, for the last release and then for this checkout. @module */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { formatTable } from '../kubernetes/figures.ts';
import { Fleet } from './fleet.ts';
import { measureIdlePercent, settle, type Scenario, type ScenarioOptions } from './scenario.ts';

const defaultAgents = 200;
const agentsPerBinding = 10;
/** How long a replica gets to accept all agents. A replica that is too busy for that is measured with fewer agents. */
const startMilliseconds = 90_000;
const maxPercent = 5;

interface Figures {
  readonly connected: number;
  readonly percent: number;
  readonly mebibytes: number;
}

async function measure(agents: number, options: ScenarioOptions, checkout?: string): Promise<Figures> {
  await using fleet = await Fleet.start({
    replicas: 1,
    bindings: Math.ceil(agents / agentsPerBinding),
    ...(checkout === undefined ? { profile: options.profile } : { checkout }),
  });
  await fleet.addAgents(agents, { signal: AbortSignal.timeout(startMilliseconds) });
  if (fleet.agents === agents) await settle(fleet);
  const percent = await measureIdlePercent(fleet, options.idleSeconds);
  return { percent, connected: await fleet.countConnected(), mebibytes: fleet.replicas[0]!.readMemory().now };
}

async function run(options: ScenarioOptions): Promise<void> {
  const { agents = defaultAgents, claim } = options;
  const baseline = execFileSync(join(import.meta.dirname, '../baseline.sh'), { encoding: 'utf8' }).trim();
  const before = await measure(agents, options, baseline);
  const now = await measure(agents, options);
  const rows = Object.entries({ 'last release': before, 'this checkout': now }).map(([server, figures]) => [
    server,
    `${figures.connected} of ${agents}`,
    figures.percent.toFixed(1),
    figures.mebibytes.toFixed(0),
  ]);
  console.log(formatTable(['server', 'connected agents', '% of a core', 'resident MiB'], rows).join('\n'));
  console.log(`CPU time relative to the last release: ${(now.percent / before.percent).toFixed(2)}`);
  claim('Every agent is connected to this checkout', now.connected === agents);
  claim(`The idle replica uses at most ${maxPercent} % of a core`, now.percent <= maxPercent);
}

export const idle: Scenario = {
  description: `CPU use of one replica with idle agents, compared with the last release (${defaultAgents} agents)`,
  run,
};
