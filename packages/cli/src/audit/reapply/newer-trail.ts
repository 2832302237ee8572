/**
 * Finds the audit records that a restored store lacks, and which of them a signed checkpoint proves. Unlike
 * `AuditVerifier`, it accepts a log that begins anywhere, and a chain of checkpoints that forks at a restore.
 * @module
 */
import {
  auditRecordDigest,
  AuditRun,
  checkpointHash,
  checkpointLine,
  importVerifyingKey,
  verifyCheckpoint,
} from '@letterlock/crypto';
import {
  auditRecordClaims,
  isProblemError,
  parseCanonical,
  readClaims,
  type AuditRecordClaims,
  type CheckpointClaims,
} from '@letterlock/protocol';

export interface TrailRecord extends AuditRecordClaims {
  /** Whether a checkpoint that the service signed covers the record, and matches it. */
  readonly isVerified: boolean;
  /** False if the restored store is known to contain the record. */
  readonly isUndone: boolean;
}

/** The position of the restored store in the checkpoint chain. Without either field, every record counts as undone. */
export interface RestoredPosition {
  /** The number of the last checkpoint in the backup. */
  readonly afterCheckpoint?: number | undefined;
  /** The restored service's latest checkpoint. The store contains every checkpoint that leads to it. */
  readonly head?: { readonly hash: string; readonly prev: string | undefined } | undefined;
}

export interface TrailReport {
  /** The selected records, oldest first. */
  readonly records: readonly TrailRecord[];
  /** The reasons why changes may be missing from `records`. */
  readonly findings: readonly string[];
  /** The time of the log's last record or checkpoint, in Unix seconds. */
  readonly endsAt: number;
  /** A time after which no record can be in the backup, or Infinity if the log does not show one. */
  readonly backupBefore: number;
}

interface Checkpoint extends CheckpointClaims {
  readonly hash: string;
  readonly signer: string;
}
interface Line {
  readonly digest: Buffer;
  readonly isFiller: boolean;
  /** The record, if it is one of the selected ones. */
  readonly record: AuditRecordClaims | undefined;
}
/** One replica's lines by sequence number. A number has two lines if the restored service stored a filler under it. */
type ReplicaLines = ReadonlyMap<number, readonly Line[]>;

/** The difference between the replicas' clocks that the service tolerates. */
const clockSkewSeconds = 60;
/** How many of a replica's earlier checkpoints are tried as the start of a run. There are several after a fork. */
const maxRunStarts = 4;

export class NewerTrail {
  readonly #fingerprint: string;
  readonly #isSelected: (record: AuditRecordClaims) => boolean;
  readonly #replicas = new Map<string, Map<number, Line[]>>();
  readonly #checkpoints = new Map<string, Checkpoint>();
  #lastRecordAt = 0;

  /**
   * @param fingerprint - The fingerprint of the restored service.
   * @param isSelected - Chooses the records to report. Of the others, only a hash is held in memory.
   */
  constructor(fingerprint: string, isSelected: (record: AuditRecordClaims) => boolean) {
    this.#fingerprint = fingerprint;
    this.#isSelected = isSelected;
  }

  /** Adds an audit line, in any order. Returns false for an invalid line, which is ignored. */
  add(text: string): boolean {
    try {
      if (text.startsWith('{"ckpt":')) this.#addCheckpoint(text);
      else this.#addRecord(text);
      return true;
    } catch (error) {
      if (isProblemError(error)) return false;
      throw error;
    }
  }

  /** Whether the log has checkpoints, and none of them belongs to this installation. */
  get isForeign(): boolean {
    return this.#checkpoints.size > 0 && this.#listTrusted().length === 0;
  }

  report(position: RestoredPosition): TrailReport {
    const trusted = this.#listTrusted();
    const { afterCheckpoint } = position;
    const inBackup = listInBackup(trusted, afterCheckpoint ?? 0);
    const inStore = new Set([...inBackup, ...this.#listLeadingTo(position.head)]);
    const backedUp = new Map(inBackup.flatMap(({ au }) => au.map(([replica, through]) => [replica, through] as const)));
    const findings = this.#checkChain(trusted, inStore, afterCheckpoint);
    const [verified, stored] = [new Set<Line>(), new Set<Line>()];
    /** The ends of each replica's runs so far. */
    const ends = new Map<string, number[]>();
    for (const checkpoint of trusted) {
      for (const [replica, through, hash] of checkpoint.au) {
        const earlier = ends.get(replica) ?? [0];
        ends.set(replica, earlier);
        const starts = earlier.slice(-maxRunStarts).toReversed();
        earlier.push(through);
        const run = findRun(this.#replicas.get(replica) ?? new Map(), starts, through, hash);
        if (run === undefined && !inStore.has(checkpoint))
          findings.push(`Records of replica ${replica} that checkpoint ${checkpoint.n} signed are missing or changed`);
        for (const line of run ?? []) {
          if (line.record === undefined) continue;
          verified.add(line);
          if (inStore.has(checkpoint)) stored.add(line);
        }
      }
    }
    const isAfterBackup = ({ rep, seq }: AuditRecordClaims): boolean => seq > (backedUp.get(rep) ?? 0);
    const records = this.#replicas
      .values()
      .flatMap((lines) => lines.values().flatMap((each) => each))
      .flatMap((line) => {
        const { record } = line;
        if (record === undefined) return [];
        const isUndone = !stored.has(line) && isAfterBackup(record);
        return [{ ...record, isVerified: verified.has(line), isUndone }];
      })
      .toArray()
      // Times do not order the records of different replicas exactly, and a record from the backup must never seem to
      // replace a later change.
      .toSorted((a, b) => Number(isAfterBackup(a)) - Number(isAfterBackup(b)) || a.at - b.at || a.seq - b.seq);
    const following = trusted.filter(({ n }) => n - 1 === afterCheckpoint).map(({ t }) => t);
    return {
      records,
      findings,
      endsAt: trusted.reduce((latest, { t }) => Math.max(latest, t), this.#lastRecordAt),
      backupBefore: following.length === 0 ? Infinity : Math.max(...following) + clockSkewSeconds,
    };
  }

  #checkChain(trusted: readonly Checkpoint[], inStore: ReadonlySet<Checkpoint>, after: number | undefined): string[] {
    const findings = trusted
      .filter((each) => !inStore.has(each) && each.n > (after ?? 0) + 1 && !this.#checkpoints.has(each.prev ?? ''))
      .map(({ n }) => `The part of the log before checkpoint ${n} is missing`);
    const last = trusted.at(-1)?.n ?? 0;
    if (last < (after ?? 0)) findings.push(`The log does not reach checkpoint ${after}, the last one in the backup`);
    if (trusted.length < this.#checkpoints.size) findings.push('Some checkpoints are not signed by this installation');
    return findings;
  }

  /**
   * Returns the installation's checkpoints in order. If admins replaced the instance key, the old key's last checkpoint
   * names the new key, and the hashes in the new key's checkpoints lead back to those of the old key.
   */
  #listTrusted(): readonly Checkpoint[] {
    const ordered = [...this.#checkpoints.values()].toSorted((a, b) => a.n - b.n || a.t - b.t);
    const signers = new Set([this.#fingerprint]);
    const hashes = new Set<string | undefined>();
    for (const { signer, next, hash } of ordered) {
      if (!signers.has(signer)) continue;
      hashes.add(hash);
      if (next !== undefined) signers.add(next);
    }
    for (const { hash, prev } of ordered.toReversed()) if (hashes.has(hash)) hashes.add(prev);
    return ordered.filter(({ hash }) => hashes.has(hash));
  }

  #listLeadingTo(head: RestoredPosition['head']): readonly Checkpoint[] {
    const find = (hash: string | undefined): Checkpoint | undefined => this.#checkpoints.get(hash ?? '');
    const found: Checkpoint[] = [];
    for (let each = find(head?.hash) ?? find(head?.prev); each !== undefined; each = find(each.prev)) found.push(each);
    return found;
  }

  #addCheckpoint(text: string): void {
    const { ckpt, key: jwk } = checkpointLine(parseCanonical(text), '');
    const hash = checkpointHash(ckpt);
    if (this.#checkpoints.has(hash)) return;
    const key = importVerifyingKey(jwk);
    this.#checkpoints.set(hash, { ...verifyCheckpoint(ckpt, key), hash, signer: key.thumbprint });
  }

  #addRecord(text: string): void {
    const record = readClaims(auditRecordClaims, text);
    const digest = auditRecordDigest(text);
    const replica = this.#replicas.get(record.rep) ?? new Map<number, Line[]>();
    const lines = replica.get(record.seq) ?? [];
    this.#replicas.set(record.rep, replica.set(record.seq, lines));
    if (lines.some((line) => line.digest.equals(digest))) return;
    lines.push({
      digest,
      isFiller: record.act === 'audit.void',
      record: this.#isSelected(record) ? record : undefined,
    });
    this.#lastRecordAt = Math.max(this.#lastRecordAt, record.at);
  }
}

/**
 * Returns the checkpoints up to the backup's last one. If an earlier restore forked the chain, the list stops at the
 * fork, because the numbers do not show which branch the backup contains.
 */
function listInBackup(ordered: readonly Checkpoint[], last: number): readonly Checkpoint[] {
  const fork = ordered.find(({ n }, index) => ordered[index + 1]?.n === n)?.n ?? Infinity;
  return ordered.filter(({ n }) => n <= last && n < fork);
}

/**
 * Returns the lines that have the hash which a checkpoint signed, or undefined if no such lines are in the log.
 * @param starts - The sequence numbers after which the run may begin.
 */
function findRun(
  lines: ReplicaLines,
  starts: readonly number[],
  through: number,
  hash: string,
): readonly Line[] | undefined {
  for (const start of starts) {
    for (const prefersFiller of [false, true]) {
      const run: Line[] = [];
      for (let seq = start + 1; seq <= through; seq += 1) {
        const line = lines.get(seq)?.find(({ isFiller }) => isFiller === prefersFiller) ?? lines.get(seq)?.[0];
        if (line !== undefined) run.push(line);
      }
      const found = new AuditRun();
      for (const { digest } of run) found.add(digest);
      if (found.value() === hash) return run;
    }
  }
  return undefined;
}
