/** Tests how the installed launcher finds, checks and creates its snapshot. A shell script takes Node's place. @module */
import { execFile, spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import { selectProgram } from './select-program.ts';

const isRoot = process.getuid?.() === 0;
/** Root passes every permission check unless it drops its capabilities. */
const withoutPrivileges = isRoot ? ['setpriv', '--bounding-set=-all', '--inh-caps=-all'] : [];

let folder: string;
const path = (name: string): string => join(folder, name);
const launcher = 'package/tools/package/bin/letterlock';
const snapshots = 'home/.cache/letterlock/snapshots';

function write(name: string, text: string): void {
  fs.mkdirSync(dirname(path(name)), { recursive: true });
  fs.writeFileSync(path(name), text, { mode: 0o755 });
}

/**
 * Writes a Node that creates a fake snapshot, or prints its arguments and its standard input. It refuses a snapshot
 * whose first word has changed.
 */
function writeNode(version: string, beforeCreating = ''): void {
  write(
    'bin/node',
    `#!/bin/sh
    case $1:$2 in
      --version:) echo >>"${path('version-checks')}"; echo ${version} ;;
      --:*create-main.cjs)
        echo >>"${path('attempts')}"; cat; echo noise; echo noise >&2; ${beforeCreating}
        file=$3; shift 4; echo 'snapshot of ${version}' >"$file"; echo "20 $*" >"$file.record"
        stat -c '%i-%s %n' "${path('libnode.so')}" >>"$file.record" ;;
      *)
        for word; do
          case $word in --snapshot-blob=*)
            file=\${word#*=}; read -r first _ <"$file"; [ "$first" = snapshot ] || exit 14; rm -f "$file.start-$$" ;;
          esac
        done
        echo "$*"; cat ;;
    esac`,
  );
}

beforeEach(() => {
  folder = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'letterlock snapshot-')));
  for (const bin of ['tools/package/bin', 'packages/cli/bin'])
    fs.cpSync(bin, path(`package/${bin}`), { recursive: true });
  write('package/dist/npm/lib/letterlock.js', '');
  write('package/dist/npm/snapshot/id', 'first\n');
  write('attempts', '');
  write('libnode.so', 'first');
  fs.mkdirSync(path('home'));
  writeNode('v26.1.0');
});
afterEach(() => fs.rmSync(folder, { recursive: true, force: true }));

const createEnvironment = (): NodeJS.ProcessEnv => ({ PATH: `${path('bin')}:/usr/bin:/bin`, HOME: path('home') });
const countAttempts = (): number => fs.readFileSync(path('attempts')).length;

function setModified(file: string, hoursAgo: number): void {
  const time = new Date(Date.now() - hoursAgo * 3_600_000);
  fs.utimesSync(file, time, time);
}

/** Replaces a file with a backdated file of the same size, as a package manager may do. */
function replaceWithCopy(name: string): void {
  fs.copyFileSync(path(name), path('copy'));
  setModified(path('copy'), 24);
  fs.renameSync(path('copy'), path(name));
}

/** Makes the snapshot older than one of Node's files, and newer than the other. */
function overwriteAfter(snapshot: string, name: string): void {
  for (const each of ['bin/node', 'libnode.so']) setModified(path(each), each === name ? 1 : 3);
  setModified(snapshot, 2);
}

/** Runs the launcher, checks that the program ran undisturbed, and returns the snapshot that it started from. */
function start(variables: NodeJS.ProcessEnv = {}, command = 'status'): string | undefined {
  const { status, stdout, stderr } = spawnSync('env', [...withoutPrivileges, path(launcher), ...command.split(' ')], {
    cwd: folder,
    encoding: 'utf8',
    env: { ...createEnvironment(), ...variables },
    input: 'input',
  });
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  expect(stdout).toMatch(new RegExp(`^--disable-proto.* -- .*/letterlock\\.js ${command}\ninput$`));
  return /--snapshot-blob=(.*?) --/.exec(stdout)?.[1];
}

test('creates a snapshot in a private folder on the first run, and reuses it', () => {
  const first = start();
  expect(dirname(first!)).toBe(path(snapshots));
  expect(fs.readdirSync(path(snapshots))).toHaveLength(2);
  expect(fs.statSync(path(snapshots)).mode & 0o777).toBe(0o700);
  expect(start()).toBe(first);
  expect(countAttempts()).toBe(1);
});

test('asks Node for its version only until a snapshot exists', () => {
  expect([start(), start()]).not.toContain(undefined);
  expect(fs.readFileSync(path('version-checks'))).toHaveLength(1);
});

test('refuses a Node that is too old, even if it replaced one that has a snapshot', () => {
  start();
  writeNode('v25.9.0');
  replaceWithCopy('bin/node');
  const { status, stderr } = spawnSync(path(launcher), ['status'], { encoding: 'utf8', env: createEnvironment() });
  expect({ status, stderr }).toEqual({ status: 7, stderr: expect.stringContaining('Node is v25.9.0') });
  expect(countAttempts()).toBe(1);
});

test('finds Node under bash although the caller exported a function named node', () => {
  const script = 'node() { command node "$@"; }; export -f node; exec bash --posix "$0" status';
  const { stdout } = spawnSync('bash', ['-c', script, path(launcher)], { encoding: 'utf8', env: createEnvironment() });
  expect(stdout).toContain('--snapshot-blob');
});

test('stores the snapshot below XDG_CACHE_HOME only if that path is absolute', () => {
  expect(dirname(start({ XDG_CACHE_HOME: path('cache') })!)).toBe(path('cache/letterlock/snapshots'));
  expect(dirname(start({ XDG_CACHE_HOME: 'cache' })!)).toBe(path(snapshots));
});

test.each([
  { name: 'Node is another build of the same version', change: () => writeNode('v26.1.0', ': longer') },
  { name: 'Node was replaced by a file of the same size', change: () => replaceWithCopy('bin/node') },
  { name: 'Node was overwritten', change: (file: string) => overwriteAfter(file, 'bin/node') },
  { name: 'libnode was replaced by a file of the same size', change: () => replaceWithCopy('libnode.so') },
  { name: 'libnode was overwritten', change: (file: string) => overwriteAfter(file, 'libnode.so') },
  { name: 'the architecture differs', change: () => write('bin/uname', '#!/bin/sh\necho other') },
  { name: 'the program was updated', change: () => write('package/dist/npm/snapshot/id', 'second\n') },
  {
    name: "Node's options have changed",
    change: () => write(launcher, fs.readFileSync(path(launcher), 'utf8').replace('size=16', 'size=32')),
  },
  { name: 'the snapshot is truncated', change: (file: string) => fs.truncateSync(file, 5) },
  { name: 'the record is missing', change: (file: string) => fs.rmSync(`${file}.record`) },
  { name: 'the record is empty', change: (file: string) => fs.truncateSync(`${file}.record`) },
])('creates a new snapshot when $name', ({ change }) => {
  change(start()!);
  expect(fs.readFileSync(start()!, 'utf8')).toMatch(/^snapshot of v26\.\d\.0\n$/);
  expect(countAttempts()).toBe(2);
});

test('replaces a snapshot after Node has refused it once', () => {
  fs.writeFileSync(start()!, 'S', { flag: 'r+' });
  expect(spawnSync(path(launcher), ['status'], { env: createEnvironment() }).status).toBe(14);
  expect(fs.readFileSync(start()!, 'utf8')).toBe('snapshot of v26.1.0\n');
  expect(fs.readdirSync(path(snapshots))).toHaveLength(2);
});

test('replaces a refused snapshot when the next command has the same process id', () => {
  const file = start()!;
  fs.writeFileSync(file, 'S', { flag: 'r+' });
  const script = 'true >"$1.start-$$"; exec "$0" status';
  expect(spawnSync('sh', ['-c', script, path(launcher), file], { env: createEnvironment() }).status).toBe(0);
  expect(countAttempts()).toBe(2);
});

test('retains a working snapshot after an interrupted start, and the marker of a start that is in progress', () => {
  const file = start()!;
  const markers = [spawnSync('true').pid, process.pid].map((pid) => `${file}.start-${pid}`);
  for (const marker of markers) fs.writeFileSync(marker, '');
  expect([start(), countAttempts()]).toEqual([file, 1]);
  expect(markers.map((marker) => fs.existsSync(marker))).toEqual([false, true]);
});

test('uses a snapshot without cksum, and when a variable changes the unit of file sizes', () => {
  write('bin/cksum', '#!/bin/sh\nexit 127');
  expect(start({ BLOCK_SIZE: '1M' })).toBeDefined();
});

test('neither uses nor creates a snapshot when LETTERLOCK_SNAPSHOT is "off"', () => {
  expect([start({ LETTERLOCK_SNAPSHOT: 'off' }), countAttempts()]).toEqual([undefined, 0]);
  start();
  expect(start({ LETTERLOCK_SNAPSHOT: 'off' })).toBeUndefined();
});

test.each([
  { name: 'is not set', home: undefined },
  { name: 'is empty', home: '' },
  { name: 'is a relative path', home: 'home' },
  { name: 'is not a folder', home: '/dev/null' },
])('starts without a snapshot when HOME $name', ({ home }) => {
  expect(start({ HOME: home })).toBeUndefined();
  expect(countAttempts()).toBe(0);
});

test('starts without a snapshot in a read-only home, where a refused snapshot could not be replaced', () => {
  fs.chmodSync(path('home'), 0o500);
  expect([start(), countAttempts()]).toEqual([undefined, 0]);
  fs.chmodSync(path('home'), 0o700);
  start();
  fs.chmodSync(path(snapshots), 0o500);
  expect([start(), countAttempts()]).toEqual([undefined, 1]);
  fs.chmodSync(path(snapshots), 0o700);
});

test.each([0o770, 0o707])('ignores the snapshots in a folder that others can write (mode %#)', (mode) => {
  start();
  fs.chmodSync(path(snapshots), mode);
  expect(start()).toBeUndefined();
});

test.each([0o775, 0o757])(
  'uses a snapshot only after it has closed a parent that others can write (mode %#)',
  (mode) => {
    const file = start();
    fs.chmodSync(dirname(path(snapshots)), mode);
    write('bin/chmod', '#!/bin/sh\nexit 0');
    expect(start()).toBeUndefined();
    fs.rmSync(path('bin/chmod'));
    expect(start()).toBe(file);
    expect(fs.statSync(dirname(path(snapshots))).mode & 0o777).toBe(0o755);
  },
);

test.each([snapshots, dirname(snapshots)])('ignores the snapshots when %s is a symbolic link', (name) => {
  start();
  fs.renameSync(path(name), path('elsewhere'));
  fs.chmodSync(path('elsewhere'), 0o770);
  fs.symlinkSync(path('elsewhere'), path(name));
  expect(start()).toBeUndefined();
  expect(fs.statSync(path('elsewhere')).mode & 0o777).toBe(0o770);
  fs.chmodSync(path('elsewhere'), 0o700);
  expect(start()).toBeUndefined();
});

// Only root can give a file to another user. The launcher keeps root's privileges here, so that it could read the file.
(isRoot ? describe : describe.skip)('as root', () => {
  test.each([
    { name: 'the snapshot', find: (file: string) => file },
    { name: 'its folder', find: (file: string) => dirname(file) },
    { name: 'the parent of its folder', find: (file: string) => dirname(dirname(file)) },
  ])('ignores a snapshot when another user owns $name', ({ find }) => {
    fs.chownSync(find(start()!), 12_345, 12_345);
    const { stdout } = spawnSync(path(launcher), ['status'], { encoding: 'utf8', env: createEnvironment() });
    expect(stdout).toContain('letterlock.js status');
    expect(stdout).not.toContain('--snapshot-blob');
  });
});

test('starts without a snapshot when the creation fails, and tries again only after an hour', () => {
  writeNode('v26.1.0', 'exit 1');
  expect([start(), start(), countAttempts()]).toEqual([undefined, undefined, 1]);
  for (const name of fs.readdirSync(path(snapshots))) setModified(path(`${snapshots}/${name}`), 2);
  expect([start(), countAttempts()]).toEqual([undefined, 2]);
});

test('runs a command without a snapshot while another first run is creating it', async () => {
  spawnSync('mkfifo', [path('started'), path('proceed')]);
  writeNode('v26.1.0', `echo >"${path('started')}"; cat "${path('proceed')}"`);
  const first = promisify(execFile)(path(launcher), ['status'], { env: createEnvironment() });
  first.child.stdin!.end();
  await fs.promises.readFile(path('started'));
  try {
    expect(start()).toBeUndefined();
  } finally {
    fs.writeFileSync(path('proceed'), '');
  }
  expect((await first).stdout).toContain('--snapshot-blob');
  expect(countAttempts()).toBe(1);
});

describe('the launcher and the executable', () => {
  const source = fs.readFileSync('packages/cli/src/program/global-options.ts', 'utf8');
  /** Every spelling of every global option. The values look like a command. */
  const options = source
    .match(/(?<=^ {2}')-[^']+/gm)!
    .flatMap((flags) => flags.match(/(?<![\w-])-[\w-]+/g)!.map((flag) => (flags.includes('<') ? `${flag} dev` : flag)));
  const prefixes = [
    ...options,
    '-qo json --profile=a',
    '--address https://a https://b --dial a:1 b:1',
    'kubernetes -q',
  ];

  test.each(['server', 'dev', '-- dev', ...prefixes.map((prefix) => `${prefix} server`)])(
    'start "%s" without the snapshot',
    (command) => {
      expect([start({}, command), countAttempts()]).toEqual([undefined, 0]);
      expect(selectProgram(command.split(' '))).toBe('letterlock.js');
    },
  );

  test.each(['secret read dev', 'init server', `${prefixes.join(' ')} status`])(
    'start "%s" from the snapshot',
    (command) => {
      expect(start({}, command)).toBeDefined();
      expect(selectProgram(command.split(' '))).toBeUndefined();
    },
  );
});

test('starts the executable without the snapshot if its entry code has hidden the command', () => {
  expect([selectProgram(['-q', '--']), selectProgram(['run', '--'])]).toEqual(['letterlock.js', undefined]);
});
