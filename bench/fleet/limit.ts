/** Shows that a full replica refuses more agents quickly, and that those agents find a replica with room. @module */
import { Fleet, waitUntil } from './fleet.ts';
import { countConnections, waitUntilConnected, type Scenario, type ScenarioOptions } from './scenario.ts';

const defaultAgents = 200;
const waitSeconds = 60;
/** An agent that ran into a timeout instead of a refusal would need ten seconds. */
const maxRefusalMilliseconds = 2000;

async function run({ agents = defaultAgents, profile, claim }: ScenarioOptions): Promise<void> {
  const max = Math.ceil(agents / 2);
  const flags = { 'max-agents': String(max) };
  await using fleet = await Fleet.start({ replicas: 2, bindings: Math.ceil(agents / 10), flags, profile });
  const spare = fleet.replicas.slice(1);
  await fleet.kill(spare);
  await fleet.addAgents(max);

  let refused = 0;
  const hasRefused = async (count: number): Promise<boolean> => {
    const { warnings } = await fleet.takeEvents();
    refused += warnings.filter((text) => text.startsWith('Waiting watch ServerNotReady')).length;
    return refused >= count;
  };
  const begin = performance.now();
  await fleet.addAgents(1, { waits: false });
  await waitUntil('the first agent beyond the limit is refused', waitSeconds, () => hasRefused(1));
  const milliseconds = performance.now() - begin;
  await fleet.addAgents(agents - fleet.agents, { waits: false });
  await waitUntil('every agent beyond the limit is refused', waitSeconds, () => hasRefused(agents - max));
  const served = await fleet.countConnected();
  const counted = await fleet.replicas[0]!.readMetric('letterlock_agents_refused_total');

  await fleet.revive(spare);
  const revived = performance.now();
  await waitUntilConnected(fleet);
  const seconds = (performance.now() - revived) / 1000;
  await waitUntil('every agent has its files', waitSeconds, async () => (await fleet.countWrongFiles()) === 0);
  console.log(`An agent beyond the limit had enrolled and was refused ${milliseconds.toFixed(0)} ms after its start.`);
  console.log(`All agents were connected ${seconds.toFixed(1)} s after a second replica was ready.`);
  console.log(`Connections: ${countConnections(fleet).join(', ')}`);
  claim(`The full replica serves exactly ${max} agents`, served === max);
  claim('The refusal is quick', milliseconds <= maxRefusalMilliseconds);
  claim('The metric behind the alert counts the refusals', counted >= agents - max);
}

export const limit: Scenario = {
  description: `a full replica refuses agents, which then find another replica (${defaultAgents} agents)`,
  run,
};
