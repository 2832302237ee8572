/** `letterlock run`: starts a program with secrets in its environment or in in-memory files. @module */
import { constants } from 'node:os';
import { isatty } from 'node:tty';
import type { SecretBytes } from '@letterlock/client';
import { suggest } from '../../errors/suggested-commands.ts';
import { connect } from '../../connection/connect.ts';
import type { Context } from '../../program/context.ts';
import { toExitReport, exitStatus, createUsageError } from '../../errors/exit-status.ts';
import { buildWriterCheck } from '../../identities/other-identities.ts';
import { explainSecretRefusal } from '../../wraps/refusals.ts';
import { getCaller, type Caller } from '../../run/caller.ts';
import { withholdCredentials } from '../../run/credentials.ts';
import { openMemoryFiles, type MemoryFiles } from '../../run/memory-files.ts';
import { startProgram } from '../../run/start-program.ts';
import { Variables } from '../../run/variables.ts';
import { decodeKeyedSecret, type KeyedSecret } from '../../secrets/keyed-secret.ts';
import { checkSecretPath } from '../../secrets/secret-options.ts';
import { defineCommand, type OptionValues } from '../../program/command.ts';

const options = {
  '--secret <path...>':
    'a secret with keys or in env-file format, whose keys become variables; or NAME=path, to put a whole secret into one variable, without its final line break. NAME=path#key takes the value of one key',
  '--file <name=path...>':
    'put a secret into an in-memory file, and its file name into the variable NAME; the file disappears when the program exits. NAME=path#key takes the value of one key',
  '--only <name...>':
    'take only these variables from the secrets that have keys or are in env-file format; the command fails if one of the variables is missing',
  '--from <name>': 'accept secrets only from this writer, given as an id or a pinned name',
} as const;

export const runCommand = defineCommand({
  description:
    'Reads the latest version of each secret and then replaces itself with the program, as env does. Nothing is ' +
    'written to disk, but every process of the same user can read the variables.\n\n' +
    'The writer of an env file chooses the names of its variables, and names such as NODE_OPTIONS make programs ' +
    'run code. Letterlock refuses the dangerous names that it knows, but no deny list is complete. To be safe, ' +
    'choose the names yourself with --only or NAME=path.',
  arguments: { '[command...]': 'the program and its arguments, after --' },
  options,
  hasForeignArguments: true,
  examples: {
    'letterlock run --secret team-a/db --only DB_USER DB_PASSWORD -- npm start':
      'set two variables from a secret in env-file format',
    'letterlock run --secret team-a/db -- npm start':
      'set all variables from a secret in env-file format; do this only if you trust its writers',
    'letterlock run --secret PGPASSWORD=team-a/db/password --file PGSSLKEY=team-a/db/tls.key -- psql':
      'pass one secret as a variable and another as a file',
  },
  async run(context, { arguments: words, options: flags }) {
    const requests = parseRequests(flags);
    const caller = getCaller();
    const command = findCommand(caller, words);
    try {
      const variables = new Variables(flags.only, (text) => context.output.warn(text));
      const hasFiles = requests.some(({ isFile }) => isFile);
      using files = hasFiles ? await openMemoryFiles(context.environment, caller.libc) : undefined;
      await readAll(context, requests, variables, files, flags.from);
      const { environment, descriptors } = await withholdCredentials(context, caller);
      await startProgram(context, caller, {
        command,
        environment: variables.applyTo(environment),
        descriptors: [...descriptors, ...(files?.descriptors ?? [])],
      });
    } catch (error) {
      if (toExitReport(error).status === exitStatus.interrupted) exitByInterrupt(context, caller);
      throw error;
    }
  },
});

interface SecretRequest {
  /**
   * The name of the environment variable to set. Undefined if the secret is an env file, which names its own variables.
   */
  readonly name: string | undefined;
  readonly path: string;
  /** The key whose value to take, from `NAME=path#key`. */
  readonly key: string | undefined;
  readonly isFile: boolean;
}

/** Parses and validates the --secret and --file options, before any secret is read. */
function parseRequests({ secret = [], file = [] }: OptionValues<typeof options>): readonly SecretRequest[] {
  if (secret.length + file.length === 0)
    throw createUsageError('Cannot run: no secret is named', 'name one with --secret or --file');
  const parse = (input: string, isFile: boolean): SecretRequest => {
    const [, name, path = input, key] = /^([A-Za-z_][\w.-]*)=(.+?)(?:#([\w.-]+))?$/.exec(input) ?? [];
    if (isFile && name === undefined)
      throw createUsageError(
        'Cannot use --file: it must have the form NAME=path',
        'for example, --file TLS_KEY=team-a/tls.key',
      );
    return { name, path: checkSecretPath(path), key, isFile };
  };
  const requests = [...secret.map((input) => parse(input, false)), ...file.map((input) => parse(input, true))];
  const names = requests.flatMap(({ name }) => name ?? []);
  const repeated = names.find((name, index) => names.indexOf(name) !== index);
  if (repeated !== undefined)
    throw createUsageError(
      `Cannot run: two secrets set ${repeated}`,
      'give one of the secrets another variable name, as NAME=path',
    );
  return requests;
}

/** Returns the program and its arguments as the original bytes of the command line, which need not be valid UTF-8. */
function findCommand({ state }: Caller, words: readonly string[]): readonly Buffer[] {
  const advice = 'write it after --, as in: letterlock run --secret PATH -- npm start';
  if (words.length === 0) throw createUsageError('Cannot run: no program is named', advice);
  const command = state.words.slice(-words.length);
  // Without `--`, the option parser removes any of the program's arguments that are also Letterlock options. Detect
  // that by comparing the parsed arguments with the original command line.
  if (command.every((word, index) => word.toString() === words[index])) return command;
  throw createUsageError(
    'Cannot run: it is unclear whether the options after the program belong to it or to Letterlock',
    advice,
  );
}

async function readAll(
  context: Context,
  requests: readonly SecretRequest[],
  variables: Variables,
  files: MemoryFiles | undefined,
  from: string | undefined,
): Promise<void> {
  const { isWriterAllowed, explain } = buildWriterCheck(context, from);
  using connected = await connect(context);
  for (const { name, path, key, isFile } of requests) {
    using read = await context
      .progress(`Reading ${path}`, connected.client.readSecret(path, { isWriterAllowed, signal: context.signal }))
      .catch((error: unknown) => {
        throw explainSecretRefusal(context, path, explain(error, `see "${suggest(`secret versions ${path}`)}"`));
      });
    using keyed = decodeKeyedSecret(path, read);
    if (name === undefined) {
      if (keyed === undefined) variables.addEnvFile(read.content.expose(), path);
      else variables.addValues(keyed.values, path);
      continue;
    }
    const content = (keyed === undefined && key === undefined ? read.content : selectValue(keyed, path, key)).expose();
    if (isFile) variables.add(name, files!.put(name, content), path);
    else variables.addWholeSecret(name, content, key === undefined ? path : `${path}#${key}`);
  }
}

/** Returns the value of a key. A secret with a single key needs no key to be named. */
function selectValue(keyed: KeyedSecret | undefined, path: string, key: string | undefined): SecretBytes {
  if (keyed === undefined)
    throw createUsageError(`Cannot run: ${path} is a single value without keys`, `give it as NAME=${path}`);
  const keys = [...keyed.values.keys()];
  const value = keyed.values.get(key ?? (keys.length === 1 ? keys[0]! : ''));
  if (value !== undefined) return value;
  throw createUsageError(
    `Cannot run: ${path} ${key === undefined ? 'has several keys' : 'does not contain the key after "#"'}`,
    `give NAME=${path}#KEY, with one of ${keys.join(', ')}`,
  );
}

/**
 * Makes the process kill itself with SIGINT when it exits, so that Ctrl-C also stops the calling script. Exiting with
 * status 130 is not enough, although `$?` is the same: a shell stops a script only if the shell received SIGINT and the
 * command was killed by SIGINT.
 */
function exitByInterrupt({ signal }: Context, { libc, ignoredSignals }: Caller): void {
  const { SIGINT } = constants.signals;
  const isAtTerminal = [0, 1, 2].some((descriptor) => isatty(descriptor));
  if (libc === undefined || !isAtTerminal || ignoredSignals?.has(SIGINT) === true) return;
  process.once('exit', () => {
    libc.setIgnored(SIGINT, false);
    // If the user pressed Ctrl-C at a prompt, Letterlock read it as an ordinary key press, so the calling shell has not
    // received SIGINT. In that case, send SIGINT to the whole process group (pid 0), which includes the shell.
    process.kill(signal.aborted ? process.pid : 0, SIGINT);
  });
}
