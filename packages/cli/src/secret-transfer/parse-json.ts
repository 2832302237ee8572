/**
 * Parses JSON, with the comments and trailing commas that configuration files often have. `JSON.parse` does not suit
 * secrets: it keeps only the last of two equal names, and its errors quote the input.
 * @module
 */
import type { CommandError } from '../errors/exit-status.ts';
import { createLineError, MappingBuilder, maxDepth, type DocumentNode } from './document.ts';

/**
 * Parses a JSON text.
 * @param source - The name of the input, for messages.
 * @throws A usage error that names the line.
 */
export function parseJson(text: string, source: string): DocumentNode {
  return new JsonParser(text, source).parse();
}

const gapPattern = /[ \t\r\n]+|\/\/[^\n]*|\/\*[^]*?\*\//y;
const literalPattern = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null/y;

class JsonParser {
  readonly #text: string;
  readonly #source: string;
  #at = 0;
  #line = 1;

  constructor(text: string, source: string) {
    this.#text = text;
    this.#source = source;
  }

  parse(): DocumentNode {
    const root = this.#readValue(0);
    if (this.#peek() !== undefined) throw this.#refuse('there is more text after the end of the document');
    return root;
  }

  #readValue(depth: number): DocumentNode {
    if (depth > maxDepth) throw this.#refuse(`it is nested more than ${maxDepth} levels deep`);
    if (this.#skip('{')) {
      const mapping = new MappingBuilder(this.#source);
      this.#readItems('}', () => {
        if (this.#peek() !== '"') throw this.#refuse('expected a name in double quotes');
        const line = this.#line;
        const name = this.#readString();
        if (!this.#skip(':')) throw this.#refuse('expected a colon');
        mapping.add(name, this.#readValue(depth + 1), line);
      });
      return { kind: 'mapping', entries: mapping.entries };
    }
    if (this.#skip('[')) {
      const items: DocumentNode[] = [];
      this.#readItems(']', () => items.push(this.#readValue(depth + 1)));
      return { kind: 'list', items };
    }
    if (this.#peek() === '"') return { kind: 'string', text: this.#readString() };
    const text = this.#match(literalPattern);
    if (text === undefined) throw this.#refuse('expected a value, such as text in double quotes');
    return { kind: text === 'null' ? 'null' : 'literal', text };
  }

  #readItems(end: string, readItem: () => unknown): void {
    while (!this.#skip(end)) {
      readItem();
      if (!this.#skip(',') && this.#peek() !== end) throw this.#refuse(`expected a comma or ${end}`);
    }
  }

  #readString(): string {
    let end = this.#at + 1;
    while (end < this.#text.length && this.#text[end] !== '"') end += this.#text[end] === '\\' ? 2 : 1;
    let text: string;
    try {
      text = JSON.parse(this.#text.slice(this.#at, end + 1)) as string;
    } catch {
      throw this.#refuse('a string is not closed, or has a line break, a tab or a backslash that is not escaped');
    }
    // UTF-8 cannot hold half of a surrogate pair, so encoding would change the value.
    if (!text.isWellFormed()) throw this.#refuse('a string has half of a surrogate pair');
    this.#at = end + 1;
    return text;
  }

  /** Skips white space and comments, and returns the next character. */
  #peek(): string | undefined {
    for (let gap = this.#match(gapPattern); gap !== undefined; gap = this.#match(gapPattern))
      this.#line += gap.split('\n').length - 1;
    return this.#text[this.#at];
  }

  #skip(character: string): boolean {
    if (this.#peek() !== character) return false;
    this.#at += 1;
    return true;
  }

  #match(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#text)?.[0];
    this.#at += found?.length ?? 0;
    return found;
  }

  #refuse(cause: string): CommandError {
    const reason = this.#at >= this.#text.length ? 'the text ends too early' : cause;
    return createLineError(this.#source, this.#line, `is not valid JSON (${reason})`, 'correct that line');
  }
}
