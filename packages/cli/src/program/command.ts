/** Defines the shape of a command: its arguments, options, help and action. @module */
import type { Context } from './context.ts';

/** Maps each option, in commander's syntax (`--out <file>`, `--force`), to its help text. */
export type OptionSpecs = Readonly<Record<string, string>>;

/**
 * The options that take one value each time and may be repeated, as in kubectl. Unlike a list option, such an option
 * never takes the words that follow its value, and the parser does not split its value at commas or spaces.
 */
export const repeatedOptions = ['--from-literal', '--from-env-file'] as const;

/**
 * The type of an option's value. `--to <id...>` gives an array and `--file <path>` a string, or undefined if the option
 * is absent. `--force` and `--no-ack` give a boolean.
 */
type ValueOf<F extends string> = F extends `${string}<${string}...>` | `${(typeof repeatedOptions)[number]} <${string}`
  ? readonly string[] | undefined
  : F extends `${string}<${string}>`
    ? string | undefined
    : boolean;

type CamelCase<S extends string> = S extends `${infer Head}-${infer Tail}`
  ? `${Head}${Capitalize<CamelCase<Tail>>}`
  : S;
/** The property name that commander uses: `trustBoot` for `--trust-boot <fingerprint>`, and `ack` for `--no-ack`. */
type NameOf<F extends string> = F extends `${string}--no-${infer N}`
  ? N
  : F extends `${string}--${infer N} <${string}`
    ? CamelCase<N>
    : F extends `${string}--${infer N}`
      ? CamelCase<N>
      : never;
export type OptionValues<O extends OptionSpecs> = { readonly [F in keyof O & string as NameOf<F>]: ValueOf<F> };

/** Maps each example command line to a phrase that says what it does. */
export type Examples = Readonly<Record<string, string>>;

export interface Command<O extends OptionSpecs = OptionSpecs> {
  /** The paragraphs that the help shows below the summary. */
  readonly description?: string;
  /** Maps each positional argument, in commander's syntax (`<id>`, `[file]`), to its help text. */
  readonly arguments?: Readonly<Record<string, string>>;
  readonly options?: O;
  /**
   * The options that accept only one value, such as the recipient of `wrap`. Each option maps to the advice that is
   * shown if the user gives several values. For every other option that is not a list, the last value wins.
   */
  readonly singleValued?: Readonly<Record<string, string>>;
  /** The values that `--output` accepts in addition to `table` and `json`. See `Output.format`. */
  readonly outputFormats?: readonly string[];
  readonly examples: Examples;
  /** Builds additional help text. This function is called only when the command line names this command. */
  readonly details?: () => Promise<string>;
  /** True if the command parses its own flags, and receives all words as unparsed arguments. */
  readonly isPassThrough?: boolean;
  /** True if the arguments are another program's command line, which may contain empty words. */
  readonly hasForeignArguments?: boolean;
  /** Runs the command. `toExitReport` turns a thrown error into a message and an exit status. */
  run(
    context: Context,
    input: { readonly arguments: readonly string[]; readonly options: OptionValues<O> },
  ): Promise<void>;
}

/** Defines a command, and infers the types of its option values from the flags. */
export function defineCommand<const O extends OptionSpecs>(command: Command<O>): Command {
  return command;
}
