import { randomBytes } from 'node:crypto';
import {
  chmodSync,
  copyFileSync,
  existsSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { iterateEntries, type Store, type TransactionResponse } from '@letterlock/core';
import {
  describeStoreContract,
  killEverywhere,
  prepareSecret,
  prepareWrap,
  secretOperations,
  wrapOperations,
  type JournalStore,
} from '@letterlock/core/testing';
import type { StoreFileError } from './store-failures.ts';
import { connect, openStoreFile, readPragma, type FileRole } from './store-file.ts';
import { SqliteStore } from './sqlite-store.ts';

// Writes can be slow, because other tests share the disk.
jest.setTimeout(180_000);

const folder = mkdtempSync(join(tmpdir(), 'letterlock-sqlite-'));
const opened: SqliteStore[] = [];
let count = 0;
let file: string;

const createPath = (): string => join(folder, `${(count += 1)}.db`);
function open(path = file, role: FileRole = 'owner'): SqliteStore {
  opened.push(new SqliteStore({ file: path, role }));
  return opened.at(-1)!;
}
function findProblem(path = file, role: FileRole = 'owner'): string {
  try {
    open(path, role);
    return 'none';
  } catch (error) {
    return (error as StoreFileError).problem;
  }
}
const put = (store: Store, key: string, value: Uint8Array = Buffer.from(key)): Promise<TransactionResponse> =>
  store.transact({ compare: [], then: [{ do: 'put', key, value }] });
const remove = (store: Store, key: string): Promise<TransactionResponse> =>
  store.transact({ compare: [], then: [{ do: 'delete', key }] });
const listKeys = async (store: Pick<Store, 'range'>): Promise<readonly string[]> =>
  (await store.range({ prefix: '', limit: 1000 })).entries.map(({ key }) => key);
const numbers = (length: number): readonly string[] => Array.from({ length }, (_, index) => `${index}`);
const readAll = (): Buffer =>
  Buffer.concat(
    [file, `${file}-wal`]
      .filter((each) => existsSync(each) && statSync(each).isFile())
      .map((each) => readFileSync(each)),
  );
function runSql(sql: string): void {
  using database = connect(file);
  database.exec(sql);
}
function overwrite(find: (bytes: Buffer) => number, replacement: Uint8Array): void {
  const bytes = readFileSync(file);
  bytes.set(replacement, find(bytes));
  writeFileSync(file, bytes);
}

beforeEach(() => void (file = createPath()));
afterEach(() => opened.splice(0).forEach((store) => store.close()));
afterAll(() => rmSync(folder, { recursive: true }));

describeStoreContract('SqliteStore', async () => open(createPath()));

test.each([
  ...wrapOperations
    .filter(({ run }) => run === 'open')
    .map((each) => ({ name: each.name, prepare: (store: JournalStore) => prepareWrap(each, store) })),
  ...secretOperations
    .filter(({ before, run }) => run === 'write' && before === 0)
    .map((each) => ({ name: each.name, prepare: (store: JournalStore) => prepareSecret(each, store) })),
])('$name: a new process completes it after a kill at any store call', async ({ prepare }) => {
  const tally = await killEverywhere(prepare, () => open(createPath()));
  expect(tally.kills).toBeGreaterThanOrEqual(2);
  expect(tally).toMatchObject({ missing: 0, changes: tally.records });
});

describe('writes', () => {
  test('are synced at every commit', () => {
    using storeFile = openStoreFile(file, 'owner');
    expect(readPragma(storeFile.database, 'synchronous')).toBe(2);
  });

  test('are committed by close, and the revision continues after a restart', async () => {
    const first = open();
    await put(first, 'a');
    const waiting = remove(first, 'a');
    first.close();
    await expect(put(first, 'b')).rejects.toMatchObject({ code: 'unavailable' });
    expect((await put(open(), 'c')).revision).toBe((await waiting).revision + 1);
  });

  test('of a guest count towards the revision of the owner', async () => {
    const [owner, guest] = [open(), open(file, 'guest')];
    const revisions = [await put(owner, 'a'), await put(guest, 'b'), await put(owner, 'c')];
    expect(revisions.map(({ revision }) => revision)).toEqual([2, 3, 4]);
  });

  test.each(['', '-wal'])('fail for good once the file store.db%s has been moved away', async (suffix) => {
    const store = open();
    await put(store, 'a');
    renameSync(file + suffix, `${file}.moved`);
    await expect(put(store, 'b')).rejects.toMatchObject({ code: 'unavailable', cause: { problem: 'removed' } });
    renameSync(`${file}.moved`, file + suffix);
    await expect(store.range({ key: 'a' })).rejects.toMatchObject({ cause: { problem: 'removed' } });
    store.close();
    expect(await listKeys(open())).toEqual(['a']);
  });
});

describe('reads', () => {
  test('of a snapshot show no later write, and do not block maintenance', async () => {
    const store = open();
    await put(store, 'a');
    const snapshot = await open(file, 'guest').snapshot();
    await Promise.all([remove(store, 'a'), put(store, 'b')]);
    store.maintain();
    expect([snapshot.revision, await listKeys(snapshot), await listKeys(store)]).toEqual([2, ['a'], ['b']]);
  });

  test('end a page of large values early, and continue on the next page', async () => {
    const store = open();
    await Promise.all(numbers(10).map((key) => put(store, key, Buffer.alloc(1_048_576))));
    expect(await listKeys(store)).toHaveLength(8);
    expect(await Array.fromAsync(iterateEntries(store, ''), ({ key }) => key)).toEqual(numbers(10));
  });

  test('report damage that appears while the store is open, and stop all writes', async () => {
    const first = open();
    await Promise.all(numbers(50).map((key) => put(first, key, Buffer.alloc(1000))));
    first.close();
    const store = open();
    overwrite((bytes) => bytes.length - 4096, Buffer.alloc(4096, 0xff));
    await expect(listKeys(store)).rejects.toMatchObject({ reason: 'store_failed', cause: { problem: 'damaged' } });
    await expect(put(store, 'a')).rejects.toMatchObject({ cause: { problem: 'damaged' } });
  });
});

describe('maintenance', () => {
  test.each([200, 65_536])('leaves no copy of a deleted or replaced value of %i bytes', async (size) => {
    const store = open();
    const marker = randomBytes(16);
    await Promise.all(['deleted', 'replaced'].map((key) => put(store, key, Buffer.alloc(size, marker))));
    store.maintain();
    expect(readAll().includes(marker)).toBe(true);
    await Promise.all([remove(store, 'deleted'), put(store, 'replaced')]);
    store.maintain();
    expect(readAll().includes(marker)).toBe(false);
  });

  test('returns the space of deleted records to the file system', async () => {
    const store = open();
    await Promise.all(numbers(96).map((key) => put(store, key, Buffer.alloc(65_536))));
    store.maintain();
    const before = store.measure().fileBytes;
    await Promise.all(numbers(96).map((key) => remove(store, key)));
    for (let run = 0; run < 2; run += 1) store.maintain();
    expect(store.measure().fileBytes).toBeLessThan(before / 5);
  });
});

describe('opening', () => {
  test('creates files that only their owner can read', async () => {
    await put(open(), 'a');
    const modes = ['', '-wal', '-shm', '-lock'].map((suffix) => statSync(file + suffix).mode & 0o777);
    expect(modes).toEqual([0o600, 0o600, 0o600, 0o600]);
  });

  test('refuses a second owner, also through a symbolic link, until the first has closed', async () => {
    symlinkSync(file, `${file}.link`);
    const first = open(`${file}.link`);
    expect([findProblem(), findProblem(`${file}.link`)]).toEqual(['locked', 'locked']);
    await put(first, 'a');
    first.close();
    expect(await listKeys(open())).toEqual(['a']);
  });

  test('accepts a path with spaces and URI characters, and replaces the remains of an interrupted creation', async () => {
    const path = join(folder, 'my störe?mode=ro#1%41.db');
    writeFileSync(`${path}-new`, 'half');
    await put(open(path), 'a');
    expect([existsSync(path), existsSync(`${path}-new`)]).toEqual([true, false]);
  });

  test('names a missing file, a missing folder and a folder', () => {
    mkdirSync(`${file}.folder`);
    const problems = [findProblem(file, 'guest'), findProblem(join(file, 'store.db')), findProblem(`${file}.folder`)];
    expect(problems).toEqual(['missing', 'noFolder', 'notFile']);
  });

  const findKey = (bytes: Buffer): number => bytes.indexOf('key-17');
  test.each<[name: string, problem: string, change: () => void]>([
    ['a text file', 'foreign', () => writeFileSync(file, 'trustDomain: example\n'.repeat(50))],
    ["another program's database", 'foreign', () => runSql('PRAGMA application_id = 0')],
    ['a newer format', 'newer', () => runSql('PRAGMA user_version = 2')],
    ['an empty file', 'empty', () => truncateSync(file, 0)],
    ['a truncated file', 'damaged', () => truncateSync(file, statSync(file).size / 2)],
    ['a page of zeros', 'damaged', () => overwrite((bytes) => bytes.length - 4096, Buffer.alloc(4096))],
    ['a changed key', 'damaged', () => overwrite(findKey, Buffer.from('key-x7'))],
    ['a missing table', 'damaged', () => runSql('DROP TABLE store')],
    ['a revision below that of a record', 'damaged', () => runSql('UPDATE store SET revision = 3')],
    ['a world-readable file', 'exposed', () => chmodSync(file, 0o644)],
    ['a file with a second hard link', 'linked', () => linkSync(file, `${file}.link`)],
    ['a -wal file without its store', 'orphaned', () => renameSync(file, `${file}-wal`)],
  ])('refuses %s as %s, and does not change it', async (_, problem, change) => {
    const store = open();
    await Promise.all(numbers(50).map((number) => put(store, `key-${number}`, Buffer.alloc(1000))));
    store.close();
    change();
    const before = readAll();
    expect([findProblem(), findProblem(), findProblem(file, 'guest')]).toEqual([problem, problem, problem]);
    expect(readAll().equals(before)).toBe(true);
  });

  test('does not copy the -wal file of a crashed server into a damaged file', async () => {
    const running = createPath();
    const store = open(running);
    await Promise.all(numbers(50).map((number) => put(store, `key-${number}`, Buffer.alloc(1000))));
    store.maintain();
    await put(store, 'late');
    for (const suffix of ['', '-wal']) copyFileSync(running + suffix, file + suffix);
    overwrite((bytes) => bytes.length - 3 * 4096, Buffer.alloc(4096));
    const before = readAll();
    expect(findProblem()).toBe('damaged');
    expect(readAll().equals(before)).toBe(true);
  });
});
