/**
 * Runs repeating background tasks. A task never overlaps with itself and never keeps the process alive.
 * @module
 */

/**
 * The reason with which every task is aborted. The default reason would capture the caller's stack, and through it the
 * session that is being sealed. A stopped task would then keep that session's keys in memory.
 */
const stopped = new DOMException('The task was stopped', 'AbortError');

export interface RepeatedTask {
  readonly everyMilliseconds: number;
  /**
   * Runs the task once. It should return early when the signal is aborted.
   * @returns The milliseconds until the next run, nothing to use `everyMilliseconds`, or Infinity to stop repeating.
   */
  readonly run: (signal: AbortSignal) => Promise<number | undefined | void>;
  readonly onError: (error: unknown) => void;
}

/** A handle to a repeating task. Calling the handle as a function stops the task and waits for the run in progress. */
export interface RunningTask {
  (): Promise<void>;
  /** Starts the next run now, or immediately after the run in progress. */
  runNow(): void;
}

/** Starts repeating a task. The first run is after one interval, and each interval starts when a run finishes. */
export function repeat(task: RepeatedTask): RunningTask {
  const controller = new AbortController();
  const { signal } = controller;
  let running: Promise<void> = Promise.resolve();
  let timer: NodeJS.Timeout;
  let isPausing = true;
  let isAskedAgain = false;
  const schedule = (pauseMilliseconds: number): void => {
    isPausing = true;
    if (pauseMilliseconds === Infinity) return;
    timer = setTimeout(() => {
      running = runOnce();
    }, pauseMilliseconds);
    timer.unref();
  };
  const runOnce = async (): Promise<void> => {
    let pauseMilliseconds: number | undefined | void;
    isPausing = false;
    isAskedAgain = false;
    try {
      pauseMilliseconds = await task.run(signal);
    } catch (error) {
      if (!signal.aborted) task.onError(error);
    }
    if (!signal.aborted) schedule(isAskedAgain ? 0 : (pauseMilliseconds ?? task.everyMilliseconds));
  };
  schedule(task.everyMilliseconds);
  const stop = async (): Promise<void> => {
    controller.abort(stopped);
    clearTimeout(timer);
    await running;
  };
  const runNow = (): void => {
    isAskedAgain = true;
    if (signal.aborted || !isPausing) return;
    clearTimeout(timer);
    schedule(0);
  };
  return Object.assign(stop, { runNow });
}
