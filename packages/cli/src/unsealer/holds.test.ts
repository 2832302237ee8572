import { describe, expect, test } from '@jest/globals';
import { addHold, applySightings, chooseHoldTime, type Sighting } from './holds.ts';
import type { UnsealerState } from './unsealer-state.ts';

const now = 2000;
const base: UnsealerState = { checkpoint: 10, adminsAt: 500 };
const sealedHold: UnsealerState = { ...base, hold: { why: 'sealed', epoch: 3, at: 1000 } };
const rollbackHold: UnsealerState = { ...base, hold: { why: 'rolled_back', at: 1000 } };

const checkpoint = (n: number): Sighting['status'] => ({
  verifiedCheckpoint: n === 0 ? undefined : { au: [], n, rev: 1, t: 1 },
});
const sealed = (n: number, more: object = {}): Sighting => ({
  status: { ...checkpoint(n), ...more },
  isUnsealed: false,
  isVerified: false,
});
const unsealed = (n: number, epoch: number, adminsAt: number | undefined, isVerified = true): Sighting => ({
  status: { ...checkpoint(n), epoch, ...(adminsAt === undefined ? {} : { admins_at: adminsAt }) },
  isUnsealed: true,
  isVerified,
});
const apply = (state: UnsealerState, ...sightings: readonly Sighting[]): UnsealerState =>
  applySightings(state, sightings, { seen: state.checkpoint ?? 0, now });

describe('a hold', () => {
  test.each([
    {
      name: 'admins unsealed after the seal',
      state: sealedHold,
      server: unsealed(11, 3, 1100),
      expected: { checkpoint: 11, adminsAt: 1100 },
    },
    {
      name: "admins unsealed after the seal, by a slower clock than the unsealer's",
      state: sealedHold,
      server: unsealed(11, 3, 900),
      expected: { checkpoint: 11, adminsAt: 900 },
    },
    {
      name: 'admins unsealed a restored store after the seal',
      state: sealedHold,
      server: unsealed(4, 1, 1100),
      expected: { checkpoint: 4, adminsAt: 1100 },
    },
    {
      name: 'admins accepted a rollback',
      state: rollbackHold,
      server: unsealed(4, 0, 1000),
      expected: { checkpoint: 4, adminsAt: 1000 },
    },
  ])('is lifted when $name', ({ state, server, expected }) => {
    expect(apply(state, server, sealed(server.status.verifiedCheckpoint!.n))).toEqual(expected);
  });

  test.each([
    { name: 'a replica never noticed the seal', state: sealedHold, servers: [unsealed(10, 2, 500)] },
    {
      name: 'a stale replica shows an unseal that the unsealer missed',
      state: sealedHold,
      servers: [unsealed(10, 2, 1000)],
    },
    { name: 'the unsealed server is not attested', state: sealedHold, servers: [unsealed(10, 3, 1100, false)] },
    { name: 'no admin has ever unsealed the server', state: sealedHold, servers: [unsealed(10, 3, undefined)] },
    {
      name: 'another server still reports a hold',
      state: sealedHold,
      servers: [unsealed(10, 3, 1100), sealed(10, { hold: { why: 'rolled_back' } })],
    },
    { name: 'the servers restarted on a store without the seal', state: sealedHold, servers: [sealed(10)] },
    { name: 'admins last unsealed before the rollback', state: rollbackHold, servers: [unsealed(10, 9, 999)] },
    {
      name: 'the unseal is the one that was known before',
      state: { ...rollbackHold, adminsAt: 1100 },
      servers: [unsealed(10, 9, 1100)],
    },
    { name: 'the rolled-back store is seen again', state: rollbackHold, servers: [sealed(4)] },
  ])('stays unchanged when $name', ({ state, servers }) => {
    expect(apply(state, ...servers)).toEqual(state);
  });

  test.each([
    { name: 'a sealed server has an older checkpoint', state: base, server: sealed(9) },
    { name: 'a sealed server has no checkpoint', state: base, server: sealed(0) },
    { name: 'someone other than the admins unsealed an older store', state: base, server: unsealed(9, 0, 500) },
    { name: 'the store is rolled back after a seal', state: sealedHold, server: sealed(9) },
  ])('for a rollback begins when $name', ({ state, server }) => {
    expect(apply(state, server)).toEqual({ ...base, hold: { why: 'rolled_back', at: now } });
  });

  test('does not begin while an unsealed server that admins may have restored is still being attested', () => {
    expect(apply(base, unsealed(4, 0, 1100, false), sealed(4))).toEqual(base);
  });

  test.each([
    {
      name: 'a later seal',
      added: { why: 'sealed', epoch: 4, at: 1200 },
      expected: { why: 'sealed', epoch: 4, at: 1200 },
    },
    {
      name: 'an earlier seal',
      added: { why: 'sealed', epoch: 1, at: 900 },
      expected: { why: 'sealed', epoch: 3, at: 1000 },
    },
    { name: 'a seal without a number', added: { why: 'sealed', at: 1200 }, expected: { why: 'sealed', at: 1200 } },
    {
      name: 'a rollback',
      added: { why: 'rolled_back', epoch: 1, at: 1200 },
      expected: { why: 'rolled_back', at: 1200 },
    },
  ] as const)('is no easier to lift after $name is added', ({ added, expected }) => {
    expect(addHold(sealedHold, added).hold).toEqual(expected);
  });
});

describe('chooseHoldTime()', () => {
  test("follows a server's clock only forwards, and by at most a minute", () => {
    expect([0, 1030, 99_999].map((server) => chooseHoldTime(1000, server))).toEqual([1000, 1030, 1060]);
  });
});

describe('the last checkpoint', () => {
  test('rises with the highest checkpoint of a poll', () => {
    expect(apply(base, sealed(10), unsealed(12, 0, 500))).toEqual({ ...base, checkpoint: 12 });
  });

  test('follows a restore that admins accepted while the unsealer was down', () => {
    expect(apply(base, unsealed(4, 0, 1100), sealed(4))).toEqual({ checkpoint: 4, adminsAt: 1100 });
  });

  test('stays while an unsealed server has no checkpoint under a new instance key', () => {
    expect(apply(base, unsealed(0, 0, 500))).toEqual(base);
  });
});
