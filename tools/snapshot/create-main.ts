/**
 * `create-main.cjs FILE OPTION…` creates the startup snapshot FILE for this Node and these Node options, and its
 * checksum in FILE.sum. `find-snapshot.sh` runs this script on the user's machine.
 * @module
 */
import { execFileSync } from 'node:child_process';
import { lstatSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** How long an unused snapshot is retained, for users who switch between versions of Node or Letterlock. */
const retentionMilliseconds = 30 * 24 * 3_600_000;
/** A step normally takes about a second. */
const timeout = 60_000;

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
    const checksum = execFileSync('cksum', { input: readFileSync(temporary), encoding: 'utf8', timeout });
    writeFileSync(`${file}.sum`, `${checksum.trimEnd()} ${options.join(' ')}\n`);
    renameSync(temporary, file);
  } finally {
    rmSync(temporary, { force: true });
  }
}

function removeUnused(folder: string): void {
  for (const name of readdirSync(folder)) {
    const stats = lstatSync(join(folder, name), { throwIfNoEntry: false });
    if (stats !== undefined && Math.max(stats.atimeMs, stats.mtimeMs) < Date.now() - retentionMilliseconds)
      rmSync(join(folder, name), { recursive: true, force: true });
  }
}

const [file = '', ...options] = process.argv.slice(2);
process.umask(0o077);
removeUnused(dirname(file));
createSnapshot(file, options);
