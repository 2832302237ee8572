/**
 * Prints results on standard output, as a table or as JSON, and prints notes for people on standard error. Every method
 * escapes its text for the terminal, so callers can pass untrusted names and reasons unchanged.
 * @module
 */
import { escapeJson } from '@letterlock/protocol';
import { escapeDocument, escapeForTerminal, escapeLines, escapeValue, type Lines } from './escape-for-terminal.ts';

/**
 * A value in a command's result. A time is a number of seconds since 1970, and is also printed as that number in JSON
 * output.
 */
export type ResultValue =
  string | number | boolean | readonly ResultValue[] | { readonly [name: string]: ResultValue | undefined };
export type Result = Readonly<Record<string, ResultValue | undefined>>;

/**
 * One row of labelled output: a label and its text. If the text is an array, each string is printed on its own line,
 * and a row without text is omitted.
 */
export type Row = readonly [label: string, text: string | readonly string[] | undefined];

export interface OutputOptions {
  readonly isJson: boolean;
  /** The value of `--output`, if it was given. */
  readonly format?: string | undefined;
  readonly isQuiet: boolean;
  readonly write: (text: string) => void;
  readonly writeNote: (text: string) => void;
}

export class Output {
  readonly isJson: boolean;
  /** The output format: `table`, `json`, or one of the command's own `outputFormats`. */
  readonly format: string;
  readonly isQuiet: boolean;
  readonly #write: (text: string) => void;
  readonly #writeNote: (text: string) => void;
  readonly #printedWarnings = new Set<string>();
  #isContentSaved = false;

  constructor(options: OutputOptions) {
    this.isJson = options.isJson;
    this.format = options.isJson ? 'json' : (options.format ?? 'table');
    this.isQuiet = options.isQuiet;
    this.#write = options.write;
    this.#writeNote = options.writeNote;
  }

  /**
   * Whether the command has already written the secret to a file. If so, a failure to print the result is only a
   * warning.
   */
  get isContentSaved(): boolean {
    return this.#isContentSaved;
  }

  /** Records that the command has written the secret to a file, so that a later failure to print is only a warning. */
  markContentSaved(): void {
    this.#isContentSaved = true;
  }

  /**
   * Prints one result as JSON or as labelled lines. With `--quiet`, prints only the value of the first line, for use in
   * scripts.
   */
  result(result: Result, rows: readonly Row[]): void {
    if (this.isJson) this.#json(result);
    else if (this.isQuiet) this.#write(`${escapeValue(flattenRows(rows)[0]?.text ?? '')}\n`);
    else this.#write(formatRows(rows));
  }

  /** Prints a list as a JSON array under `name`, or as a table with a header. */
  list<T extends Result>(
    name: string,
    items: readonly T[],
    header: readonly string[],
    cells: (item: T) => readonly string[],
  ): void {
    if (this.isJson) {
      this.#json({ [name]: items });
      return;
    }
    const lines = items.map((item) => cells(item).map(escapeForTerminal));
    const rows = this.isQuiet ? lines : [header, ...lines];
    const widths = header.map((_, column) =>
      rows.reduce((widest, row) => Math.max(widest, row[column]?.length ?? 0), 0),
    );
    for (const row of rows) {
      this.#write(
        `${row
          .map((cell, column) => cell.padEnd(widths[column] ?? 0))
          .join('  ')
          .trimEnd()}\n`,
      );
    }
  }

  /** Prints one line of a log: its fields, separated by two spaces. */
  fields(fields: readonly string[]): void {
    this.#write(`${fields.map(escapeForTerminal).join('  ')}\n`);
  }

  /** Prints one line that is already JSON, such as a line of an audit file. */
  jsonLine(line: string): void {
    this.#write(`${escapeJson(line).replaceAll('\n', '\\n')}\n`);
  }

  /**
   * Prints a multi-line document, such as a certificate. Line breaks are not escaped, so never include untrusted text
   * in the document.
   */
  text(text: string): void {
    this.#write(escapeDocument(text));
  }

  /** Prints a human-readable note on standard error, unless `--quiet` is given. Pass an array for several lines. */
  note(lines: Lines): void {
    if (!this.isQuiet) this.#writeNote(`${escapeLines(lines)}\n`);
  }

  /** Prints labelled lines on standard error, unless `--quiet` is given. */
  noteRows(rows: readonly Row[]): void {
    if (!this.isQuiet) this.#writeNote(formatRows(rows));
  }

  /** Prints a warning on standard error, even with `--quiet`. A repeated warning is printed only once. */
  warn(text: string): void {
    if (this.#printedWarnings.has(text)) return;
    this.#printedWarnings.add(text);
    this.warnEachTime(text);
  }

  /**
   * Prints a warning even if it was printed before. `warn` stores each text in order to suppress repeats, but this
   * method does not, so memory does not grow in a keeper that runs for months and warns about many pods.
   */
  warnEachTime(text: string): void {
    this.#writeNote(`letterlock: Warning: ${escapeForTerminal(text)}\n`);
  }

  #json(value: Result): void {
    this.jsonLine(JSON.stringify(value));
  }
}

function flattenRows(rows: readonly Row[]): readonly { readonly label: string; readonly text: string }[] {
  return rows.flatMap(([label, text]) => [text ?? []].flat().map((each) => ({ label, text: each })));
}

/**
 * Formats rows as labelled lines. A line without a label is indented like the other lines, so that its text cannot be
 * mistaken for a label.
 */
function formatRows(rows: readonly Row[]): string {
  const lines = flattenRows(rows).map(({ label, text }) => ({ label: escapeValue(label), text }));
  const width = lines.reduce((widest, { label }) => Math.max(widest, label.length), 0);
  return lines
    .map(({ label, text }) => `${width === 0 ? '' : label.padEnd(width + 2)}${escapeForTerminal(text)}\n`)
    .join('');
}

export interface ProgressStream {
  readonly isTTY?: boolean;
  write(text: string): unknown;
}

const delayMilliseconds = 1000;
const frameMilliseconds = 100;
const frames = ['|', '/', '-', '\\'] as const;

/**
 * Waits for a promise. If that takes more than a second, shows a spinner with the elapsed time until the promise
 * settles.
 * @param what - The spinner's label, or a function that returns the current label.
 */
export async function withProgress<T>(
  stream: ProgressStream,
  isQuiet: boolean,
  what: string | (() => string),
  work: Promise<T>,
): Promise<T> {
  if (stream.isTTY !== true || isQuiet) return work;
  let ticks = 0;
  let timer: NodeJS.Timeout = setTimeout(() => {
    timer = setInterval(() => {
      const seconds = Math.floor((delayMilliseconds + ticks * frameMilliseconds) / 1000);
      const label = typeof what === 'string' ? what : what();
      stream.write(`\r${frames[ticks % frames.length]!} ${escapeForTerminal(label)} (${seconds} s)\x1b[K`);
      ticks += 1;
    }, frameMilliseconds);
  }, delayMilliseconds);
  try {
    return await work;
  } finally {
    // `timer` is either the initial timeout or the interval. clearTimeout clears both kinds.
    clearTimeout(timer);
    if (ticks > 0) stream.write('\r\x1b[K');
  }
}
