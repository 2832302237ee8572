/**
 * Tracks the seal configuration and the seal counter (`sys/epoch`) as this server last read them from the store.
 * @module
 */
import { equalConstantTime } from '@letterlock/crypto';
import { ProblemError } from '@letterlock/protocol';
import type { CallOptions, Entry } from '../../store/index.ts';
import { readExpectedConfiguration, type StoredConfiguration } from '../records/seal-configuration.ts';
import { notLoaded } from '../records/seal-problems.ts';
import { readSystemRecords, requireEmptyStore } from '../records/store-installation.ts';
import { checkSchema, systemPaths } from '../records/system-records.ts';
import type { SealStateOptions } from './seal-state-options.ts';

export class KnownInstallation {
  readonly #options: SealStateOptions;
  readonly #replaced: () => void;
  #isLoaded = false;
  #stored: StoredConfiguration | undefined;
  /**
   * The last seen store revision of the seal counter, `sys/epoch`. The revision is compared instead of the counter's
   * value, because the revision changes with every write, and also when the store is restored.
   */
  #epochRevision: number | undefined;

  /**
   * Creates an object that remembers which installation is in the store.
   * @param replaced - Called before a different seal configuration is adopted.
   */
  constructor(options: SealStateOptions, replaced: () => void) {
    this.#options = options;
    this.#replaced = replaced;
  }

  get isLoaded(): boolean {
    return this.#isLoaded;
  }

  /** Whether a revision of the seal counter is remembered. It is forgotten whenever the counter has changed. */
  get hasEpoch(): boolean {
    return this.#epochRevision !== undefined;
  }

  get stored(): StoredConfiguration | undefined {
    return this.#stored;
  }

  /**
   * Returns the stored seal configuration.
   * @throws 'uninitialised', or 'unavailable' if the store has not been read yet.
   */
  require(): StoredConfiguration {
    if (this.#stored !== undefined) return this.#stored;
    throw this.#isLoaded ? new ProblemError('uninitialised', { reason: 'uninitialised' }) : notLoaded();
  }

  /**
   * Reads the installation's seal configuration from the store at startup.
   * @returns Whether the installation has a keyring, or undefined if the store is completely empty.
   * @throws 'unavailable', 'internal'
   */
  async load(): Promise<boolean | undefined> {
    const found = await this.find(() => true);
    if (found === undefined) await requireEmptyStore(this.#options.store, this.#options.pinnedInstanceKey);
    this.#isLoaded = true;
    return found;
  }

  /**
   * Reads the seal configuration that is in the store now, and uses it from then on.
   * @param isWanted - Called after the store has responded. If it returns false, the configuration is ignored.
   * @returns Whether the installation has a keyring, or undefined if the configuration was missing or ignored.
   * @throws 'unavailable', 'internal'
   */
  async find(isWanted: () => boolean, options?: CallOptions): Promise<boolean | undefined> {
    const { schema, seal, keyring, epoch } = await readSystemRecords(this.#options.store, options);
    if (seal === undefined || !isWanted()) return undefined;
    checkSchema(schema?.value);
    this.adopt(seal);
    this.rememberEpoch(epoch?.modRevision ?? 0);
    return keyring !== undefined;
  }

  adopt({ value }: Pick<Entry, 'value'>): void {
    if (this.#stored !== undefined && equalConstantTime(this.#stored.bytes, value)) return;
    this.#replaced();
    this.#stored = readExpectedConfiguration(value, this.#options);
  }

  /** Sets the store revision of the seal counter (`sys/epoch`) that `hasEpochMoved` treats as unchanged. */
  rememberEpoch(revision: number | undefined): void {
    this.#epochRevision = revision;
  }

  /**
   * Returns whether admins have sealed the installation. Sealing changes the seal counter (`sys/epoch`), so this method
   * compares the counter's store revision with the revision that this process saw earlier. A change of the admins
   * also changes the revision.
   * @throws 'unavailable'
   */
  async hasEpochMoved(options?: CallOptions): Promise<boolean> {
    const before = this.#epochRevision;
    const [entry] = (await this.#options.store.range({ key: systemPaths.epoch }, options)).entries;
    // This process was sealed or unsealed while the seal counter was being read, so the value that was read is out of
    // date.
    if (this.#epochRevision !== before) return false;
    // Do not remember the new revision of the seal counter. Once the counter has changed, this method must keep
    // returning true until the caller has sealed this server.
    return before !== (entry?.modRevision ?? 0);
  }
}
