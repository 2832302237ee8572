/** Runs several lanes at the same time, each in its own process and on its own cluster. @module */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { buildPrograms } from '../cluster/build.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { removeCluster } from '../cluster/down.ts';
import { prepareMachine } from '../cluster/machine.ts';
import { bootCluster } from '../cluster/up.ts';
import { buildAllImages, type BuiltImages } from './build-image.ts';
import type { Lane } from './lanes.ts';
import { endClustersOnInterrupt } from './open-world.ts';
import { addTallies, type Tally } from './run-stories.ts';

/** The work that a lane's process receives as its argument. */
export interface LaneJob {
  readonly cluster: Cluster;
  readonly stories: readonly string[];
  readonly filesLeftOut: readonly string[];
  readonly builtImages: BuiltImages;
}

type Print = (line: string) => void;

/**
 * Runs the lanes, and prints their lines as they arrive, prefixed with the lane's name. A lane that fails does not stop
 * the others.
 */
export async function runLanes(lanes: readonly Lane[], filesLeftOut: readonly string[], print: Print): Promise<Tally> {
  // Everything that the lanes share is built first, so that no two of them write the same files.
  prepareMachine();
  await buildPrograms();
  const builtImages = await buildAllImages();

  const clusterNames = lanes.map((_, index) => `e2e-${process.pid}-${index + 1}`);
  endClustersOnInterrupt(clusterNames);
  const width = Math.max(...lanes.map(({ name }) => name.length));
  const runs = lanes.map((lane, index) =>
    runLane(lane, clusterNames[index]!, { filesLeftOut, builtImages }, (line) =>
      print(`${lane.name.padEnd(width)} | ${line}`),
    ),
  );
  return addTallies(await Promise.all(runs));
}

async function runLane(
  lane: Lane,
  clusterName: string,
  shared: Pick<LaneJob, 'filesLeftOut' | 'builtImages'>,
  print: Print,
): Promise<Tally> {
  const started = Date.now();
  try {
    const cluster = await bootCluster({ name: clusterName, nodeCount: lane.nodeCount });
    const job: LaneJob = { cluster, stories: lane.stories, ...shared };
    return await runForTally(join(import.meta.dirname, 'lane-main.ts'), JSON.stringify(job), print);
  } catch (error) {
    print(`not ok - ${(error as Error).message}`);
    return { passed: 0, failed: 1, skipped: 0 };
  } finally {
    await removeCluster(clusterName);
    print(`# The lane took ${Math.round((Date.now() - started) / 1000)} s`);
  }
}

/**
 * Runs a script in a child process, prints its output, and returns the tally that it sends.
 * @throws Error if the process exits without sending a tally, so that a crash never counts as a success.
 */
export async function runForTally(script: string, argument: string, print: Print): Promise<Tally> {
  const child = fork(script, [argument], { stdio: ['ignore', 'pipe', 'inherit', 'ipc'] });
  const stopChild = (): void => void child.kill();
  process.once('exit', stopChild);
  let tally: Tally | undefined;
  child.on('message', (message) => (tally = message as Tally));
  createInterface({ input: child.stdout! }).on('line', print);
  const [status, signal] = (await once(child, 'close')) as [number | null, string | null];
  process.off('exit', stopChild);
  if (tally === undefined) throw new Error(`The lane's process exited before it finished (${signal ?? status})`);
  return tally;
}
