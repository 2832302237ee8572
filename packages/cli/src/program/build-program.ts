/** Builds the commander parser and its help from the table of commands. @module */
import { Command as Parser, Option, type ParseOptionsResult } from 'commander';
import { readListOptions, repeatGlobalListOptions } from './list-options.ts';
import {
  describeOptions,
  type CommandDescription,
  type CommandEntry,
  type OptionDescription,
} from './command-catalog.ts';
import { catalog } from './command-table.ts';
import { globalOptions } from './global-options.ts';
import { repeatedOptions, type Command, type Examples } from './command.ts';
import { createUsageError } from '../errors/exit-status.ts';
import { version } from '../version.ts';

export const programExamples: Examples = {
  'letterlock dev': 'start a local service to try Letterlock',
  'letterlock key generate --out alice.key': 'create your key',
  'letterlock wrap --to bob --path team-a/db --file db.pem': 'send a file to bob as a one-time secret',
  'letterlock open iTM3E3-mXIFyJ2MKOjYShQ --out db.pem': 'open a one-time secret that was sent to you',
};

/**
 * The global options that can be repeated. They are not declared as variadic, because commander would then take a
 * following command name as another value.
 */
const repeatable: ReadonlySet<string> = new Set(['address', 'dial']);

/** The values of `--output` that every command accepts. */
const commonFormats = ['table', 'json'];

const pluginHelp = `
Every other command of this program also runs as "kubectl letterlock". Application teams use create, import,
secret, binding and envelope, which reach the service through kubectl, without an address or a fingerprint.`;

const collect = (value: string, before: readonly string[] | undefined): readonly string[] => [...(before ?? []), value];

/** The root parser, which parses the global options wherever they appear. */
class Program extends Parser {
  override parseOptions(words: string[]): ParseOptionsResult {
    return super.parseOptions(repeatGlobalListOptions(words));
  }
}

export type RunCommand = (command: Command, parser: Parser) => Promise<void>;

/**
 * Builds the command-line parser. To start quickly, it imports only the commands whose names occur in `words`, the
 * words of the command line. The other commands are registered with only their name and summary.
 */
export async function buildProgram(words: ReadonlySet<string>, run: RunCommand): Promise<Parser> {
  const program = new Program('letterlock')
    .description(
      'Letterlock delivers secrets to Kubernetes pods as files, and lets people send each other encrypted secrets.',
    )
    .version(version, '-V, --version', 'print the version')
    .helpOption('-h, --help', 'show help')
    .helpCommand('help [command]', 'show the help of a command')
    .configureHelp({ showGlobalOptions: true })
    .exitOverride()
    .addHelpText('after', formatExamples(programExamples));
  for (const [flags, help] of Object.entries(globalOptions)) {
    const option = new Option(flags, help);
    const name = option.attributeName();
    if (name === 'output') option.choices(commonFormats);
    if (repeatable.has(name)) option.argParser(collect);
    program.addOption(option);
  }
  const summaries = catalog.listSubcommands();
  const parsers = new Map<string, Parser>();
  for (const [heading, commands] of Object.entries(catalog.table)) {
    program.commandsGroup(heading);
    for (const [name, entry] of Object.entries(commands)) {
      const [first = '', word] = name.split(' ');
      const own = parsers.get(first) ?? program.command(first).description(summaries.get(first)!);
      parsers.set(first, own);
      const parser = word === undefined ? own : own.command(word).description(entry.summary);
      if (words.has(first) && (word === undefined || words.has(word))) await loadCommand(program, parser, entry, run);
    }
  }
  parsers.get('kubernetes')?.addHelpText('after', pluginHelp);
  return program;
}

/** Loads a command, and adds its arguments, options, help and action to its parser. */
async function loadCommand(program: Parser, parser: Parser, entry: CommandEntry, run: RunCommand): Promise<void> {
  const command = await entry.load();
  if (command.description !== undefined) parser.description(`${entry.summary}.\n\n${command.description}`);
  for (const [name, help] of Object.entries(command.arguments ?? {})) parser.argument(name, help);
  for (const [flags, help] of Object.entries(command.options ?? {})) {
    const option = new Option(flags, help);
    // This option allows only one value. Collect every occurrence of the option, so that `readListOptions` can reject a
    // second value. Commander would silently keep only the last value.
    if (command.singleValued?.[option.long!] !== undefined) option.argParser(collect);
    if (repeatedOptions.some((name) => name === option.long)) option.argParser(collect);
    parser.addOption(option);
  }
  if (Object.hasOwn(command.options ?? {}, '--dry-run <strategy>')) {
    const parseOptions = parser.parseOptions.bind(parser);
    parser.parseOptions = (words) => parseOptions(completeDryRun(words));
  }
  const formats = [...commonFormats, ...(command.outputFormats ?? [])];
  const output = program.options.find(({ long }) => long === '--output')!;
  output.choices([...new Set([...output.argChoices!, ...formats])]);
  if (command.details !== undefined) parser.addHelpText('after', `\n${await command.details()}`);
  parser.addHelpText('after', formatExamples(command.examples));
  if (command.isPassThrough === true) {
    parser.parent?.enablePositionalOptions();
    parser.allowUnknownOption().allowExcessArguments().passThroughOptions().usage('[settings]');
  }
  const withLists: Command = {
    ...command,
    run: (context, input) =>
      command.run(context, { ...input, options: readListOptions(context, command, input.options) }),
  };
  parser.action(() => {
    if (parser.parent !== program) takeOptionsFromGroup(parser);
    // An argument can be the name of another command, and that command's formats are then among the choices too.
    if (!formats.includes(program.opts<{ output?: string }>().output ?? 'table'))
      throw createUsageError(`Cannot use --output: expected one of ${formats.join(', ')}`, 'see --help');
    return run(withLists, parser);
  });
}

/**
 * Gives a subcommand the options that its group has parsed. A group that is also a command, such as `backup`, consumes
 * its own options even when they follow the name of a subcommand.
 */
function takeOptionsFromGroup(parser: Parser): void {
  for (const option of parser.options) {
    const value: unknown = parser.parent?.getOptionValue(option.attributeName());
    if (value !== undefined) parser.setOptionValue(option.attributeName(), value);
  }
}

/**
 * Rewrites a `--dry-run` without a strategy as `--dry-run=client`, as kubectl reads it. If the value were declared as
 * optional, commander would take a following name as the value.
 */
function completeDryRun(words: readonly string[]): string[] {
  return words.map((word, index) =>
    word === '--dry-run' && !['none', 'client', 'server'].includes(words[index + 1] ?? '') ? '--dry-run=client' : word,
  );
}

function formatExamples(examples: Examples): string {
  return `\nExamples:\n${Object.entries(examples)
    .map(([command, does]) => `  ${command}\n      ${does}`)
    .join('\n')}`;
}

export type { CommandDescription };

/** Returns the help of every command, in the order in which `letterlock --help` lists them. */
export function describeCommands(): Promise<CommandDescription[]> {
  return catalog.describe();
}

/** Returns the help of the options that every command accepts. */
export function describeGlobalOptions(): OptionDescription[] {
  return describeOptions(globalOptions);
}
