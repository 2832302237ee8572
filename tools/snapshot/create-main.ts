/**
 * `create-main.cjs FILE NODE OPTION…` creates the startup snapshot FILE for these Node options, and its record in
 * FILE.record. `find-snapshot.sh` runs this script on the user's machine, with the Node that it found at NODE.
 * @module
 */
import { execFileSync } from 'node:child_process';
import {
  closeSync,
  fsyncSync,
  lstatSync,
  openSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';

/** How long an unused snapshot is retained, for users who switch between versions of Node or Letterlock. */
const retentionMilliseconds = 30 * 24 * 3_600_000;
/** A step normally takes about a second. */
const timeout = 60_000;
/** The memory that must be available under a memory limit. docs/performance.md has the measured peak. */
const requiredMemoryBytes = 256 * 2 ** 20;

/** @throws Error if this Node or this machine must not create a snapshot. */
function checkConditions(node: string): void {
  // A version manager's shim can start another Node at any time, and the launcher would not notice.
  if (realpathSync(node) !== realpathSync(process.execPath))
    throw new Error(`Cannot create the snapshot: ${node} only starts another program`);
  // A container that exceeds its limit may lose all of its processes, not only the builder.
  if (process.constrainedMemory() > 0 && process.availableMemory() < requiredMemoryBytes)
    throw new Error('Cannot create the snapshot: too little memory is available');
}

function createSnapshot(file: string, options: readonly string[]): void {
  const temporary = `${file}.${process.pid}`;
  // The builder gets nothing from the caller, except a variable that Node may need in order to start at all.
  const isolated = { cwd: '/', env: { LD_LIBRARY_PATH: process.env['LD_LIBRARY_PATH'] }, timeout };
  const withSnapshot = [...options, `--snapshot-blob=${temporary}`];
  try {
    execFileSync(process.execPath, [...withSnapshot, '--build-snapshot', join(__dirname, 'snapshot-main.cjs')], {
      ...isolated,
      input: readFileSync(join(__dirname, 'modules.json')),
    });
    // A later Node may create a snapshot that does not work. This command also loads a module from disk.
    execFileSync(
      process.execPath,
      [...withSnapshot, '--', join(__dirname, '../lib/letterlock.js'), 'server', '--help'],
      {
        ...isolated,
        env: { ...isolated.env, XDG_CACHE_HOME: '/dev/null' },
      },
    );
    // The launcher checks only the size, so a crash must not leave a file of the right size without its content.
    const descriptor = openSync(temporary, 'r+');
    fsyncSync(descriptor);
    closeSync(descriptor);
    // The new record must never describe the old snapshot.
    rmSync(file, { force: true });
    const record = [`${statSync(temporary).size} ${options.join(' ')}`, ...describeLibraries()];
    writeFileSync(`${file}.record`, `${record.join('\n')}\n`, { flush: true });
    renameSync(temporary, file);
  } finally {
    rmSync(temporary, { force: true });
  }
}

/**
 * Lists the inode number, size and path of the shared libraries that contain Node and V8. Some distributions ship Node
 * as a small executable that stays the same when these libraries change.
 */
function describeLibraries(): readonly string[] {
  const { sharedObjects } = process.report.getReport() as { readonly sharedObjects: readonly string[] };
  return sharedObjects
    .filter((path) => /^lib(?:node|v8)/.test(basename(path)))
    .map((path) => {
      const { ino, size } = statSync(path, { bigint: true });
      return `${ino}-${size} ${path}`;
    });
}

function removeUnused(folder: string): void {
  for (const name of readdirSync(folder)) {
    const stats = lstatSync(join(folder, name), { throwIfNoEntry: false });
    if (stats !== undefined && Math.max(stats.atimeMs, stats.mtimeMs) < Date.now() - retentionMilliseconds)
      rmSync(join(folder, name), { recursive: true, force: true });
  }
}

const [file = '', node = '', ...options] = process.argv.slice(2);
checkConditions(node);
process.umask(0o077);
removeUnused(dirname(file));
createSnapshot(file, options);
