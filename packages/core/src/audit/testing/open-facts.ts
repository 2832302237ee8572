/**
 * Provides the audit facts of an ordinary wrap opening, for tests that need any record.
 * @module
 */
import type { AuditFacts } from '../record.ts';

export const openFacts: AuditFacts = {
  act: 'wrap.open',
  who: 'reader',
  factor: 'proof',
  listener: 'direct',
  cb: 'exporter',
  obj: 'wrap/id',
  outcome: 'ok',
  reason: 'ok',
  req: 'request-1',
};
