/** Runs stories one after the other on one cluster. @module */
import { join } from 'node:path';
import { diagnose } from './diagnose.ts';
import { loadStories } from './find-stories.ts';
import { runStories, type Tally } from './run-stories.ts';
import type { World } from './world.ts';

export interface StoryFilter {
  /** The files not to run, each named like `04-durable/05-force`. */
  readonly filesLeftOut: readonly string[];
  /** Runs only the table rows whose title contains this text, with the steps that they need. */
  readonly row?: string | undefined;
}

/** Loads the named stories and runs them in the given order. */
export async function runOnCluster(
  world: World,
  names: readonly string[],
  { filesLeftOut, row }: StoryFilter,
): Promise<Tally> {
  const stories = await loadStories(join(import.meta.dirname, '..'), names, filesLeftOut);
  const begin = (): void => world.emptyFolder();
  return runStories(stories, { world, print: world.print, begin, diagnose, now: Date.now, row });
}
