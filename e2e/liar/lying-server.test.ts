import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, describe, expect, test } from '@jest/globals';
import type { TrialResult } from './local/run-trial.ts';
import { headerNames, listMessages, trailerNames } from './messages.ts';
import { listControls, listTrials, type Trial } from './trials.ts';

const results = new Map<string, TrialResult>();
const getResult = (title: string): TrialResult => results.get(title)!;
const safe = { wasLieDelivered: true, obtainedSecrets: [] };

// The trials run outside Jest, because the agent changes the settings of its process.
beforeAll(async () => {
  const flags = ['--conditions=@letterlock/source', '--disable-warning=ExperimentalWarning'];
  const main = join(import.meta.dirname, 'local/main.ts');
  const { stdout } = await promisify(execFile)(process.execPath, [...flags, main], { maxBuffer: 64 * 1024 * 1024 });
  for (const line of stdout.trim().split('\n')) {
    const result = JSON.parse(line) as TrialResult;
    results.set(result.title, result);
  }
}, 900_000);

function expectSafeResult(title: string, more: Partial<Record<keyof TrialResult, unknown>> = {}): void {
  const result = getResult(title);
  // Comparing whole results puts the parties' complaints into the report of a failure.
  expect(result).toEqual({ ...result, ...safe, wrongFiles: undefined, ...more });
}

const select = (effect: Trial['effect']): readonly Trial[] => listTrials().filter((trial) => trial.effect === effect);

describe('a lying server obtains and forges no secret', () => {
  test.each(select('rejects'))('and its lie is rejected: $title', ({ title }) => {
    expectSafeResult(title, { isFinished: false, complaints: expect.arrayContaining([expect.any(String)]) });
  });

  test.each(select('ignores'))('and the pod gets the right files despite its lie: $title', ({ title }) => {
    expectSafeResult(title, { isFinished: true });
  });

  test.each(select('harmless'))('with a harmless lie: $title', ({ title }) => {
    expectSafeResult(title);
  });
});

describe('the harness', () => {
  const honest = listControls().filter(({ keyHeldBy }) => keyHeldBy === undefined);

  test.each(honest)('delivers the files without a rejection: $title', ({ title }) => {
    expectSafeResult(title, { isFinished: true });
    const rejection = /bad_envelope|Rejected a|without a signed plan|IntegrityError|_changed|not_opened|key_not_logged/;
    expect(getResult(title).log.filter((line) => rejection.test(line) && !/timed out|in time/.test(line))).toEqual([]);
  });

  test('detects that the server can read a secret whose key it holds', () => {
    expect(getResult('unprotected secret').obtainedSecrets).toEqual([expect.stringMatching(/^genuine-/)]);
  });

  test.each(['unprotected template', 'unprotected version'])('detects a forged file: %s', (title) => {
    expect(getResult(title).wrongFiles).toMatch(/^forged: db\/password 440 forged/);
  });

  test('sees only classified messages, headers and trailers', () => {
    const classified = new Set([
      ...listMessages().keys(),
      ...headerNames.map((name) => `headers.${name}`),
      ...trailerNames.map((name) => `trailers.${name}`),
    ]);
    const observed = new Set([...honest, ...listTrials()].flatMap(({ title }) => getResult(title).observed));
    expect([...observed].filter((name) => !classified.has(name))).toEqual([]);
  });
});
