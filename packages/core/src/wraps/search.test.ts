import { describe, expect, test } from '@jest/globals';
import { searchWraps } from './testing/search-wraps.ts';
import type { SearchOptions } from './testing/search-world.ts';

const honest = { reader: 'reader', claimId: 'c1' };
const none = { opensPerClient: 1, sweeps: 1, losses: 0, crashes: 0 };
/** One time before anything is due, and one after everything is. */
const twoTimes = [100, 1000];
/** The same times, plus one at which an early claim's window has closed but the wrap has not expired. */
const threeTimes = [100, 160, 1000];

const cases: readonly ({ readonly name: string } & SearchOptions)[] = [
  {
    name: 'a thief with the key and a different claim id, and one lost response',
    clients: [honest, { reader: 'reader', claimId: 'c2' }],
    ...none,
    losses: 1,
    times: twoTimes,
  },
  {
    name: 'a thief with the key and a different claim id, and a replica that crashes',
    clients: [honest, { reader: 'reader', claimId: 'c2' }],
    ...none,
    crashes: 1,
    times: twoTimes,
  },
  {
    name: 'a thief with the key and the claim id',
    clients: [honest, honest],
    ...none,
    times: twoTimes,
  },
  {
    name: 'a stranger who knows the claim id',
    clients: [honest, { reader: 'stranger', claimId: 'c1' }],
    ...none,
    times: threeTimes,
  },
  {
    name: 'a thief with the key and a different claim id, at replicas with a stale cache',
    clients: [honest, { reader: 'reader', claimId: 'c2' }],
    ...none,
    losses: 1,
    times: twoTimes,
    replicasRemember: true,
  },
  {
    name: 'a reader that opens twice, and one lost response',
    clients: [honest],
    ...none,
    opensPerClient: 2,
    losses: 1,
    times: twoTimes,
  },
  {
    name: 'a reader whose response and recovery are both lost',
    clients: [honest],
    ...none,
    losses: 2,
    times: twoTimes,
  },
];

describe('exhaustive search over the production reducer, runs and transactions', () => {
  const allEnds = new Set<string>();
  let allStates = 0;

  test.each(cases)('holds the guarantee with $name', ({ name, ...options }) => {
    const { states, violation, ends } = searchWraps(options);
    allStates += states;
    for (const end of ends.keys()) allEnds.add(end);
    console.log(`${name}: ${states} states`);
    expect(violation).toBeUndefined();
  });

  test('reaches every possible outcome of a request', () => {
    console.log(`${allStates} states in all`);
    expect([...allEnds].toSorted()).toEqual(
      [
        'acknowledge: acknowledged',
        'acknowledge: gone',
        'acknowledge: not_found',
        'acknowledge: unavailable',
        'open: already_claimed',
        'open: delivered',
        'open: gone',
        'open: not_found',
        'open: unavailable',
        'revoke: already_claimed',
        'revoke: gone',
        'revoke: not_found',
        'revoke: revoked',
        'revoke: unavailable',
        'store: stored',
        'store: unavailable',
        'sweep: done',
        'sweep: ended',
        'sweep: unavailable',
      ].toSorted(),
    );
  });

  test('finds a violation when the store is rolled back', () => {
    const { violation } = searchWraps({
      clients: [honest, { reader: 'reader', claimId: 'c2' }],
      ...none,
      times: twoTimes,
      storeMayRollBack: true,
    });
    expect(violation?.broken).toMatch(/^the envelope was given /);
    expect(violation?.steps).toContain('the store goes back to an earlier state');
  });
});
