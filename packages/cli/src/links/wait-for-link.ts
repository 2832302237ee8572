/** Waits for the other party of a link. @module */
import { setTimeout as delay } from 'node:timers/promises';
import { isatty } from 'node:tty';
import { isProblemError } from '@letterlock/protocol';
import { formatErrorSentence } from '../errors/after-success.ts';
import { CommandError } from '../errors/exit-status.ts';
import type { Context } from '../program/context.ts';

const pollMilliseconds = 1000;

/** Returns whether a person is watching the output. A command in a script must return instead of waiting. */
export function isWatched(): boolean {
  return isatty(1);
}

/**
 * Calls `read` every second until `isDone` accepts its result. A person may wait for hours, so an outage only causes a
 * warning.
 * @throws Any other error of `read`, or an AbortError when the signal aborts.
 */
export async function pollUntil<T>(
  { output, signal }: Pick<Context, 'output' | 'signal'>,
  read: () => Promise<T>,
  isDone: (value: T) => boolean,
): Promise<T> {
  for (let isFailing = false; ; await delay(pollMilliseconds, undefined, { signal })) {
    try {
      const value = await read();
      if (isDone(value)) return value;
      isFailing = false;
    } catch (error) {
      if (signal.aborted || !isTemporary(error)) throw error;
      if (!isFailing) output.warnEachTime(`Still waiting, despite an error. ${formatErrorSentence(error)}`);
      isFailing = true;
    }
  }
}

/** Runs `work`, and replaces an interruption with an error that says how to continue. */
export async function explainInterruption<T>({ signal }: Context, next: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!signal.aborted && (error as { readonly name?: string } | undefined)?.name !== 'AbortError') throw error;
    throw new CommandError('interrupted', 'Stopped waiting, and the link still works', next, error);
  }
}

function isTemporary(error: unknown): boolean {
  if (isProblemError(error)) return ['unavailable', 'sealed', 'rate'].includes(error.code);
  return error instanceof Error && error.name === 'ConnectionError';
}
