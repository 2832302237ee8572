/**
 * Reads, validates and atomically replaces the JSON files in which the CLI stores pinned server fingerprints and other
 * local data. A file that other users can write is refused. A corrupt file is an error, and is never silently replaced
 * with an empty file.
 * @module
 */
import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import { openObject, matching, type JcsValue, type Reader } from '@letterlock/protocol';
import { CommandError } from '../errors/exit-status.ts';
import { runWithFileLock } from '../files/lock-file.ts';
import { readInputFile } from '../files/read-file.ts';
import { writeFileAtomically } from '../files/write-file.ts';
import { quoteForShell } from '../errors/shell-word.ts';
import { warnIfInaccessible, writeInOwnFolder, type Warn } from './own-folder.ts';

/** Leaves room for the version numbers of about a million secrets. */
const limitBytes = 64 * 1_048_576;

/**
 * Returns a file's content, or undefined if it does not exist.
 * @throws An integrity error if the file is corrupt, or writable by other users.
 */
export function readJsonFile<T>(path: string, reader: Reader<T>): T | undefined {
  if (!existsSync(path)) return undefined;
  const { bytes, stats } = readInputFile(path, limitBytes, 'the state file');
  // The CLI's state files hold pinned server fingerprints and identity names, so anyone who can write these files can
  // choose whom this user trusts.
  if ((stats.mode & 0o022) !== 0) {
    throw new CommandError(
      'integrity',
      `Cannot use ${path}: others can write it`,
      `check its content, then: chmod 600 ${quoteForShell(path)}`,
    );
  }
  try {
    const value = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes)) as JcsValue;
    reader(value, '');
    // Return the parsed JSON instead of the validator's result, to preserve fields that a newer release has added.
    return value as T;
  } catch {
    throw new CommandError(
      'integrity',
      `Cannot use ${path}: it is damaged`,
      'restore the file from a backup, or remove it and recreate any pinned fingerprints or names that it held',
    );
  }
}

/**
 * Replaces a JSON file atomically, and returns once the file has been synced to disk.
 * @throws A usage error that names the folder that must be writable.
 */
export function writeJsonFile(path: string, value: unknown): void {
  writeInOwnFolder(dirname(path), () => writeText(path, value));
}

/**
 * A JSON file that several processes may read and change at the same time. If the file is missing, `read` returns the
 * `empty` value that was passed to the constructor.
 */
export class SharedFile<T> {
  readonly path: string;
  readonly #reader: Reader<T>;
  readonly #empty: T;
  readonly #warn: Warn;

  constructor(path: string, reader: Reader<T>, empty: T, warn: Warn = () => undefined) {
    this.path = path;
    this.#reader = reader;
    this.#empty = empty;
    this.#warn = warn;
  }

  /** Returns the file's content. It throws the same errors as `readJsonFile`. */
  read(): T {
    const content = readJsonFile(this.path, this.#reader);
    if (content === undefined) warnIfInaccessible(this.#warn, this.path);
    return content ?? this.#empty;
  }

  /**
   * Updates the file under a lock, so that a concurrent update from another process is not lost.
   * @param change - Returns the new content, or returns its argument unchanged to skip the write. The callback may be
   * called twice.
   * @throws The errors of `writeJsonFile` and of `change`.
   */
  change(change: (content: T) => T): void {
    const before = this.read();
    if (change(before) === before) return;
    writeInOwnFolder(dirname(this.path), () =>
      runWithFileLock(this.path, () => {
        const latest = this.read();
        const changed = change(latest);
        if (changed !== latest) writeText(this.path, changed);
      }),
    );
  }
}

function writeText(path: string, value: unknown): void {
  writeFileAtomically(path, `${JSON.stringify(value, undefined, 2)}\n`, { isReplacing: true });
}

export const anyText = matching(/^[^]*$/, 'text');

/** Creates a validator (a `Reader`) for a JSON object whose values all have the same type. */
export function createRecordReader<T>(member: Reader<T>): Reader<Readonly<Record<string, T>>> {
  return (value, at) => {
    openObject({})(value, at);
    return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, member(item as JcsValue, name)]));
  };
}
