/** Runs the commands of keepers and writers in this process, because hundreds of processes cost too much. @module */
import { Readable } from 'node:stream';
import { openLocalFiles, type Context } from '../../packages/cli/src/program/context.ts';
import { Output } from '../../packages/cli/src/terminal/output.ts';
import { resolveFolders, resolveSettings, type Environment } from '../../packages/cli/src/config/settings.ts';
import { keepCommand as keep } from '../../packages/cli/src/commands/kubernetes/keep.ts';
import { envelopeCreateCommand } from '../../packages/cli/src/commands/envelopes/envelope-create.ts';
import { secretRollbackCommand, secretUpdateCommand } from '../../packages/cli/src/commands/secrets/secret-change.ts';
import { secretReadCommand } from '../../packages/cli/src/commands/secrets/secret-read.ts';
import { secretWriteCommand as write } from '../../packages/cli/src/commands/secrets/secret-write.ts';
import type { RecipientScenario } from './messages.ts';

export interface CommandOptions {
  /** `HOME`, `KUBECONFIG` and the `LETTERLOCK_…` variables. */
  readonly environment: Environment;
  /** Receives each line of output, and each note and warning. */
  readonly print: (line: string) => void;
  readonly signal: AbortSignal;
}

/** Runs a keeper until the signal is aborted. */
export function runKeeper(binding: string, options: CommandOptions): Promise<void> {
  const chosen = { binding: [binding], kubeconfig: options.environment['KUBECONFIG'] };
  return keep.run(createContext(options, ''), { arguments: [], options: chosen });
}

/**
 * Writes the secret `db`.
 * @param flags - Further options of the command, by their names in camel case.
 */
export function runWriter(binding: string, password: string, flags: object, options: CommandOptions): Promise<void> {
  const chosen = { binding, fromEnvFile: ['-'], kubeconfig: options.environment['KUBECONFIG'], ...flags };
  const context = createContext(options, `username=orders\npassword=${password}\n`);
  return write.run(context, { arguments: ['db'], options: chosen });
}

const recipientCommands = {
  changeKey: [secretUpdateCommand, { fromEnvFile: ['-'] }],
  rollback: [secretRollbackCommand, {}],
  export: [envelopeCreateCommand, { fromVersion: 'latest' }],
  recipientRead: [secretReadCommand, {}],
} as const;

/** Runs a command that uses the stored values of the secret `db`. None of them changes the password. */
export function runRecipient(binding: string, scenario: RecipientScenario, options: CommandOptions): Promise<void> {
  const [command, flags] = recipientCommands[scenario];
  const chosen = { binding, kubeconfig: options.environment['KUBECONFIG'], ...flags };
  return command.run(createContext(options, 'username=changed\n'), { arguments: ['db'], options: chosen });
}

function createContext({ environment, print, signal }: CommandOptions, text: string): Context {
  const folders = resolveFolders(environment);
  const input = Readable.from([Buffer.from(text)]);
  return {
    output: new Output({ isJson: true, isQuiet: false, write: print, writeNote: print }),
    terminal: { input: input as never, isInteractive: false, write: print },
    input,
    environment,
    isKubectlPlugin: false,
    ...openLocalFiles(folders, print),
    signal,
    serve: () => undefined,
    now: () => Math.floor(Date.now() / 1000),
    settings: () => Promise.resolve(resolveSettings({}, environment, { profiles: {} }, folders.config)),
    progress: (_, work) => work,
  };
}
