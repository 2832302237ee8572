import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from '@jest/globals';
import { listStories } from './find-stories.ts';
import { filesOutsideCi, lanes, selectLanes, storiesOutsideCi } from './lanes.ts';

const root = join(import.meta.dirname, '..');
const allStories = listStories(root);

function storiesThatMention(pattern: RegExp) {
  return allStories.filter((story) =>
    readdirSync(join(root, story)).some((file) => pattern.test(readFileSync(join(root, story, file), 'utf8'))),
  );
}

const findLane = (story: string) => lanes.find(({ stories }) => stories.includes(story))!;

describe('lanes', () => {
  test('contain every story exactly once', () => {
    expect(lanes.flatMap(({ stories }) => stories).toSorted()).toEqual(allStories);
  });

  test('keep the stories that forward the fixed ports of the guide in one lane', () => {
    const stories = storiesThatMention(/\brunBlocks\b/);
    expect(stories).toContain('10-guides');
    expect(new Set(stories.map(findLane)).size).toBe(1);
  });

  test('give three nodes to the stories that would otherwise skip their node outages', () => {
    const stories = storiesThatMention(/\bnodeOutageStep\b/);
    expect(stories).toContain('12-nodes');
    expect(stories.filter((story) => findLane(story).nodeCount < 3)).toEqual([]);
  });

  test('run the stories that share an installation one after the other', () => {
    const sharing = storiesThatMention(/\bsharedInstallSteps\b/);
    const { stories } = findLane(sharing[0]!);
    const first = stories.findIndex((story) => sharing.includes(story));
    expect(stories.slice(first, first + sharing.length).toSorted()).toEqual(sharing);
  });
});

describe('storiesOutsideCi', () => {
  test('names only stories that exist', () => {
    expect(allStories).toEqual(expect.arrayContaining([...storiesOutsideCi]));
  });

  test.each(['02-guards', '03-deliver', '04-durable', '05-attacks', '08-lifecycle'])(
    'leaves %s in CI, which must cover installation, delivery, attacks and upgrades',
    (story) => {
      expect(allStories).toContain(story);
      expect(storiesOutsideCi).not.toContain(story);
    },
  );
});

describe('filesOutsideCi', () => {
  test.each(filesOutsideCi)('names %s, which is a file of a story that CI runs', (file) => {
    expect(existsSync(join(root, `${file}.test.ts`))).toBe(true);
    expect(storiesOutsideCi).not.toContain(file.split('/')[0]);
  });
});

describe('selectLanes()', () => {
  test('keeps the chosen stories in order and drops lanes without any', () => {
    expect(selectLanes((story) => ['14-keepers', '05-attacks'].includes(story))).toEqual([
      { name: 'delivery', nodeCount: 1, stories: ['14-keepers', '05-attacks'] },
    ]);
  });
});
