/**
 * Manages the envelope key, the installation's one long-lived key pair, to which SecretEnvelopes are encrypted
 * (docs/protocol.md#55-secretenvelopes). No stored value depends on this key, because the service encrypts an
 * envelope's value again before storing it.
 * @mutated
 * @module
 */
import {
  generateOpeningKey,
  getSealingKey,
  signEnvelopeKey,
  type OpeningKey,
  type SealingKey,
  type SigningKey,
} from '@letterlock/crypto';
import { limits, ProblemError, type EnvelopeKeyResponse } from '@letterlock/protocol';
import { buildCallerFacts, buildServiceFacts, commitChange, retrying, type AuditedStore } from '../../audit/index.ts';
import type { EnvelopeKeyAccess } from '../../envelopes/binding-slot.ts';
import type { Permitted } from '../../policy/index.ts';
import { alreadyApplied, OperationLedger, type OperationOnce } from '../../store/index.ts';
import { SharedRuns } from '../shared-runs.ts';
import { envelopeKeyPath, putGenerations, readEnvelopeKey, type EnvelopeKeyGeneration } from './envelope-key-record.ts';

export interface EnvelopeKeysOptions extends AuditedStore {
  readonly instanceKey: SigningKey;
  readonly trustDomain: string;
}

type Generations = readonly EnvelopeKeyGeneration[];

/**
 * Creates, finds, rotates and retires the generations of the envelope key. Every call reads the store, so a change on
 * one replica takes effect on all replicas at once.
 */
export class EnvelopeKeys implements EnvelopeKeyAccess {
  readonly #options: EnvelopeKeysOptions;
  readonly #ledger: OperationLedger;
  /** Anyone may request the public key, so a flood of requests must share its store reads. */
  readonly #reads = new SharedRuns(() => this.#readOrCreate());
  /** The signed statement of the newest generation, which contains nothing that changes with time. */
  #statement: { readonly kid: string; readonly jws: string } | undefined;

  constructor(options: EnvelopeKeysOptions) {
    this.#options = options;
    this.#ledger = new OperationLedger(options);
  }

  async ensureCurrent(): Promise<SealingKey> {
    const [current] = await this.#reads.after(envelopeKeyPath);
    return getSealingKey(current!.open());
  }

  async findOpeningKey(keyId: string): Promise<OpeningKey | undefined> {
    const { generations } = await readEnvelopeKey(this.#options);
    return generations.find(({ kid }) => kid === keyId)?.open();
  }

  /**
   * Returns the signed statement (`letterlock-ek+jws`) of the current public key, and lists the older generations that
   * have not been retired. Creates the first generation if there is none.
   * @throws 'unavailable'
   */
  async describe(): Promise<EnvelopeKeyResponse> {
    const { instanceKey, trustDomain: td } = this.#options;
    const [current, ...older] = await this.#reads.after(envelopeKeyPath);
    const { at, kid, n, open } = current!;
    if (this.#statement?.kid !== kid) {
      this.#statement = { kid, jws: signEnvelopeKey(instanceKey, { ek: { ...open().jwk }, iat: at, seq: n, td }) };
    }
    return { ek: this.#statement.jws, older: older.map((each) => ({ iat: each.at, kid: each.kid, seq: each.n })) };
  }

  /**
   * Adds a generation, which becomes the current one. The older generations still open their envelopes.
   * @throws 'conflict' if the operation was already applied, or if there are too many generations.
   */
  rotate(permitted: Permitted<'envelope_key.rotate'>, once: OperationOnce): Promise<void> {
    return this.#applyOperation(permitted, once, (generations) => {
      const next = this.#generateAfter(generations);
      return { generations: [next, ...generations], changed: [next] };
    });
  }

  /**
   * Adds a generation on the service's own behalf, unless the current one has at least the number `n`. Does nothing if
   * there is no envelope key yet.
   * @throws 'unavailable', or 'conflict' if there are too many generations.
   */
  async rotateIfOlder(n: number): Promise<void> {
    const { store, barrier, audit } = this.#options;
    await retrying(async () => {
      const { generations, unchanged } = await readEnvelopeKey(this.#options);
      if (generations[0] === undefined || generations[0].n >= n) return true;
      const next = this.#generateAfter(generations);
      const facts = buildServiceFacts('envelope_key.rotate', formatAuditObject(next), 'quorum');
      const then = [putGenerations(barrier, [next, ...generations])];
      return (await commitChange(store, audit, [facts], { compare: [unchanged], then })).isApplied;
    });
  }

  /**
   * Destroys older generations. Envelopes that are encrypted to them can no longer be stored.
   * @throws 'conflict' if the operation was already applied or names the current generation, or 'not_found' if a key id
   * is unknown.
   */
  retire(permitted: Permitted<'envelope_key.retire'>, keyIds: readonly string[], once: OperationOnce): Promise<void> {
    return this.#applyOperation(permitted, once, (generations) => {
      const changed = generations.filter(({ kid }) => keyIds.includes(kid));
      if (changed.length < new Set(keyIds).size) {
        throw new ProblemError('not_found', {
          reason: 'envelope_key_unknown',
          detail: 'The envelope key has no generation with this id; it may have been retired already',
        });
      }
      if (changed[0] === generations[0]) {
        throw new ProblemError('conflict', {
          reason: 'envelope_key_current',
          detail: 'The current generation of the envelope key cannot be retired; rotate the key first',
        });
      }
      return { generations: generations.filter((each) => !changed.includes(each)), changed };
    });
  }

  #readOrCreate(): Promise<Generations> {
    const { store, barrier, audit } = this.#options;
    return retrying(async () => {
      const { generations, unchanged } = await readEnvelopeKey(this.#options);
      if (generations.length > 0) return generations;
      const first = this.#generateAfter([]);
      const facts = buildServiceFacts('envelope_key.create', formatAuditObject(first), 'envelope');
      await commitChange(store, audit, [facts], { compare: [unchanged], then: [putGenerations(barrier, [first])] });
      // Read the record again, because another replica may have stored its own key first.
      return undefined;
    });
  }

  /** Stores the generations that `plan` returns, with one audit record for each generation in `changed`. */
  async #applyOperation(
    { caller, action }: Permitted<'envelope_key.rotate'> | Permitted<'envelope_key.retire'>,
    once: OperationOnce,
    plan: (generations: Generations) => { readonly generations: Generations; readonly changed: Generations },
  ): Promise<void> {
    const { store, barrier, audit } = this.#options;
    await retrying(async () => {
      const before = await readEnvelopeKey(this.#options);
      // Check for a repeat first. Otherwise `plan` would refuse the retry of a retirement whose response was lost.
      if (await this.#ledger.has(once)) throw alreadyApplied();
      const { generations, changed } = plan(before.generations);
      const facts = changed.map((each) => buildCallerFacts(caller, action.act, formatAuditObject(each)));
      const change = { compare: [before.unchanged], then: [putGenerations(barrier, generations)] };
      return (await commitChange(store, audit, facts, this.#ledger.claim(once, change))).isApplied;
    });
  }

  #generateAfter(generations: Generations): EnvelopeKeyGeneration {
    if (generations.length >= limits.envelopeKeyGenerations) {
      throw new ProblemError('conflict', {
        reason: 'envelope_key_limit',
        detail: `The envelope key can have at most ${limits.envelopeKeyGenerations} generations; retire an older one first`,
      });
    }
    const [newest] = generations;
    const key = generateOpeningKey('P-256');
    return { n: (newest?.n ?? 0) + 1, at: this.#options.clock.nowSeconds(), kid: key.thumbprint, open: () => key };
  }
}

function formatAuditObject({ kid }: EnvelopeKeyGeneration): string {
  return `${envelopeKeyPath}/${kid}`;
}
