/**
 * Parses env files in the syntax of dotenv and Docker Compose. The parser never expands a variable or runs a command.
 * Errors state the line number and the cause, and never quote a variable's value.
 * @module
 */
import { isUtf8 } from 'node:buffer';
import { toUtf8 } from '@letterlock/protocol';
import { createUsageError, type CommandError } from '../errors/exit-status.ts';

export interface EnvFileEntry {
  readonly name: string;
  readonly value: string;
  /** The line on which the entry starts, counted from 1. */
  readonly line: number;
  /**
   * Whether the value is enclosed in backticks. The backticks remain part of the value, although dotenv would remove
   * them.
   */
  readonly hasBackticks: boolean;
}

/**
 * Matches a valid variable name: letters, digits, and the punctuation that Java, .NET and Spring use in the names of
 * settings.
 */
const namePattern = /^[\p{L}\p{M}\p{N}_.:[\]-]+$/u;
/**
 * The escapes that are decoded inside double quotes. dotenv and Docker Compose agree on `\n` and `\r`, and `\"` is the
 * only way to write a double quote.
 */
const escapes: Readonly<Record<string, string>> = { n: '\n', r: '\r', '"': '"' };
/**
 * Matches the characters that form an ambiguous escape when they follow a backslash, as in `\t`. Docker Compose decodes
 * these escapes, but dotenv leaves the backslash in the value.
 */
const disputedEscape = /^[\\$abftv0]$/;

/** The advice that a command gives for content that is not an env file. */
export interface EnvFileAdvice {
  readonly forOneValue: string;
  readonly forBinary: string;
}

/**
 * Returns the entries of an env file in their order.
 * @param path - The path of the secret, for messages.
 * @param advice - Default: the advice of `letterlock run`.
 * @throws CommandError if a line is ambiguous or cannot become a variable.
 */
export function parseEnvFile(
  content: Uint8Array,
  path: string,
  advice: EnvFileAdvice = {
    forOneValue: `give it as --secret NAME=${path}`,
    forBinary: `give binary content with --file NAME=${path}`,
  },
): EnvFileEntry[] {
  const lines = decodeLines(content, path, advice);
  const entries = new Map<string, EnvFileEntry>();
  const wholeSecret = `if the secret is one value, ${advice.forOneValue}`;
  for (let index = 0; index < lines.length; index += 1) {
    const line = index + 1;
    const refuse = (cause: string, next: string): CommandError => refuseLine(path, line, cause, next);
    // Strip a byte order mark from every line, because concatenated files can have one in the middle.
    const text = lines[index]!.replace(/^[ \t\uFEFF]+/, '');
    if (text.trim() === '' || text.startsWith('#')) continue;
    const sign = text.indexOf('=');
    if (sign < 1) throw refuse('is not KEY=VALUE', `put a multi-line value in quotes; ${wholeSecret}`);
    const name = trimSpaces(text.slice(0, sign)).replace(/^export[ \t]+/, '');
    if (!namePattern.test(name) || name.endsWith(':')) {
      const cause = 'has a space or another invalid character in the variable name before "="';
      throw refuse(cause, `write KEY=VALUE; ${wholeSecret}`);
    }
    const rest = text.slice(sign + 1);
    const isQuoted = /^[ \t]*["']/.test(rest);
    let value: string;
    if (isQuoted) {
      ({ value, lastIndex: index } = readQuoted(lines, index, rest, path));
    } else {
      value = trimSpaces(rest.split(/[ \t]#/, 1)[0]!);
      if (looksLikeBase64(name, value, lines))
        throw refuse('looks like base64 and not like KEY=VALUE', `put the value in quotes; ${wholeSecret}`);
    }
    const earlier = entries.get(name);
    if (earlier !== undefined && earlier.value !== value)
      throw refuse(`sets the same variable as line ${earlier.line}, to a different value`, 'remove one of the lines');
    entries.set(name, { name, value, line, hasBackticks: !isQuoted && /^`.*`$/.test(value) });
  }
  return [...entries.values()];
}

function decodeLines(content: Uint8Array, path: string, advice: EnvFileAdvice): string[] {
  const bytes = toUtf8(content);
  const lines = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    .toString('latin1')
    .split(/\r{0,2}\n|\r/);
  if (bytes.buffer !== content.buffer) bytes.fill(0);
  return lines.map((text, index) => {
    const line = Buffer.from(text, 'latin1');
    const next = `save the env file as UTF-8, or ${advice.forBinary}`;
    if (line.includes(0))
      throw refuseLine(path, index + 1, 'has a NUL byte, which an environment variable cannot hold', next);
    // Invalid UTF-8 is allowed in a comment, but not in a value. A line that starts with `#` may turn out to be inside
    // a quoted value, so an invalid line of that kind is replaced with a marker that `readQuoted` rejects.
    if (isUtf8(line)) return line.toString();
    if (/^[ \t]*#/.test(text)) return invalidComment;
    throw refuseLine(path, index + 1, 'is not UTF-8', next);
  });
}

/**
 * The placeholder for an env file's comment line that is not valid UTF-8. The placeholder contains a NUL byte. The
 * parser rejects real lines with a NUL byte, so the two cannot be confused.
 */
const invalidComment = '#\0';

/** Reads a quoted value that starts in `rest` and may continue on the following lines. */
function readQuoted(
  lines: readonly string[],
  firstIndex: number,
  rest: string,
  path: string,
): { readonly value: string; readonly lastIndex: number } {
  const start = rest.search(/["']/);
  const quote = rest[start];
  let value = '';
  for (let index = firstIndex; index < lines.length; index += 1) {
    const refuse = (cause: string, next: string): CommandError => refuseLine(path, index + 1, cause, next);
    const text = index === firstIndex ? rest.slice(start + 1) : lines[index]!;
    if (text === invalidComment) throw refuse('is not UTF-8', 'save the env file as UTF-8');
    for (let at = 0; at < text.length; at += 1) {
      const character = text[at]!;
      if (character === quote) {
        if (/^[ \t]*(?:#|$)/.test(text.slice(at + 1))) return { value, lastIndex: index };
        const opened = index === firstIndex ? '' : ` of the value that starts on line ${firstIndex + 1}`;
        throw refuse(
          `has text after the closing quote${opened}`,
          'enclose the whole value in the other kind of quotes',
        );
      }
      const escaped = quote === '"' && character === '\\' ? (text[at + 1] ?? '') : '';
      if (disputedEscape.test(escaped)) {
        const cause = 'has a backslash in double quotes that dotenv and Docker Compose read differently';
        throw refuse(cause, 'write the exact value in single quotes');
      }
      const decoded = escapes[escaped];
      value += decoded ?? character;
      if (decoded !== undefined) at += 1;
    }
    value += '\n';
  }
  const next = 'close the quote, or enclose the whole value in the other kind of quotes';
  throw refuseLine(path, firstIndex + 1, 'opens a quote that is never closed', next);
}

/**
 * Detects a line that is really base64 text, such as a password or part of a PEM key. Its `=` padding would be mistaken
 * for the equals sign of `KEY=VALUE`, and the secret would become the variable's name.
 */
function looksLikeBase64(name: string, value: string, lines: readonly string[]): boolean {
  if ((name.length + 1 + value.length) % 4 !== 0 || !/^[\w-]+$/.test(name)) return false;
  if (value === '=') return true;
  const isMixedCase = /[a-z]/.test(name) && /[A-Z]/.test(name);
  if (value !== '' || !isMixedCase) return false;
  // A line such as `myName=` is more likely an empty variable than base64. Treat the line as base64 only if the file
  // has no other line, or if the name is long and looks random.
  const isOnlyLine = lines.every((line) => line === '' || line === `${name}=`);
  return isOnlyLine || (name.length > 16 && /\d[A-Za-z]+\d/.test(name));
}

function trimSpaces(text: string): string {
  let end = text.length;
  while (text[end - 1] === ' ' || text[end - 1] === '\t') end -= 1;
  return text.slice(0, end).replace(/^[ \t]+/, '');
}

function refuseLine(path: string, line: number, cause: string, next: string): CommandError {
  return createUsageError(`Cannot use ${path}: line ${line} ${cause}`, next);
}
