/**
 * Runs the stories of one lane on a cluster that the parent process has booted. Each lane needs its own process,
 * because steps call kubectl and helm synchronously.
 * @module
 */
import { getKubeconfigPath } from '../cluster/cluster.ts';
import type { LaneJob } from './run-lanes.ts';
import { runOnCluster } from './run-on-cluster.ts';
import { World } from './world.ts';

const { cluster, stories, filesLeftOut, builtImages } = JSON.parse(process.argv[2]!) as LaneJob;
const print = (line: string): void => void process.stdout.write(`${line}\n`);

using world = new World({ kubeconfig: getKubeconfigPath(cluster), cluster, builtImages, print });
const tally = await runOnCluster(world, stories, { filesLeftOut });
// A step that timed out may have left a timer or a connection behind, which must not keep the lane alive.
await new Promise((resolve) => process.send!(tally, resolve));
process.stdout.write('', () => process.exit());
