import { describe, expect, test } from '@jest/globals';
import { ProblemError } from '@letterlock/protocol';
import { MemoryStore } from '../store/memory-store.ts';
import type { AuditFacts } from './record.ts';
import { recordRefusal } from './refusals.ts';
import { openFacts } from './testing/open-facts.ts';

describe('recordRefusal()', () => {
  test.each([
    {
      name: 'a refusal with its reason',
      error: new ProblemError('denied', { reason: 'no_grant' }),
      reasons: ['no_grant'],
    },
    { name: 'the error code of a refusal that has no reason', error: new ProblemError('gone'), reasons: ['gone'] },
    { name: 'nothing for a failed authentication', error: new ProblemError('channel_required'), reasons: [] },
    { name: 'nothing for a failure of the service', error: new ProblemError('unavailable'), reasons: [] },
    { name: 'nothing for an unexpected error', error: new TypeError('x'), reasons: [] },
  ])('records $name', async ({ error, reasons }) => {
    const recorded: AuditFacts[] = [];
    const audit = { record: async (_: unknown, facts: AuditFacts) => void recorded.push(facts) };
    await recordRefusal({ store: new MemoryStore(), audit }, openFacts, error);
    expect(recorded).toEqual(reasons.map((reason) => ({ ...openFacts, outcome: 'refused', reason })));
  });
});
