/**
 * Describes the subcommands, options and values that can follow each command, as input for the generators of the shell
 * completion scripts.
 * @module
 */
import { verbs } from '@letterlock/protocol';
import { Option } from 'commander';
import { describeOptions, type CommandCatalog, type OptionDescription } from '../program/command-catalog.ts';
import { globalOptions } from '../program/global-options.ts';
import { describeServerOptions } from '../commands/service/server.ts';

export interface Candidate {
  readonly word: string;
  readonly help: string;
}

/**
 * The completions for one level of the command tree: the program itself, a group such as `secret`, or a command such as
 * `secret read`.
 */
export interface CommandNode {
  /** The command's name, with a space before each word, such as `" secret read"`. Empty for the program itself. */
  readonly path: string;
  /** The words that can follow the command: its subcommands, or the allowed values of its first argument. */
  readonly words: readonly Candidate[];
  readonly options: readonly Candidate[];
  /** The short and long names (such as `-o` and `--output`) of the options that take one value. */
  readonly valued: readonly string[];
  /** The short and long names of the options that take a list of values. */
  readonly variadic: readonly string[];
}

export interface Grammar {
  /** The global options, which every command takes. The `path` of this node is empty. */
  readonly shared: CommandNode;
  readonly nodes: readonly CommandNode[];
  /**
   * The allowed values of each option that has a fixed set of values. `path` is the command that has the option, and is
   * empty for a global option.
   */
  readonly choices: readonly { readonly path: string; readonly option: string; readonly values: readonly string[] }[];
}

export const shellNames = ['bash', 'zsh', 'fish'] as const;

const optionChoices: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>> = {
  '': { '-o': ['json', 'table'], '--output': ['json', 'table'] },
  ' grant put': { '--verbs': verbs },
  ' create secret': { '--dry-run': ['none', 'client', 'server'] },
  ' import secret': { '--dry-run': ['none', 'client', 'server'] },
  ' explain': { '--verb': verbs },
  ' key generate': { '--kind': ['P-256', 'P-384', 'Ed25519', 'RSA'] },
  ' quickstart': { '--mode': ['transient', 'durable'] },
};

const argumentChoices: Readonly<Record<string, readonly string[]>> = {
  completion: shellNames,
  'quorum peer-unseal': ['on', 'off'],
  'kubernetes explain': ['pod'],
};

/** Builds the completion grammar (subcommands, options and their values) from the definitions of the commands. */
export async function readGrammar(catalog: CommandCatalog): Promise<Grammar> {
  const own = new Map<string, readonly OptionDescription[]>(
    (await catalog.describe()).map(({ name, options }) => [name, options]),
  );
  own.set('server', await describeServerOptions());
  const listSubcommands = (group?: string): readonly Candidate[] =>
    Array.from(catalog.listSubcommands(group), ([word, help]) => ({ word, help }));
  const commands = [...new Set([...catalog.listSubcommands().keys(), ...own.keys()])].map((name) => {
    const values = (argumentChoices[name] ?? []).map((word) => ({ word, help: '' }));
    return createNode(` ${name}`, [...listSubcommands(name), ...values], own.get(name) ?? []);
  });
  const first = [...listSubcommands(), { word: 'help', help: 'Show the help of a command' }];
  return {
    shared: createNode('', [], [...describeOptions(globalOptions), { flags: '-h, --help', help: 'show help' }]),
    nodes: [createNode('', first, [{ flags: '-V, --version', help: 'print the version' }]), ...commands],
    choices: Object.entries(optionChoices).flatMap(([path, options]) =>
      Object.entries(options).map(([option, values]) => ({ path, option, values })),
    ),
  };
}

function createNode(path: string, words: readonly Candidate[], described: readonly OptionDescription[]): CommandNode {
  const options = described.map(({ flags, help }) => new Option(flags, help));
  const listSpellings = (isWanted: (option: Option) => boolean): readonly string[] =>
    options.filter(isWanted).flatMap(({ short, long }) => [short, long].filter((word) => word !== undefined));
  return {
    path,
    words,
    options: options.map(({ long, description }) => ({ word: long!, help: description })),
    valued: listSpellings(({ required, variadic }) => required && !variadic),
    variadic: listSpellings(({ variadic }) => variadic),
  };
}

/**
 * Puts text in single quotes. bash, zsh and fish escape quotes and backslashes differently, so an apostrophe is
 * replaced with a typographic apostrophe and backslashes are removed.
 */
export function quote(text: string): string {
  return `'${text.replaceAll("'", '’').replaceAll('\\', '')}'`;
}
