/**
 * Appends signed checkpoints of this replica's audit records to the chain of checkpoints that all replicas share
 * (docs/protocol.md#92-audit-trail-and-checkpoints).
 * @module
 */
import { auditRecordDigest, checkpointHash, signCheckpoint, type SigningKey } from '@letterlock/crypto';
import { encodeUtf8, ProblemError, type CheckpointClaims, type Written } from '@letterlock/protocol';
import type { CallOptions, Entry } from '../store/store.ts';
import { isWritten, type AuditSink, type SinkBacklog } from './audit-sink.ts';
import type { AuditTrail } from './audit-trail.ts';
import { CheckpointChain, putCheckpoint, type CheckpointChainOptions, type Head } from './checkpoint-chain.ts';
import { putReplica, replicaKey, type RegisteredReplica } from './replica-register.ts';

/**
 * The longest time for which a process goes without rewriting its entry in the store's list of replicas. Other replicas
 * remove an entry that has not changed for an hour.
 */
const registerEverySeconds = 1800;
/** The number of attempts to append a checkpoint. Other replicas may be appending at the same time. */
const maxAttempts = 8;
/** The maximum number of checkpoints that are forwarded to the audit sink in one batch. */
const forwardBatchSize = 256;
/** The number of audit records that are read from the store in one transaction. */
const readBatchSize = 64;

export interface CheckpointsOptions extends Omit<CheckpointChainOptions, 'replica'> {
  readonly trail: AuditTrail;
  /**
   * The audit sink (a destination for copies of the audit trail). It receives every checkpoint that any replica has
   * written since this process started.
   */
  readonly sink: AuditSink;
}

/** A checkpoint whose transaction was sent, but is not yet known to be stored. */
interface SentCheckpoint {
  readonly n: number;
  readonly jws: string;
  /**
   * The store revision of this checkpoint's predecessor, which was the latest stored checkpoint when this one was
   * signed.
   */
  readonly after: number;
  /** The sequence number of the last audit record that this checkpoint covers. */
  readonly through: number;
}

/** The consecutive audit records that a stopped replica left without a checkpoint, for another replica to sign. */
export interface OrphanedRun {
  readonly registered: RegisteredReplica;
  /** The sequence number of the last audit record that the stopped replica left without a checkpoint. */
  readonly through: number;
  /**
   * The combined hash of the audit records that the stopped replica left without a checkpoint, as 43 base64url
   * characters.
   */
  readonly hash: string;
}

export class Checkpoints {
  readonly chain: CheckpointChain;
  readonly #options: CheckpointsOptions;
  #key: SigningKey | undefined;
  #sent: SentCheckpoint | undefined;
  /**
   * The number of the last checkpoint that was forwarded to the audit sink, or undefined until the stored checkpoints
   * are first read.
   */
  #lastForwarded: number | undefined;
  /** The number of the earliest checkpoint that was forwarded to the audit sink. */
  #firstForwarded = 0;
  /** The time at which this process last wrote its entry in the store's list of replicas, in monotonic seconds. */
  #registeredAt = 0;
  #writing: Promise<number | undefined> | undefined;

  constructor(options: CheckpointsOptions) {
    this.#options = options;
    this.chain = new CheckpointChain({ ...options, replica: options.trail.replica });
  }

  /** Sets the instance key that signs checkpoints. Pass undefined to drop the key. */
  use(key: SigningKey | undefined): void {
    this.#key = key;
    if (key !== undefined) this.chain.use(key);
  }

  /**
   * Writes a checkpoint if there are new audit records, and forwards other replicas' checkpoints to the sink. A call
   * that arrives while a write is in progress returns the result of that write.
   * @returns The checkpoint's number, or undefined if there were no new records.
   * @throws 'unavailable', in which case the next call resumes the write, or 'internal' if the stored checkpoints were
   * rolled back or modified.
   */
  write(options: CallOptions = {}): Promise<number | undefined> {
    this.#writing ??= this.#write(options).finally(() => (this.#writing = undefined));
    return this.#writing;
  }

  /**
   * Checks now whether the stored checkpoints were rolled back, instead of when the next checkpoint is written.
   * @throws The errors of `write`.
   */
  async check(options: CallOptions = {}): Promise<void> {
    await this.#readHead(options);
  }

  async #readHead(options: CallOptions): Promise<Head | undefined> {
    const head = await this.chain.poll(options);
    // Admins unsealed an older copy of the store, which has fewer checkpoints than the audit sinks have already
    // received. Checkpoint numbers will repeat, so restart forwarding from the latest checkpoint in that store.
    if (head?.isFirstRead === true && head.n < (this.#lastForwarded ?? 0)) this.#lastForwarded = undefined;
    if (head !== undefined && this.#lastForwarded === undefined) {
      // Start with the latest checkpoint, because the previous process may have exited before its sink wrote it. Fix the
      // start at the first read, because nobody else is sure to forward the checkpoints of a new instance key.
      this.#firstForwarded = Math.max(1, head.n - (head.isHandover ? 1 : 0));
      this.#lastForwarded = this.#firstForwarded - 1;
    }
    return head;
  }

  /**
   * Writes a final checkpoint of all audit records that are ready to be signed, and drops the signing key. Call this
   * method when the service is sealed, and before the process exits.
   * @throws The errors of `write`.
   */
  async finish(options: CallOptions = {}): Promise<void> {
    const key = this.#key;
    try {
      // A checkpoint that is being written may not cover the latest audit records, so wait for it and then write
      // another.
      await this.#writing?.catch(() => undefined);
      await this.write(options);
    } finally {
      // The server may have been unsealed again while the checkpoint was being written, which sets a new signing key.
      // Do not drop that new key.
      if (this.#key === key) this.#key = undefined;
    }
  }

  /**
   * Writes a checkpoint of the audit records that a stopped replica left, and removes the stopped replica from the
   * store's list of replicas (the register). If this process's sinks have not yet written those records, the stopped
   * replica's entry is updated instead of removed, so that another replica can deliver the records if this process
   * exits first.
   * @returns False if another checkpoint was written meanwhile, or the other replica turned out to be running.
   * @throws The errors of `write`.
   */
  async cover({ registered, through, hash }: OrphanedRun, options: CallOptions = {}): Promise<boolean> {
    await this.#writing?.catch(() => undefined);
    const head = await this.#readHead(options);
    if (head === undefined || this.#key === undefined) return false;
    await this.#forward(head.n, options);
    const { replica, modRevision } = registered;
    const { n, jws } = this.#signOver(head, this.#key, [replica, through, hash]);
    const key = replicaKey(replica);
    const transaction = putCheckpoint({ n, jws, after: head.modRevision });
    const backlog = this.#options.sink.backlog(replica);
    const { succeeded } = await this.#options.store.transact(
      {
        compare: [...transaction.compare, { key, field: 'mod', is: '=', revision: modRevision }],
        then: [...transaction.then, isWritten(backlog) ? { do: 'delete', key } : putReplica(replica, through, backlog)],
      },
      options,
    );
    if (succeeded) await this.#forward(n, options);
    return succeeded;
  }

  /**
   * Sends every checkpoint from number `first` onwards to the audit sink, except those that this process has already
   * sent.
   * @throws The errors of `write`.
   */
  async forwardFrom(first: number, options: CallOptions = {}): Promise<void> {
    await this.#writing?.catch(() => undefined);
    const head = await this.#readHead(options);
    if (head === undefined) return;
    while (!(await this.#forward(head.n, options))) continue;
    const end = this.#firstForwarded;
    for (let n = first; n < end; n += 1) {
      const text = await this.chain.readLine(n, options);
      if (text !== undefined) this.#options.sink.take({ place: { checkpoint: n }, text });
    }
    this.#firstForwarded = Math.min(first, end);
  }

  /**
   * Removes this process from the store's list of replicas, if all its audit records are covered by checkpoints and
   * written to the audit sinks. Call this method before the process exits, after `finish()` and after flushing the
   * sinks.
   * @throws 'unavailable'.
   */
  async leave(options: CallOptions = {}): Promise<void> {
    const { store, trail, sink } = this.#options;
    const { through, signedThrough } = trail.settled;
    if (trail.lastSeq === 0 || Math.min(through, signedThrough) < trail.lastSeq || !isWritten(sink.backlog())) return;
    await store.transact({ compare: [], then: [{ do: 'delete', key: replicaKey(trail.replica) }] }, options);
  }

  async #write(options: CallOptions): Promise<number | undefined> {
    const { settled } = this.#options.trail;
    // Find out how far behind the audit sinks are before queueing more checkpoints for them. Otherwise the sinks would
    // always appear to be behind.
    const backlog = this.#backlog();
    let isNew = false;
    for (let attempt = 0; attempt < maxAttempts; attempt += 1) {
      const head = await this.#readHead(options);
      if (head === undefined) return undefined;
      if (!(await this.#forward(head.n, options))) continue;
      if (this.#sent !== undefined) {
        const { n, jws } = this.#sent;
        if ((await this.chain.read(n, options)) === jws) {
          this.#sent = undefined;
          settled.signed();
          await this.#forward(Math.max(head.n, n), options);
          if (isNew) return n;
          // The checkpoint that was just found in the store had been signed by an earlier call to this method. Audit
          // records that were added since that call may need another checkpoint.
          continue;
        }
        // Another checkpoint was stored first. Each checkpoint contains the hash of its predecessor, so the pending
        // checkpoint can never be stored.
        if (this.#sent.after !== head.modRevision) {
          this.#sent = undefined;
          settled.notSigned();
        }
      }
      if (this.#sent === undefined) {
        this.#sent = this.#sign(head);
        isNew = true;
      }
      if (this.#sent === undefined) {
        await this.#register(head.registered, backlog, options);
        return undefined;
      }
      await this.#send(this.#sent, options);
    }
    throw new ProblemError('unavailable', { reason: 'checkpoint_contended' });
  }

  #sign(head: Head): SentCheckpoint | undefined {
    if (this.#key === undefined) return undefined;
    const { replica, settled } = this.#options.trail;
    const run = settled.beginSigning();
    if (run === undefined) return undefined;
    const signed = this.#signOver(head, this.#key, [replica, run.seq, run.hash]);
    return { ...signed, after: head.modRevision, through: run.seq };
  }

  #signOver(
    { n: before, jws, revision }: Head,
    key: SigningKey,
    run: CheckpointClaims['au'][number],
  ): { readonly n: number; readonly jws: string } {
    const n = before + 1;
    const claims: Written<CheckpointClaims> = {
      au: [run],
      n,
      prev: jws && checkpointHash(jws),
      rev: revision,
      t: this.#options.clock.nowSeconds(),
    };
    return { n, jws: signCheckpoint(key, claims) };
  }

  /**
   * Sends a checkpoint to the store. The store's response may be lost, so the caller must read the latest stored
   * checkpoints afterwards to find out whether this one is among them.
   * @throws 'unavailable'.
   */
  async #send(sent: SentCheckpoint, options: CallOptions): Promise<void> {
    const { store, trail } = this.#options;
    const { compare, then } = putCheckpoint(sent);
    const register = putReplica(trail.replica, sent.through, this.#backlog());
    const { succeeded } = await store.transact({ compare, then: [...then, register] }, options);
    if (succeeded) this.#registeredAt = this.#options.clock.monotonicSeconds();
  }

  /**
   * Returns the numbers of this process's first audit record and first checkpoint that its audit sinks have not
   * written. Records that this process has not yet passed to the sinks count as unwritten too, because another replica
   * may already have covered those records with a checkpoint.
   */
  #backlog(): SinkBacklog {
    const { sink, trail } = this.#options;
    const { record, checkpoint } = sink.backlog();
    return { record: Math.min(record, trail.settled.through + 1), checkpoint };
  }

  /**
   * Rewrites this process's entry in the store's list of replicas, to show that the process is running. Restores the
   * entry if another replica removed it. While this process's audit sinks have unwritten lines, every call rewrites the
   * entry. Otherwise, other replicas would assume that this process had stopped, and would deliver those lines
   * themselves.
   * @throws 'unavailable'.
   */
  async #register(found: Entry | undefined, backlog: SinkBacklog, options: CallOptions): Promise<void> {
    const { store, trail, clock } = this.#options;
    const { signedThrough } = trail.settled;
    const nowSeconds = clock.monotonicSeconds();
    const isRecent = nowSeconds - this.#registeredAt < registerEverySeconds;
    if (this.#key === undefined || trail.lastSeq === 0) return;
    if (isRecent && found !== undefined && Buffer.compare(found.value, encodeUtf8(`${signedThrough}`)) === 0) return;
    const put = putReplica(trail.replica, signedThrough, backlog);
    const compare = [{ key: put.key, field: 'mod', is: '=', revision: found?.modRevision ?? 0 } as const];
    const { succeeded } = await store.transact({ compare, then: [put] }, options);
    if (succeeded) this.#registeredAt = nowSeconds;
  }

  /**
   * Forwards one batch of checkpoints to the sink.
   * @returns Whether all checkpoints up to `through` have been forwarded.
   */
  async #forward(through: number, options: CallOptions): Promise<boolean> {
    const from = this.#lastForwarded! + 1;
    for (let n = from; n <= Math.min(through, from + forwardBatchSize - 1); n += 1) {
      const jws = await this.chain.read(n, options);
      if (jws !== undefined) {
        const { claims, line } = await this.chain.verify(jws, options);
        if (jws !== this.#sent?.jws) await this.#handleForeignCheckpoint(claims, options);
        this.#options.sink.take({ place: { checkpoint: n }, text: line });
      }
      this.#lastForwarded = n;
    }
    return this.#lastForwarded! >= through;
  }

  /**
   * Handles a checkpoint in which another replica signed this replica's audit records, because the other replica
   * wrongly assumed that this one had stopped. The hash for this replica's next checkpoint is computed again without
   * those records, because no record may be covered by two checkpoints.
   */
  async #handleForeignCheckpoint({ au }: CheckpointClaims, options: CallOptions): Promise<void> {
    const { store, trail } = this.#options;
    const { settled, replica } = trail;
    const covered = au.find(([id]) => id === replica)?.[1] ?? 0;
    if (covered <= settled.signedThrough) return;
    if (this.#sent !== undefined) {
      // Another checkpoint was stored after this process signed its pending checkpoint. Each checkpoint contains the
      // hash of its predecessor, so the pending checkpoint can never be stored.
      this.#sent = undefined;
      settled.notSigned();
    }
    const { through } = settled.beginRebuild();
    try {
      const digests: Uint8Array[] = [];
      for (let from = covered + 1; from <= through; from += readBatchSize) {
        const count = Math.min(readBatchSize, through - from + 1);
        const records = await trail.readSome(store, replica, { from, count }, options);
        for (const record of records) if (record !== undefined) digests.push(auditRecordDigest(record));
      }
      settled.finishRebuild(covered, digests);
    } catch (error) {
      settled.abortRebuild();
      throw error;
    }
  }
}
