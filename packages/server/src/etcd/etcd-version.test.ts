import { describe, expect, test } from '@jest/globals';
import { countsNestedWrites, findOutdated, mayNestWrites } from './etcd-version.ts';

describe('countsNestedWrites()', () => {
  test.each([
    { version: '3.4.45', counts: false },
    { version: '3.5.32', counts: false },
    { version: '3.5.33', counts: true },
    { version: '3.6.13', counts: false },
    { version: '3.6.14', counts: true },
    { version: '3.6.16', counts: true },
    { version: '3.7.0', counts: false },
    { version: '3.7.0-rc.1', counts: false },
    { version: '3.7.1', counts: true },
    { version: '3.8.0', counts: true },
    { version: '3.8.0-alpha.0', counts: true },
    { version: '4.0.0', counts: true },
    { version: '2.3.8', counts: false },
    { version: '', counts: false },
    { version: 'unknown', counts: false },
  ])('returns $counts for version $version', ({ version, counts }) => {
    expect(countsNestedWrites(version)).toBe(counts);
  });
});

describe('mayNestWrites() and findOutdated()', () => {
  const [good, old, silent] = [
    { version: '3.6.16', countsNestedWrites: true },
    { version: '3.5.9', countsNestedWrites: false },
    { version: undefined, countsNestedWrites: undefined },
  ];

  test.each([
    {
      name: 'allow batching when all members are up to date',
      members: [good, good, good],
      mayNest: true,
      outdated: undefined,
    },
    {
      name: 'forbid batching and name the old version during an upgrade',
      members: [good, old, good],
      mayNest: false,
      outdated: '3.5.9',
    },
    {
      name: 'allow batching when one member has not reported its version',
      members: [good, good, silent],
      mayNest: true,
      outdated: undefined,
    },
    {
      name: 'forbid batching when no member has reported its version',
      members: [silent, silent],
      mayNest: false,
      outdated: undefined,
    },
  ])('$name', ({ members, mayNest, outdated }) => {
    expect([mayNestWrites(members), findOutdated(members)]).toEqual([mayNest, outdated]);
  });
});
