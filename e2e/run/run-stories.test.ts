import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from '@jest/globals';
import { listStories, loadStories } from './find-stories.ts';
import { addTallies, formatSummary, runStories } from './run-stories.ts';

const passingStep = (title: string) => ({ title, run: () => undefined });
const failingStep = (title: string) => ({
  title,
  run: () => {
    throw new Error('token accepted\nstatus 0');
  },
});
type TestStep = ReturnType<typeof passingStep> & { readonly isRow?: boolean; readonly skipReason?: () => string };
const story = (...steps: readonly TestStep[]) => [
  { name: '01-x', files: [{ name: '01-a', steps }], teardown: () => undefined },
];

async function run(stories: ReturnType<typeof story>, row?: string) {
  const lines: string[] = [];
  const tally = await runStories(stories, {
    world: undefined,
    print: (line) => lines.push(line),
    now: () => 0,
    ...(row === undefined ? {} : { row }),
  });
  return { lines, tally };
}

describe('runStories()', () => {
  test.each([
    {
      name: 'prints a numbered line for each step and for the teardown',
      steps: [passingStep('one'), passingStep('two')],
      lines: ['ok 1 - 01-x/01-a: one (0.0 s)', 'ok 2 - 01-x/01-a: two (0.0 s)', 'ok 3 - 01-x/teardown (0.0 s)'],
      tally: { passed: 3, failed: 0, skipped: 0 },
    },
    {
      name: 'stops a story at a failed step, and still runs its teardown',
      steps: [failingStep('one'), passingStep('two')],
      lines: [
        'not ok 1 - 01-x/01-a: one: token accepted',
        '  # status 0',
        '  ! status 0',
        'ok 2 - 01-x/teardown (0.0 s)',
      ],
      tally: { passed: 1, failed: 1, skipped: 0 },
    },
    {
      name: 'prints the reason for a skipped step, and continues with the next one',
      steps: [{ ...failingStep('one'), skipReason: () => 'not here' }, passingStep('two')],
      lines: ['skipped 1 - 01-x/01-a: one: not here', 'ok 2 - 01-x/01-a: two (0.0 s)', 'ok 3 - 01-x/teardown (0.0 s)'],
      tally: { passed: 2, failed: 0, skipped: 1 },
    },
  ])('$name', async ({ steps, lines, tally }) => {
    expect(await run(story(...steps))).toEqual({ lines: ['# 01-x', ...lines], tally });
  });

  test('prints the diagnostics of a failed step, and then highlights both ends of its error', async () => {
    const lines: string[] = [];
    const fail = (): never => {
      throw new Error('failed\n1\n2\n3\n4\n5\n');
    };
    await runStories(story({ title: 'one', run: fail }), {
      world: undefined,
      print: (line) => lines.push(line),
      diagnose: () => ({ highlights: ['a pod is Pending'], details: ['every pod'] }),
      now: () => 0,
    });
    expect(lines.slice(-7, -1)).toEqual(['  # every pod', '  ! 1', '  ! 2', '  ! 4', '  ! 5', '  ! a pod is Pending']);
  });

  test('continues the story after a row fails', async () => {
    const { tally } = await run(story({ ...failingStep('one'), isRow: true }, { ...passingStep('two'), isRow: true }));
    expect(tally).toEqual({ passed: 2, failed: 1, skipped: 0 });
  });

  test('runs only the chosen row and the steps that are not rows', async () => {
    const { lines } = await run(
      story(passingStep('set up'), { ...failingStep('one'), isRow: true }, { ...passingStep('two'), isRow: true }),
      'two',
    );
    expect(lines.filter((line) => /^(?:not )?ok/.test(line))).toEqual([
      'ok 1 - 01-x/01-a: set up (0.0 s)',
      'ok 2 - 01-x/01-a: two (0.0 s)',
      'ok 3 - 01-x/teardown (0.0 s)',
    ]);
  });

  test('fails when the row does not exist', async () => {
    const { tally } = await run(story(passingStep('set up'), { ...passingStep('one'), isRow: true }), 'three');
    expect(tally).toEqual({ passed: 0, failed: 1, skipped: 0 });
  });

  test('resets the world before each story, except a story without a chosen row', async () => {
    const [only] = story(passingStep('one'));
    let begun = 0;
    const options = { world: undefined, print: () => undefined, now: () => 0, begin: () => void (begun += 1) };
    await runStories([only!, only!], options);
    expect(begun).toBe(2);
    await runStories([only!], { ...options, row: 'no such row' });
    expect(begun).toBe(2);
  });

  const sharedTeardown = () => undefined;
  const sharing = (name: string, step: TestStep = passingStep('one')) => ({ ...story(step)[0]!, name, sharedTeardown });
  const alone = (name: string) => ({ ...story(passingStep('one'))[0]!, name });

  test.each([
    { when: 'only after the last of the stories that share it', stories: [sharing('a'), sharing('b')], after: ['b'] },
    {
      when: 'before a story that does not share it',
      stories: [sharing('a'), alone('b'), sharing('c')],
      after: ['a', 'c'],
    },
    { when: 'after a story that failed', stories: [sharing('a', failingStep('one')), sharing('b')], after: ['a', 'b'] },
    {
      when: 'when ROW leaves out the next story',
      stories: [sharing('a', { ...passingStep('the row'), isRow: true }), sharing('b')],
      row: 'the row',
      after: ['a'],
    },
  ])('removes a shared installation $when', async ({ stories, row, after }) => {
    const { lines } = await run(stories, row);
    expect(lines.flatMap((line) => /^ok \d+ - (\w)\/shared teardown/.exec(line)?.[1] ?? [])).toEqual(after);
  });

  test('counts a failed teardown as a failure', async () => {
    const [only] = story(passingStep('one'));
    const { tally } = await run([{ ...only!, teardown: failingStep('').run }]);
    expect(tally).toEqual({ passed: 1, failed: 1, skipped: 0 });
  });
});

describe('addTallies()', () => {
  test('adds up each count', () => {
    const tallies = [
      { passed: 3, failed: 1, skipped: 0 },
      { passed: 4, failed: 0, skipped: 2 },
    ];
    expect(addTallies(tallies)).toEqual({ passed: 7, failed: 1, skipped: 2 });
  });
});

describe('formatSummary()', () => {
  test('includes the skipped count only when it is not zero', () => {
    expect(formatSummary({ passed: 3, failed: 1, skipped: 0 })).toBe('3 passed, 1 failed');
    expect(formatSummary({ passed: 3, failed: 0, skipped: 2 })).toBe('3 passed, 0 failed, 2 skipped');
  });
});

describe('listStories() and loadStories()', () => {
  test('find numbered files in order, and leave out other folders and excluded files', async () => {
    const root = mkdtempSync(join(tmpdir(), 'letterlock-stories-'));
    try {
      const write = (folder: string, file: string): void => {
        mkdirSync(join(root, folder), { recursive: true });
        writeFileSync(join(root, folder, file), `export const steps = [{ title: '${file}', run: () => {} }];\n`);
      };
      write('02-b', '01-x.test.ts');
      write('01-a', '02-y.test.ts');
      write('01-a', '01-z.test.ts');
      write('01-a', 'pods.ts');
      write('cluster', 'modules.test.ts');

      const stories = await loadStories(root, listStories(root));
      expect(stories.map(({ name, files }) => [name, files.map((file) => file.name)])).toEqual([
        ['01-a', ['01-z', '02-y']],
        ['02-b', ['01-x']],
      ]);
      const [shortened] = await loadStories(root, ['01-a'], ['01-a/02-y', '02-b/01-z']);
      expect(shortened!.files.map(({ name }) => name)).toEqual(['01-z']);
    } finally {
      rmSync(root, { recursive: true, force: true });
    }
  });
});
