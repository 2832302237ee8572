/** Runs `make bench-kubernetes`, which runs the named benchmarks, or all of them, and prints the results. @module */
import { parseArgs } from 'node:util';
import { agentMemory } from './agent-memory.ts';
import { admission } from './admission.ts';
import { openBenchCluster, type BenchCluster } from './bench-cluster.ts';
import { changes } from './changes.ts';
import { controller } from './controller.ts';
import { enrolment } from './enrolment.ts';
import { envelopes } from './envelopes.ts';
import { describeMachine } from './figures.ts';
import { keepers } from './keepers.ts';
import type { Benchmark } from './benchmark.ts';
import { podStart } from './pod-start.ts';
import { podsAtOnce } from './pods-at-once.ts';
import { publisher } from './publisher.ts';
import { reads } from './reads.ts';

/** The benchmarks, in the order in which they run. */
const benchmarks: Readonly<Record<string, Benchmark>> = {
  enrolment,
  admission,
  'pod-start': podStart,
  'pods-at-once': podsAtOnce,
  reads,
  changes,
  keepers,
  'agent-memory': agentMemory,
  controller,
  envelopes,
  // This benchmark restarts the service, so it must be the last.
  publisher,
};

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

const usage = `Usage: make bench-kubernetes ARGUMENTS="[benchmark…] [options]"

Benchmarks (default: all):
${Object.entries(benchmarks)
  .map(([name, { description }]) => `  ${name.padEnd(16)} ${description}`)
  .join('\n')}

Options:
  --seconds N      duration of each load in admission and changes (default: 6)
  --pods N         number of pods of each kind, and of timed writes in publisher (default: 20)
  --many-pods N    number of pods in the larger burst of pods-at-once, and in a round of enrolment (default: 100)
  --bindings N     number of bindings in controller, envelopes and publisher (default: 1000)
  --changes N      number of single-key changes to compare with ten changes (default: 1000)
  --minutes N      duration of the updates in agent-memory, and of all idling in publisher; envelopes
                   idles for half as long (default: 4)
`;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seconds: { type: 'string', default: '6' },
    pods: { type: 'string', default: '20' },
    'many-pods': { type: 'string', default: '100' },
    bindings: { type: 'string', default: '1000' },
    changes: { type: 'string', default: '1000' },
    minutes: { type: 'string', default: '4' },
    help: { type: 'boolean', default: false },
  },
});
const numbers = {
  seconds: Number(values.seconds),
  pods: Number(values.pods),
  manyPods: Number(values['many-pods']),
  bindings: Number(values.bindings),
  changes: Number(values.changes),
  minutes: Number(values.minutes),
};
const isInvalid =
  positionals.some((name) => !Object.hasOwn(benchmarks, name)) ||
  Object.values(numbers).some((value) => !Number.isSafeInteger(value) || value < 1);
if (values.help || isInvalid) {
  process.stdout.write(usage);
  process.exit(isInvalid ? 2 : 0);
}

let opened: Promise<BenchCluster> | undefined;
async function closeCluster(): Promise<void> {
  await (await opened?.catch(() => undefined))?.[Symbol.asyncDispose]();
}
for (const signal of ['SIGINT', 'SIGTERM'] as const)
  process.once(signal, () => void closeCluster().finally(() => process.exit(130)));

print(describeMachine());
try {
  for (const [name, { description, run }] of Object.entries(benchmarks)) {
    if (positionals.length > 0 && !positionals.includes(name)) continue;
    print(`\n${name}: ${description}`);
    await run({ ...numbers, warmUpSeconds: 2, print, cluster: () => (opened ??= openBenchCluster(print)) });
  }
} finally {
  await closeCluster();
}
