import { describe, expect, test } from '@jest/globals';
import { canonicalize, type JcsObject } from '@letterlock/protocol';
import fc from 'fast-check';
import { isLive, reduceWrap, type WrapEvent } from './reduce-wrap.ts';
import { readRecord, writeRecord, type WrapRecord } from './wrap-record.ts';

const stored: WrapRecord = {
  at: 100,
  envelopeHash: 'eh',
  exp: 1000,
  id: 'id',
  path: 'team-a/db',
  payloadHash: 'ph',
  recipient: 'k:reader',
  state: 'STORED',
  windowSeconds: 60,
  writerKey: { crv: 'P-256', kty: 'EC', x: 'x', y: 'y' },
  writer: 'writer',
};

const who = fc.constantFrom('reader', 'writer', 'operator', 'stranger');
const claimId = fc.constantFrom('c1', 'c2');
/** Times in any order, as the clocks of several replicas may show them. */
const now = fc.integer({ min: 0, max: 1300 });
const event: fc.Arbitrary<WrapEvent> = fc.oneof(
  fc.record({ do: fc.constant('open' as const), by: who, claimId, bodyHash: fc.uuid(), proof: fc.constant('p'), now }),
  fc.record({ do: fc.constant('acknowledge' as const), by: who, claimId, proof: fc.constant('a'), now }),
  fc.record({
    do: fc.constant('revoke' as const),
    by: who,
    mayDestroy: fc.constantFrom(
      () => false,
      () => true,
    ),
    now,
  }),
  fc.record({ do: fc.constant('status' as const), by: who, now }),
  fc.record({ do: fc.constant('sweep' as const), tombstoneSeconds: fc.constant(100), now }),
  fc.record({ do: fc.constant('store' as const), record: fc.constant(stored), now }),
);

interface Step {
  readonly before: WrapRecord | undefined;
  readonly event: WrapEvent;
  readonly decision: ReturnType<typeof reduceWrap>;
  readonly after: WrapRecord | undefined;
}

/** Applies events in turn until the record is purged, and returns the steps. */
function historyOf(events: readonly WrapEvent[]): Step[] {
  const steps: Step[] = [];
  let state: WrapRecord | undefined = stored;
  for (const each of events) {
    if (state === undefined) break;
    const decision = reduceWrap(state, each);
    const after: WrapRecord | undefined = decision.is === 'change' ? decision.next : state;
    steps.push({ before: state, event: each, decision, after });
    state = after;
  }
  return steps;
}

const history = fc.array(event, { maxLength: 40 }).map(historyOf);

describe('reduceWrap() for any sequence of events', () => {
  test('delivers the envelope to one key and claim id, at most eight times', () => {
    fc.assert(
      fc.property(history, (steps) => {
        const given = steps.flatMap(({ event: each, decision }) =>
          each.do === 'open' && decision.is === 'change' && decision.then === 'deliver'
            ? [`${each.by} ${each.claimId}`]
            : [],
        );
        expect(new Set(given).size).toBeLessThanOrEqual(1);
        expect(given.length).toBeLessThanOrEqual(8);
        expect(given.filter((each) => !each.startsWith('reader '))).toEqual([]);
      }),
    );
  });

  test('fetches the envelope only to deliver it, and deletes it exactly when the wrap finishes', () => {
    fc.assert(
      fc.property(history, (steps) => {
        for (const { before, decision, after } of steps) {
          if (decision.is !== 'change') continue;
          expect(decision.envelope === 'fetch').toBe(decision.then === 'deliver');
          const ends = before !== undefined && isLive(before.state) && after !== undefined && !isLive(after.state);
          expect(decision.envelope === 'delete').toBe(ends);
        }
      }),
    );
  });

  test('never drops or replaces a claim, and lists one request for each delivery', () => {
    fc.assert(
      fc.property(history, (steps) => {
        for (const { before, after } of steps) {
          if (after?.claim === undefined) continue;
          const { reader, claimId: id, deliveries, bodyHashes } = after.claim;
          expect(bodyHashes).toHaveLength(deliveries);
          const claim = before?.claim ?? after.claim;
          expect([reader, id, bodyHashes.slice(0, claim.deliveries)]).toEqual([
            claim.reader,
            claim.claimId,
            claim.bodyHashes,
          ]);
        }
        for (const { before, after } of steps)
          expect(before?.claim !== undefined && after !== undefined && after.claim === undefined).toBe(false);
      }),
    );
  });

  test('never leaves a final state, except to be purged', () => {
    fc.assert(
      fc.property(history, (steps) => {
        const left = steps.filter(
          ({ before, after }) => before && !isLive(before.state) && after !== undefined && after.state !== before.state,
        );
        expect(left).toEqual([]);
      }),
    );
  });

  test('gives a stranger the same response as for a missing wrap, and changes nothing', () => {
    fc.assert(
      fc.property(history, event, (steps, each) => {
        fc.pre(each.do !== 'store' && each.do !== 'sweep');
        const asStranger: WrapEvent = {
          ...each,
          by: 'stranger',
          ...(each.do === 'revoke' ? { mayDestroy: () => false } : {}),
        };
        const state = steps.at(-1)?.after;
        fc.pre(state !== undefined);
        const [existing, absent] = [reduceWrap(state, asStranger), reduceWrap(undefined, asStranger)];
        expect([existing.is, 'code' in existing ? existing.code : '']).toEqual([
          absent.is,
          'code' in absent ? absent.code : '',
        ]);
      }),
    );
  });

  test('needs at most one more decision after a timeout', () => {
    fc.assert(
      fc.property(history, event, (steps, each) => {
        const state = steps.at(-1)?.after;
        const first = reduceWrap(state, each);
        fc.pre(first.is === 'change' && first.then === 'decide_again');
        const second = first.is === 'change' ? reduceWrap(first.next, each) : first;
        expect(second.is === 'change' && second.then === 'decide_again').toBe(false);
      }),
    );
  });

  test('does not modify its input', () => {
    fc.assert(
      fc.property(history, event, (steps, each) => {
        const state = steps.at(-1)?.after;
        const before = JSON.stringify(state);
        reduceWrap(state, each);
        expect(JSON.stringify(state)).toBe(before);
      }),
    );
  });

  test('produces records that round-trip through canonical JSON', () => {
    fc.assert(
      fc.property(history, (steps) => {
        const records = steps.flatMap(({ after }) => after ?? []);
        const texts = records.map(writeRecord);
        expect(texts).toEqual(texts.map((text) => canonicalize(JSON.parse(text) as JcsObject)));
        expect(texts.map(readRecord)).toEqual(records);
      }),
    );
  });
});
