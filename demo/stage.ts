/**
 * Provides the demo's working folder, its people, and the functions that print the narration. Each command is printed
 * as a person would type it before it runs. Setup steps are shown only with VERBOSE=1.
 * @module
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const isVerbose = (process.env['VERBOSE'] ?? '') !== '';
const programs = join(import.meta.dirname, '..', 'packages', 'cli', 'bin');

export interface Outcome {
  readonly status: number;
  readonly stdout: string;
  readonly stderr: string;
}

export interface RunOptions {
  /** The expected exit status, 0 by default. Any other status stops the demo. */
  readonly expect?: number;
  /** Environment variables for this command only. */
  readonly variables?: Readonly<Record<string, string>>;
  /** Marks a setup step, which is shown only with VERBOSE=1. */
  readonly isDetail?: boolean;
  /** Selects the output lines to show. By default, all lines are shown. */
  readonly shows?: RegExp;
}

/** A person in the demo, who has a shell prompt, a home folder and exported environment variables. */
export class Person {
  readonly name: string;
  readonly #folder: string;
  readonly #environment: Record<string, string>;

  constructor(stage: Stage, name: string) {
    this.name = name;
    this.#folder = stage.folder;
    const home = join(stage.folder, `.home-${name}`);
    mkdirSync(home, { mode: 0o700 });
    this.#environment = { HOME: home, XDG_CONFIG_HOME: join(home, 'config'), XDG_STATE_HOME: join(home, 'state') };
  }

  export(variables: Readonly<Record<string, string>>): void {
    Object.assign(this.#environment, variables);
    for (const [name, value] of Object.entries(variables)) printDetail(`${this.name}$ export ${name}=${value}`);
  }

  /** Runs `letterlock` with space-separated arguments, and throws if the exit status is not the expected one. */
  async letterlock(args: string, options: RunOptions = {}): Promise<Outcome> {
    for (const [name, value] of Object.entries(options.variables ?? {})) printDetail(`   with ${name}=${value}`);
    const output = options.isDetail === true ? printDetail : print;
    output(`${this.name}$ letterlock ${args}`);
    const outcome = await this.#run(args.split(' '), options.variables ?? {});
    show(outcome, options.shows, output);
    const expected = options.expect ?? 0;
    if (outcome.status !== expected) {
      throw new Error(`Exit status ${outcome.status}, expected ${expected}: letterlock ${args}\n${outcome.stderr}`);
    }
    return outcome;
  }

  /** Runs a shell command, and throws if it fails. */
  async shell(command: string): Promise<Outcome> {
    print(`${this.name}$ ${command}`);
    const child = spawn('/bin/sh', ['-c', command], {
      cwd: this.#folder,
      env: { PATH: process.env['PATH'] ?? '', ...this.#environment },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    const outcome = await waitForOutcome(child);
    show(outcome, undefined, print);
    if (outcome.status !== 0) throw new Error(`Exit status ${outcome.status}: ${command}`);
    return outcome;
  }

  #run(args: readonly string[], variables: Readonly<Record<string, string>>): Promise<Outcome> {
    const child = spawn(join(programs, 'letterlock'), args, {
      cwd: this.#folder,
      env: { PATH: process.env['PATH'] ?? '', ...this.#environment, ...variables },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    return waitForOutcome(child);
  }
}

/** The demo's temporary folder and background processes. Disposing of it stops the processes and removes the folder. */
export class Stage implements AsyncDisposable {
  readonly folder = mkdtempSync(join(tmpdir(), 'letterlock-demo-'));
  readonly #cleanUps: (() => Promise<void> | void)[] = [];

  person(name: string): Person {
    return new Person(this, name);
  }

  path(name: string): string {
    return join(this.folder, name);
  }

  onDispose(cleanUp: () => Promise<void> | void): void {
    this.#cleanUps.push(cleanUp);
  }

  /** Starts a program in the background. The program is stopped when the stage is disposed of. */
  start(command: string, args: string): ChildProcess {
    const child = spawn(command, args.split(' '), {
      cwd: this.folder,
      env: { PATH: process.env['PATH'] ?? '', HOME: this.folder },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    this.onDispose(() => stopProcess(child, 'SIGTERM'));
    return child;
  }

  /** Starts `letterlock server`, and waits until it prints its boot fingerprint. */
  async startServer(args: string): Promise<RunningServer> {
    printDetail(`operator$ letterlock server ${args} &`);
    const child = this.start(join(programs, 'letterlock'), `server ${args}`);
    let text = '';
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const read = (chunk: Buffer): void => {
      text += chunk.toString();
      if (findPrintedValue(text, 'boot') !== undefined) resolve();
    };
    child.stdout?.on('data', read);
    child.stderr?.on('data', read);
    child.once('exit', (status) => reject(new Error(`The server exited with status ${status}:\n${text}`)));
    await promise;
    return {
      // A server prints no fingerprint until the service is initialised.
      fingerprint: findPrintedValue(text, 'fingerprint') ?? '',
      boot: findPrintedValue(text, 'boot')!,
      log: () => text,
      stop: (signal) => stopProcess(child, signal),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const cleanUp of this.#cleanUps.toReversed()) await cleanUp();
    rmSync(this.folder, { recursive: true });
  }
}

/** A server that the demo started, with the fingerprints that it printed at startup. */
export interface RunningServer {
  readonly fingerprint: string;
  readonly boot: string;
  /** Returns everything that the server has printed so far. */
  readonly log: () => string;
  /** Sends a signal to the server, and waits until it exits. */
  readonly stop: (signal: NodeJS.Signals) => Promise<void>;
}

function findPrintedValue(text: string, label: string): string | undefined {
  return new RegExp(`^${label} +([A-Za-z0-9_-]{43})$`, 'm').exec(text)?.[1];
}

async function stopProcess(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exited = once(child, 'exit');
  child.kill(signal);
  await exited;
}

export function print(text: string): void {
  process.stdout.write(`${text}\n`);
}

/** Prints a line only with VERBOSE=1. */
export function printDetail(text: string): void {
  if (isVerbose) print(text);
}

/**
 * Prints the heading of a section of the demo.
 * @param why - The point that the reader should take from the section.
 */
export function printChapter(title: string, why?: string): void {
  print(`\n── ${title}${why === undefined ? '' : `\n   ${why}`}`);
}

/** Prints a claim with a tick, or throws if the claim is false. */
export function confirm(holds: boolean, text: string): void {
  if (!holds) throw new Error(`A check of the demo failed: ${text}`);
  print(`   ✓ ${text}`);
}

/** Output lines are truncated to this length, except with VERBOSE=1. */
const maxLineLength = 150;

function show({ stdout, stderr }: Outcome, shows: RegExp | undefined, output: typeof print): void {
  for (const line of `${stdout}${stderr}`.trimEnd().split('\n')) {
    if (line === '' || (!isVerbose && shows?.test(line) === false)) continue;
    output(`   ${isVerbose || line.length <= maxLineLength ? line : `${line.slice(0, maxLineLength)}…`}`);
  }
}

/** Waits until a program exits, and returns its exit status and output. */
export function waitForOutcome(child: ChildProcess): Promise<Outcome> {
  return new Promise((resolve, reject) => {
    let stdout = '';
    let stderr = '';
    child.stdout?.on('data', (chunk: Buffer) => (stdout += chunk.toString()));
    child.stderr?.on('data', (chunk: Buffer) => (stderr += chunk.toString()));
    child.once('error', reject);
    child.once('close', (status) => resolve({ status: status ?? -1, stdout, stderr }));
  });
}
