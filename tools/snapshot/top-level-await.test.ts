import { spawnSync } from 'node:child_process';
import { expect, test } from '@jest/globals';

test.each([
  { name: 'finishes', source: 'await 0', status: 0 },
  { name: 'never finishes', source: 'await new Promise(() => {})', status: 13 },
  { name: 'throws', source: 'await 0; throw new Error()', status: 1 },
  { name: 'exits on purpose', source: 'await new Promise(() => setImmediate(() => process.exit()))', status: 0 },
])('importFile exits with $status when the module $name', ({ source, status }) => {
  const script = "require('./tools/snapshot/top-level-await.ts').importFile(process.argv[1])";
  expect(spawnSync(process.execPath, ['--eval', script, `data:text/javascript,${source}`]).status).toBe(status);
});
