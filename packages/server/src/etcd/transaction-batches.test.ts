import { describe, expect, test } from '@jest/globals';
import type { Operation, Transaction } from '@letterlock/core';
import { ProblemError } from '@letterlock/protocol';
import type { ITxnRequest } from 'etcd3';
import { encodeTransaction } from './etcd-request.ts';
import { classifyForBatching, TransactionBatches } from './transaction-batches.ts';

const put = (key: string, bytes = 1): Operation => ({ do: 'put', key, value: new Uint8Array(bytes) });
const get = (key: string): Operation => ({ do: 'get', key });
const remove = (key: string): Operation => ({ do: 'delete', key });
const writing = (...then: Operation[]): Transaction => ({ compare: [], then });

type Send = ConstructorParameters<typeof TransactionBatches>[0];
type Answer = Awaited<ReturnType<Send>>;
const header = { revision: '7' };

/** Creates a batcher with a fake etcd, and records how many transactions each call contained. */
function recording(answer: (parts: number) => unknown = partsThatSucceed) {
  const calls: number[] = [];
  const batches = new TransactionBatches(async ({ success = [] }: ITxnRequest) => {
    const parts = success.filter(({ request_txn }) => request_txn !== undefined).length;
    calls.push(parts === 0 ? 1 : parts);
    return answer(parts) as Answer;
  });
  const add = (transaction: Transaction) => batches.add(transaction, encodeTransaction(transaction, 'p/').request);
  return { calls, add };
}

function partsThatSucceed(parts: number): unknown {
  if (parts === 0) return { header, succeeded: true, responses: [{ response_put: {} }] };
  const responses = Array.from({ length: parts }, (_, index) => ({
    response_txn: { header: null, succeeded: index % 2 === 0, responses: [{ response_put: {} }] },
  }));
  return { header, succeeded: true, responses };
}

describe('TransactionBatches', () => {
  test('sends the transactions of one turn in one call, and returns each result with the shared revision', async () => {
    const { calls, add } = recording();
    const answers = await Promise.all([add(writing(put('a'))), add(writing(put('b'))), add(writing(put('c')))]);
    expect(calls).toEqual([3]);
    expect(answers.map((answer) => answer?.succeeded)).toEqual([true, false, true]);
    for (const answer of answers) expect(answer?.header).toEqual(header);
  });

  test('sends a single transaction without nesting it', async () => {
    const { calls, add } = recording();
    expect(await add(writing(put('a')))).toEqual(partsThatSucceed(0));
    await add(writing(put('a')));
    expect(calls).toEqual([1, 1]);
  });

  test.each([
    { name: 'both write it', one: writing(put('k')), other: writing(put('k')) },
    { name: 'one writes and the other deletes it', one: writing(put('k')), other: writing(remove('k')) },
    {
      name: 'one writes what the other compares',
      one: writing(put('k')),
      other: { compare: [{ key: 'k', field: 'mod', is: '=', revision: 0 }], then: [put('x')] },
    },
    {
      name: 'one compares what the other writes',
      one: { compare: [{ key: 'k', field: 'mod', is: '=', revision: 0 }], then: [put('x')] },
      other: writing(put('k')),
    },
    { name: 'one writes what the other reads', one: writing(put('k')), other: writing(put('x'), get('k')) },
    { name: 'one reads what the other writes', one: writing(put('x'), get('k')), other: writing(put('k')) },
    {
      name: 'it is written by the branch that may not run',
      one: { compare: [], then: [put('x')], otherwise: [put('k')] },
      other: writing(put('k')),
    },
  ] as const satisfies readonly { name: string; one: Transaction; other: Transaction }[])(
    'separates two transactions that conflict on a key: $name',
    async ({ one, other }) => {
      const { calls, add } = recording();
      await Promise.all([add(one), add(other)]);
      expect(calls).toEqual([1, 1]);
    },
  );

  test('batches two transactions that only compare and read the same keys', async () => {
    const { calls, add } = recording();
    const of = (key: string): Transaction => ({
      compare: [{ key: 'k', field: 'create', is: '>', revision: 0 }],
      then: [put(key), get('l')],
    });
    await Promise.all([add(of('a')), add(of('b'))]);
    expect(calls).toEqual([2]);
  });

  test('starts a new batch after 32 transactions, or before exceeding 512 KiB', async () => {
    const many = recording();
    await Promise.all(Array.from({ length: 33 }, (_, index) => many.add(writing(put(`k${index}`)))));
    expect(many.calls).toEqual([32, 1]);
    const large = recording();
    await Promise.all(['a', 'b', 'c'].map((key) => large.add(writing(put(key, 262_144)))));
    expect(large.calls).toEqual([2, 1]);
  });

  test('starts a new batch after 15 gets, because 16 could exceed the response limit', async () => {
    const { calls, add } = recording();
    await Promise.all(Array.from({ length: 16 }, (_, index) => add(writing(put(`k${index}`), get(`l${index}`)))));
    expect(calls).toEqual([15, 1]);
  });

  test('sends reads as range requests, so that etcd does not commit them', async () => {
    const sent: ITxnRequest[] = [];
    const batches = new TransactionBatches(async (request) => {
      sent.push(request);
      const responses = ['a', 'b'].map(() => ({ response_range: { kvs: [] } }));
      return { header, succeeded: true, responses };
    });
    const add = (transaction: Transaction) => batches.add(transaction, encodeTransaction(transaction, 'p/').request);
    const answers = await Promise.all([add(writing(get('a'))), add(writing(get('b')))]);
    const success = ['p/a', 'p/b'].map((key) => ({ request_range: { key: Buffer.from(key) } }));
    expect(sent).toEqual([{ compare: [], success, failure: [] }]);
    const responses = [{ response_range: { kvs: [] } }];
    expect(answers).toEqual([1, 2].map(() => ({ header, succeeded: true, responses })));
  });

  test('rejects every transaction in a batch whose call fails', async () => {
    const lost = new ProblemError('unavailable', { reason: 'store_unreachable' });
    const { add } = recording(() => {
      throw lost;
    });
    const outcomes = await Promise.allSettled([add(writing(put('a'))), add(writing(put('b')))]);
    expect(outcomes).toEqual([
      { status: 'rejected', reason: lost },
      { status: 'rejected', reason: lost },
    ]);
  });

  test.each([
    {
      name: 'a batch response with too few parts',
      change: { responses: [{ response_txn: { succeeded: true, responses: [] } }] },
    },
    {
      name: 'a part that is not a transaction response',
      change: { responses: [{ response_put: {} }, { response_put: {} }] },
    },
    { name: 'a batch response that reports failure', change: { succeeded: false } },
  ])('rejects $name', async ({ change }) => {
    const { add } = recording((parts) => ({ ...(partsThatSucceed(parts) as object), ...change }));
    const outcomes = await Promise.allSettled([add(writing(put('a'))), add(writing(put('b')))]);
    for (const outcome of outcomes) {
      expect(outcome).toMatchObject({ status: 'rejected', reason: { reason: 'store_answer_invalid' } });
    }
  });
});

describe('classifyForBatching()', () => {
  test.each([
    { name: 'a write', transaction: writing(put('a')), batchKind: 'writes' },
    { name: 'a read of one key', transaction: writing(get('a')), batchKind: 'reads' },
    { name: 'a read of two keys', transaction: writing(get('a'), get('b')), batchKind: 'alone' },
    {
      name: 'a read with a comparison',
      transaction: { compare: [{ key: 'k', field: 'mod', is: '=', revision: 0 }], then: [get('a')] },
      batchKind: 'alone',
    },
    { name: 'a comparison', transaction: writing(), batchKind: 'alone' },
    {
      name: 'the most operations that fit next to 32 parts',
      transaction: writing(put('a'), ...Array.from({ length: 95 }, (_, index) => get(`k${index}`))),
      batchKind: 'writes',
    },
    {
      name: 'one operation more than fits next to 32 parts',
      transaction: writing(put('a'), ...Array.from({ length: 96 }, (_, index) => get(`k${index}`))),
      batchKind: 'alone',
    },
  ] as const satisfies readonly { name: string; transaction: Transaction; batchKind: string }[])(
    'classifies $name as $batchKind',
    ({ transaction, batchKind }) => {
      expect(classifyForBatching(transaction)).toBe(batchKind);
    },
  );
});
