/** Runs command lines in the test's own process, which takes a fraction of the time of starting the CLI. @module */
import { writeFileSync } from 'node:fs';
import { resolveSettings, type GlobalOptions } from '../config/settings.ts';
import { readConfigFile } from '../config/config-file.ts';
import { toExitReport } from '../errors/exit-status.ts';
import { buildProgram } from '../program/build-program.ts';
import { openLocalFiles, type Context } from '../program/context.ts';
import { Output } from '../terminal/output.ts';
import type { Outcome } from './binding-commands.ts';
import type { InProcessService } from './in-process-service.ts';
import { splitCommandLine } from './run-cli.ts';

export interface CommandRunner {
  /** Runs a command as the named person. A command must write a secret's content with --out or as JSON. */
  run(name: string, line: string, options?: Partial<Pick<Context, 'environment' | 'signal'>>): Promise<Outcome>;
  /** Returns the keys and values of a secret, as `secret read` prints them. */
  readValues(name: string, path: string): Promise<unknown>;
  /** Writes a file in the home folder, and returns its path. */
  save(name: string, content: string | Uint8Array): string;
}

/** Creates the functions that run commands against a service. */
export function createCommandRunner(service: InProcessService): CommandRunner {
  const run: CommandRunner['run'] = async (name, line, { signal = new AbortController().signal, ...given } = {}) => {
    const printed = { stdout: '', stderr: '' };
    const { home } = service;
    const environment = { ...service.as(name).environment, HOME: home.folder, ...given.environment };
    const words = splitCommandLine(line);
    const program = await buildProgram(new Set(words), (command, parser) => {
      const output = new Output({
        isJson: parser.optsWithGlobals<GlobalOptions>().json === true,
        isQuiet: false,
        write: (text) => void (printed.stdout += text),
        writeNote: (text) => void (printed.stderr += text),
      });
      const context: Context = {
        ...openLocalFiles(home),
        output,
        environment,
        signal,
        isKubectlPlugin: false,
        terminal: { input: process.stdin, isInteractive: false, write: () => undefined },
        input: process.stdin,
        serve: () => undefined,
        now: () => Math.floor(Date.now() / 1000),
        settings: async () => resolveSettings({}, environment, await readConfigFile(home.path('none')), home.config),
        progress: (_, work) => work,
      };
      return command.run(context, { arguments: parser.args, options: parser.opts() });
    });
    try {
      await program.parseAsync(words, { from: 'user' });
      return { status: 0, ...printed };
    } catch (error) {
      const { status, line: message } = toExitReport(error);
      return { status, stdout: printed.stdout, stderr: `${printed.stderr}${message}` };
    }
  };
  return {
    run,
    readValues: async (name, path) => {
      const { status, stdout } = await run(name, `secret read ${path} --json`);
      return status === 0 ? (JSON.parse(stdout) as { readonly values: unknown }).values : undefined;
    },
    save: (name, content) => {
      writeFileSync(service.home.path(name), content);
      return service.home.path(name);
    },
  };
}

/** Returns the rows of a printed table without its header, with single spaces between the cells. */
export function readTable({ stdout }: Outcome): readonly string[] {
  return stdout.trimEnd().replaceAll(/ {2,}/g, ' ').split('\n').slice(1);
}
