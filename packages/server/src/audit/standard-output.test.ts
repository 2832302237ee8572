import { afterAll, beforeEach, describe, expect, test } from '@jest/globals';
import { execFileSync } from 'node:child_process';
import { closeSync, constants, mkdtempSync, openSync, readSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { createLog } from '../process/log.ts';
import { StandardOutput, createStdoutWriter } from './standard-output.ts';

const folder = mkdtempSync(join(tmpdir(), 'letterlock-output-'));
/** A non-blocking FIFO that is open for both reading and writing. */
let pipe: number;
let count = 0;

beforeEach(() => {
  count += 1;
  const path = join(folder, `${count}`);
  execFileSync('mkfifo', [path]);
  pipe = openSync(path, constants.O_RDWR | constants.O_NONBLOCK);
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

/** Reads whatever is in the pipe, without waiting. */
function read(): string {
  const bytes = Buffer.alloc(65_536);
  try {
    return bytes.toString('latin1', 0, readSync(pipe, bytes));
  } catch {
    return '';
  }
}

describe('StandardOutput', () => {
  test("does not interleave log and audit lines when a batch is larger than the pipe's buffer", async () => {
    const output = new StandardOutput(pipe);
    const log = createLog('info', output);
    const line = JSON.stringify({ act: 'x'.repeat(400) });
    const lines = Array.from({ length: 500 }, () => line);
    const writing = createStdoutWriter(output).write(lines, AbortSignal.timeout(10_000));
    const ended = new AbortController();
    void writing.finally(() => ended.abort());
    let text = '';
    while (!ended.signal.aborted) {
      log.info('Said something');
      await setImmediate();
      text += read();
    }
    await writing;
    await output.close();
    text += read();
    closeSync(pipe);
    const found = text.split('\n').slice(0, -1);
    expect(found.filter((each) => each === line)).toEqual(lines);
    expect(found.filter((each) => each !== line && !each.endsWith('"msg":"Said something"}'))).toEqual([]);
  });

  test('buffers less than 2 MB while nothing reads the pipe', async () => {
    const output = new StandardOutput(pipe);
    const text = `${'x'.repeat(99_999)}\n`;
    let taken = 0;
    while (output.write(text)) taken += 1;
    expect(taken).toBeLessThan(20);
    let length = 0;
    while (length < taken * text.length) {
      await setImmediate();
      length += read().length;
    }
    expect(output.write(text)).toBe(true);
    await output.close();
    expect(output.write(text)).toBe(false);
    closeSync(pipe);
  });
});
