/** Runs stories one after the other on one cluster. @module */
import { join } from 'node:path';
import { diagnose } from './diagnose.ts';
import { loadStories } from './find-stories.ts';
import { runStories, type Tally } from './run-stories.ts';
import type { World } from './world.ts';

/**
 * Loads the named stories and runs them in the given order.
 * @param row - Runs only the table rows whose title contains this text, with the steps that they need.
 */
export async function runOnCluster(world: World, names: readonly string[], row?: string): Promise<Tally> {
  const stories = await loadStories(join(import.meta.dirname, '..'), names);
  const begin = (): void => world.emptyFolder();
  return runStories(stories, { world, print: world.print, begin, diagnose, now: Date.now, row });
}
