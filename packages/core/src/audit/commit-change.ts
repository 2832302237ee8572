/**
 * The one way to change what is stored: with its audit records, in one transaction. Whether a record is there says whether the change was applied, and no reply
 * says more. After a lost answer its number is closed, so that what is under way is either found applied or never can be.
 * @module
 */
import { isProblemError, ProblemError } from '@letterlock/protocol';
import type { Compare, Entry, Operation, Store } from '../store/store.ts';
import type { AuditNumbers, AuditOutcome, PreparedAudit } from './prepared-audit.ts';
import { withWhyRecord, type AuditFacts } from './record.ts';
import { makeCalls, type StoreCalls } from './store-calls.ts';

export interface Change {
  readonly compare: readonly Compare[];
  readonly then: readonly Operation[];
  /** A key that is looked at unless the change is applied and answered: it tells why, or what is there since. */
  readonly readOtherwise?: string;
  /**
   * Throws at once when there is no answer, and lets the trail find out later: before an installation is stored nothing may be
   * written, and a seal must not wait.
   */
  readonly isSettledLater?: boolean;
}

export interface ChangeOutcome {
  /** False is definite. */
  readonly isApplied: boolean;
  /** Of the transaction that applied it. */
  readonly revision: number;
  /** What the gets of the change found; undefined unless it was both applied and answered. */
  readonly entries: readonly (Entry | undefined)[] | undefined;
  /** What `readOtherwise` names. */
  readonly found: Entry | undefined;
  /** Why the compares did not decide: there was no answer, or another process had taken the number. */
  readonly failure: unknown;
}

/** Each fails only because somebody else's change came first, or its answer was lost: often is a defect. */
const attemptsLimit = 8;

/** Decides again, on what is there now, until an answer is neither false nor undefined. @throws 'unavailable' */
export async function retrying<T>(attempt: () => Promise<T | false | undefined>): Promise<T> {
  for (let attempts = 0; attempts < attemptsLimit; attempts += 1) {
    const answer = await attempt();
    if (answer !== undefined && answer !== false) return answer;
  }
  throw new ProblemError('unavailable', { reason: 'store_contention' });
}

/** Applies a change if its compares hold. @param facts - at least one. @throws 'unavailable' when it cannot be learned whether it was applied, 'sealed' */
export function commitChange(
  store: Store,
  trail: AuditNumbers,
  facts: readonly AuditFacts[],
  change: Change,
): Promise<ChangeOutcome> {
  return makeCalls(store, committing(trail, facts, change));
}

export function* committing(
  trail: AuditNumbers,
  facts: readonly AuditFacts[],
  { compare, then, readOtherwise: key, isSettledLater = false }: Change,
): StoreCalls<ChangeOutcome> {
  const look: readonly Operation[] = key === undefined ? [] : [{ do: 'get', key }];
  const records = facts.flatMap((each) => withWhyRecord(each)).map((each) => trail.prepare(each));
  const transact = { compare: [...compare], then: [...then], otherwise: [] as Operation[] };
  for (const record of records) {
    transact.compare.push(record.compare);
    transact.then.push(record.put, ...record.news);
    transact.otherwise.push(record.get);
  }
  transact.otherwise.push(...look);
  const reply = yield { transact };
  if (reply.isAnswered && reply.succeeded) {
    for (const record of records) trail.settle(record, 'applied');
    const { entries, revision } = reply;
    return { isApplied: true, revision, entries, found: undefined, failure: undefined };
  }
  if (!reply.isAnswered) {
    for (const record of records) trail.settle(record, 'unknown');
    if (isSettledLater) throw reply.error;
  }
  const found = reply.isAnswered ? reply.entries : yield* closeNumbers(trail, records, look);
  const became = settleAll(trail, records, found);
  const isApplied = became === 'applied';
  const taken = became === 'taken' ? new ProblemError('unavailable', { reason: 'audit_number_taken' }) : undefined;
  const failure = reply.isAnswered ? taken : reply.error;
  // A defect is not a lost answer: trying again would only repeat it.
  if (!isApplied && !reply.isAnswered && !isProblemError(reply.error)) throw reply.error;
  const revision = found[0]?.modRevision ?? 0;
  return { isApplied, revision, entries: undefined, found: found[records.length], failure };
}

/** @returns what stands at each number, and then what `look` found. @throws what comes instead of an answer */
export function* closeNumbers(
  trail: AuditNumbers,
  [first, ...others]: readonly PreparedAudit[],
  look: readonly Operation[],
): StoreCalls<readonly (Entry | undefined)[]> {
  const { compare, put, get } = trail.closing(first!);
  const reads = [...others.map((record) => record.get), ...look];
  const reply = yield { transact: { compare: [compare], then: [put, ...reads], otherwise: [get, ...reads] } };
  if (!reply.isAnswered) throw reply.error;
  const { succeeded, entries, revision } = reply;
  return succeeded ? [{ ...put, createRevision: revision, modRevision: revision }, ...entries] : entries;
}

/** A retried transaction reports failure although its first try was applied: what stands at the numbers says more. */
export function settleAll(
  trail: AuditNumbers,
  records: readonly PreparedAudit[],
  found: readonly (Entry | undefined)[],
): AuditOutcome {
  const outcomes = records.map((record, index) => {
    const outcome = outcomeOf(record, found[index]);
    trail.settle(record, outcome);
    return outcome;
  });
  return outcomes.find((outcome) => outcome === 'taken') ?? outcomes[0]!;
}

/** Two records never look alike, since each has a salt. */
function outcomeOf({ put }: PreparedAudit, found: Entry | undefined): AuditOutcome {
  if (found === undefined) return 'not_applied';
  return Buffer.compare(found.value, put.value) === 0 ? 'applied' : 'taken';
}
