/**
 * Manages the key pairs of SecretBindings, which are stored encrypted (docs/protocol.md#51-envelopes-for-a-binding).
 *
 * Each written secret is re-encrypted to a newly created key pair, so a backup of the store cannot decrypt anything
 * that was stored after the backup. Private keys are never converted to strings.
 * @module
 */
import {
  generateOpeningKey,
  getSealingKey,
  signBindingKey,
  type OpeningKey,
  type SealingKey,
  type SigningKey,
} from '@letterlock/crypto';
import { lifetimes, ProblemError, type OnceSecret, type PublicJwk } from '@letterlock/protocol';
import { commitChange, buildServiceFacts, retrying, type AuditedStore } from '../../audit/index.ts';
import type { BindingSlotKeys, KeysForStoring } from '../../envelopes/binding-slot.ts';
import { listAcceptedGenerations } from './accepted-generations.ts';
import {
  getGenerationKey,
  getGenerationsPrefix,
  getBindingKeyPath,
  readGeneration,
  readGenerations,
  encryptGeneration,
  type Generation,
} from './binding-key-record.ts';
import { NewestGenerations } from './newest-generations.ts';
import { SharedRuns } from '../shared-runs.ts';

export interface BindingKeysOptions extends AuditedStore {
  readonly instanceKey: SigningKey;
}

/** The public key that writers encrypt to. */
export interface BindingPublicKey {
  readonly jwk: PublicJwk;
  readonly keyId: string;
  readonly generation: number;
  readonly createdAtSeconds: number;
}

/** The information about a binding that writers need in addition to its public key. */
export interface BindingDetails {
  /** The SPIFFE ids of the ServiceAccounts that receive the secrets. */
  readonly recipients?: readonly string[];
  /** The binding's one-time secrets, with their maximum lifetimes. */
  readonly once?: readonly OnceSecret[];
}

/** The number of keys deleted per transaction. The store accepts at most 128 operations in one. */
const deletesPerTransaction = 100;
/** The maximum size of the cache that maps the ids of bindings' keys to generation numbers. A full cache is cleared. */
const maxCachedNumbers = 4096;
/**
 * The number of a binding's newest keys to read in the first, second and last attempt to find a key by its id. The
 * first attempts are small because writers nearly always use a recent key, and a binding can have thousands of keys.
 */
const searchSizes = [2, 32, 'all'] as const;

/**
 * Creates, finds and destroys the key pairs of bindings. Private keys are not cached, so destroying a key takes effect
 * at once.
 */
export class BindingKeys implements BindingSlotKeys {
  readonly #options: BindingKeysOptions;
  /**
   * Caches the signed statements of bindings' public keys for the current second, so that a flood of identical requests
   * costs only one store read and one signature per second.
   */
  #statementCache = { iat: 0, statements: new Map<string, Promise<string>>() };
  /**
   * Maps `<binding> <key id>` to the key's generation number, so that a request to read a secret can load the right key
   * without searching for it.
   */
  readonly #numbers = new Map<string, number>();

  readonly #newest: NewestGenerations;
  readonly #newer = new SharedRuns((binding) => this.#newerThan(binding, () => false));

  constructor(options: BindingKeysOptions) {
    this.#options = options;
    this.#newest = new NewestGenerations(options);
  }

  /**
   * Returns the binding's newest public key. Creates the binding's first key pair if it has none.
   * @throws 'unavailable'
   */
  ensure(namespace: string, name: string): Promise<BindingPublicKey> {
    return retrying(async () => {
      const current = await this.findCurrentKey(namespace, name);
      if (current === undefined) await this.#create(formatBindingName(namespace, name), undefined);
      return current;
    });
  }

  /** Returns the binding's newest public key without rotating it, or undefined if the binding has no key pair. */
  async findCurrentKey(namespace: string, name: string): Promise<BindingPublicKey | undefined> {
    const [newest] = await this.#newest.read(formatBindingName(namespace, name));
    if (newest === undefined) return undefined;
    const { jwk, thumbprint: keyId } = newest.open();
    return { jwk, keyId, generation: newest.n, createdAtSeconds: newest.at };
  }

  /**
   * Returns a statement (`letterlock-bk+jws`), signed by the service, that tells writers which of a binding's public
   * keys to encrypt to. If the binding's newest key pair is too old, first creates a new one. A key pair that another
   * replica has created can take a second to appear in the statement.
   * @param details - The binding's recipients and one-time secrets, which the statement includes.
   * @throws 'not_found' if the binding has no key, 'unavailable'
   */
  getStatement(namespace: string, name: string, details: BindingDetails = {}): Promise<string> {
    const iat = this.#options.clock.nowSeconds();
    if (iat !== this.#statementCache.iat) this.#statementCache = { iat, statements: new Map() };
    const { statements } = this.#statementCache;
    const cacheKey = JSON.stringify([namespace, name, details]);
    const signed = statements.get(cacheKey) ?? this.#signStatement(formatBindingName(namespace, name), details, iat);
    statements.set(cacheKey, signed);
    return signed;
  }

  async #signStatement(binding: string, details: BindingDetails, iat: number): Promise<string> {
    // Rotate a key that is too old, and also a key whose creation time is far in the future. The latter would otherwise
    // stay in use until that time.
    const isYoung = ({ at }: Generation): boolean => Math.abs(iat - at) < lifetimes.bindingKey;
    // But do not rotate a key with a future creation time while the server's clock is unreliable. In that state,
    // `#create` gives a new key the same future time as the previous key, so every request would rotate the key again.
    const isAheadOfDoubt = ({ at }: Generation): boolean => at > iat && this.#isClockInDoubt;
    const generations = await this.#newerThan(binding, (newest) => isYoung(newest) || isAheadOfDoubt(newest));
    // Include the binding's previous public key too, while writers may still encrypt to it. The SecretBinding's status
    // can show the previous key for some seconds after a rotation, and a writer may check that the signed statement
    // lists the key from that status.
    const stated = listAcceptedGenerations(generations, iat);
    const { recipients = [], once = [] } = details;
    return signBindingKey(this.#options.instanceKey, {
      bk: stated.map(({ open }) => ({ ...open().jwk })),
      bnd: binding,
      exp: iat + lifetimes.bindingKeyStatement,
      iat,
      ...(once.length === 0 ? {} : { once }),
      ...(recipients.length === 0 ? {} : { rcp: recipients.toSorted() }),
      seq: generations[0]!.n,
    });
  }

  /**
   * Checks whether writers may encrypt to the binding's public key with the id `keyId`. Returns undefined if they may,
   * and otherwise a reason code.
   * @param binding - The binding, as `<namespace>/<name>`.
   */
  async findRefusal(
    binding: string,
    keyId: string,
  ): Promise<'binding_key_absent' | 'binding_key_not_current' | undefined> {
    const { clock } = this.#options;
    const { generations, found } = await this.#find(binding, keyId);
    if (generations[0] === undefined) return 'binding_key_absent';
    if (found === generations[0]) return undefined;
    if (found === undefined) return 'binding_key_not_current';
    // If the server's clock is wrong, this check may accept an outdated public key of the binding. That is harmless,
    // because the service re-encrypts the secret to a new key before storing the secret.
    return listAcceptedGenerations(generations, clock.nowSeconds()).includes(found)
      ? undefined
      : 'binding_key_not_current';
  }

  async findWritersKey(binding: string): Promise<SealingKey> {
    const [newest] = await this.#newest.read(binding);
    if (newest === undefined) throw new ProblemError('not_found', { reason: 'binding_key_absent' });
    return getSealingKey(newest.open());
  }

  async findOpeningKey(binding: string, keyId: string, number?: number): Promise<OpeningKey | undefined> {
    const { store, barrier } = this.#options;
    const n = number ?? this.#numbers.get(`${binding} ${keyId}`) ?? (await this.#find(binding, keyId)).found?.n;
    if (n === undefined) return undefined;
    const [entry] = (await store.range({ key: getGenerationKey(barrier, binding, n) })).entries;
    const key = entry && readGeneration(barrier, binding, entry).open();
    if (key?.thumbprint === keyId) return key;
    return number === undefined ? undefined : this.findOpeningKey(binding, keyId);
  }

  async prepareKeysForStoring(binding: string, keyId: string): Promise<KeysForStoring> {
    const from = await this.findOpeningKey(binding, keyId);
    const [newest] = await this.#newer.after(binding);
    // A missing key means that the binding's keys were purged after the write request was validated.
    if (from === undefined || newest === undefined) throw createContentionError();
    return { from, to: getSealingKey(newest.open()), toNumber: newest.n };
  }

  /**
   * Creates a new key pair for a binding, unless its newest one was stored after the store revision `revision`. Does
   * nothing if the binding has no key pair.
   * @param binding - The binding, as `<namespace>/<name>`.
   * @throws 'unavailable'
   */
  async rotateIfOlder(binding: string, revision: number): Promise<void> {
    await retrying(async () => {
      const [newest] = await this.#newest.read(binding);
      if (newest === undefined || newest.entry.createRevision > revision) return true;
      return (await this.#create(binding, newest)) !== undefined;
    });
  }

  /**
   * Deletes all keys of a binding. Secrets that are encrypted to these keys can never be decrypted again.
   * @throws 'unavailable'
   */
  async destroy(namespace: string, name: string): Promise<void> {
    const { store, barrier, audit } = this.#options;
    const binding = formatBindingName(namespace, name);
    const facts = buildServiceFacts('binding.purge', getBindingKeyPath(binding), 'binding');
    for (let hasMore = true; hasMore;) {
      const page = await store.range({ prefix: getGenerationsPrefix(barrier, binding), limit: deletesPerTransaction });
      if (page.entries.length === 0) return;
      const then = page.entries.map(({ key }) => ({ do: 'delete', key }) as const);
      const { isApplied } = await commitChange(store, audit, [facts], { compare: [], then });
      if (!isApplied) throw createContentionError();
      this.#statementCache.statements.clear();
      ({ hasMore } = page);
    }
  }

  /** Finds the generation with this key id, and also returns the generations that the search read, newest first. */
  async #find(
    binding: string,
    keyId: string,
  ): Promise<{ readonly generations: readonly Generation[]; readonly found: Generation | undefined }> {
    let generations: readonly Generation[] = [];
    for (const count of searchSizes) {
      generations = await (count === 'all'
        ? readGenerations(this.#options, binding)
        : this.#newest.read(binding, count));
      const found = generations.find(({ open }) => open().thumbprint === keyId);
      if (found === undefined) continue;
      if (this.#numbers.size >= maxCachedNumbers) this.#numbers.clear();
      this.#numbers.set(`${binding} ${keyId}`, found.n);
      return { generations, found };
    }
    return { generations, found: undefined };
  }

  /**
   * Creates a new key pair for the binding (a rotation), unless `isAcceptable` accepts the current one. Returns the
   * binding's two newest key pairs, newest first. After a rotation, the newest pair is guaranteed to have been created
   * after this call began.
   *
   * An unreliable server clock does not prevent the rotation. The clock may be unreliable after a restore from backup,
   * and new secrets must not be encrypted to the keys that such a backup contains.
   */
  async #newerThan(binding: string, isAcceptable: (newest: Generation) => boolean): Promise<readonly Generation[]> {
    const before = await this.#newest.read(binding);
    const [newest] = before;
    if (newest === undefined) throw new ProblemError('not_found', { reason: 'binding_key_absent' });
    if (isAcceptable(newest)) return before;
    const created = await this.#create(binding, newest);
    // If another replica created the next key at the same moment, use that key.
    const after = created === undefined ? await this.#newest.read(binding) : [created, newest];
    if (after[0] === undefined || after[0].n <= newest.n) throw createContentionError();
    return after;
  }

  get #isClockInDoubt(): boolean {
    return this.#options.clock.certainSeconds() === undefined;
  }

  /**
   * Creates and stores the key generation that follows `previous`.
   * @returns Undefined if another replica has already created that generation, or if the binding has been purged.
   */
  async #create(binding: string, previous: Generation | undefined): Promise<Generation | undefined> {
    const { store, barrier, audit, clock } = this.#options;
    const n = (previous?.n ?? 0) + 1;
    // If the server's clock is unreliable, never give the new key an earlier creation time than the previous key.
    // Writers may use the previous key for a grace period that starts at the new key's creation time, so too early a
    // time would cut that period short.
    const at = Math.max(clock.nowSeconds(), this.#isClockInDoubt ? (previous?.at ?? 0) : 0);
    const key = getGenerationKey(barrier, binding, n);
    const value = encryptGeneration(barrier, generateOpeningKey('P-256'), { at, binding, n });
    const facts = buildServiceFacts('binding.key', getBindingKeyPath(binding), 'binding');
    const predecessor = {
      key: getGenerationKey(barrier, binding, n - 1),
      field: 'create',
      is: '>',
      revision: 0,
    } as const;
    const { isApplied, revision } = await commitChange(store, audit, [facts], {
      compare: [{ key, field: 'create', is: '=', revision: 0 }, ...(n === 1 ? [] : [predecessor])],
      then: [{ do: 'put', key, value }],
    });
    this.#statementCache.statements.clear();
    const entry = { key, value, createRevision: revision, modRevision: revision };
    return isApplied ? readGeneration(barrier, binding, entry) : undefined;
  }
}

function formatBindingName(namespace: string, name: string): string {
  return `${namespace}/${name}`;
}

function createContentionError(): ProblemError {
  return new ProblemError('unavailable', { reason: 'store_contention' });
}
