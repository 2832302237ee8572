/**
 * Verifies an audit trail offline: every record must be present, unchanged, and covered by a chain of signed
 * checkpoints. Records that no checkpoint covers yet are only counted.
 * @module
 */
import {
  auditRecordClaims,
  encodeUtf8,
  isProblemError,
  jws,
  object,
  parseCanonical,
  publicJwk,
  readClaims,
  type AuditRecordClaims,
  type CheckpointClaims,
} from '@letterlock/protocol';
import {
  checkCoverage,
  checkNumbers,
  createEmptyReplica,
  findFirstRecord,
  formatSequenceRange,
  type AuditFinding,
  type AuditFindingKind,
  type KnownCheckpoint,
  type KnownReplica,
  type Place,
} from './audit-coverage.ts';
import { auditRecordDigest, checkpointHash, verifyCheckpoint } from './checkpoint.ts';
import { importVerifyingKey, type VerifyingKey } from '../keys/keys.ts';

/** Validates a line of an audit log that contains a checkpoint and the public key that verifies it. */
export const checkpointLine = object({ ckpt: jws(8192), key: publicJwk });

export interface AuditReport {
  readonly findings: readonly AuditFinding[];
  readonly records: number;
  readonly replicas: number;
  /** How many sequence numbers have no audit record because a later record declares that they were never used. */
  readonly voids: number;
  /**
   * The number of exact duplicate lines. They are harmless, because the server sends a line to an audit sink again
   * whenever it is unsure that the line arrived.
   */
  readonly repeated: number;
  readonly checkpoints: number;
  /** The number of audit records that no signed checkpoint covers yet, so changes to them could not be detected. */
  readonly uncovered: number;
  /** The sequence number and time of the last signed checkpoint in the audit trail. */
  readonly last: { readonly n: number; readonly t: number } | undefined;
  /** The number and time of the first checkpoint, if the service recorded that it purged all earlier audit records. */
  readonly begins: { readonly n: number; readonly t: number } | undefined;
  /** The earlier instance keys that signed parts of the trail, oldest first, each with its last checkpoint's number. */
  readonly formerKeys: readonly { readonly fingerprint: string; readonly through: number }[];
}

/** A checkpoint that is validly signed, but by a different key from the expected one. */
interface ForeignCheckpoint extends KnownCheckpoint {
  readonly signer: string;
}

/**
 * The `act` value of the audit record that announces a purge of old records. The record's `obj` is `checkpoint/<n>`.
 */
export const purgeAct = 'audit.purge';

/**
 * Formats the `obj` field of an `audit.purge` record. Such a record says that the service has deleted all audit records
 * up to checkpoint `n`.
 */
export function purgeObject(n: number): string {
  return `checkpoint/${n}`;
}
const unexpectedKey = 'The checkpoint is not signed by the expected instance key';
const purgeObjectForm = /^checkpoint\/([1-9]\d{0,14})$/;

/**
 * Verifies an audit trail. Add the lines of all files, and then call `report()`. Files may overlap and may be added in
 * any order.
 */
export class AuditVerifier {
  readonly #fingerprint: string;
  readonly #findings: AuditFinding[] = [];
  readonly #replicas = new Map<string, KnownReplica>();
  readonly #checkpoints = new Map<number, KnownCheckpoint>();
  /** The checkpoints of other keys, by their hash. */
  readonly #foreign = new Map<string, ForeignCheckpoint>();
  /**
   * The highest sequence number seen so far for each replica in each log file, to detect audit records that are out of
   * order.
   */
  readonly #reached = new Map<string, number>();
  #repeated = 0;

  /**
   * Creates a verifier for the audit trail of one installation.
   * @param fingerprint - The thumbprint of the service's signing key (the instance key). The verifier accepts the
   *   checkpoints that this key has signed. If admins replaced the key, it also accepts the earlier checkpoints that are
   *   linked to this key's first checkpoint by an unbroken chain of hashes.
   */
  constructor(fingerprint: string) {
    this.#fingerprint = fingerprint;
  }

  /** Adds one line of an audit log, without its trailing newline. */
  add(text: string, place: Place): void {
    try {
      if (text.startsWith('{"ckpt":')) this.#addCheckpoint(text, place);
      else this.#addRecord(readClaims(auditRecordClaims, text), encodeUtf8(text), place);
    } catch (error) {
      if (!isProblemError(error)) throw error;
      this.#addFinding('unreadable', 'The line is neither a record nor a checkpoint', place);
    }
  }

  /**
   * Checks all lines added so far.
   * @param expected - `through` is the number of a checkpoint that is known to exist, so that a truncated trail is
   * detected. `from` is the number of the checkpoint from which the trail must be complete. By default, the trail must
   * be complete since the last purge.
   */
  report(expected: { readonly from?: number; readonly through?: number } = {}): AuditReport {
    const own = [...this.#checkpoints.values()].toSorted((a, b) => a.claims.n - b.claims.n);
    const inherited = this.#listInherited(own[0]);
    const ordered = [...inherited, ...own];
    const findings = [...this.#findings, ...this.#reportForeign(new Set(inherited), own.at(-1)?.claims)];
    const { covered, beginning } = checkCoverage(this.#replicas, ordered, expected.from, findings);
    const known = expected.through ?? 0;
    const reached = ordered.at(-1)?.claims.n ?? 0;
    if (reached < known) {
      findings.push({
        kind: 'checkpoint_missing',
        what: `Missing: checkpoints ${formatSequenceRange(reached + 1, known)}`,
      });
    }
    let records = 0;
    let uncovered = 0;
    let voids = 0;
    const firstNumber = (id: string, replica: KnownReplica): number =>
      beginning === undefined ? 1 : (beginning.from.get(id) ?? findFirstRecord(replica, replica.highest));
    for (const [id, replica] of this.#replicas) {
      checkNumbers(id, replica, { from: firstNumber(id, replica), covered: covered.get(id) ?? 0 }, findings);
      records += replica.records.size;
      voids += replica.voids.size;
      for (const seq of replica.records.keys()) if (seq > (covered.get(id) ?? 0)) uncovered += 1;
    }
    for (const [id, through] of covered) {
      if (this.#replicas.has(id)) continue;
      const replica = createEmptyReplica();
      checkNumbers(id, replica, { from: firstNumber(id, replica), covered: through }, findings);
    }
    return {
      findings,
      records,
      replicas: this.#replicas.size,
      voids,
      repeated: this.#repeated,
      checkpoints: ordered.length,
      uncovered,
      last: summariseCheckpoint(ordered.at(-1)?.claims),
      begins: summariseCheckpoint(beginning?.claims),
      formerKeys: inherited
        .filter(({ claims }) => claims.next !== undefined)
        .map(({ signer, claims }) => ({ fingerprint: signer, through: claims.n })),
    };
  }

  /**
   * Follows the hashes back from the expected key's first checkpoint, and returns the checkpoints that they reach, oldest
   * first. The signature of an earlier key proves nothing by itself, because admins replace a key that may be stolen.
   */
  #listInherited(first: KnownCheckpoint | undefined): readonly ForeignCheckpoint[] {
    if (first?.claims.former === undefined) return [];
    const findBefore = ({ claims }: KnownCheckpoint) => this.#foreign.get(claims.prev ?? '');
    const inherited: ForeignCheckpoint[] = [];
    for (let each = findBefore(first); each !== undefined; each = findBefore(each)) inherited.push(each);
    return inherited.toReversed();
  }

  #reportForeign(inherited: ReadonlySet<ForeignCheckpoint>, last: CheckpointClaims | undefined): AuditFinding[] {
    const describe = (n: number): string =>
      last?.next !== undefined && n > last.n
        ? `${unexpectedKey}, which was replaced after checkpoint ${last.n}; verify the trail with the service's new fingerprint`
        : unexpectedKey;
    return [...this.#foreign.values()]
      .filter((each) => !inherited.has(each))
      .map(({ claims, file, line }) => ({ kind: 'signature', what: describe(claims.n), file, line }));
  }

  #addRecord({ rep, seq, void: voids, act, obj }: AuditRecordClaims, bytes: Uint8Array, place: Place): void {
    const replica = this.#getOrCreateReplica(rep);
    const digest = auditRecordDigest(bytes);
    const known = replica.records.get(seq);
    if (known?.digest.equals(digest) === true) {
      this.#repeated += 1;
      return;
    }
    if (known !== undefined) {
      this.#addFinding('duplicate', `Replica ${rep} has two different records with sequence number ${seq}`, place);
      return;
    }
    const inFile = `${rep} ${place.file}`;
    const reached = this.#reached.get(inFile) ?? 0;
    if (seq < reached)
      this.#addFinding('order', `Number ${seq} of replica ${rep} appears after number ${reached}`, place);
    else this.#reached.set(inFile, seq);
    replica.records.set(seq, { ...place, digest });
    replica.highest = Math.max(replica.highest, seq);
    // A record that was written only to fill a gap lists its own sequence number as unused (void). The record does
    // occupy that number, so do not count the number as unused.
    for (const number of voids) if (number !== seq) replica.voids.set(number, seq);
    if (act === purgeAct) replica.purges.set(seq, Number(purgeObjectForm.exec(obj)?.[1] ?? 0));
  }

  #addCheckpoint(text: string, place: Place): void {
    const { ckpt, key: jwk } = checkpointLine(parseCanonical(text), '');
    const verified = verifyWithOwnKey(ckpt, jwk);
    if (verified === undefined) {
      this.#addFinding('signature', unexpectedKey, place);
      return;
    }
    const { claims, signer } = verified;
    if (signer !== this.#fingerprint) {
      const hash = checkpointHash(ckpt);
      if (this.#foreign.has(hash)) this.#repeated += 1;
      else this.#foreign.set(hash, { ...place, jws: ckpt, claims, signer });
      return;
    }
    const known = this.#checkpoints.get(claims.n);
    if (known === undefined) this.#checkpoints.set(claims.n, { ...place, jws: ckpt, claims });
    else if (known.jws === ckpt) this.#repeated += 1;
    else this.#addFinding('link', `There are two different checkpoints with number ${claims.n}`, place);
  }

  #getOrCreateReplica(id: string): KnownReplica {
    let replica = this.#replicas.get(id);
    if (replica === undefined) {
      replica = createEmptyReplica();
      this.#replicas.set(id, replica);
    }
    return replica;
  }

  #addFinding(kind: AuditFindingKind, what: string, { file, line }: Place): void {
    this.#findings.push({ kind, what, file, line });
  }
}

/** Verifies a checkpoint with the key in its own line. The caller must decide whether to trust that key (`signer`). */
function verifyWithOwnKey(
  ckpt: string,
  jwk: Readonly<Record<string, string>>,
): { readonly claims: CheckpointClaims; readonly signer: string } | undefined {
  try {
    const key: VerifyingKey = importVerifyingKey(jwk);
    return { claims: verifyCheckpoint(ckpt, key), signer: key.thumbprint };
  } catch (error) {
    if (isProblemError(error)) return undefined;
    throw error;
  }
}

function summariseCheckpoint(claims: CheckpointClaims | undefined): AuditReport['last'] {
  return claims === undefined ? undefined : { n: claims.n, t: claims.t };
}
