/**
 * Runs stories step by step, and prints one line for each step. The line starts with `ok`, `not ok` or `skipped`, as in
 * `ok 3 - 01-boot/01-cluster: every node is Ready (4.2 s)`. A failed or skipped step ends with the reason.
 * Diagnostics follow a failed step. The most useful ones start with `!`, and `.ci/run` repeats those at its end.
 * @module
 */
import type { Step } from './story.ts';

/** The numbers of steps that passed, failed and were skipped. */
export interface Tally {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
}

/** The state of the world after a failed step. */
export interface Diagnostics {
  /** The few lines that most likely name the cause. */
  readonly highlights: readonly string[];
  readonly details: readonly string[];
}

export interface RunOptions<W> {
  readonly world: W;
  readonly print: (line: string) => void;
  /** Runs only the rows whose title contains this text. The other steps of their stories still run. */
  readonly row?: string | undefined;
  /** Resets the world before each story. */
  readonly begin?: (world: W) => void;
  /** Returns diagnostics to print after a failed step. */
  readonly diagnose?: (world: W) => Diagnostics;
  /** Returns the current time in milliseconds. */
  readonly now: () => number;
}

/**
 * The default time limit of a step. It only catches a step that hangs, because each command and each wait has
 * its own timeout. It leaves room for several of those on a busy machine, so that their more precise errors come first.
 */
const defaultSeconds = 180;

/** A `Story` for any kind of world, so that the runner can be tested without a cluster. */
interface Runnable<W> {
  readonly name: string;
  readonly files: readonly { readonly name: string; readonly steps: readonly RunnableStep<W>[] }[];
  readonly teardown: RunnableStep<W>['run'];
  readonly sharedTeardown?: RunnableStep<W>['run'] | undefined;
}
type RunnableStep<W> = Omit<Step, 'run' | 'skipReason'> & {
  readonly run: (world: W) => Promise<void> | void;
  readonly skipReason?: (world: W) => string | undefined;
};

/**
 * Runs the stories in order. A failed step stops its story, because later steps depend on it; a failed row does not.
 */
export async function runStories<W>(stories: readonly Runnable<W>[], options: RunOptions<W>): Promise<Tally> {
  const { world, print, row, now } = options;
  let passed = 0;
  let failed = 0;
  let skipped = 0;
  const attempt = async (title: string, step: RunnableStep<W>): Promise<boolean> => {
    const started = now();
    const number = passed + failed + skipped + 1;
    const reason = step.skipReason?.(world);
    if (reason !== undefined) {
      skipped += 1;
      print(`skipped ${number} - ${title}: ${reason}`);
      return true;
    }
    try {
      await withDeadline(step.run(world), step.seconds ?? defaultSeconds);
      passed += 1;
      print(`ok ${number} - ${title} (${((now() - started) / 1000).toFixed(1)} s)`);
      return true;
    } catch (error) {
      failed += 1;
      const [summary = '', ...more] = (error as Error).message.split('\n');
      print(`not ok ${number} - ${title}: ${summary}`);
      const { highlights = [], details = [] } = options.diagnose?.(world) ?? {};
      for (const line of [...more.slice(0, 40), ...details]) print(`  # ${line}`);
      for (const line of [...selectErrorHighlights(more), ...highlights]) print(`  ! ${line}`);
      return false;
    }
  };
  const isChosen = ({ isRow, title }: RunnableStep<W>): boolean =>
    row === undefined || isRow !== true || title.includes(row);
  const chosen = stories
    .map((story) => ({
      story,
      steps: story.files.flatMap(({ name, steps }) => steps.filter(isChosen).map((step) => ({ name, step }))),
    }))
    .filter(({ steps }) => row === undefined || steps.some(({ step }) => step.isRow === true));
  for (const [index, { story, steps }] of chosen.entries()) {
    print(`# ${story.name}`);
    options.begin?.(world);
    const failedBefore = failed;
    for (const { name, step } of steps) {
      const hasPassed = await attempt(`${story.name}/${name}: ${step.title}`, step);
      if (!hasPassed && step.isRow !== true) break;
    }
    await attempt(`${story.name}/teardown`, { title: 'teardown', run: story.teardown, seconds: 120 });
    // A story that failed may have damaged what it shares, so the next story starts from scratch.
    const isHandedOver = failed === failedBefore && chosen[index + 1]?.story.sharedTeardown === story.sharedTeardown;
    if (story.sharedTeardown !== undefined && !isHandedOver)
      await attempt(`${story.name}/shared teardown`, { title: 'teardown', run: story.sharedTeardown, seconds: 120 });
  }
  if (passed + failed + skipped === 0) {
    failed += 1;
    print('not ok 1 - no story or row matches STORY and ROW');
  }
  return { passed, failed, skipped };
}

/** Adds up the tallies of several runs. */
export function addTallies(tallies: readonly Tally[]): Tally {
  const sum = (count: keyof Tally): number => tallies.reduce((total, tally) => total + tally[count], 0);
  return { passed: sum('passed'), failed: sum('failed'), skipped: sum('skipped') };
}

/** Formats the last line of a run, which `.ci/run` parses. */
export function formatSummary({ passed, failed, skipped }: Tally): string {
  return `${passed} passed, ${failed} failed${skipped === 0 ? '' : `, ${skipped} skipped`}`;
}

/** Selects the start of a long error, which names the command, and its end, which usually names the cause. */
function selectErrorHighlights(lines: readonly string[]): readonly string[] {
  const filled = lines.filter((line) => line.trim() !== '');
  return filled.length <= 4 ? filled : [...filled.slice(0, 2), ...filled.slice(-2)];
}

async function withDeadline(run: Promise<void> | void, seconds: number): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`The step timed out after ${seconds} s`)), seconds * 1000);
  });
  try {
    await Promise.race([run, timeout]);
  } finally {
    clearTimeout(timer);
  }
}
