/**
 * Implements one server's state machine, whose states are uninitialised, sealed and unsealed. The state machine owns
 * the decrypted keyring.
 * @module
 */
import {
  isProblemError,
  ProblemError,
  rolledBackReason,
  type SealResponse,
  type ServiceState,
} from '@letterlock/protocol';
import { AuditTrail, commitChange, buildCallerFacts, type AuditFacts, type Change } from '../../audit/index.ts';
import type { Permitted } from '../../policy/permitted.ts';
import {
  appliedReason,
  OperationLedger,
  type Barrier,
  type CallOptions,
  type OperationOnce,
} from '../../store/index.ts';
import { createInstallation } from '../records/create-installation.ts';
import { KeyringBarrier, type NextKeys } from '../records/keyring-barrier.ts';
import type { KeyringOutcome } from '../records/read-keyring.ts';
import type { StoredConfiguration } from '../records/seal-configuration.ts';
import * as problems from '../records/seal-problems.ts';
import { storeInstallation } from '../records/store-installation.ts';
import { systemPaths } from '../records/system-records.ts';
import { replicaName } from './boot-keys.ts';
import { bumpEpoch } from './commit-operation.ts';
import { CeremonyTrail, epochFacts, rollbackFacts } from './ceremony-trail.ts';
import { CollectedShares } from './collected-shares.ts';
import { findCommit } from './find-commit.ts';
import { CurrentKeys, buildOpened, buildSwitched, type Opened } from './opened.ts';
import { KnownInstallation } from './known-installation.ts';
import { prepareFirstRecords, type SealStateOptions } from './seal-state-options.ts';

/** The seal state of one server process, with the methods that initialise, unseal and seal the process. */
export class SealState<Session extends Disposable = Disposable> {
  /**
   * The audit trail, whose methods throw 'sealed' while the service is sealed. The numbering of audit records does not
   * restart when the service is unsealed again.
   */
  readonly audit: AuditTrail;
  readonly trail: CeremonyTrail;
  /** The record of which admin operations have been applied, which prevents replays. It works only while unsealed. */
  readonly ledger: OperationLedger;
  /**
   * The admins' shares that are waiting for a quorum. They are erased when the server is sealed or unsealed, and when
   * the seal configuration changes.
   */
  readonly collected = new CollectedShares();
  readonly #options: SealStateOptions<Session>;
  readonly #keys: CurrentKeys<Session>;
  readonly #known: KnownInstallation;
  #isCreating = false;
  #isSealing = false;
  #alarm: string | undefined;
  #isRolledBack = false;
  #deliberateSeal: { readonly epoch?: number } | undefined;

  constructor(options: SealStateOptions<Session>) {
    const { boot, clock, store, refused } = options;
    this.#options = options;
    this.#keys = new CurrentKeys(options.openSession);
    const { barrier } = this.#keys;
    this.audit = new AuditTrail({ replica: replicaName(boot), barrier, clock });
    this.trail = new CeremonyTrail({ store, trail: this.audit, refused, keys: this.#keys });
    // When the seal configuration is replaced, erase the collected shares: they belong to the previous configuration.
    this.#known = new KnownInstallation(options, () => this.eraseShares());
    this.ledger = new OperationLedger({ store, barrier, clock });
  }

  /**
   * The name of the current state. Until the store has been read, the state is `sealed` and not `uninitialised`, so
   * that an existing installation is not initialised again by mistake.
   */
  get name(): ServiceState {
    if (this.opened !== undefined) return 'unsealed';
    return this.stored === undefined && this.#known.isLoaded ? 'uninitialised' : 'sealed';
  }

  get stored(): StoredConfiguration | undefined {
    return this.#known.stored;
  }

  get opened(): Opened | undefined {
    return this.#keys.opened;
  }

  get session(): Session | undefined {
    return this.#keys.session;
  }

  /**
   * The number of times that this process has been sealed. An unseal fails if the number changes while the unseal is in
   * progress.
   */
  get seals(): number {
    return this.#keys.seals;
  }

  get isSealing(): boolean {
    return this.#isSealing;
  }

  get alarm(): string | undefined {
    return this.#isRolledBack ? rolledBackReason : this.#alarm;
  }

  /** Whether the process sealed itself after a store rollback, and admins have not unsealed it since. */
  get isRolledBack(): boolean {
    return this.#isRolledBack;
  }

  /** An admin's seal that this process knows of although the store does not show it. It is cleared by any unseal. */
  get deliberateSeal(): { readonly epoch?: number } | undefined {
    return this.#deliberateSeal;
  }

  noteDeliberateSeal(epoch: number | undefined): void {
    this.#deliberateSeal = epoch === undefined ? {} : { epoch };
  }

  /**
   * Whether this server retains the key-encryption key (which decrypts the keyring) in memory after unsealing. The key
   * is needed only to unseal other replicas.
   */
  get retainsKek(): boolean {
    return this.#options.attestor !== undefined;
  }

  /**
   * Returns the stored seal configuration.
   * @throws 'uninitialised', or 'unavailable' if the store has not been read yet.
   */
  requireStored(): StoredConfiguration {
    return this.#known.require();
  }

  /**
   * Returns the keys and other data that exist only while the server is unsealed.
   * @throws 'sealed', 'uninitialised', or 'unavailable' if the store has not been read yet.
   */
  requireOpened(): Opened {
    const { opened } = this;
    if (opened !== undefined) return opened;
    this.requireStored();
    throw problems.createSealedError();
  }

  /**
   * Returns whether an error means that unsealing failed although the admins' shares, or the key from another replica,
   * were valid. If so, the method also stores the error's reason in `alarm`.
   */
  raiseAlarm(error: unknown): boolean {
    if (!isProblemError(error) || error.code !== 'internal') return false;
    this.#alarm = error.reason;
    return true;
  }

  /**
   * Erases the admins' shares that have waited 15 minutes for a quorum.
   * @source docs/protocol.md#8-seal-and-unseal
   */
  eraseExpiredShares(): void {
    for (const { facts } of this.collected.forgetExpired(this.#options.clock.monotonicSeconds()))
      this.trail.expire(facts);
  }

  /** Erases all collected shares. */
  eraseShares(): void {
    this.collected[Symbol.dispose]();
  }

  /**
   * Reads the store to find out whether the service is initialised. The service counts as uninitialised only if the
   * store is completely empty.
   * @throws 'unavailable', 'internal'
   */
  async load(): Promise<void> {
    if (this.opened !== undefined) return;
    this.#updateKeyringAlarm(await this.#known.load());
  }

  /**
   * Creates the installation, which takes the server from the state `uninitialised` to `unsealed`.
   * @param givers - The ids of the admins to list in the signed transcript of the initialisation.
   * @throws 'conflict', 'unavailable'
   */
  async create(facts: AuditFacts, givers: readonly string[]): Promise<Opened> {
    const { clock, store, admins } = this.#options;
    if (!this.#known.isLoaded) throw problems.notLoaded();
    if (this.name !== 'uninitialised' || this.#isCreating) throw problems.alreadyInitialised();
    if (admins.length === 0) throw new RangeError('Cannot initialise: no init certificate is configured');
    this.#isCreating = true;
    try {
      const nowSeconds = clock.nowSeconds();
      const recordsUnder = await prepareFirstRecords(this.#options, nowSeconds);
      const created = await createInstallation({ ...this.#options, nowSeconds, retainsKek: this.retainsKek });
      using keys = new DisposableStack();
      const barrier = this.#keys.useWhile(keys, new KeyringBarrier(created.keyring, created.kek));
      const { audit: trail } = this;
      const firstRecords = recordsUnder(barrier);
      const outcome = await storeInstallation({ store, trail, facts: [facts], created, barrier, firstRecords });
      if ('foreign' in outcome) {
        this.#known.adopt(outcome.foreign);
        throw problems.alreadyInitialised();
      }
      this.#known.adopt({ value: created.configurationBytes });
      const opened = this.#enter(barrier, {
        givers,
        revision: outcome.stored,
        epochRevision: outcome.stored,
        checkpoint: undefined,
      });
      keys.move();
      return opened;
    } finally {
      this.#isCreating = false;
    }
  }

  /**
   * Stores the audit records of an unseal and takes ownership of the decrypted keys, which takes the server from
   * `sealed` to `unsealed`.
   * @param options - `facts` holds the fields of the audit records to store, with the unseal's own record last. `seals`
   * is the value that the `seals` property had when the unseal began. `prepare` can read records with the new
   * barrier, and either refuses the unseal by throwing or returns conditions and writes for its transaction.
   * @throws 'conflict' if another seal or unseal came first, 'unavailable'
   */
  async unseal(
    outcome: KeyringOutcome,
    options: {
      readonly facts: readonly AuditFacts[];
      readonly givers: readonly string[];
      readonly seals: number;
      readonly prepare?: (barrier: Barrier) => Change;
    },
  ): Promise<Opened> {
    if ('changed' in outcome) {
      this.#known.adopt(outcome.changed);
      throw problems.configurationChanged();
    }
    using keys = new DisposableStack();
    const barrier = this.#keys.useWhile(keys, new KeyringBarrier(outcome.keyring, outcome.kek));
    const { read, epochRevision, checkpoint } = outcome;
    const { held } = this.trail;
    const { compare = [], then = [] } = options.prepare?.(barrier) ?? {};
    // The transaction fails if the seal configuration, the keyring or the seal counter changed after they were read.
    const seen = [...read, { key: systemPaths.epoch, modRevision: epochRevision }];
    const { isApplied, revision } = await commitChange(this.#options.store, this.audit, [...held, ...options.facts], {
      compare: [
        ...seen.map(({ key, modRevision }) => ({ key, field: 'mod', is: '=', revision: modRevision }) as const),
        ...compare,
      ],
      then: [...this.audit.registration, ...then],
    });
    if (isApplied) {
      this.audit.registered();
      this.trail.forget(held);
    }
    // Stop if another admin's share has completed the unseal meanwhile. Also stop if the service has been sealed again,
    // because sealing cancels any unseal that was in progress.
    if (this.opened !== undefined || this.seals !== options.seals) throw problems.alreadyUnsealed();
    if (!isApplied) throw new ProblemError('unavailable', { reason: 'unseal_not_recorded' });
    const opened = this.#enter(barrier, {
      givers: options.givers,
      revision,
      epochRevision,
      checkpoint: checkpoint?.value,
    });
    keys.move();
    return opened;
  }

  /**
   * Seals the installation (see `Installation.seal`). This process erases its keys even if the write to the store
   * fails.
   */
  async seal(permitted: Permitted<'seal'>, operation: OperationOnce): Promise<SealResponse> {
    const { barrier } = this.requireOpened();
    if (this.#isSealing) throw problems.createSealedError();
    this.#isSealing = true;
    const facts = buildCallerFacts(permitted.caller, 'seal', systemPaths.seal);
    try {
      const { audit: trail, ledger } = this;
      const epoch = await bumpEpoch({ store: this.#options.store, barrier, trail, ledger, facts, operation });
      this.#drop();
      return { epoch };
    } catch (error) {
      const isRefused = isProblemError(error) && (error.reason === appliedReason || error.code === 'denied');
      if (isRefused) await this.trail.refuse(facts, error);
      else {
        this.trail.hold({ ...facts, reason: 'sealed_without_record' });
        this.noteDeliberateSeal(undefined);
        this.#drop();
      }
      throw error;
    } finally {
      this.#isSealing = false;
    }
  }

  /**
   * Polls the store, and changes this server's state to `sealed` if another replica has initialised or sealed the
   * installation. After a change of the admins, a server that has the new keys switches to them, and any other seals.
   * @throws 'unavailable', 'internal'
   */
  async follow(options?: CallOptions): Promise<void> {
    if (this.stored === undefined) return this.#findInstallation(options);
    // When this server handles a request to seal, it changes the seal counter (`sys/epoch`) itself. Do not mistake that
    // change for another replica's.
    if (this.#isSealing) return;
    if (this.#known.hasEpoch) {
      if (!(await this.#known.hasEpochMoved(options)) || this.#isSealing) return;
      const { opened } = this;
      if (opened === undefined) {
        this.eraseShares();
        this.#known.rememberEpoch(undefined);
      } else {
        const { next } = opened.barrier;
        const revision = next && (await findCommit(this.#options.store, opened, next, options));
        // A concurrent call has already acted on the change.
        if (this.opened !== opened || this.#isSealing) return;
        if (revision !== undefined && next !== undefined && opened.barrier.next === next)
          return this.#switchKeys(opened, next, revision);
        this.trail.hold(epochFacts);
        this.#drop();
      }
    }
    // The seal counter also changes when the admins change or a backup is restored, so read the admins again.
    await this.#known.find(() => this.opened === undefined && !this.#known.hasEpoch, options);
  }

  /** Seals only this process, because the store was rolled back. It returns whether the process was unsealed. */
  sealRolledBack(): boolean {
    if (this.opened === undefined) return false;
    this.#isRolledBack = true;
    this.trail.hold(rollbackFacts);
    this.#drop();
    return true;
  }

  async #findInstallation(options?: CallOptions): Promise<void> {
    const isBusy = (): boolean => !this.#known.isLoaded || this.#isCreating || this.stored !== undefined;
    if (this.#options.isTransient || isBusy()) return;
    // An admin may initialise the service through this server while the store is being read, so `isBusy` is checked
    // again after the read.
    this.#updateKeyringAlarm(await this.#known.find(() => !isBusy(), options));
  }

  /**
   * Reports a missing keyring in `alarm` if the store has a seal configuration but no keyring. Clears `alarm` if the
   * store has both. Does nothing if `hasKeyring` is undefined, which means that no seal configuration was read.
   */
  #updateKeyringAlarm(hasKeyring: boolean | undefined): void {
    if (hasKeyring !== undefined) this.#alarm = hasKeyring ? undefined : 'keyring_missing';
  }

  /**
   * Completes an unseal or an initialisation by starting the components that use the keys. This is the last step that
   * can fail; afterwards, the server accepts requests.
   * @throws 'internal' if the components that use the keys fail to start.
   */
  #enter(
    barrier: KeyringBarrier,
    options: Pick<Parameters<typeof buildOpened>[0], 'givers' | 'revision' | 'epochRevision' | 'checkpoint'>,
  ): Opened {
    const { clock, boot } = this.#options;
    const { value: configuration } = this.requireStored();
    const opened = buildOpened({ ...options, configuration, barrier, audit: this.audit, boot: boot.boot, clock });
    try {
      this.#keys.enter(opened);
    } catch (error) {
      this.raiseAlarm(error);
      throw error;
    }
    this.#known.rememberEpoch(options.epochRevision);
    this.#alarm = undefined;
    this.#isRolledBack = false;
    this.#deliberateSeal = undefined;
    this.eraseShares();
    return opened;
  }

  /**
   * Switches to the keys of a committed change of the admins. The session continues, unless the instance key has
   * changed: its components have signed statements with the previous key, so they are created again.
   */
  #switchKeys(previous: Opened, { keyring, kek: nextKek, seal }: NextKeys, epochRevision: number): void {
    const { boot, clock } = this.#options;
    const isSameInstanceKey = keyring.instanceKey.thumbprint === previous.unsealed.instanceKey.thumbprint;
    try {
      this.#known.adopt({ value: seal });
    } catch (error) {
      // The configuration pins the previous instance key.
      this.#drop();
      this.raiseAlarm(error);
      throw error;
    }
    previous.barrier.releaseNext();
    if (!this.retainsKek) nextKek[Symbol.dispose]();
    const kek = this.retainsKek ? nextKek : undefined;
    if (isSameInstanceKey) {
      const { barrier } = previous;
      barrier.replaceKeys(keyring, kek);
      const { value: configuration } = this.requireStored();
      this.#keys.update(buildSwitched(previous, { configuration, barrier, boot: boot.boot, clock, epochRevision }));
      this.#known.rememberEpoch(epochRevision);
      return;
    }
    this.#drop();
    using keys = new DisposableStack();
    const barrier = this.#keys.useWhile(keys, new KeyringBarrier(keyring, kek));
    this.#enter(barrier, { givers: previous.givers, revision: epochRevision, epochRevision, checkpoint: undefined });
    keys.move();
  }

  #drop(): void {
    // The keys may already be erased: this server may have sealed itself while it was handling an admin's request to
    // seal.
    if (this.opened === undefined) return;
    this.#known.rememberEpoch(undefined);
    this.#keys.drop();
  }
}
