/** The context in which a command runs: output, terminal, settings, local files and the abort signal. @module */
import { ReadStream } from 'node:tty';
import { setChosenOptions } from '../errors/suggested-commands.ts';
import { readConfigFile } from '../config/config-file.ts';
import { join } from 'node:path';
import {
  findDevEnvironment,
  resolveFolders,
  resolveSettings,
  type Environment,
  type Folders,
  type GlobalOptions,
  type Settings,
} from '../config/settings.ts';
import { Output, withProgress } from '../terminal/output.ts';
import type { Terminal } from '../terminal/prompt.ts';
import type { Signals } from './signals.ts';
import { ClaimsFolder } from '../state/claims.ts';
import { KnownIdentitiesFile } from '../state/known-identities.ts';
import { KnownServersFile } from '../state/known-servers.ts';
import { warnIfInaccessible, type Warn } from '../state/own-folder.ts';
import { openSeenHolders, openSeenVersions, type SeenFile } from '../state/seen-file.ts';

export interface Context {
  readonly output: Output;
  readonly terminal: Terminal;
  readonly input: AsyncIterable<Uint8Array>;
  readonly environment: Environment;
  /** Whether the command runs as `kubectl letterlock`. */
  readonly isKubectlPlugin: boolean;
  /** The global options as the user typed them, for a command that creates a profile instead of using one. */
  readonly givenOptions?: GlobalOptions;
  readonly folders: Folders;
  readonly knownServers: KnownServersFile;
  readonly knownIdentities: KnownIdentitiesFile;
  readonly knownSecrets: SeenFile<number>;
  readonly knownBindings: SeenFile<readonly string[]>;
  readonly claims: ClaimsFolder;
  /** Aborts on SIGINT, SIGTERM and similar signals, and when the terminal closes. */
  readonly signal: AbortSignal;
  /**
   * Marks this process as a server, which continues to run when its terminal closes.
   * @param reopen - Reopens the server's audit files and reloads its certificates. It is called on SIGHUP.
   */
  serve(reopen: () => void): void;
  /** Returns the local time in seconds since 1970. */
  now(): number;
  /**
   * Returns the settings from flags, environment variables and config.yaml. They are read only once.
   * @throws A usage error if they are invalid.
   */
  settings(): Promise<Settings>;
  /** Waits for `work`, and shows a progress indicator with the label `what` if it takes longer than a second. */
  progress<T>(what: string, work: Promise<T>): Promise<T>;
}

/**
 * Creates the parts of a `Context` that read and write the user's local files, such as the pinned fingerprints and the
 * saved state of interrupted `open` commands, in the given folders.
 */
export function openLocalFiles(
  folders: Folders,
  warn?: Warn,
): Pick<Context, 'folders' | 'knownServers' | 'knownIdentities' | 'knownSecrets' | 'knownBindings' | 'claims'> {
  return {
    folders,
    knownServers: new KnownServersFile(folders.config, warn),
    knownIdentities: new KnownIdentitiesFile(folders.config, warn),
    knownSecrets: openSeenVersions(join(folders.state, 'known-secrets.json'), warn),
    knownBindings: openSeenHolders(join(folders.state, 'known-bindings.json'), warn),
    claims: new ClaimsFolder(folders.state),
  };
}

/** Creates the context for this process, from its standard streams and environment. */
export function createProcessContext(options: GlobalOptions, signals: Signals, isKubectlPlugin = false): Context {
  setChosenOptions({ ...options, isKubectlPlugin });
  const own = resolveFolders(process.env);
  const { folders, environment } = findDevEnvironment(options, process.env, own) ?? {
    folders: own,
    environment: process.env,
  };
  let settings: Promise<Settings> | undefined;
  const isQuiet = options.quiet === true;
  const output = new Output({
    isJson: options.output === 'json' || options.json === true,
    format: options.output,
    isQuiet,
    write: (text) => process.stdout.write(text),
    writeNote: (text) => process.stderr.write(text),
  });
  const warn: Warn = (text) => output.warn(text);
  const readSettings = async (): Promise<Settings> => {
    const path = join(folders.config, 'config.yaml');
    warnIfInaccessible(warn, path);
    return resolveSettings(options, environment, await readConfigFile(path), folders.config);
  };
  return {
    output,
    terminal: {
      input: process.stdin,
      isInteractive: process.stdin instanceof ReadStream && process.stdin.isTTY,
      write: (text) => process.stderr.write(text),
    },
    input: process.stdin,
    environment,
    isKubectlPlugin,
    givenOptions: options,
    ...openLocalFiles(folders, warn),
    signal: signals.interrupted,
    serve: (reopen) => signals.serve(reopen),
    now: () => Math.floor(Date.now() / 1000),
    settings: () => (settings ??= readSettings()),
    progress: (what, work) => withProgress(process.stderr, isQuiet, what, work),
  };
}
