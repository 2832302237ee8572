/** Finds and loads stories. A story is a folder with files named `NN-….test.ts`, and usually a `teardown.ts`. @module */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Step, Story, StoryFile } from './story.ts';

const numbered = /^(\d\d-.+)\.test\.ts$/;

/** Lists the names of all stories in the folder, in alphabetical order. */
export function listStories(root: string): string[] {
  return readdirSync(root, { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map((entry) => entry.name)
    .filter((name) => readdirSync(join(root, name)).some((file) => numbered.test(file)))
    .toSorted();
}

/**
 * Loads the named stories, in the given order.
 * @param filesLeftOut - The files not to load, each named like `04-durable/05-force`.
 * @throws Error if one of their numbered files exports no steps.
 */
export async function loadStories(
  root: string,
  names: readonly string[],
  filesLeftOut: readonly string[] = [],
): Promise<Story[]> {
  const stories: Story[] = [];
  for (const name of names) stories.push(await loadStory(join(root, name), name, filesLeftOut));
  return stories;
}

async function loadStory(folder: string, name: string, filesLeftOut: readonly string[]): Promise<Story> {
  const files: StoryFile[] = [];
  for (const file of readdirSync(folder).toSorted()) {
    const short = numbered.exec(file)?.[1];
    if (short === undefined || filesLeftOut.includes(`${name}/${short}`)) continue;
    const { steps } = (await import(join(folder, file))) as { readonly steps?: readonly Step[] };
    if (steps === undefined || steps.length === 0) throw new Error(`Cannot run ${name}/${file}: it exports no steps`);
    files.push({ name: short, steps });
  }
  const last = join(folder, 'teardown.ts');
  const teardowns = existsSync(last) ? ((await import(last)) as Partial<Story>) : {};
  return { name, files, teardown: teardowns.teardown ?? (() => undefined), sharedTeardown: teardowns.sharedTeardown };
}
