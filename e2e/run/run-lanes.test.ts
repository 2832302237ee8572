import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from '@jest/globals';
import { runForTally } from './run-lanes.ts';

async function run(source: string) {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'letterlock-lane-'));
  const script = join(folder.path, 'lane.mjs');
  writeFileSync(script, source);
  const lines: string[] = [];
  return { tally: await runForTally(script, 'the job', (line) => lines.push(line)), lines };
}

describe('runForTally()', () => {
  test('prints the lines of the process and returns its tally', async () => {
    const source = `console.log(process.argv[2] + '\\nsecond'); process.send({ passed: 2, failed: 1, skipped: 0 });`;
    expect(await run(source)).toEqual({ tally: { passed: 2, failed: 1, skipped: 0 }, lines: ['the job', 'second'] });
  });

  test.each([
    ['exits with status 0', 'process.exit(0)', '(0)'],
    ['is killed', 'process.kill(process.pid, "SIGKILL")', '(SIGKILL)'],
  ])('throws if the process %s before it sends a tally', async (_, source, cause) => {
    await expect(run(source)).rejects.toThrow(`exited before it finished ${cause}`);
  });
});
