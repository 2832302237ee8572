import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from '@jest/globals';

interface Machine {
  /** Since the start, before the first part. */
  readonly minutes?: number;
  readonly hasNamespaces?: boolean;
}

/** Runs `.ci/run` with a make that answers each target with the given lines, and with failure when they start with `!`. */
function run(answers: Readonly<Record<string, string>>, { minutes = 0, hasNamespaces = true }: Machine = {}) {
  using scratch = mkdtempDisposableSync(join(tmpdir(), 'letterlock-ci-'));
  const folder = scratch.path;
  mkdirSync(join(folder, '.ci'));
  cpSync(join(import.meta.dirname, '../../.ci/run'), join(folder, '.ci/run'));
  const cases = Object.entries(answers).map(
    ([target, lines]) =>
      `${target}) printf '%b' '${lines.replace(/^!/, '')}\\n'; exit ${lines.startsWith('!') ? 1 : 0};;`,
  );
  const make = `#!/bin/sh\nfor target; do :; done\ncase $target in\n${cases.join('\n')}\nesac\n`;
  writeFileSync(join(folder, 'make'), make, { mode: 0o755 });
  writeFileSync(join(folder, 'unshare'), `#!/bin/sh\nexit ${hasNamespaces ? 0 : 1}\n`, { mode: 0o755 });
  const { stdout, status } = spawnSync(join(folder, '.ci/run'), {
    // bash goes on counting from there.
    env: { ...process.env, PATH: `${folder}:${process.env['PATH'] ?? ''}`, SECONDS: String(minutes * 60) },
    encoding: 'utf8',
  });
  return {
    lastLine: stdout.trimEnd().split('\n').at(-1) ?? '',
    skipped: Number(/^(\d+) skipped, for the reasons above$/m.exec(stdout)?.[1] ?? 0),
    parts: [...stdout.matchAll(/^ +\d+ s {2}(.+)$/gm)].map(([, part]) => part),
    summary: stdout.slice(stdout.lastIndexOf(' s  make ')).trimEnd().split('\n').slice(1),
    status,
  };
}

describe('.ci/run', () => {
  test.each<[name: string, answers: Readonly<Record<string, string>>, lastLine: string, skipped?: number]>([
    ['parts without counts as one test each', {}, '6 passed, 0 failed'],
    [
      'the counts of a part',
      { 'test-all': '7 passed, 0 failed\\n3 passed, 0 failed', 'e2e-ci': '5 passed, 0 failed' },
      '19 passed, 0 failed',
    ],
    ['skipped tests', { 'test-all': '7 passed, 0 failed, 2 skipped' }, '12 passed, 0 failed', 2],
    ['failed tests', { 'test-all': '!7 passed, 2 failed' }, '12 passed, 2 failed'],
    ['a failing part without counts', { demo: '!Cannot start' }, '5 passed, 1 failed'],
    ['a part that fails although its tests pass', { 'test-all': '!7 passed, 0 failed' }, '12 passed, 1 failed'],
    ['planted bugs that are found', { 'test-all': '7 passed, 0 failed\\ncaught 3/3' }, '15 passed, 0 failed'],
    ['planted bugs that are not found', { 'test-all': '!7 passed, 0 failed\\ncaught 2/3' }, '14 passed, 1 failed'],
    ['failed tests of a part that ends well', { 'test-all': '1 passed, 1 failed' }, '6 passed, 1 failed'],
    ['no line that only looks like a count', { 'test-all': 'Tests: 7 passed, 7 total' }, '6 passed, 0 failed'],
  ])('counts %s', (_, answers, lastLine, skipped = 0) => {
    expect(run(answers)).toMatchObject({ lastLine, skipped, status: lastLine.endsWith(' 0 failed') ? 0 : 1 });
  });

  test.each([0, 60, 600])('runs the same parts when %i minutes have already passed', (minutes) => {
    expect(run({}, { minutes }).parts).toEqual([
      'make setup',
      'make --keep-going test-all',
      'make wycheproof',
      'make demo',
      'make e2e-ci',
      'make demo-kubernetes',
    ]);
  });

  test('names the failed tests and steps again just before the last line', () => {
    const { summary } = run({
      'test-all': '!PASS a.test.ts\\nFAIL b.test.ts\\n  ● wrap › expires\\n  ● wrap › expires\\n1 passed, 1 failed',
      'e2e-ci': '!replicas  | ok 1 - boots\\nreplicas  | not ok 2 - unseals: too slow\\n1 passed, 1 failed',
    });

    expect(summary).toEqual([
      'Failed in make --keep-going test-all:',
      'FAIL b.test.ts',
      '  ● wrap › expires',
      'Failed in make e2e-ci:',
      'replicas  | not ok 2 - unseals: too slow',
      '6 passed, 2 failed',
    ]);
  });

  test('skips the parts on Kubernetes on a machine that cannot boot a cluster', () => {
    expect(run({}, { hasNamespaces: false })).toMatchObject({ lastLine: '4 passed, 0 failed', skipped: 2, status: 0 });
  });
});
