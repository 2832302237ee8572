/** The secrets that an import has read from a file or a server, before their names are checked. @module */
import { SecretBytes } from '@letterlock/client';
import { formatAsJson, type DocumentNode } from './document.ts';

/** One secret of a source: keys and values, or a single value. */
export interface SourceSecret {
  /** The name below the import's destination, as the source spells it. It is empty for the destination itself. */
  readonly name: string;
  readonly content: Map<string, SecretBytes> | SecretBytes;
  readonly fileName?: string | undefined;
  readonly type?: string | undefined;
  /** The expiry time, in seconds since 1970. */
  readonly expiresAt?: number | undefined;
  /** Facts about the values that the user may not expect. They never quote a value. */
  readonly notes: readonly string[];
}

/** A name that the source lists, but whose secret the import could not read. */
export interface Omission {
  readonly name: string;
  /** `skipped` if there is nothing to import, and `failed` if there may be. */
  readonly result: 'skipped' | 'failed';
  readonly detail: string;
}

export interface ImportSource {
  readonly secrets: readonly SourceSecret[];
  readonly omissions: readonly Omission[];
  /** The destination if `--path` is not given. It is empty for the top level, and undefined if there is no default. */
  readonly defaultPath: string | undefined;
}

/** Converts named nodes into a secret with keys. A list or a mapping becomes JSON text. */
export function createKeyedSecret(name: string, entries: Iterable<readonly [string, DocumentNode]>): SourceSecret {
  const content = new Map<string, SecretBytes>();
  const notes: string[] = [];
  for (const [key, node] of entries) {
    content.set(key, toBytes(node));
    notes.push(...describeConversion(key, node));
  }
  return { name, content, notes };
}

/** Converts a node into a secret that is a single value. */
export function createSingleSecret(name: string, node: DocumentNode): SourceSecret {
  return { name, content: toBytes(node), notes: describeConversion('the value', node) };
}

/** Erases the values of a source. */
export function eraseSource({ secrets }: ImportSource): void {
  for (const { content } of secrets)
    for (const value of content instanceof Map ? content.values() : [content]) value[Symbol.dispose]();
}

/** Joins the parts of a path, and leaves out empty parts. */
export function joinPath(...parts: readonly string[]): string {
  return parts.filter((part) => part !== '').join('/');
}

function toBytes(node: DocumentNode): SecretBytes {
  if (node.kind === 'binary') return SecretBytes.take(Buffer.from(node.base64, 'base64'));
  return SecretBytes.take(Buffer.from('text' in node ? node.text : formatAsJson(node)));
}

function describeConversion(subject: string, node: DocumentNode): string[] {
  if (node.kind === 'list' || node.kind === 'mapping') return [`${subject} is a ${node.kind}, stored as JSON text`];
  if (node.kind !== 'null') return [];
  return [node.text === '' ? `${subject} is empty` : `${subject} is a null, stored as the text that spells it`];
}
