/**
 * Writes files atomically, by writing and syncing a temporary file, renaming it, and then syncing the folder.
 * @module
 */
import { randomBytes } from 'node:crypto';
import {
  accessSync,
  closeSync,
  constants,
  copyFileSync,
  existsSync,
  fsyncSync,
  ftruncateSync,
  linkSync,
  lstatSync,
  mkdirSync,
  openSync,
  renameSync,
  rmSync,
  writeSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { detectSecretFormat } from '@letterlock/protocol';
import { CommandError, createUsageError } from '../errors/exit-status.ts';
import { isSafeToShowPath, formatSafePath } from '../errors/displayable-values.ts';
import { quotePathForShell } from '../errors/shell-word.ts';

export interface WriteOptions {
  /** Whether to replace an existing regular file. It defaults to false. */
  readonly isReplacing?: boolean;
  /** The file's mode. It defaults to 0o600. */
  readonly mode?: number;
}

/**
 * Checks that a file can be written. Call it before any irreversible step.
 * @param instead - The advice to give if the file exists.
 * @throws A usage error if the file cannot be written, or exists and `isReplacing` is false.
 */
export function checkTarget(
  path: string,
  isReplacing: boolean,
  instead = 'name another file, or replace it with --force',
): void {
  // A user who gives "-" as the path expects standard output, and would not notice a secret left in a file named "-".
  if (path === '-')
    throw createUsageError(
      'Cannot write to -: it is not a file name',
      'name a file, or omit --out if the command can write to standard output',
    );
  const folder = dirname(path);
  const folderStats = lstatSync(folder, { throwIfNoEntry: false });
  if (folderStats === undefined)
    throw createUsageError(
      `Cannot write ${formatSafePath(path)}: its folder does not exist`,
      isSafeToShowPath(path)
        ? `create it with: mkdir -p ${quotePathForShell(folder)}`
        : 'name a file in a folder that exists',
    );
  try {
    // The trailing slash makes the check fail unless the path is a folder. Creating a file in a folder needs write and
    // search permission.
    accessSync(`${folder}/`, constants.W_OK | constants.X_OK);
  } catch (cause) {
    throw toWriteError(path, cause);
  }
  const stats = lstatSync(path, { throwIfNoEntry: false });
  if (stats === undefined) return;
  if (!stats.isFile())
    throw createUsageError(`Cannot write ${path}: it exists and is not a regular file`, 'name another file');
  if (!isReplacing) throw createUsageError(`Cannot write ${path}: it exists`, instead);
}

/**
 * Disk space that is reserved for a file that has not been written yet. Disposing of this object releases the space.
 */
export interface ReservedFile extends Disposable {
  /**
   * Writes the reserved file atomically, and returns once the file has been synced to disk.
   * @throws A usage error if another file has been created at the same path since the space was reserved.
   */
  write(content: Uint8Array): void;
}

/**
 * Reserves disk space for a file, so that a full disk is detected before an irreversible step produces the content.
 * @throws A usage error, with the system's error as its cause.
 */
export function reserveFile(path: string, sizeBytes: number, options: WriteOptions = {}): ReservedFile {
  const isReplacing = options.isReplacing ?? false;
  checkTarget(path, isReplacing);
  const temporary = join(dirname(path), `.${basename(path)}.${randomBytes(6).toString('hex')}.part`);
  let descriptor: number | undefined;
  const close = (): void => {
    if (descriptor !== undefined) closeSync(descriptor);
    descriptor = undefined;
  };
  const release = (): void => {
    close();
    rmSync(temporary, { force: true });
  };
  const runOrRelease = (work: () => void): void => {
    try {
      work();
    } catch (cause) {
      release();
      throw toWriteError(path, cause);
    }
  };
  runOrRelease(() => {
    descriptor = openSync(temporary, 'wx', options.mode ?? 0o600);
    if (sizeBytes === 0) return;
    // Fill the file with random bytes, because zeros take no space on a compressing file system. Then sync the file,
    // because a network file system may report that it is full only at that point.
    writeAt(descriptor, randomBytes(sizeBytes));
    fsyncSync(descriptor);
  });
  return {
    write: (content) =>
      runOrRelease(() => {
        if (descriptor === undefined) throw new TypeError('Cannot write a file twice');
        writeAt(descriptor, content);
        ftruncateSync(descriptor, content.length);
        fsyncSync(descriptor);
        close();
        if (isReplacing) renameSync(temporary, path);
        else moveWithoutReplacing(temporary, path);
        syncFolder(dirname(path));
      }),
    [Symbol.dispose]: release,
  };
}

/**
 * Writes a file atomically, and returns once the file has been synced to disk.
 * @throws A usage error if the file exists and `isReplacing` is false.
 */
export function writeFileAtomically(path: string, content: Uint8Array | string, options: WriteOptions = {}): void {
  using file = reserveFile(path, 0, options);
  file.write(typeof content === 'string' ? Buffer.from(content) : content);
}

function writeAt(descriptor: number, bytes: Uint8Array): void {
  for (let offset = 0; offset < bytes.length;) {
    offset += writeSync(descriptor, bytes, offset, bytes.length - offset, offset);
  }
}

/**
 * Refuses a key that was given in place of the name of a new folder. That name would be printed and stored on disk.
 * @param input - The option or argument, as the error names it.
 */
export function checkNewFolderName(path: string, input: string): void {
  const form = detectSecretFormat(path);
  if (form !== undefined) throw createUsageError(`Cannot use ${input}: it is ${form}, not a path`, 'name a folder');
}

/**
 * Creates a folder that only the user can enter.
 * @throws A usage error if it cannot be created.
 */
export function createPrivateFolder(path: string): void {
  try {
    mkdirSync(path, { recursive: true, mode: 0o700 });
  } catch (cause) {
    throw toWriteError(path, cause);
  }
}

/**
 * Syncs a folder to disk, so that a rename or removal in the folder survives a crash. Does nothing if the folder is not
 * readable, or if its file system cannot sync folders.
 */
export function syncFolder(path: string): void {
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, 'r');
    fsyncSync(descriptor);
  } catch (error) {
    // Errors other than EIO only mean that this folder cannot be synced. The rename or removal itself has succeeded.
    if (getErrorCode(error) === 'EIO') throw error;
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

/**
 * The error codes of file systems without hard links, such as FAT, exFAT and some network mounts.
 * @source link(2)
 */
const noHardLinkCodes: ReadonlySet<string> = new Set(['EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'EMLINK']);

/**
 * Moves a file only if the target does not exist. A plain rename would replace a file that appeared in the meantime.
 */
export function moveWithoutReplacing(temporary: string, path: string, link: typeof linkSync = linkSync): void {
  try {
    link(temporary, path);
  } catch (error) {
    if (!noHardLinkCodes.has(getErrorCode(error))) throw error;
    // This file system has no hard links. Reserve the target name by creating an empty file, which fails if the name is
    // taken. The rename then replaces only that empty file.
    closeSync(openSync(path, 'wx', 0o600));
    try {
      renameSync(temporary, path);
    } catch (cause) {
      rmSync(path);
      throw cause;
    }
    return;
  }
  rmSync(temporary);
}

function getErrorCode(error: unknown): string {
  return (error as { readonly code?: string }).code ?? '';
}

const reasons: Readonly<Record<string, string>> = {
  ENOSPC: 'the disk is full',
  EDQUOT: 'the disk quota is used up',
  EFBIG: 'the file exceeds the file size limit',
  EACCES: 'permission denied',
  EPERM: 'permission denied',
  ENOENT: 'its folder does not exist',
  EROFS: 'the disk is read-only',
  EEXIST: 'it exists',
  ENOTDIR: 'part of the path is a file, not a directory',
};

/** Describes why the system refused a write, or returns undefined for an unexpected error. */
export function describeWriteFailure(cause: unknown): string | undefined {
  const code = getErrorCode(cause ?? {});
  return Object.hasOwn(reasons, code) ? reasons[code] : undefined;
}

export function toWriteError(path: string, cause: unknown): unknown {
  const reason = describeWriteFailure(cause);
  return reason !== undefined
    ? new CommandError(
        'usage',
        `Cannot write ${formatSafePath(path)}: ${reason}; nothing was left behind`,
        'name another file',
        cause,
      )
    : cause;
}

/** Checks whether a write failed for lack of disk space, in which case a smaller write might succeed. */
export function isOutOfSpace(error: unknown): boolean {
  return error instanceof CommandError && ['ENOSPC', 'EDQUOT', 'EFBIG'].includes(getErrorCode(error.cause ?? {}));
}

/**
 * Saves copies of the files that `--force` is about to replace. Overwriting a private key would otherwise lose
 * everything that was encrypted to that key. Each existing file is copied to `NAME.old-N`. All copies get the same N. N
 * is the lowest number for which none of the `NAME.old-N` files exists yet.
 * @returns The paths of the copies.
 * @throws A usage error if a copy cannot be written.
 */
export function backUpFiles(paths: readonly string[]): readonly string[] {
  const existing = paths.filter((path) => existsSync(path));
  for (let number = 1; ; number += 1) {
    const copies = existing.map((path) => `${path}.old-${number}`);
    if (copies.some((copy) => existsSync(copy))) continue;
    existing.forEach((path, index) => copyDurably(path, copies[index]!));
    return copies;
  }
}

/** Copies a file and its permission bits, and returns once the copy has been synced to disk. */
function copyDurably(path: string, copy: string): void {
  try {
    copyFileSync(path, copy, constants.COPYFILE_EXCL);
    const descriptor = openSync(copy, 'r');
    try {
      fsyncSync(descriptor);
    } finally {
      closeSync(descriptor);
    }
    syncFolder(dirname(copy));
  } catch (cause) {
    throw toWriteError(copy, cause);
  }
}

/** Returns an unused file name in the same folder, such as `alice-2.key` for `alice.key`. */
export function findUnusedName(path: string): string {
  const [, stem = path, extension = ''] = /^(.*[^/])(\.[^./]*)$/.exec(path) ?? [];
  for (let number = 2; ; number += 1) {
    const free = `${stem}-${number}${extension}`;
    if (!existsSync(free)) return free;
  }
}
