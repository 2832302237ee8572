/**
 * The registered identities: looked up on every request, registered with evidence, rotated by their owner, revoked by admins. Each change is one transaction
 * with its audit record.
 * @module
 */
import { verifyKeyset, type Keyset, integrity } from '@letterlock/crypto';
import { ProblemError, type RegisterRequest } from '@letterlock/protocol';
import {
  commitChange,
  factsOfCaller,
  factsOfConfiguration,
  retrying,
  type AuditedStore,
  type AuditFacts,
} from '../audit/index.ts';
import type { LiveBindings, Permitted } from '../policy/index.ts';
import type { Directory, KnownKey, Proven } from '../proof/index.ts';
import {
  alreadyApplied,
  OperationLedger,
  putRecord,
  readRecord,
  type Compare,
  type OperationOnce,
} from '../store/index.ts';
import { checkEvidence, type CertificateAuthorities, type GoodEvidence } from './evidence.ts';
import { GenerationCache } from './generation-cache.ts';
import {
  decideAllowance,
  decideRegistration,
  decideRevocation,
  identityRecord,
  type IdentityDecision,
  type IdentityRecord,
  type IdentityState,
} from './identity-state.ts';

/** Identities kept in each of the cache's two generations: some 3 KiB each, so at most 60 MiB. */
const cachedIdentities = 10_000;

export interface IdentityRegistryOptions extends AuditedStore {
  /** Instance id: operations that stand as evidence must name it. */
  readonly inst: string;
  readonly admins: ReadonlyMap<string, KnownKey>;
  /** For evidence by certificate; empty means that there is none. */
  readonly authorities: CertificateAuthorities;
  /** For evidence by a binding; absent outside Kubernetes. */
  readonly bindings?: LiveBindings | undefined;
}

type CachedStanding = { readonly known: KnownKey } | { readonly known: undefined };
const revoked: CachedStanding = { known: undefined };

/** Records `id/<id>` of one installation; admins are known without a record. */
export class IdentityRegistry implements Directory {
  readonly #options: IdentityRegistryOptions;
  readonly #ledger: OperationLedger;
  readonly #cache = new GenerationCache<CachedStanding>(cachedIdentities);

  constructor(options: IdentityRegistryOptions) {
    this.#options = options;
    this.#ledger = new OperationLedger(options);
  }

  /** The key of an active identity or of an admin. Synchronous when it was used lately. */
  find(id: string): Promise<KnownKey | undefined> | KnownKey | undefined {
    const admin = this.#options.admins.get(id);
    if (admin !== undefined) return admin;
    const cached = this.#cache.get(id);
    return cached === undefined ? this.#load(id) : cached.known;
  }

  /** Whether the id is known to be revoked; as of the last `find`. */
  wasRevoked(id: string): boolean {
    return this.#cache.get(id) === revoked;
  }

  /** The keyset with the highest `seq` of an active identity; admins have none. */
  async currentKeyset(id: string): Promise<Keyset | undefined> {
    return (await this.find(id))?.keyset;
  }

  /** Gives a keyset to a registered caller, with an audit record. @throws 'not_found' */
  async read(permitted: Permitted<'identity.read'>): Promise<{ readonly keyset: string }> {
    const keyset = await this.currentKeyset(permitted.action.id);
    if (keyset === undefined) throw new ProblemError('not_found', { reason: 'identity_unknown' });
    const { store, audit } = this.#options;
    await audit.record(store, factsOfCaller(permitted.caller, 'identity.read', objectOf(keyset.id)));
    return { keyset: keyset.jws };
  }

  /** Returns those of the ids that an admin has revoked, and writes one audit record for the request. */
  async revokedAmong(permitted: Permitted<'identity.read'>, ids: readonly string[]): Promise<readonly string[]> {
    const { store, audit } = this.#options;
    await audit.record(store, factsOfCaller(permitted.caller, 'identity.read', objectOf(permitted.action.id)));
    const standings = await Promise.all(ids.map((id) => this.#loadStanding(id)));
    return ids.filter((_, index) => standings[index] === revoked);
  }

  /**
   * Registers a new identity with evidence, or a higher keyset of a known one; the same keyset again changes nothing.
   * @throws 'denied' evidence or revocation, 'conflict' `seq` not higher, 'bad_key' expired. @source docs/protocol.md#3-identity
   */
  async register(
    permitted: Permitted<'identity.register'>,
    proven: Proven<RegisterRequest>,
    keyset: Keyset,
  ): Promise<{ readonly created: boolean; readonly id: string; readonly seq: number }> {
    const { id } = keyset;
    if (permitted.action.id !== id || proven.request.keyset !== keyset.jws) {
      throw new TypeError('Cannot register: the permission, the request and the keyset are not of one identity');
    }
    const { caller } = permitted;
    const applied = await this.#change(id, async (state) => {
      const asked = decideRegistration(state, keyset, undefined, this.#nowSeconds);
      const evidence = asked.do === 'ask_evidence' ? await this.#checkEvidence(proven.request, id) : undefined;
      const decision = evidence && decideRegistration(state, keyset, evidence.kind, this.#nowSeconds);
      return planOf(decision ?? asked, (act) => factsOfCaller(caller, act, objectOf(id)), evidence?.once);
    });
    return { created: applied?.facts.act === 'identity.register', id, seq: keyset.seq };
  }

  /** Lets an id register without further evidence. @throws 'conflict' (reason operation_applied, identity_revoked) */
  allow(permitted: Permitted<'identity.put'>, once: OperationOnce): Promise<void> {
    return this.#applyOperation(permitted, once, decideAllowance);
  }

  /** Makes an id unknown everywhere, for ever. @throws 'conflict' (reason operation_applied) */
  revoke(permitted: Permitted<'identity.revoke'>, once: OperationOnce): Promise<void> {
    return this.#applyOperation(permitted, once, decideRevocation);
  }

  /** Registers a keyset that stands in the configuration, unless an admin has revoked it since; for initialisation only. @throws as `register` */
  async applyConfigured(jws: string): Promise<void> {
    const keyset = verifyKeyset(jws);
    await this.#change(keyset.id, (state) =>
      state?.record.st === 'revoked'
        ? undefined
        : planOf(
            decideRegistration(state, keyset, 'configuration', this.#nowSeconds),
            (act) => factsOfConfiguration(act, objectOf(keyset.id)),
            undefined,
          ),
    );
  }

  /** Forgets what was read before: one id, or all after another replica wrote. */
  invalidate(id?: string): void {
    this.#cache.invalidate(id);
  }

  async #load(id: string): Promise<KnownKey | undefined> {
    return (await this.#loadStanding(id))?.known;
  }

  async #loadStanding(id: string): Promise<CachedStanding | undefined> {
    return this.#cache.load(id, async () => {
      const { state } = await this.#read(id);
      if (state?.record.st === 'revoked') return revoked;
      const { keyset, record } = state ?? {};
      if (keyset === undefined || record?.st !== 'active') return undefined;
      return { known: { id, verifyingKey: keyset.sig, keyset, isAdmin: false } };
    });
  }

  async #read(id: string): Promise<{ readonly state: IdentityState | undefined; readonly unchanged: Compare }> {
    const { store, barrier } = this.#options;
    const { value, unchanged } = await readRecord(store, barrier, objectOf(id), identityRecord);
    if (value === undefined) return { state: undefined, unchanged };
    const keyset = value.keyset === undefined ? undefined : verifyKeyset(value.keyset);
    if (value.id !== id || (keyset !== undefined && keyset.id !== id)) throw integrity();
    return { state: { record: value, keyset }, unchanged };
  }

  async #applyOperation(
    { caller, action: { act, id } }: Permitted<'identity.put' | 'identity.revoke'>,
    once: OperationOnce,
    decide: typeof decideRevocation,
  ): Promise<void> {
    const facts = factsOfCaller(caller, act, objectOf(id));
    await this.#change(id, (state) => ({ record: decide(state, id, this.#nowSeconds), facts, once }));
  }

  /** Reads, plans and commits until nothing came between; undefined when there was nothing to do. */
  async #change(
    id: string,
    plan: (state: IdentityState | undefined) => MaybePromise<Plan | undefined>,
  ): Promise<Plan | undefined> {
    const { store, barrier, audit } = this.#options;
    // Admins change only by a rekey, and have no keyset: no admin role can open or read.
    if (this.#options.admins.has(id)) {
      const detail = 'The key of an admin is no identity: to handle content, use another key';
      throw new ProblemError('conflict', { reason: 'identity_is_admin', detail });
    }
    const last = await retrying(async () => {
      const { state, unchanged } = await this.#read(id);
      const planned = await plan(state);
      if (planned === undefined) return { planned };
      const { record, facts, once } = planned;
      const puts = record === undefined ? [] : [putRecord(barrier, objectOf(id), record)];
      try {
        const change = { compare: [unchanged], then: puts };
        const claimed = once === undefined ? change : this.#ledger.claim(once, change);
        const { isApplied, found } = await commitChange(store, audit, [facts], claimed);
        if (!isApplied && found !== undefined) throw alreadyApplied();
        return isApplied && { planned };
      } finally {
        this.#cache.invalidate(id);
      }
    });
    return last.planned;
  }

  #checkEvidence({ evidence }: RegisterRequest, id: string): Promise<GoodEvidence> {
    const { admins, inst, clock, authorities, bindings } = this.#options;
    const keys = new Map([...admins].map(([adminId, { verifyingKey }]) => [adminId, verifyingKey]));
    return checkEvidence(evidence, { id, admins: keys, inst, clock, authorities, bindings });
  }

  get #nowSeconds(): number {
    return this.#options.clock.nowSeconds();
  }
}

/** What one change writes: nothing but the audit record and the operation when the record is already as wanted. */
interface Plan {
  readonly record: IdentityRecord | undefined;
  readonly facts: AuditFacts;
  readonly once: OperationOnce | undefined;
}
type MaybePromise<T> = Promise<T> | T;

function objectOf(id: string): string {
  return `id/${id}`;
}

function planOf(
  decision: IdentityDecision,
  factsOfAct: (act: AuditFacts['act']) => AuditFacts,
  once: OperationOnce | undefined,
): Plan | undefined {
  if (decision.do === 'nothing') return undefined;
  if (decision.do === 'put') return { record: decision.record, facts: factsOfAct(decision.act), once };
  if (decision.do === 'refuse') throw new ProblemError(decision.code, decision);
  throw new ProblemError('denied', { reason: 'evidence_missing' });
}
