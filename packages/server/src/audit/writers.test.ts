import { afterAll, beforeEach, describe, expect, test } from '@jest/globals';
import { mkdtempSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createFileWriter } from './file-writer.ts';
import { parseSinkAddress } from './line-writer.ts';
import { createStdoutWriter } from './standard-output.ts';

const folder = mkdtempSync(join(tmpdir(), 'letterlock-sinks-'));
const never = new AbortController().signal;
let path: string;
let count = 0;

beforeEach(() => {
  count += 1;
  path = join(folder, `${count}.jsonl`);
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

describe('createFileWriter()', () => {
  test('appends lines to a file that only its owner may read', async () => {
    for (const line of ['{"a":1}', '{"a":2}']) {
      const writer = createFileWriter(path);
      await writer.write([line], never);
      await writer.close();
    }
    expect(readFileSync(path, 'utf8')).toBe('{"a":1}\n{"a":2}\n');
    expect(statSync(path).mode & 0o777).toBe(0o600);
  });

  test.each([
    ['a whole line before it', '{"a":1}\n{"a":', '{"a":1}\n'],
    ['nothing before it', '{"a":', ''],
    ['one byte', '{', ''],
  ])('removes a partial last line with %s', async (_, before, after) => {
    writeFileSync(path, before);
    const writer = createFileWriter(path);
    await writer.write(['{"b":1}'], never);
    await writer.close();
    expect(readFileSync(path, 'utf8')).toBe(`${after}{"b":1}\n`);
  });

  test.each([
    ['unrelated text', 'precious text without an end'],
    ['an overlong line', `{"${'a'.repeat(70_000)}`],
  ])('rejects and does not modify a file that contains %s', (_, text) => {
    writeFileSync(path, text);
    expect(() => createFileWriter(path)).toThrow('expected a file of audit lines');
    expect(readFileSync(path, 'utf8')).toBe(text);
  });

  test('continues in a new file after the old one was renamed', async () => {
    const writer = createFileWriter(path);
    await writer.write(['{"a":1}'], never);
    renameSync(path, `${path}.1`);
    await writer.write(['{"a":2}'], never);
    await writer.close();
    expect([readFileSync(`${path}.1`, 'utf8'), readFileSync(path, 'utf8')]).toEqual(['{"a":1}\n', '{"a":2}\n']);
  });
});

describe('createFileWriter().reopen()', () => {
  test('creates a new file immediately after the old one was renamed', async () => {
    const writer = createFileWriter(path);
    await writer.write(['{"a":1}'], never);
    renameSync(path, `${path}.1`);
    writer.reopen!();
    expect(readFileSync(path, 'utf8')).toBe('');
    await writer.write(['{"a":2}'], never);
    await writer.close();
    expect([readFileSync(`${path}.1`, 'utf8'), readFileSync(path, 'utf8')]).toEqual(['{"a":1}\n', '{"a":2}\n']);
  });

  test('lets a batch in flight finish in the old file', async () => {
    const writer = createFileWriter(path);
    const writing = writer.write(['{"a":1}'], never);
    renameSync(path, `${path}.1`);
    writer.reopen!();
    await writing;
    await writer.write(['{"a":2}'], never);
    await writer.close();
    expect([readFileSync(`${path}.1`, 'utf8'), readFileSync(path, 'utf8')]).toEqual(['{"a":1}\n', '{"a":2}\n']);
  });
});

describe('createStdoutWriter()', () => {
  test('does not write a retried batch twice', async () => {
    const taken: string[] = [];
    const stuck = new Promise<void>(() => undefined);
    let written = stuck;
    const writer = createStdoutWriter({ write: (text) => taken.push(text) > 0, written: () => written });
    await expect(writer.write(['{"a":1}', '{"a":2}'], AbortSignal.timeout(1))).rejects.toThrow('timeout');
    written = Promise.resolve();
    await writer.write(['{"a":1}', '{"a":2}'], never);
    await writer.write(['{"a":3}'], never);
    expect(taken).toEqual(['{"a":1}\n{"a":2}\n', '{"a":3}\n']);
  });

  test('fails while the output buffer is full', async () => {
    const writer = createStdoutWriter({ write: () => false, written: async () => undefined });
    await expect(writer.write(['{"a":1}'], never)).rejects.toThrow('The standard output buffer is full');
  });
});

describe('parseSinkAddress()', () => {
  test.each([
    ['stdout', { kind: 'stdout' }],
    ['file:/var/log/letterlock/audit.jsonl', { kind: 'file', path: '/var/log/letterlock/audit.jsonl' }],
    ['https://collector.example/in', { kind: 'http', url: 'https://collector.example/in' }],
    ['http://127.0.0.1:8686/', { kind: 'http', url: 'http://127.0.0.1:8686/' }],
    ['http://localhost:8686/', { kind: 'http', url: 'http://localhost:8686/' }],
    ['http://collector.example/in', undefined],
    ['https://name:word@collector.example/', undefined],
    ['https://collector.example/?token=x', undefined],
    ['https://collector.example/#x', undefined],
    ['file:audit.jsonl', undefined],
    ['file:/var/log/', undefined],
    ['stderr', undefined],
    ['', undefined],
  ])('parses %p as %p', (text, address) => {
    expect(parseSinkAddress(text)).toEqual(address);
  });
});
