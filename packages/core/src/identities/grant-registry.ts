/** The grants: who may do what below which path, kept by grantee, changed by admins' operations. @module */
import { integrity } from '@letterlock/crypto';
import {
  array,
  grant as grantReader,
  grantee,
  integer,
  limits,
  object,
  ProblemError,
  text,
  type Grant,
  type ListGrantsRequest,
  type ListGrantsResponse,
} from '@letterlock/protocol';
import {
  commitChange,
  factsOfCaller,
  factsOfConfiguration,
  retrying,
  type AuditedStore,
  type AuditFacts,
} from '../audit/index.ts';
import type { Permitted } from '../policy/index.ts';
import {
  alreadyApplied,
  OperationLedger,
  putRecord,
  readRecord,
  RecordKind,
  type OperationOnce,
} from '../store/index.ts';
import { GenerationCache } from './generation-cache.ts';

/** Grants of one grantee: one record holds them all, and a decision reads them all. */
const grantsLimit = 256;
/** Grantees kept in each of the cache's two generations. */
const cachedGrantees = 10_000;
/** How many grantees one page reads at most, because each costs a request to the store. */
const granteesPerPage = 200;

const recordReader = object({ grants: array(grantReader, grantsLimit), v: integer(1, 1), who: grantee });
/** Whom there are grants for, which the keys of these hide. An entry is a hint where to look; the record that it points to is the truth. */
const grantees = new RecordKind(
  'index/grant',
  object({ name: text(1024), v: integer(1, 1) }),
  ({ name }: { readonly name: string }) => encodeURIComponent(name),
);

/** Records `grant/<who>/0` of one installation. There is one grant for each grantee and path. */
export class GrantRegistry {
  readonly #options: AuditedStore;
  readonly #ledger: OperationLedger;
  readonly #cache = new GenerationCache<readonly Grant[]>(cachedGrantees);

  constructor(options: AuditedStore) {
    this.#options = options;
    this.#ledger = new OperationLedger(options);
  }

  /** All grants of an identity or workload, also those that have ended. */
  async of(who: string): Promise<readonly Grant[]> {
    return (await this.#cache.load(who, async () => (await this.#read(who)).value?.grants ?? [])) ?? [];
  }

  /** Gives a grant; one of the same grantee and path is replaced. @throws 'conflict' operation applied, too many grants */
  async put(permitted: Permitted<'grant.put'>, grant: Grant, once: OperationOnce): Promise<void> {
    const { caller, action } = permitted;
    if (action.who !== grant.who || action.path !== grant.path) {
      throw new TypeError('Cannot put a grant: the permission is for another');
    }
    await this.#change(grant.who, withGrant(grant), factsOfCaller(caller, 'grant.put', objectOf(grant.who)), once);
  }

  /** Takes a grant away; where there is none, nothing changes but the audit. @throws 'conflict' operation applied */
  async delete(permitted: Permitted<'grant.delete'>, once: OperationOnce): Promise<void> {
    const { who, path } = permitted.action;
    const facts = factsOfCaller(permitted.caller, 'grant.delete', objectOf(who));
    await this.#change(who, (grants) => grants.filter((grant) => grant.path !== path), facts, once);
  }

  /** All grants, by grantee and path, with an audit record. */
  async list(permitted: Permitted<'grant.list'>): Promise<readonly Grant[]> {
    const { store, audit } = this.#options;
    await audit.record(store, factsOfCaller(permitted.caller, 'grant.list', 'grant'));
    const all: Grant[] = [];
    const names: string[] = [];
    for await (const { value } of grantees.every(this.#options)) names.push(value.name);
    for (const who of names.toSorted()) all.push(...((await this.#read(who)).value?.grants ?? []));
    return all;
  }

  /**
   * Returns one page of grants, and writes an audit record. Grantees come in the order of their hidden keys, and the
   * grants of each in the order of their paths, so the cursor stays valid when grants are added or deleted.
   */
  async listPage(permitted: Permitted<'grant.list'>, request: ListGrantsRequest): Promise<ListGrantsResponse> {
    const { store, audit } = this.#options;
    const { after, who, limit = limits.itemsPerPage } = request;
    await audit.record(
      store,
      factsOfCaller(permitted.caller, 'grant.list', who === undefined ? 'grant' : objectOf(who)),
    );
    const { names, hasMore } = who === undefined ? await this.#granteesFrom(after) : { names: [who], hasMore: false };
    const items: Grant[] = [];
    for (const name of names) {
      const afterPath = name === after?.who ? (after.path ?? '') : '';
      items.push(...((await this.#read(name)).value?.grants ?? []).filter(({ path }) => path > afterPath));
      if (items.length <= limit) continue;
      const last = items[limit - 1]!;
      return { items: items.slice(0, limit), next: { path: last.path, who: last.who } };
    }
    return { items, ...(hasMore ? { next: { who: names.at(-1)! } } : {}) };
  }

  /** Gives a grant that stands in the configuration, unless there is one of that grantee and path; for initialisation only. */
  async applyConfigured(grant: Grant): Promise<void> {
    const { value } = await this.#read(grant.who);
    if (value?.grants.some(({ path }) => path === grant.path) === true) return;
    await this.#change(grant.who, withGrant(grant), factsOfConfiguration('grant.put', objectOf(grant.who)), undefined);
  }

  /** Forgets what was read before: one grantee, or all after another replica wrote. */
  invalidate(who?: string): void {
    this.#cache.invalidate(who);
  }

  /** Returns the next grantees. A cursor with a path is inside a grantee's grants, so that grantee comes first. */
  async #granteesFrom(after: ListGrantsRequest['after']): Promise<{ names: readonly string[]; hasMore: boolean }> {
    const { store, barrier } = this.#options;
    const { entries, hasMore } = await store.range({
      prefix: grantees.prefix(barrier),
      limit: granteesPerPage,
      ...(after === undefined ? {} : { after: grantees.keyOf(barrier, { name: after.who }) }),
    });
    const names = entries.map((entry) => grantees.open(barrier, entry).name);
    return { names: after?.path === undefined ? names : [after.who, ...names], hasMore };
  }

  async #read(who: string): ReturnType<typeof readRecord<ReturnType<typeof recordReader>>> {
    const { store, barrier } = this.#options;
    const stored = await readRecord(store, barrier, recordPath(who), recordReader);
    if (stored.value !== undefined && stored.value.who !== who) throw integrity();
    return stored;
  }

  async #change(
    who: string,
    change: (grants: readonly Grant[]) => readonly Grant[],
    facts: AuditFacts,
    once: OperationOnce | undefined,
  ): Promise<void> {
    const { store, barrier, audit } = this.#options;
    await retrying(async () => {
      const { value, unchanged } = await this.#read(who);
      const grants = change(value?.grants ?? []);
      if (grants.length > grantsLimit) {
        throw new ProblemError('conflict', {
          reason: 'grants_limit',
          detail: `A grantee has at most ${grantsLimit} grants`,
          members: { limit: 'grants' },
        });
      }
      const put = putRecord(barrier, recordPath(who), { grants, v: 1, who });
      const names = value === undefined ? [grantees.put(barrier, { name: who, v: 1 })] : [];
      try {
        const planned = { compare: [unchanged], then: [put, ...names] };
        const claimed = once === undefined ? planned : this.#ledger.claim(once, planned);
        const { isApplied, found } = await commitChange(store, audit, [facts], claimed);
        if (!isApplied && found !== undefined) throw alreadyApplied();
        return isApplied;
      } finally {
        this.#cache.invalidate(who);
      }
    });
  }
}

function objectOf(who: string): string {
  return `grant/${who}`;
}

/** One record for each grantee, number 0: the number leaves room for pages. */
function recordPath(who: string): string {
  return `grant/${encodeURIComponent(who)}/0`;
}

function withGrant(grant: Grant): (grants: readonly Grant[]) => readonly Grant[] {
  return (grants) =>
    [...grants.filter(({ path }) => path !== grant.path), grant].toSorted((one, other) =>
      one.path < other.path ? -1 : 1,
    );
}
