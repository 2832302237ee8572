/**
 * Holds the data that exists only while the server is unsealed: the encryption keys, the instance key, the signed
 * transcript of the unseal, and the components that use the keys.
 * @module
 */
import {
  getVerifyingKey,
  signJws,
  signState,
  verifyCheckpoint,
  type SigningKey,
  type VerifyingKey,
} from '@letterlock/crypto';
import { isProblemError, lifetimes, typ } from '@letterlock/protocol';
import type { AuditTrail } from '../../audit/index.ts';
import type { Barrier, Clock } from '../../store/index.ts';
import type { KeyringBarrier } from '../records/keyring-barrier.ts';
import type { SealConfiguration } from '../records/seal-configuration.ts';
import { alarm, createSealedError } from '../records/seal-problems.ts';

/**
 * The time for which the server caches its signed statement that its TLS key belongs to the service. A statement is
 * valid for five minutes, so a client always receives one with at least four minutes left.
 */
const statementSeconds = 60;

/**
 * The keys that the service uses while unsealed. When the service is sealed, the encryption layer (`barrier`) stops
 * working, and callers must drop their references to this object's other fields.
 */
export interface Unsealed {
  readonly inst: string;
  readonly generation: number;
  readonly barrier: Barrier;
  readonly instanceKey: SigningKey;
  /**
   * The process's only audit trail. Do not create a second trail, because the two would assign the same sequence
   * numbers to different records.
   */
  readonly audit: AuditTrail;
}

export interface Opened {
  readonly unsealed: Unsealed;
  readonly barrier: KeyringBarrier;
  /**
   * Returns a statement, signed with the instance key, that proves to a client that a TLS key belongs to this service.
   * `tls` is the TLS key's thumbprint, and the result is a `letterlock-state+jws`.
   */
  readonly stateStatement: (tls: string) => string;
  /**
   * The store revision of the seal counter (`sys/epoch`) when this server was unsealed. If the revision changes, admins
   * have sealed the installation.
   */
  readonly epochRevision: number;
  /**
   * The ids of the admins whose shares unsealed this server. The list is empty if the server initialised itself at
   * startup, or was unsealed by another replica.
   */
  readonly givers: readonly string[];
  /**
   * The signed transcript of the unseal (`letterlock-transcript+jws`), which proves to admins that the server holds the
   * instance key. Every unseal produces a transcript, so a missing transcript warns admins that something is wrong.
   */
  readonly transcript: string;
  /**
   * The time, in monotonic seconds, until which the signed transcript of the unseal is included in the response to an
   * admin who queries the unseal status.
   */
  readonly transcriptUntil: number;
}

/**
 * Builds the data that an unsealed server holds, and signs the transcript of the unseal.
 * @param options - `revision` is the revision of the transaction that recorded the unseal.
 * @source docs/protocol.md#8-seal-and-unseal
 */
export function buildOpened(options: {
  readonly configuration: SealConfiguration;
  readonly barrier: KeyringBarrier;
  readonly audit: AuditTrail;
  readonly boot: string;
  readonly clock: Clock;
  readonly givers: readonly string[];
  readonly revision: number;
  readonly epochRevision: number;
  /** The latest audit checkpoint in the store. */
  readonly checkpoint: Uint8Array | undefined;
}): Opened {
  const { barrier, clock, givers, boot } = options;
  const { inst, gen, td } = options.configuration;
  const { instanceKey } = barrier.keyring;
  const ckpt = readOwnCheckpoint(options.checkpoint, getVerifyingKey(instanceKey));
  const claims = { admins: givers, boot, ckpt, gen, rev: options.revision, t: clock.nowSeconds() };
  return {
    unsealed: { inst, generation: gen, barrier, instanceKey, audit: options.audit },
    barrier,
    stateStatement: createStatementSigner(instanceKey, { inst, td }, clock),
    epochRevision: options.epochRevision,
    givers,
    transcript: signJws({ typ: typ.transcript, key: instanceKey, claims }),
    transcriptUntil: clock.monotonicSeconds() + lifetimes.transcript,
  };
}

/**
 * Builds the data of an unsealed server that has switched to the next generation of keys. The transcript is signed
 * again, because clients check it against the current generation and instance key.
 */
export function buildSwitched(
  previous: Opened,
  options: Pick<Parameters<typeof buildOpened>[0], 'configuration' | 'barrier' | 'boot' | 'clock' | 'epochRevision'>,
): Opened {
  const { givers, transcriptUntil, unsealed } = previous;
  const recorded = { revision: options.epochRevision, checkpoint: undefined };
  return { ...buildOpened({ ...options, ...recorded, givers, audit: unsealed.audit }), transcriptUntil };
}

/**
 * Returns a function that signs the statement that a TLS key belongs to this installation. The function caches the
 * latest statement for a minute (docs/protocol.md#42-state-and-trust).
 */
function createStatementSigner(
  key: SigningKey,
  names: { readonly inst: string; readonly td: string },
  clock: Clock,
): Opened['stateStatement'] {
  let latest: { readonly tls: string; readonly madeAt: number; readonly jws: string } | undefined;
  return (tls) => {
    const now = clock.monotonicSeconds();
    if (latest?.tls === tls && now - latest.madeAt < statementSeconds) return latest.jws;
    const iat = clock.nowSeconds();
    const jws = signState(key, { exp: iat + lifetimes.stateStatement, iat, ...names, tls });
    latest = { tls, madeAt: now, jws };
    return jws;
  };
}

/**
 * Returns the text of a stored audit checkpoint, or undefined if the checkpoint is missing or was not signed with the
 * instance key. A bad signature is not reported here, because the code that writes the next checkpoint reports it.
 */
export function readOwnCheckpoint(value: Uint8Array | undefined, instanceKey: VerifyingKey): string | undefined {
  if (value === undefined) return undefined;
  const jws = new TextDecoder().decode(value);
  try {
    verifyCheckpoint(jws, instanceKey);
    return jws;
  } catch (error) {
    if (isProblemError(error)) return undefined;
    throw error;
  }
}

/**
 * Holds the keys of an unsealed server, and the components that use those keys (the session). The keys and the session
 * are always created and discarded together.
 */
export class CurrentKeys<Session extends Disposable> {
  /**
   * An encryption layer (barrier) that always uses the current keys, and throws 'sealed' while the server is sealed.
   * This barrier is for objects that outlive an unseal, such as the audit trail, and so must not hold the keys
   * themselves.
   */
  readonly barrier: Barrier = {
    getKey: (path) => this.#current.getKey(path),
    encrypt: (path, plaintext) => this.#current.encrypt(path, plaintext),
    decrypt: (path, record) => this.#current.decrypt(path, record),
  };
  #used: Barrier | undefined;
  readonly #openSession: ((keys: Unsealed) => Session) | undefined;
  #opened: Opened | undefined;
  #session: Session | undefined;
  #seals = 0;

  constructor(openSession: ((keys: Unsealed) => Session) | undefined) {
    this.#openSession = openSession;
  }

  get opened(): Opened | undefined {
    return this.#opened;
  }

  get session(): Session | undefined {
    return this.#session;
  }

  get seals(): number {
    return this.#seals;
  }

  /**
   * Lets the audit trail encrypt records with `barrier` before the unseal is complete. The barrier is added to `stack`,
   * so its keys are erased when `stack` is disposed of. If the unseal succeeds, the caller must call `stack.move()` to
   * prevent that.
   */
  useWhile(stack: DisposableStack, barrier: KeyringBarrier): KeyringBarrier {
    stack.use(barrier);
    stack.defer(() => (this.#used = this.#opened?.barrier));
    this.#used = barrier;
    return barrier;
  }

  /**
   * Makes the decrypted keys in `opened` the server's current keys, and starts the components that use them (the
   * session).
   * @throws 'internal' if the components fail to start. Nothing has changed in that case.
   */
  enter(opened: Opened): void {
    try {
      this.#session = this.#openSession?.(opened.unsealed);
    } catch (cause) {
      throw alarm(
        'session_not_opened',
        'The unseal keys are valid, but the service failed to start after unsealing',
        cause,
      );
    }
    this.#opened = opened;
    this.#used = opened.barrier;
  }

  /** Replaces the data of the unsealed server, while its session and barrier continue. */
  update(opened: Opened): void {
    this.#opened = opened;
  }

  /** Erases the keys, and then stops the components that used them. */
  drop(): void {
    this.#seals += 1;
    this.#used = undefined;
    this.#opened?.barrier[Symbol.dispose]();
    this.#opened = undefined;
    const session = this.#session;
    this.#session = undefined;
    session?.[Symbol.dispose]();
  }

  get #current(): Barrier {
    if (this.#used === undefined) throw createSealedError();
    return this.#used;
  }
}
