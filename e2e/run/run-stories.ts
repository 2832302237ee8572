/**
 * Runs stories step by step and prints a line for each: `ok 3 - 01-boot/02-server: its pod becomes Ready (4.2 s)`, or `not ok 3 - …: ` and why, or `skipped 3 -
 * …: ` and why.
 * @module
 */
import type { Step } from './story.ts';

/** How a run ended. */
export interface Tally {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
}

export interface RunOptions<W> {
  readonly world: W;
  readonly print: (line: string) => void;
  /** Only rows whose title contains it; steps that are no rows run as always. */
  readonly row?: string | undefined;
  /** Makes the world as a story expects it, before each. Default nothing. */
  readonly begin?: (world: W) => void;
  /** Lines that help to find out why a step failed. Default none. */
  readonly diagnose?: (world: W) => readonly string[];
  /** Milliseconds. */
  readonly now: () => number;
}

const defaultSeconds = 60;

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

/** Runs them. A step that is no row and fails ends its story: the next ones build on it. */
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
      const [why = '', ...more] = (error as Error).message.split('\n');
      print(`not ok ${number} - ${title}: ${why}`);
      for (const line of [...more.slice(0, 40), ...(options.diagnose?.(world) ?? [])]) print(`  # ${line}`);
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
    print('not ok 1 - there is no story or row of that name');
  }
  return { passed, failed, skipped };
}

/** Adds up the tallies of several runs. */
export function addTallies(tallies: readonly Tally[]): Tally {
  const sum = (count: keyof Tally): number => tallies.reduce((total, tally) => total + tally[count], 0);
  return { passed: sum('passed'), failed: sum('failed'), skipped: sum('skipped') };
}

/** The last line of a run, as `.ci/run` reads it. */
export function closingLineOf({ passed, failed, skipped }: Tally): string {
  return `${passed} passed, ${failed} failed${skipped === 0 ? '' : `, ${skipped} skipped`}`;
}

async function withDeadline(run: Promise<void> | void, seconds: number): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`It took longer than ${seconds} s`)), seconds * 1000);
  });
  try {
    await Promise.race([run, late]);
  } finally {
    clearTimeout(timer);
  }
}
