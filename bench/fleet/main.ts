/** Runs `make bench-fleet`. It exits with 1 if a scenario fails or one of its claims is false. @module */
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { describeMachine } from '../kubernetes/figures.ts';
import { controller } from './controller.ts';
import { idle } from './idle.ts';
import { limit } from './limit.ts';
import { renewal } from './renewal.ts';
import { scale } from './scale.ts';
import type { Scenario } from './scenario.ts';

const scenarios: Readonly<Record<string, Scenario>> = { scale, idle, limit, renewal, controller };
const usage = `Usage: make bench-fleet ARGUMENTS='[SCENARIO...] [OPTION...]'

Scenarios (default: scale):
${Object.entries(scenarios)
  .map(([name, { description }]) => `  ${name.padEnd(12)}${description}`)
  .join('\n')}

Options:
  --agents N        the number of agents; there is one binding for every ten
  --idle-seconds N  how long to measure idle replicas (default: 10; use at least 30 to include the keepalive pings)
  --profile FOLDER  write the replicas' CPU profiles and logs to this folder`;

function fail(message: string): never {
  console.error(`${message}\n\n${usage}`);
  process.exit(2);
}

function parseCount(flag: string, text: string, min: number): number {
  if (!/^\d+$/.test(text) || Number(text) < min) fail(`${flag} must be a whole number of at least ${min}`);
  return Number(text);
}

function readArguments() {
  const options = {
    agents: { type: 'string' },
    'idle-seconds': { type: 'string', default: '10' },
    profile: { type: 'string' },
    help: { type: 'boolean' },
  } as const;
  try {
    return parseArgs({ options, allowPositionals: true });
  } catch (error) {
    return fail((error as Error).message);
  }
}

function claim(text: string, isTrue: boolean): void {
  console.log(`${isTrue ? 'true ' : 'FALSE'} ${text}`);
  if (!isTrue) process.exitCode = 1;
}

const { values, positionals } = readArguments();
if (values.help === true) console.log(usage);
else {
  const names = positionals.length > 0 ? positionals : ['scale'];
  for (const name of names) if (!Object.hasOwn(scenarios, name)) fail(`There is no scenario named ${name}`);
  const agents = values.agents === undefined ? undefined : parseCount('--agents', values.agents, 100);
  const idleSeconds = parseCount('--idle-seconds', values['idle-seconds'], 1);
  console.log(describeMachine());
  for (const name of names) {
    console.log(`\n## ${name}\n`);
    const profile = values.profile === undefined ? undefined : join(resolve(values.profile), name);
    await scenarios[name]!.run({ agents, idleSeconds, profile, claim });
  }
}
