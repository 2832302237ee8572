/**
 * The process that removes the folder of `letterlock run --file` when the program exits. It runs in a session of its
 * own, so that signals to the program's group do not reach it. It is not a child of the program, and it never holds a
 * secret, a credential or a descriptor of the caller.
 * @module
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, rmSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { isSea } from 'node:sea';
import { setTimeout as sleep } from 'node:timers/promises';
import { loadLibc } from './libc.ts';

const pollMilliseconds = 100;

/**
 * Starts a watcher for this process.
 * @param place - The folder in which the watcher creates its own.
 * @returns The new folder.
 * @throws Error if the watcher does not start.
 */
export async function startFolderWatcher(place: string): Promise<string> {
  const starter = startStage(['detach', String(process.pid), place], 'pipe');
  // The starter must be reaped here. Otherwise the program would find it among its children.
  const [parts] = await Promise.all([starter.stdout!.setEncoding('utf8').toArray(), once(starter, 'exit')]);
  const folder = parts.join('');
  if (folder === '') throw new Error(`Cannot start the process that creates and removes the files in ${place}`);
  return folder;
}

/** Runs one of the two stages. The first only starts the second and exits, which makes the second an orphan. */
export async function runFolderWatcher([stage, pid = '', place = '']: readonly string[]): Promise<void> {
  if (stage === 'detach') {
    startStage(['watch', pid, place], 'inherit').unref();
    return;
  }
  // A supervisor sends these to every process of a service. The program may need its files while it shuts down.
  for (const signal of ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGUSR2']) process.on(signal, () => undefined);
  const waitForExit = loadLibc()?.watchProcess(Number(pid));
  process.umask(0o077);
  // The watcher creates the folder itself, so that the folder never exists without a watcher.
  const folder = mkdtempSync(join(place, 'letterlock-'));
  try {
    writeSync(1, folder);
    closeSync(1);
    if (waitForExit === undefined) while (isRunning(Number(pid))) await sleep(pollMilliseconds);
    else waitForExit();
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function startStage(words: readonly string[], output: 'pipe' | 'inherit'): ChildProcess {
  const script = isSea() ? [] : [...process.execArgv, process.argv[1]!];
  const { LD_LIBRARY_PATH } = process.env;
  return spawn(process.execPath, [...script, 'watch-run-folder', ...words], {
    cwd: '/',
    // Node itself may need the library path to start.
    env: { LD_LIBRARY_PATH },
    detached: true,
    stdio: ['ignore', output, 'ignore'],
  });
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    // The program may have changed its user.
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}
