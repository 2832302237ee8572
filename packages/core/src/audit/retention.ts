/**
 * Deletes expired audit records and their checkpoints (docs/adr/0006). Only checkpointed records are deleted, oldest
 * first, so the remaining trail always starts at a checkpoint. Each purge is first announced in an audit record, and
 * starts only once a checkpoint covers that record. The announcement proves to a verifier that the missing records
 * expired, and were not removed by an attacker.
 * @module
 */
import { purgeAct, purgeObject } from '@letterlock/crypto';
import type { CheckpointClaims } from '@letterlock/protocol';
import type { EncryptedStore } from '../store/record-kind.ts';
import type { CallOptions } from '../store/store.ts';
import { auditPath, type AuditTrail } from './audit-trail.ts';
import { checkpointPaths } from './checkpoint-paths.ts';
import type { Checkpoints } from './checkpoints.ts';
import { buildServiceFacts } from './record.ts';
import { maxSequenceGap } from './orphaned-records.ts';

/** The number of audit records to read or delete in one transaction. etcd allows 128 operations. */
const batchSize = 100;

export interface RetentionOptions extends EncryptedStore {
  readonly trail: AuditTrail;
  readonly checkpoints: Checkpoints;
  /**
   * Returns a checkpoint's age, measured either in seconds or as the number of audit records written since. A later
   * checkpoint must not have a greater age than an earlier one.
   */
  readonly ageOf: (claims: CheckpointClaims) => number;
  /**
   * The retention period, in the unit that `ageOf` returns (seconds or audit records). Checkpoints that are younger
   * than this are not deleted.
   */
  readonly retention: number;
  /**
   * The margin by which the oldest checkpoint's age must exceed `retention` before a purge starts. The margin makes
   * purges less frequent, because each purge adds an audit record of its own.
   */
  readonly slack: number;
}

/** A planned deletion of expired audit records, which has already been announced in an audit record of its own. */
interface Purge {
  readonly first: number;
  readonly through: number;
  /**
   * The sequence number of this replica's last audit record at the time when the deletion of expired records was
   * announced.
   */
  readonly seq: number;
}

/** Purges expired audit records. Create a new instance after each unseal, because the store may have been replaced. */
export class Retention {
  readonly #options: RetentionOptions;
  #purge: Purge | undefined;
  /**
   * The checkpoint at which the last purge stopped (`through`), and the last sequence number that the purge deleted for
   * each replica (`numbers`).
   */
  #deleted = { through: 0, numbers: new Map<string, number>() };

  constructor(options: RetentionOptions) {
    this.#options = options;
  }

  /**
   * Performs the next step of deleting expired audit records. One call announces the deletion in the audit trail, and a
   * later call deletes the records. Call this method every minute; several replicas may do so at once. After each
   * transaction, the method yields the number of deleted records, so that the caller can let other work run.
   * @throws 'unavailable', 'sealed' or 'internal'.
   */
  async *sweep(options: CallOptions = {}): AsyncGenerator<number, void> {
    this.#purge ??= await this.#announcePurge(options);
    if (this.#purge === undefined || this.#options.trail.settled.signedThrough < this.#purge.seq) return;
    yield* this.#delete(this.#purge, options);
    this.#purge = undefined;
  }

  async #announcePurge(options: CallOptions): Promise<Purge | undefined> {
    const { store, trail, checkpoints } = this.#options;
    const isMissing = async (n: number): Promise<boolean> =>
      (await checkpoints.chain.readClaims(n, options)) === undefined;
    const first = 1 + (await findLastMatching(0, checkpoints.chain.last, isMissing));
    const through = await this.#findLastExpired(first, options);
    // No audit records need deleting if no checkpoint has expired. The same is true if the only expired checkpoint is
    // the oldest one, which the previous purge retained after deleting that checkpoint's audit records.
    if (through === undefined || (through === first && (first > 1 || this.#deleted.through === first)))
      return undefined;
    await trail.record(store, buildServiceFacts(purgeAct, purgeObject(through), 'retention'));
    return { first, through, seq: trail.lastSeq };
  }

  /**
   * Finds the number of the last checkpoint to purge. The checkpoints are scanned one by one, because their times can
   * be out of order if a clock was temporarily wrong. The scan stops at the first unexpired checkpoint, even if a later
   * one looks expired. A checkpoint that is dated in the future is purged together with the next expired checkpoint.
   * @returns Undefined unless the oldest checkpoint has exceeded the retention period by `slack`.
   */
  async #findLastExpired(first: number, options: CallOptions): Promise<number | undefined> {
    const { checkpoints, ageOf, retention: keep, slack } = this.#options;
    let through: number | undefined;
    for (let n = first; n <= checkpoints.chain.last; n += 1) {
      const claims = await checkpoints.chain.readClaims(n, options);
      const age = claims === undefined ? -1 : ageOf(claims);
      if (age < 0) continue;
      if (age < (through === undefined ? keep + slack : keep)) break;
      through = n;
    }
    return through;
  }

  /**
   * Deletes the checkpoints numbered `first` to `through`, oldest first, and the audit records that they cover. Each
   * checkpoint is deleted after its records, so that an interruption leaves no gap in the middle of the audit trail.
   */
  async *#delete({ first, through }: Purge, options: CallOptions): AsyncGenerator<number, void> {
    const { store, checkpoints } = this.#options;
    const numbers = this.#deleted.through === first ? this.#deleted.numbers : new Map<string, number>();
    for (let n = first; n <= through; n += 1) {
      const claims = await checkpoints.chain.readClaims(n, options);
      // Another replica has already deleted this checkpoint.
      if (claims === undefined) continue;
      for (const [replica, seq] of claims.au) {
        const before = numbers.get(replica) ?? (await this.#findFirst(replica, seq, options)) - 1;
        yield* this.#deleteRecords(replica, { from: before + 1, through: seq }, options);
        numbers.set(replica, seq);
      }
      if (n === through) continue;
      await store.transact({ compare: [], then: [{ do: 'delete', key: checkpointPaths.at(n) }] }, options);
    }
    this.#deleted = { through, numbers };
  }

  async *#deleteRecords(
    replica: string,
    { from, through }: { readonly from: number; readonly through: number },
    options: CallOptions,
  ): AsyncGenerator<number, void> {
    for (let start = from; start <= through; start += batchSize) {
      const keys = this.#keysOf(replica, start, Math.min(through, start + batchSize - 1));
      await this.#options.store.transact({ compare: [], then: keys.map((key) => ({ do: 'delete', key })) }, options);
      yield keys.length;
    }
  }

  /**
   * Returns the sequence number of a replica's oldest remaining audit record. Only numbers up to `through` are
   * searched, and the result is `through + 1` if none of them has a record. The search goes backwards and stops at a
   * long gap, because all records before such a gap have been deleted.
   */
  async #findFirst(replica: string, through: number, options: CallOptions): Promise<number> {
    let first = through + 1;
    for (let high = through; high > 0 && first - high <= maxSequenceGap; high -= batchSize) {
      const low = Math.max(1, high - batchSize + 1);
      const then = this.#keysOf(replica, low, high).map((key) => ({ do: 'get', key }) as const);
      const { entries } = await this.#options.store.transact({ compare: [], then }, options);
      const index = entries.findIndex((entry) => entry !== undefined);
      if (index !== -1) first = low + index;
    }
    return first;
  }

  #keysOf(replica: string, from: number, through: number): readonly string[] {
    const { barrier } = this.#options;
    return Array.from({ length: through - from + 1 }, (_, index) => barrier.getKey(auditPath(replica, from + index)));
  }
}

/**
 * Finds the highest number up to `high` for which `holds` is true, by binary search. `holds` must be true from `low` up
 * to some number, and false above it.
 */
async function findLastMatching(low: number, high: number, holds: (n: number) => Promise<boolean>): Promise<number> {
  let [last, end] = [low, high + 1];
  while (end - last > 1) {
    const middle = Math.floor((last + end) / 2);
    if (await holds(middle)) last = middle;
    else end = middle;
  }
  return last;
}
