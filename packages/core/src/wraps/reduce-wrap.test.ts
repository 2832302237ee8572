import { describe, expect, test } from '@jest/globals';
import type { WrapStateName } from '@letterlock/protocol';
import { reduceWrap, type WrapChange, type WrapDecision, type WrapEvent } from './reduce-wrap.ts';
import type { Claim, WrapRecord } from './wrap-record.ts';

const now = 1000;
const claim: Claim = {
  at: 950,
  bodyHashes: ['bh-1'],
  claimId: 'cid-1',
  deliveries: 1,
  proof: 'proof-1',
  reader: 'reader',
  until: 1010,
};
const stored: WrapRecord = {
  at: 900,
  envelopeHash: 'eh',
  exp: 2000,
  id: 'id',
  path: 'team-a/db',
  payloadHash: 'ph',
  recipient: 'k:reader',
  state: 'STORED',
  windowSeconds: 60,
  writerKey: { crv: 'P-256', kty: 'EC', x: 'x', y: 'y' },
  writer: 'writer',
};
const { writerKey: _, ...tombstone } = stored;
const states: Readonly<Record<WrapStateName, WrapRecord>> = {
  STORED: stored,
  CLAIMED: { ...stored, at: 950, claim, state: 'CLAIMED' },
  OPENED: { ...tombstone, at: 960, claim: { ...claim, acknowledgementProof: 'aproof-1' }, state: 'OPENED' },
  BURNED: { ...tombstone, at: 960, claim, state: 'BURNED' },
  EXPIRED: { ...tombstone, at: 960, state: 'EXPIRED' },
  REVOKED: { ...tombstone, at: 960, state: 'REVOKED' },
};

const store: WrapEvent = { do: 'store', record: stored, now };
const open: WrapEvent = { do: 'open', by: 'reader', claimId: 'cid-1', bodyHash: 'bh-2', proof: 'proof-2', now };
const acknowledge: WrapEvent = { do: 'acknowledge', by: 'reader', claimId: 'cid-1', proof: 'aproof-2', now };
const revoke: WrapEvent = { do: 'revoke', by: 'writer', mayDestroy: () => false, now };
const status: WrapEvent = { do: 'status', by: 'writer', now };
const sweep: WrapEvent = { do: 'sweep', tombstoneSeconds: 100, now };
const other = { claimId: 'cid-2' } as const;

/** Summarises a decision as the response that a client sees, or as the transition. */
function summarize(decision: WrapDecision): string {
  if (decision.is === 'refuse') return decision.code;
  return decision.is === 'change' ? `${decision.act} → ${decision.next?.state ?? 'nothing'}` : decision.is;
}

describe('reduceWrap() by state and route', () => {
  const all: readonly WrapStateName[] = ['STORED', 'CLAIMED', 'OPENED', 'BURNED', 'EXPIRED', 'REVOKED'];
  const table: readonly { readonly event: string; readonly of: WrapEvent; readonly answers: readonly string[] }[] = [
    {
      event: 'open with the same claim id',
      of: open,
      answers: ['wrap.open → CLAIMED', 'wrap.redeliver → CLAIMED', 'gone', 'gone', 'gone', 'gone'],
    },
    {
      event: 'open with another claim id',
      of: { ...open, ...other },
      answers: ['wrap.open → CLAIMED', 'already_claimed', 'gone', 'gone', 'gone', 'gone'],
    },
    {
      event: 'open by someone other than the recipient',
      of: { ...open, by: 'writer' },
      answers: ['not_found', 'not_found', 'not_found', 'not_found', 'not_found', 'not_found'],
    },
    {
      event: 'acknowledgement with the same claim id',
      of: acknowledge,
      answers: ['conflict', 'wrap.acknowledge → OPENED', 'answer', 'gone', 'gone', 'gone'],
    },
    {
      event: 'acknowledgement with another claim id',
      of: { ...acknowledge, ...other },
      answers: ['conflict', 'already_claimed', 'gone', 'gone', 'gone', 'gone'],
    },
    {
      event: 'acknowledgement by someone other than the recipient',
      of: { ...acknowledge, by: 'writer' },
      answers: ['not_found', 'not_found', 'not_found', 'not_found', 'not_found', 'not_found'],
    },
    {
      event: 'revocation by the writer',
      of: revoke,
      answers: ['wrap.revoke → REVOKED', 'already_claimed', 'gone', 'gone', 'gone', 'answer'],
    },
    {
      event: 'revocation by a holder of destroy',
      of: { ...revoke, by: 'operator', mayDestroy: (path) => path === 'team-a/db' },
      answers: ['wrap.revoke → REVOKED', 'already_claimed', 'gone', 'gone', 'gone', 'answer'],
    },
    {
      event: 'revocation by the recipient',
      of: { ...revoke, by: 'reader' },
      answers: ['not_found', 'not_found', 'not_found', 'not_found', 'not_found', 'not_found'],
    },
    {
      event: 'status to the writer',
      of: status,
      answers: ['answer', 'answer', 'answer', 'answer', 'answer', 'answer'],
    },
    {
      event: 'status to the recipient',
      of: { ...status, by: 'reader' },
      answers: ['answer', 'answer', 'answer', 'answer', 'answer', 'answer'],
    },
    {
      event: 'status to a stranger',
      of: { ...status, by: 'operator' },
      answers: ['not_found', 'not_found', 'not_found', 'not_found', 'not_found', 'not_found'],
    },
    {
      event: 'the same envelope again',
      of: store,
      answers: ['answer', 'answer', 'answer', 'answer', 'answer', 'answer'],
    },
    {
      event: 'the sweeper before anything is due',
      of: sweep,
      answers: ['rest', 'rest', 'rest', 'rest', 'rest', 'rest'],
    },
    {
      event: 'the sweeper at the end of the window',
      of: { ...sweep, now: 1010 },
      answers: ['rest', 'wrap.burn → BURNED', 'rest', 'rest', 'rest', 'rest'],
    },
    {
      event: 'the sweeper at the expiry',
      of: { ...sweep, now: 2000 },
      answers: ['wrap.expire → EXPIRED', 'wrap.burn → BURNED', 'rest', 'rest', 'rest', 'rest'],
    },
    {
      event: 'the sweeper one second before the tombstone is old enough',
      of: { ...sweep, now: 2099 },
      answers: ['wrap.expire → EXPIRED', 'wrap.burn → BURNED', 'rest', 'rest', 'rest', 'rest'],
    },
    {
      event: 'the sweeper when the tombstone is old enough',
      of: { ...sweep, now: 2100 },
      answers: [
        'wrap.expire → EXPIRED',
        'wrap.burn → BURNED',
        'wrap.purge → nothing',
        'wrap.purge → nothing',
        'wrap.purge → nothing',
        'wrap.purge → nothing',
      ],
    },
    {
      event: 'open at the expiry',
      of: { ...open, now: 2000 },
      answers: ['wrap.expire → EXPIRED', 'wrap.burn → BURNED', 'gone', 'gone', 'gone', 'gone'],
    },
    {
      event: 'open with the same claim id at the end of the window',
      of: { ...open, now: 1010 },
      answers: ['wrap.open → CLAIMED', 'wrap.burn → BURNED', 'gone', 'gone', 'gone', 'gone'],
    },
    {
      event: 'acknowledgement of the right claim after the window',
      of: { ...acknowledge, now: 5000 },
      answers: ['wrap.expire → EXPIRED', 'wrap.acknowledge → OPENED', 'answer', 'gone', 'gone', 'gone'],
    },
    {
      event: 'acknowledgement of another claim after the window',
      of: { ...acknowledge, ...other, now: 1010 },
      answers: ['conflict', 'wrap.burn → BURNED', 'gone', 'gone', 'gone', 'gone'],
    },
    {
      event: 'revocation at the end of the window',
      of: { ...revoke, now: 1010 },
      answers: ['wrap.revoke → REVOKED', 'wrap.burn → BURNED', 'gone', 'gone', 'gone', 'answer'],
    },
    {
      event: 'status at the expiry',
      of: { ...status, now: 2000 },
      answers: ['wrap.expire → EXPIRED', 'wrap.burn → BURNED', 'answer', 'answer', 'answer', 'answer'],
    },
    {
      event: 'a stranger at the expiry',
      of: { ...open, by: 'operator', now: 2000 },
      answers: ['not_found', 'not_found', 'not_found', 'not_found', 'not_found', 'not_found'],
    },
  ];
  const cells = table.flatMap(({ event, of, answers }) =>
    all.map((state, index) => ({ state, event, of, answer: answers[index]! })),
  );

  test.each(cells)('$state, $event: $answer', ({ state, of, answer }) => {
    expect(summarize(reduceWrap(states[state], of))).toBe(answer);
  });

  test.each([
    { event: 'storing', of: store, answer: 'wrap.store → STORED' },
    { event: 'opening', of: open, answer: 'not_found' },
    { event: 'acknowledging', of: acknowledge, answer: 'not_found' },
    { event: 'revoking', of: revoke, answer: 'not_found' },
    { event: 'revoking with destroy on everything', of: { ...revoke, mayDestroy: () => true }, answer: 'not_found' },
    { event: 'status', of: status, answer: 'not_found' },
    { event: 'the sweeper', of: { ...sweep, now: 5000 }, answer: 'rest' },
  ] as const)('no record, $event: $answer', ({ of, answer }) => {
    expect(summarize(reduceWrap(undefined, of))).toBe(answer);
  });

  test.each([
    { name: 'another writer', record: { ...stored, writer: 'writer-2' } },
    { name: 'another header', record: { ...stored, envelopeHash: 'eh-2' } },
    { name: 'another payload', record: { ...stored, payloadHash: 'ph-2' } },
  ])('refuses to store under an id that is in use with $name', ({ record }) => {
    for (const state of all)
      expect(summarize(reduceWrap(states[state], { do: 'store', record, now }))).toBe('conflict');
  });
});

describe("reduceWrap() for an open that names the reader's key", () => {
  const named: WrapRecord = { ...stored, slotKeyId: 'enc-1' };

  test.each([
    { name: "the slot's key", state: named, enc: 'enc-1', answer: 'wrap.open → CLAIMED' },
    { name: 'a different key', state: named, enc: 'enc-2', answer: 'conflict' },
    {
      name: "any key, when the record does not name the slot's key",
      state: stored,
      enc: 'enc-1',
      answer: 'conflict',
    },
    {
      name: 'a different key, after the claim',
      state: { ...named, ...states.CLAIMED },
      enc: 'enc-2',
      answer: 'wrap.redeliver → CLAIMED',
    },
  ])('$name: $answer', ({ state, enc, answer }) => {
    expect(summarize(reduceWrap(state, { ...open, keyId: enc }))).toBe(answer);
  });
});

describe('reduceWrap() transitions', () => {
  const changeOf = (state: WrapRecord | undefined, event: WrapEvent): WrapChange => {
    const decision = reduceWrap(state, event);
    if (decision.is !== 'change') throw new Error(`Expected a change, got ${decision.is}`);
    return decision;
  };

  test('storing creates the state and the envelope', () => {
    expect(changeOf(undefined, store)).toEqual({
      is: 'change',
      act: 'wrap.store',
      next: stored,
      envelope: 'create',
      then: 'answer',
    });
  });

  test('opening claims the wrap for the key and claim id until the window closes, and fetches the envelope', () => {
    expect(changeOf(stored, open)).toEqual({
      is: 'change',
      act: 'wrap.open',
      next: {
        ...stored,
        at: 1000,
        state: 'CLAIMED',
        claim: {
          at: 1000,
          bodyHashes: ['bh-2'],
          claimId: 'cid-1',
          deliveries: 1,
          proof: 'proof-2',
          reader: 'reader',
          until: 1060,
        },
      },
      envelope: 'fetch',
      then: 'deliver',
    });
  });

  test('a redelivery adds the body hash and leaves the rest of the claim unchanged', () => {
    expect(changeOf(states.CLAIMED, open)).toEqual({
      is: 'change',
      act: 'wrap.redeliver',
      next: { ...states.CLAIMED, claim: { ...claim, bodyHashes: ['bh-1', 'bh-2'], deliveries: 2 } },
      envelope: 'fetch',
      then: 'deliver',
    });
  });

  test('a claim allows seven redeliveries', () => {
    let state: WrapRecord | undefined = stored;
    for (let n = 1; n <= 8; n += 1) {
      state = changeOf(state, open).next;
      expect(state?.claim).toMatchObject({ deliveries: n, bodyHashes: { length: n } });
    }
    expect(reduceWrap(state, open)).toEqual({ is: 'refuse', code: 'already_claimed', reason: 'delivery_limit' });
  });

  test('a redelivery or acknowledgement needs the key as well as the claim id', () => {
    const foreign: WrapRecord = { ...states.CLAIMED, claim: { ...claim, reader: 'somebody-else' } };
    expect(summarize(reduceWrap(foreign, open))).toBe('already_claimed');
    expect(summarize(reduceWrap(foreign, acknowledge))).toBe('already_claimed');
    expect(summarize(reduceWrap({ ...foreign, state: 'OPENED' }, acknowledge))).toBe('gone');
  });

  test.each([
    { name: 'an acknowledgement', state: states.CLAIMED, event: acknowledge, s: 'OPENED', then: 'answer' },
    {
      name: 'burning by the sweeper',
      state: states.CLAIMED,
      event: { ...sweep, now: 1010 },
      s: 'BURNED',
      then: 'answer',
    },
    {
      name: 'burning by a request',
      state: states.CLAIMED,
      event: { ...open, now: 1010 },
      s: 'BURNED',
      then: 'decide_again',
    },
    { name: 'expiry by the sweeper', state: stored, event: { ...sweep, now: 2000 }, s: 'EXPIRED', then: 'answer' },
    { name: 'expiry by a request', state: stored, event: { ...open, now: 2000 }, s: 'EXPIRED', then: 'decide_again' },
    { name: 'a revocation', state: stored, event: revoke, s: 'REVOKED', then: 'answer' },
  ] as const)('$name deletes the envelope and leaves a tombstone', ({ state, event, s, then }) => {
    const change = changeOf(state, event);
    expect(change).toMatchObject({
      envelope: 'delete',
      then,
      next: { state: s, at: event.now, exp: 2000, envelopeHash: 'eh', payloadHash: 'ph' },
    });
    expect(change.next).not.toHaveProperty('writerKey');
    expect(change.next?.claim?.proof).toBe(state.claim?.proof);
  });

  test('an acknowledgement stores its signed request alongside the signed opening', () => {
    expect(changeOf(states.CLAIMED, acknowledge).next?.claim).toEqual({ ...claim, acknowledgementProof: 'aproof-2' });
  });

  test('a purge deletes only the state record', () => {
    expect(changeOf(states.OPENED, { ...sweep, now: 2100 })).toEqual({
      is: 'change',
      act: 'wrap.purge',
      next: undefined,
      envelope: 'leave',
      then: 'answer',
    });
  });

  test('throws for a claimed record without a claim', () => {
    const { claim: _claim, ...damaged } = states.CLAIMED;
    expect(() => reduceWrap(damaged, open)).toThrow('no claim');
  });
});
