/**
 * Defines an audit record that is numbered and ready to join the transaction of the change that it describes.
 * @module
 */
import type { Compare, Operation } from '../store/store.ts';
import type { AuditFacts } from './record.ts';

/**
 * The outcome of a record's transaction. `taken` means that a different record holds the sequence number: either this
 * replica's own placeholder, or one from a replica that assumed that this one had stopped.
 */
export type AuditOutcome = 'applied' | 'not_applied' | 'taken' | 'unknown';

export interface PreparedAudit {
  readonly seq: number;
  readonly facts: AuditFacts;
  readonly bytes: Uint8Array;
  /** The earlier sequence numbers that this record lists as void. */
  readonly voids: readonly number[];
  /** The condition that the sequence number is unused. Add it to the transaction's compares. */
  readonly compare: Compare;
  readonly put: Operation & { readonly do: 'put' };
  /** The operations that notify other replicas, which belong in the same transaction. Most acts have none. */
  readonly news: readonly Operation[];
  readonly get: Operation;
  isSettled: boolean;
}

/** The part of the audit trail that committing a change needs. */
export interface AuditNumbers {
  /**
   * Assigns the next sequence number to a new record.
   * @throws 'unavailable' (reason `audit_blocked`) or 'sealed'.
   */
  prepare(facts: AuditFacts): PreparedAudit;
  /**
   * Builds the placeholder for a record whose transaction got no response. Once the placeholder is stored, that
   * transaction can never be applied.
   * @throws 'sealed'.
   */
  closing(record: PreparedAudit): Pick<PreparedAudit, 'compare' | 'put' | 'get'>;
  /** Reports a record's outcome. After `unknown`, call it again when the outcome is known. */
  settle(record: PreparedAudit, outcome: AuditOutcome): void;
}
