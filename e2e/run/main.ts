/**
 * Runs the stories for `make e2e`, or with `--ci` the fixed subset for `make e2e-ci`.
 *
 * By default, each lane gets its own cluster. All stories run on one cluster if KUBECONFIG or LETTERLOCK_CLUSTER names
 * it, or if STORY or ROW chooses among them.
 * @module
 */
import { parseArgs } from 'node:util';
import { filesOutsideCi, selectLanes, storiesOutsideCi } from './lanes.ts';
import { withWorld } from './open-world.ts';
import { runLanes } from './run-lanes.ts';
import { runOnCluster } from './run-on-cluster.ts';
import { formatSummary, type Tally } from './run-stories.ts';

/** Reads a variable. An empty one counts as unset. */
const readVariable = (name: string): string | undefined => process.env[name] || undefined;

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

async function run(storiesLeftOut: readonly string[], filesLeftOut: readonly string[]): Promise<Tally> {
  const choices = ['KUBECONFIG', 'LETTERLOCK_CLUSTER', 'STORY', 'ROW'].map(readVariable);
  const [kubeconfig, reusedName, storyText = '', row] = choices;
  const lanes = selectLanes((story) => story.includes(storyText) && !storiesLeftOut.includes(story));
  if (choices.every((choice) => choice === undefined)) return runLanes(lanes, filesLeftOut, print);
  const names = lanes.flatMap(({ stories }) => stories);
  return withWorld({ kubeconfig, reusedName, print }, (world) => runOnCluster(world, names, { filesLeftOut, row }));
}

const { values } = parseArgs({ options: { ci: { type: 'boolean', default: false } } });
let tally: Tally = { passed: 0, failed: 1, skipped: 0 };
try {
  tally = values.ci ? await run(storiesOutsideCi, filesOutsideCi) : await run([], []);
} catch (error) {
  print(`not ok 1 - ${(error as Error).message}`);
}
if (values.ci) print(`These run only in "make e2e": ${[...storiesOutsideCi, ...filesOutsideCi].toSorted().join(', ')}`);
print(formatSummary(tally));
process.exitCode = tally.failed === 0 ? 0 : 1;
