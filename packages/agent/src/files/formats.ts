/** Renders the content of one file: a single value, a template, or all values as JSON or dotenv. @module */
import { isUtf8 } from 'node:buffer';
import { base64Octets } from '@letterlock/crypto';
import { concatBytes, encodeUtf8, ProblemError, type ProblemCode } from '@letterlock/protocol';
import type { SecretValues } from '../delivery/secret-store.ts';
import type { FileSpecification } from './plan-files.ts';

const variableName = /^[A-Za-z_][A-Za-z0-9_]*$/;
const newline = encodeUtf8('\n');
const [quote, backslash, apostrophe, percent] = [0x22, 0x5c, 0x27, 0x25];
/**
 * Escapes for the characters that a shell interprets inside double quotes.
 * @source POSIX.1-2024 §2.2.3
 */
const shellEscapes = new Map([backslash, 0x22, 0x24, 0x60].map((byte) => [byte, Uint8Array.of(backslash, byte)]));

/**
 * Renders a file from a secret's values.
 * @returns The content, which the caller must erase.
 * @throws 'bad_request' or 'not_found', with a reason for the log.
 */
export function renderFile(file: FileSpecification, values: SecretValues): Uint8Array {
  if (file.template !== undefined) return renderTemplate(parseTemplate(file.template), values);
  return formats[file.format ?? 'raw'](file, values);
}

/**
 * Lists the keys that a dotenv file of a whole secret leaves out, because their names are not variable names. Refusing
 * the file instead would stop every new pod as soon as someone adds a key such as `tls.crt`. If no key is usable, none
 * is skipped, so that rendering fails.
 */
export function listSkippedKeys({ format, key }: FileSpecification, values: SecretValues): readonly string[] {
  if (format !== 'dotenv' || key !== undefined) return [];
  const invalid = [...values.keys()].filter((name) => !variableName.test(name));
  return invalid.length === values.size ? [] : invalid;
}

type Format = (file: FileSpecification, values: SecretValues) => Uint8Array;
const formats: Readonly<Record<NonNullable<FileSpecification['format']>, Format>> = {
  raw: ({ key }, values) => {
    const chosen = key ?? (values.size === 1 ? [...values.keys()][0] : undefined);
    if (chosen === undefined)
      throw createRenderError(
        'file_key_needed',
        'A raw file must name its key, because its secret has several keys. Add #<key> to the annotation letterlock.dev/secret-<n>',
      );
    return Uint8Array.from(selectEntries(chosen, values)[0]![1]);
  },
  json: ({ key }, values) => {
    const lines = selectEntries(key, values).map(([name, value]) =>
      concatErasing([encodeUtf8(`${JSON.stringify(name)}:`), writeJsonString(value)]),
    );
    const commas = lines.flatMap((line, n) => (n === 0 ? [line] : [encodeUtf8(','), line]));
    return concatErasing([encodeUtf8('{'), ...commas, encodeUtf8('}')]);
  },
  dotenv: (file, values) => {
    const skipped = listSkippedKeys(file, values);
    return concatErasing(
      selectEntries(file.key, values).flatMap(([name, value]) => {
        if (skipped.includes(name)) return [];
        if (!variableName.test(name)) {
          throw createRenderError(
            'dotenv_name',
            'A key of the secret is not a valid dotenv variable name. Use a template to give it another name',
          );
        }
        requireUtf8(value);
        if (value.includes(0)) throw createRenderError('dotenv_value', 'A dotenv value cannot contain a zero byte');
        // Shells and dotenv parsers take single-quoted text literally. A value that contains a single quote needs
        // double quotes and escapes instead.
        const isPlain = !value.includes(apostrophe);
        const delimiter = isPlain ? "'" : '"';
        const inner = expand(value, (byte) => (isPlain ? undefined : shellEscapes.get(byte)) ?? [byte]);
        return [encodeUtf8(`${name}=${delimiter}`), inner, encodeUtf8(delimiter), newline.slice()];
      }),
    );
  },
};

/**
 * Returns a secret's name-value pair for `key` (such as `password`). If `key` is undefined, returns all of the secret's
 * pairs in sorted order.
 */
function selectEntries(key: string | undefined, values: SecretValues): readonly (readonly [string, Uint8Array])[] {
  const names = key === undefined ? [...values.keys()].toSorted() : [key];
  return names.map((name) => {
    const value = values.get(name);
    if (value === undefined)
      throw createRenderError(
        'file_key_missing',
        'A file in the binding refers to a key that the secret lacks',
        'not_found',
      );
    return [name, value.expose()] as const;
  });
}

function concatErasing(chunks: readonly Uint8Array[]): Uint8Array {
  const out = concatBytes(chunks);
  for (const chunk of chunks) chunk.fill(0);
  return out;
}

type Part = { readonly text: Uint8Array } | { readonly key: string; readonly filters: readonly FilterName[] };
/** A parsed template: text with `<< .key | filter >>` expressions. */
export type Template = readonly Part[];

const expression = /^\s*\.([-._a-zA-Z0-9]{1,253})((?:\s*\|\s*[a-z0-9]+)*)\s*$/;
/**
 * Matches the `<<` that opens an expression. A space, tab or dot must follow, so that YAML merge keys and
 * here-documents stay literal.
 */
const opening = /<<(?=[ \t.])/g;
const closing = '>>';
const markLength = 2;

/**
 * Parses a template.
 * @throws 'bad_request' with the reason `template_syntax` or `template_filter`.
 */
export function parseTemplate(source: string): Template {
  const parts: Part[] = [];
  let at = 0;
  for (const { index: start } of source.matchAll(opening)) {
    // Skip a `<<` that is inside the previous template expression.
    if (start < at) continue;
    const end = source.indexOf(closing, start + markLength);
    if (end < 0) throw createRenderError('template_syntax', 'A template expression is missing its closing >>');
    if (start > at) parts.push({ text: encodeUtf8(source.slice(at, start)) });
    parts.push(parseExpression(source.slice(start + markLength, end)));
    at = end + markLength;
  }
  if (at < source.length) parts.push({ text: encodeUtf8(source.slice(at)) });
  return parts;
}

/**
 * Fills a template with a secret's values.
 * @param charge - Receives the size of each value before it is copied or filtered, and may throw to stop the work.
 * @returns The content, which the caller must erase.
 * @throws 'not_found' with the reason `template_key_missing`.
 */
export function renderTemplate(template: Template, values: SecretValues, charge?: (bytes: number) => void): Uint8Array {
  const chunks = template.map((part) => ('text' in part ? part.text : renderExpression(part, values, charge)));
  const out = concatBytes(chunks);
  for (const [n, chunk] of chunks.entries()) if (!('text' in template[n]!)) chunk.fill(0);
  return out;
}

function parseExpression(source: string): Part {
  const [, key, chain] = expression.exec(source) ?? [];
  if (key === undefined || chain === undefined) {
    throw createRenderError(
      'template_syntax',
      'A template expression must have the form << .key >> or << .key | filter >>',
    );
  }
  const names = chain.split('|').flatMap((name) => (name.trim() === '' ? [] : [name.trim()]));
  for (const name of names) {
    if (!Object.hasOwn(filters, name)) {
      throw createRenderError(
        'template_filter',
        `A template uses an unknown filter. This agent supports ${Object.keys(filters).join(', ')}`,
      );
    }
  }
  return { key, filters: names as FilterName[] };
}

function renderExpression(
  part: Extract<Part, { readonly key: string }>,
  values: SecretValues,
  charge: ((bytes: number) => void) | undefined,
): Uint8Array {
  const value = values.get(part.key);
  if (value === undefined) {
    throw createRenderError(
      'template_key_missing',
      'A template names a key that the secret does not have',
      'not_found',
    );
  }
  charge?.(value.lengthBytes);
  let bytes: Uint8Array = Uint8Array.from(value.expose());
  for (const name of part.filters) {
    charge?.(bytes.length);
    const filtered = filters[name](bytes);
    bytes.fill(0);
    bytes = filtered;
  }
  return bytes;
}

const unreserved = toByteSet('ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~');
const hexadecimal = encodeUtf8('0123456789ABCDEF');
const endOfControls = 0x20;
const shortEscapes = new Map([
  [0x08, 'b'],
  [0x09, 't'],
  [0x0a, 'n'],
  [0x0c, 'f'],
  [0x0d, 'r'],
]);

/**
 * The template filters. They work on bytes, because a string cannot be erased from memory. Each filter returns a new
 * buffer.
 */
export const filters = {
  /**
   * Percent-encodes every byte except the unreserved URL characters.
   * @source RFC 3986 §2.1, §2.3
   */
  urlencode: (bytes) =>
    expand(bytes, (byte) =>
      unreserved.has(byte) ? [byte] : [percent, hexadecimal[byte >> 4]!, hexadecimal[byte & 0x0f]!],
    ),
  /**
   * Encodes as base64 with padding.
   * @source RFC 4648 §4
   */
  base64: base64Octets,
  /**
   * Encodes as a JSON string, including the quotes.
   * @source RFC 8259 §7
   */
  json: writeJsonString,
  /** Quotes the value as a single word for a POSIX shell. */
  shellquote: (bytes) => {
    if (bytes.includes(0))
      throw createRenderError('template_value', 'The shellquote filter cannot quote a value that contains a zero byte');
    const inner = expand(bytes, (byte) =>
      byte === apostrophe ? [apostrophe, backslash, apostrophe, apostrophe] : [byte],
    );
    return enclose(inner, apostrophe);
  },
} as const satisfies Readonly<Record<string, (bytes: Uint8Array) => Uint8Array>>;
type FilterName = keyof typeof filters;

/**
 * Encodes bytes as a JSON string.
 * @throws 'bad_request' if the bytes are not UTF-8.
 */
function writeJsonString(bytes: Uint8Array): Uint8Array {
  requireUtf8(bytes);
  const inner = expand(bytes, (byte) => {
    if (byte === quote || byte === backslash) return [backslash, byte];
    if (byte >= endOfControls) return [byte];
    const short = shortEscapes.get(byte);
    return encodeUtf8(short === undefined ? `\\u${byte.toString(16).padStart(4, '0')}` : `\\${short}`);
  });
  return enclose(inner, quote);
}

/**
 * Checks that the bytes are valid UTF-8.
 * @throws 'bad_request' if the bytes are not UTF-8.
 */
function requireUtf8(bytes: Uint8Array): void {
  if (isUtf8(bytes)) return;
  throw createRenderError('value_not_text', "The file's format requires UTF-8 text, but a value is not valid UTF-8");
}

/** Replaces each byte with the bytes that `each` returns for it. */
function expand(bytes: Uint8Array, each: (byte: number) => ArrayLike<number>): Uint8Array {
  let length = 0;
  for (const byte of bytes) length += each(byte).length;
  const out = new Uint8Array(length);
  let at = 0;
  for (const byte of bytes) {
    const some = each(byte);
    out.set(some, at);
    at += some.length;
  }
  return out;
}

function enclose(inner: Uint8Array, by: number): Uint8Array {
  const out = concatBytes([Uint8Array.of(by), inner, Uint8Array.of(by)]);
  inner.fill(0);
  return out;
}

function toByteSet(text: string): ReadonlySet<number> {
  return new Set(encodeUtf8(text));
}

/** Creates an error with a machine-readable reason and a human-readable detail. */
function createRenderError(reason: string, detail: string, code: ProblemCode = 'bad_request'): ProblemError {
  return new ProblemError(code, { reason, detail });
}
