/**
 * Tracks the installation's audit checkpoints, which form a single chain because each contains the hash of its
 * predecessor (docs/adr/0006). Each read of the chain is compared with the previous read to detect a rollback of the
 * store. After a rollback, no stored data can be trusted.
 * @module
 */
import { getVerifyingKey, type SigningKey, type VerifyingKey } from '@letterlock/crypto';
import { canonicalize, encodeUtf8, ProblemError, type CheckpointClaims } from '@letterlock/protocol';
import { backupPaths, decodeRestoreRecord } from '../store/backup-records.ts';
import type { CallOptions, Clock, Entry, Store, Transaction } from '../store/store.ts';
import { checkpointPaths } from './checkpoint-paths.ts';
import { isKeyReplaced, listFormerKeys, readIfSigned, type FormerKey } from './key-handover.ts';
import { replicaKey } from './replica-register.ts';

/** The minimum time for which a durable store retains a checkpoint. The latest checkpoint is never deleted. */
export const minRetentionSeconds = 86_400;

/** The latest audit checkpoint that a read of the store returned. If there is no checkpoint yet, `n` is 0. */
export interface Head {
  readonly n: number;
  readonly jws: string | undefined;
  readonly modRevision: number;
  /** The store's revision when the latest checkpoint was read, but at least that of the last restored checkpoint. */
  readonly revision: number;
  /** This process's entry in the store's list of replicas that write audit records (the replica register). */
  readonly registered: Entry | undefined;
  /** Whether this was the first read of the stored checkpoints since the server was last unsealed. */
  readonly isFirstRead: boolean;
  /** Whether the checkpoint is the first of a new instance key, which was stored together with its predecessor. */
  readonly isHandover: boolean;
}
/**
 * The latest checkpoint that this process has read, and the time of that read. The time comes from the wall clock,
 * because a monotonic clock may stop while the machine sleeps.
 */
type SeenHead = Pick<Head, 'n' | 'jws'> & { readonly at: number };

export interface CheckpointChainOptions {
  readonly store: Store;
  readonly clock: Clock;
  readonly replica: string;
  /**
   * Called when the stored checkpoints contradict those that were read since the last unseal, or were not signed with
   * the instance key. No data in the store can be trusted in either case.
   */
  readonly rolledBack: () => void;
}

export class CheckpointChain {
  readonly #options: CheckpointChainOptions;
  #verifier: VerifyingKey | undefined;
  /**
   * The latest checkpoint that was read since the last unseal, or undefined before the first read. Earlier reads do not
   * count, because by unsealing the service, admins accept the store's current contents, even if the store was restored
   * from a backup.
   */
  #seen: SeenHead | undefined;
  #last = 0;
  /** The keys that preceded the instance key `of`. They are read when a checkpoint first needs one. */
  #former: { readonly of: VerifyingKey; readonly keys: readonly FormerKey[] } | undefined;

  constructor(options: CheckpointChainOptions) {
    this.#options = options;
  }

  /** The number of the latest checkpoint that this process has seen. */
  get last(): number {
    return this.#last;
  }

  /**
   * Sets the key that verifies checkpoints. Also forgets the checkpoints that were read before, so that the next read
   * accepts whichever checkpoints are now in the store instead of reporting a rollback.
   * @param key - The instance key, which signs the checkpoints.
   */
  use(key: SigningKey): void {
    this.#verifier = getVerifyingKey(key);
    this.#seen = undefined;
  }

  /**
   * Reads and verifies the latest checkpoint. Returns undefined until `use()` has supplied the instance key, and
   * again once admins have replaced that key, until `use()` supplies the new one.
   * @throws 'internal' if the checkpoint was not signed with the instance key, or an earlier checkpoint has vanished.
   */
  async poll(options: CallOptions = {}): Promise<Head | undefined> {
    const verifier = this.#verifier;
    if (verifier === undefined) return undefined;
    const { store, replica } = this.#options;
    // A concurrent read may finish first and see a newer checkpoint. To avoid reporting a false rollback, compare only
    // with the checkpoint that was known when this read started.
    const seen = this.#seen;
    const keys = [checkpointPaths.head, replicaKey(replica), checkpointPaths.at(seen?.n ?? 0), backupPaths.restored];
    const { entries, revision: storeRevision } = await store.transact(
      { compare: [], then: keys.map((key) => ({ do: 'get', key })) },
      options,
    );
    // A backup can be restored into an etcd whose revisions are lower. A checkpoint with a lower revision than its
    // predecessor would then look like tampering to `audit verify`.
    const revision = Math.max(storeRevision, decodeRestoreRecord(entries[3])?.rev ?? 0);
    const jws = decodeEntry(entries[0]);
    const claims = jws === undefined ? undefined : readIfSigned(jws, verifier);
    const n = jws === undefined ? 0 : claims?.n;
    // Another replica may have replaced the instance key a moment ago. This process is about to follow that change.
    if (n === undefined && (await isKeyReplaced(store, verifier, options))) return undefined;
    try {
      if (n === undefined) throw new ProblemError('internal', { reason: 'checkpoint_changed' });
      // Comparing the number of checkpoints is not enough to detect a rollback, because new checkpoints may have been
      // appended since. Also check that the last checkpoint that this process saw is still there.
      if (seen !== undefined && (n < seen.n || !this.#isStillPresent(seen, entries[2]))) {
        throw new ProblemError('internal', { reason: 'checkpoint_rolled_back' });
      }
      const isFirstLook = this.#seen === undefined;
      this.#remember({ n, jws, at: this.#options.clock.nowSeconds() }, verifier);
      const modRevision = entries[0]?.modRevision ?? 0;
      const isHandover = claims?.former !== undefined;
      return { n, jws, modRevision, revision, registered: entries[1], isFirstRead: isFirstLook, isHandover };
    } catch (error) {
      // Do not report a rollback of the store if admins unsealed the service during this read. By unsealing, the admins
      // accepted the store's current contents.
      if (this.#verifier === verifier) this.#options.rolledBack();
      throw error;
    }
  }

  /**
   * Checks that the checkpoint from the previous read is still in the store, unchanged. The checkpoint may be missing
   * only if that read was so long ago that the checkpoint could have expired and been deleted.
   */
  #isStillPresent(seen: SeenHead, found: Entry | undefined): boolean {
    const mayBeDeleted = this.#options.clock.nowSeconds() - seen.at >= minRetentionSeconds;
    return decodeEntry(found) === seen.jws || (found === undefined && mayBeDeleted);
  }

  #remember(head: SeenHead, verifier: VerifyingKey): void {
    if (this.#verifier !== verifier || head.n < (this.#seen?.n ?? 0)) return;
    this.#seen = head;
    this.#last = head.n;
  }

  /**
   * Returns checkpoint `n` formatted as a line of the audit log, or undefined if the checkpoint does not exist.
   * @throws The errors of `verify`.
   */
  async readLine(n: number, options: CallOptions = {}): Promise<string | undefined> {
    const jws = await this.read(n, options);
    return jws === undefined ? undefined : (await this.verify(jws, options)).line;
  }

  /**
   * Returns the verified claims of checkpoint `n`, or undefined if it does not exist.
   * @throws 'unavailable', or 'internal' if the checkpoint was modified or moved.
   */
  async readClaims(n: number, options: CallOptions = {}): Promise<CheckpointClaims | undefined> {
    const jws = await this.read(n, options);
    if (jws === undefined) return undefined;
    const { claims } = await this.verify(jws, options);
    if (claims.n !== n) throw new ProblemError('internal', { reason: 'checkpoint_changed' });
    return claims;
  }

  /**
   * Returns the signed text of checkpoint `n` without verifying it.
   * @throws 'unavailable'.
   */
  async read(n: number, options: CallOptions): Promise<string | undefined> {
    return decodeEntry((await this.#options.store.range({ key: checkpointPaths.at(n) }, options)).entries[0]);
  }

  /**
   * Verifies a checkpoint, which an earlier instance key may have signed. Returns its claims, and its line in the audit
   * log.
   * @throws 'unavailable', or 'internal' if it was not signed with the instance key that was in force at its number.
   */
  async verify(
    jws: string,
    options: CallOptions,
  ): Promise<{ readonly claims: CheckpointClaims; readonly line: string }> {
    const verifier = this.#verifier!;
    const own = readIfSigned(jws, verifier);
    if (own !== undefined) return { claims: own, line: formatLine(jws, verifier) };
    if (this.#former?.of !== verifier) {
      this.#former = { of: verifier, keys: await listFormerKeys(this.#options.store, verifier, options) };
    }
    for (const { key, through } of this.#former.keys) {
      const claims = readIfSigned(jws, key);
      if (claims !== undefined && claims.n <= through) return { claims, line: formatLine(jws, key) };
    }
    throw new ProblemError('internal', { reason: 'checkpoint_changed' });
  }
}

function formatLine(jws: string, key: VerifyingKey): string {
  return canonicalize({ ckpt: jws, key: { ...key.jwk } });
}

function decodeEntry(entry: Entry | undefined): string | undefined {
  return entry === undefined ? undefined : new TextDecoder().decode(entry.value);
}

/**
 * Builds the transaction that stores checkpoint number `n`. The transaction succeeds only if the store key that holds
 * the latest checkpoint still has the revision `after`, which shows that no other replica has stored a checkpoint
 * first.
 */
export function putCheckpoint({
  n,
  jws,
  after,
}: {
  readonly n: number;
  readonly jws: string;
  readonly after: number;
}): Pick<Transaction, 'compare' | 'then'> {
  const value = encodeUtf8(jws);
  const key = checkpointPaths.at(n);
  return {
    compare: [
      { key: checkpointPaths.head, field: 'mod', is: '=', revision: after },
      { key, field: 'create', is: '=', revision: 0 },
    ],
    then: [
      { do: 'put', key, value },
      { do: 'put', key: checkpointPaths.head, value },
    ],
  };
}
