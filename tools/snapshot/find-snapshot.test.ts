/** Tests how the installed launcher finds, checks and creates its snapshot. A shell script takes Node's place. @module */
import { execFile, spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';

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

/** Writes a Node that creates a fake snapshot, or prints its arguments and its standard input. */
function writeNode(version: string, beforeCreating = ''): void {
  write(
    'bin/node',
    `#!/bin/sh
    case $1:$2 in
      --version:) echo ${version} ;;
      --:*create-main.cjs)
        echo >>"${path('attempts')}"; cat; echo noise; echo noise >&2; ${beforeCreating}
        file=$3; shift 3; echo 'snapshot of ${version}' >"$file"; echo "$(cksum <"$file") $*" >"$file.sum" ;;
      *) echo "$*"; cat ;;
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
  fs.mkdirSync(path('home'));
  writeNode('v26.1.0');
});
afterEach(() => fs.rmSync(folder, { recursive: true, force: true }));

const createEnvironment = (): NodeJS.ProcessEnv => ({ PATH: `${path('bin')}:/usr/bin:/bin`, HOME: path('home') });
const countAttempts = (): number => fs.readFileSync(path('attempts')).length;

/** Runs the launcher, checks that the program ran undisturbed, and returns the snapshot that it started from. */
function start(variables: NodeJS.ProcessEnv = {}, command = 'status'): string | undefined {
  const { status, stdout, stderr } = spawnSync('env', [...withoutPrivileges, path(launcher), command], {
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
  expect(fs.statSync(path(snapshots)).mode & 0o777).toBe(0o700);
  expect(start()).toBe(first);
  expect(countAttempts()).toBe(1);
});

test('stores the snapshot below XDG_CACHE_HOME only if that path is absolute', () => {
  expect(dirname(start({ XDG_CACHE_HOME: path('cache') })!)).toBe(path('cache/letterlock/snapshots'));
  expect(dirname(start({ XDG_CACHE_HOME: 'cache' })!)).toBe(path(snapshots));
});

test.each([
  { name: 'Node has another version', change: () => writeNode('v26.2.0') },
  { name: 'Node is another build of the same version', change: () => writeNode('v26.1.0', ': longer') },
  { name: 'the program was updated', change: () => write('package/dist/npm/snapshot/id', 'second\n') },
  {
    name: "Node's options have changed",
    change: () => write(launcher, fs.readFileSync(path(launcher), 'utf8').replace('size=16', 'size=32')),
  },
  { name: 'the snapshot is truncated', change: (file: string) => fs.truncateSync(file, 5) },
  { name: 'one byte of the snapshot differs', change: (file: string) => fs.writeFileSync(file, 'S', { flag: 'r+' }) },
  { name: 'the checksum is missing', change: (file: string) => fs.rmSync(`${file}.sum`) },
])('creates a new snapshot when $name', ({ change }) => {
  change(start()!);
  expect(fs.readFileSync(start()!, 'utf8')).toMatch(/^snapshot of v26\.\d\.0\n$/);
  expect(countAttempts()).toBe(2);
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

test('starts without a snapshot in a read-only home, unless a snapshot already exists', () => {
  fs.chmodSync(path('home'), 0o500);
  expect(start()).toBeUndefined();
  fs.chmodSync(path('home'), 0o700);
  const created = start();
  fs.chmodSync(path(snapshots), 0o500);
  expect(start()).toBe(created);
  fs.chmodSync(path(snapshots), 0o700);
});

test.each([0o770, 0o707])('ignores the snapshots in a folder that others can write (mode %#)', (mode) => {
  start();
  fs.chmodSync(path(snapshots), mode);
  expect(start()).toBeUndefined();
});

test('ignores a snapshots folder that is a symbolic link', () => {
  start();
  fs.renameSync(path(snapshots), path('elsewhere'));
  fs.symlinkSync(path('elsewhere'), path(snapshots));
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
  const earlier = new Date(Date.now() - 2 * 3_600_000);
  for (const name of fs.readdirSync(path(snapshots))) fs.utimesSync(path(`${snapshots}/${name}`), earlier, earlier);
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

test.each(['server', 'dev'])('starts "%s" without a snapshot', (command) => {
  expect([start({}, command), countAttempts()]).toEqual([undefined, 0]);
});
