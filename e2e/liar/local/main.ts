/**
 * Runs the trials against a local lying server, and prints one line of JSON for each. An argument is a regular
 * expression that selects trials by title.
 * @module
 */
import { syncBuiltinESMExports } from 'node:module';
import v8 from 'node:v8';
import { LetterlockClient } from '@letterlock/client';
import { listControls, listTrials } from '../trials.ts';
import { startLocalWorld } from './local-world.ts';
import { runTrial } from './run-trial.ts';
import { Victims } from './victims.ts';

/** Trials spend most of their time waiting for polls. */
const laneCount = 16;

// An agent switches off the compilers of its process to save memory, which would slow down every trial.
Object.assign(v8, { setFlagsFromString: () => undefined });
syncBuiltinESMExports();

const selection = new RegExp(process.argv[2] ?? '');
const trials = [...listControls(), ...listTrials()].filter(({ title }) => selection.test(title));
using world = await startLocalWorld(laneCount);

// The keeper and the writer register once, because the server limits the failed proofs that precede a registration.
await new Victims(world, world.lanes[0]!, 'first').createBinding({ scenario: 'versions' });
for (const identity of Object.values(world.identities)) {
  const address = `https://${world.lanes[0]!.writer}`;
  using client = new LetterlockClient({ address, trust: { pinned: world.fingerprint }, identity });
  await client.register({ evidence: { t: 'binding', ns: 'first', name: 'first' } });
}

const queue = trials.entries();
await Promise.all(
  world.lanes.map(async (lane) => {
    for (const [index, trial] of queue) console.log(JSON.stringify(await runTrial(world, lane, `t${index}`, trial)));
  }),
);
