/**
 * Replaces the Letterlock process with the program that `letterlock run` starts, so that no wrapper process remains
 * between the program and its caller.
 * @module
 */
import { accessSync, constants as access, statSync } from 'node:fs';
import { flushCompileCache } from 'node:module';
import { constants } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { getCACertificates } from 'node:tls';
import type { Context } from '../program/context.ts';
import { createUsageError, type CommandError } from '../errors/exit-status.ts';
import { formatSafeName } from '../errors/displayable-values.ts';
import { getEntryName } from './caller-state.ts';
import type { Caller } from './caller.ts';

export interface Program {
  readonly command: readonly Buffer[];
  /** The program's environment, as `NAME=value` entries. */
  readonly environment: readonly Buffer[];
  readonly descriptors: readonly number[];
}

/**
 * Replaces the Letterlock process with the program that the user gave to `letterlock run`.
 * @throws CommandError if the program cannot be started, or AbortError if a signal has already asked Letterlock to
 * stop.
 */
export async function startProgram(context: Context, caller: Caller, program: Program): Promise<never> {
  if (caller.libc === undefined) {
    context.output.warn(
      'This version of Node has no node:ffi module, so the program does not inherit ignored signals or extra file descriptors; upgrade Node, or use the single executable.',
    );
  }
  waitForCaFiles();
  // No exit handlers run when the process is replaced, so flush the compile cache and standard error now.
  flushCompileCache();
  if (process.stderr.writableLength > 0) await new Promise((resolve) => process.stderr.write('', resolve));
  caller.restoreSignals();
  // A signal that Node has caught but not yet passed to its listeners would be lost when the user's program replaces
  // this process. Wait for two iterations of the event loop, which is enough for Node to deliver any such signal.
  await setImmediate();
  await setImmediate();
  context.signal.throwIfAborted();
  const error =
    caller.libc === undefined
      ? executeWithoutLibc(program)
      : caller.execute(program.command, program.environment, program.descriptors);
  throw explainFailure(program.command[0]!.toString(), error);
}

/**
 * Blocks until Node has read and closed its files of CA certificates, such as the one in `NODE_EXTRA_CA_CERTS`. Node
 * reads them on a background thread, and OpenSSL opens them without close-on-exec, so the user's program would inherit
 * a file that is still open. Setting that flag here would miss a file that the thread opens a moment later.
 */
function waitForCaFiles(): void {
  getCACertificates('default');
}

/**
 * Replaces this process by calling `process.execve`, for a Node without `node:ffi`. This function looks up the
 * program's file first, because `execve` does not search `PATH` and may abort on failure. Returns an error number if
 * the program is not found.
 */
function executeWithoutLibc({ command, environment }: Program): number {
  const words = command.map(String);
  const variables = Object.fromEntries(
    environment.map((entry) => [getEntryName(entry), entry.toString('utf8', entry.indexOf('=') + 1)]),
  );
  const [name = ''] = words;
  const folders = (variables['PATH'] ?? '/bin:/usr/bin').split(':');
  const file = (name.includes('/') ? [name] : folders.map((folder) => join(folder, name))).find(isExecutable);
  if (file === undefined) return constants.errno.ENOENT;
  // Node ignores SIGPIPE and SIGXFSZ, and the new program would inherit that setting. Add listeners, because exec
  // resets a signal that has a listener to its default action.
  for (const signal of ['SIGPIPE', 'SIGXFSZ']) process.on(signal, () => undefined);
  return process.execve!(file, words, variables);
}

function isExecutable(file: string): boolean {
  try {
    accessSync(file, access.X_OK);
    return statSync(file).isFile();
  } catch {
    return false;
  }
}

function explainFailure(name: string, error: number): CommandError {
  const { ENOENT, EACCES, E2BIG } = constants.errno;
  const failure = `Cannot run ${formatSafeName(name)}`;
  if (error === ENOENT && name.includes('/') && isExecutable(name))
    return createUsageError(
      `${failure}: its interpreter is missing`,
      'check its #! line, which must not end in a carriage return',
    );
  if (error === ENOENT)
    return createUsageError(`${failure}: there is no program of this name`, 'check the name and PATH');
  if (error === EACCES) return createUsageError(`${failure}: permission denied`, 'check that it is an executable file');
  if (error === E2BIG)
    return createUsageError(
      `${failure}: its arguments and variables are too large`,
      'give large secrets with --file NAME=path',
    );
  const [code = `error ${error}`] = Object.entries(constants.errno).find(([, number]) => number === error) ?? [];
  return createUsageError(`${failure}: it cannot be started (${code})`, 'check the name and PATH');
}
