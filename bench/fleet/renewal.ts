/**
 * Shows that agents return to a replica that came back empty. An agent opens a new connection through the Service each
 * time it renews its certificate, so this scenario shortens the certificates' lifetime to two minutes.
 * @module
 */
import { setTimeout as pause } from 'node:timers/promises';
import { Fleet, sum, waitUntil } from './fleet.ts';
import { killOne } from './outage.ts';
import { countConnections, isSpread, settle, type Scenario, type ScenarioOptions } from './scenario.ts';

const defaultAgents = 300;
const lifetimeSeconds = 120;
/** How long a replaced connection stays open, so that calls in progress can finish. */
const graceMilliseconds = 30_000;

async function run({ agents = defaultAgents, profile, claim }: ScenarioOptions): Promise<void> {
  const flags = { 'ca-leaf-ttl': `${lifetimeSeconds}s` };
  await using fleet = await Fleet.start({ replicas: 3, bindings: Math.ceil(agents / 10), flags, profile });
  await fleet.addAgents(agents);
  await killOne(fleet);
  await settle(fleet);
  await fleet.takeEvents();
  const before = countConnections(fleet);
  const [cpuBefore, begin] = [fleet.readCpuSeconds(), performance.now()];
  let renewals = 0;
  await waitUntil('as many certificates were renewed as there are agents', lifetimeSeconds, async () => {
    renewals += (await fleet.takeEvents()).renewals;
    return renewals >= agents;
  });
  const seconds = (performance.now() - begin) / 1000;
  const cpuMilliseconds = (1000 * (fleet.readCpuSeconds() - cpuBefore)) / renewals;
  const requests = [...(await fleet.api.call('takeCounts'))].map(([kind, count]) => `${count} ${kind}`);
  await pause(graceMilliseconds);
  const after = countConnections(fleet);
  console.log(`Connections when the killed replica was ready again: ${before.join(', ')}`);
  console.log(`Connections after ${renewals} renewals, which took ${seconds.toFixed(0)} s: ${after.join(', ')}`);
  console.log(`CPU ms per renewal, including the idle replicas: ${cpuMilliseconds.toFixed(1)}`);
  console.log(`API requests meanwhile: ${requests.join(', ')}`);
  claim('The connections spread over all replicas again', isSpread(after));
  // Each agent renews about once a minute here, so about half of them always have a second connection.
  claim('The replaced connections close', sum(after) <= agents * 1.75);
  claim('Every agent still has its files', (await fleet.countWrongFiles()) === 0);
}

export const renewal: Scenario = {
  description: `agents return to a replica that came back empty, when they renew (${defaultAgents} agents)`,
  run,
};
