/** Three bugs that the harness must find, each planted in a copy of the source: a harness that finds nothing proves nothing. @module */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { copyPatched, type Patch } from '../run/patched-copy.ts';

/** A short run: enough answers lost, enough wraps stored again and claimed again. */
const shortRun = ['--items', '45', '--faults', '3', '--only', 'drop answers of etcd', '--single'];
const runMilliseconds = 180_000;
const transaction = 'packages/core/src/wraps/wrap-transaction.ts';

/** Exit status of a run that found a violation, apart from that of a run that broke. */
export const violationsStatus = 3;

export const plantedBugs: ReadonlyMap<string, Patch> = new Map([
  [
    'a wrap is created without a guard',
    {
      file: transaction,
      search: `= [{ key, field: 'mod', is: '=', revision: seen.revision }]`,
      replace: `= seen.revision === 0 ? [] : [{ key, field: 'mod', is: '=', revision: seen.revision }]`,
    },
  ],
  [
    'an opened wrap is deleted and leaves no tombstone',
    {
      file: transaction,
      search: `next === undefined ? {`,
      replace: `next === undefined || change.envelope === 'delete' ? {`,
    },
  ],
  [
    'the client of etcd sends again by itself',
    {
      file: 'packages/server/src/etcd/etcd-member.ts',
      search: `    faultHandling: { global: noop, host: () => noop },
`,
      replace: '',
    },
  ],
]);

/** @returns how many were found. @throws Error if the unchanged source does not pass */
export function findPlantedBugs(root: string, seed: number, print: (line: string) => void): number {
  const unchanged = statusOfRun(root, seed, []);
  if (unchanged !== 0) throw new Error(`Cannot plant bugs: a short run ends with ${unchanged} on the unchanged source`);
  let caught = 0;
  for (const [name, patch] of plantedBugs) {
    const status = statusOfRun(root, seed, [patch]);
    if (status === violationsStatus) caught += 1;
    print(status === violationsStatus ? `caught      ${name}` : `not caught  ${name}: the run ended with ${status}`);
  }
  return caught;
}

/** @returns null for a run that had to be ended */
function statusOfRun(root: string, seed: number, patches: readonly Patch[]): number | null {
  const copy = mkdtempSync(join(tmpdir(), 'letterlock-planted-'));
  const remove = (): void => rmSync(copy, { recursive: true, force: true });
  process.once('exit', remove);
  try {
    copyPatched(root, copy, patches);
    const words = [...process.execArgv, join(copy, 'e2e/faults/main.ts'), '--seed', `${seed}`, ...shortRun];
    return spawnSync(process.execPath, words, { cwd: copy, stdio: 'ignore', timeout: runMilliseconds }).status;
  } finally {
    remove();
    process.off('exit', remove);
  }
}
