/**
 * Applies a quorum's decisions about signed releases (docs/protocol.md#82-signed-releases): which keys may sign them,
 * and the lowest accepted number. Every call reads the store, so a change takes effect on all replicas at once.
 * @mutated
 * @module
 */
import { verifyReleaseImage, type ReleasePolicy } from '@letterlock/crypto';
import {
  isProblemError,
  limits,
  ProblemError,
  type OperationArguments,
  type ReleasesResponse,
} from '@letterlock/protocol';
import { buildCallerFacts, commitChange, retrying, type AuditedStore, type AuditFacts } from '../audit/index.ts';
import type { Permitted } from '../policy/index.ts';
import {
  putBootImages,
  putReleaseRules,
  readBootImages,
  readReleaseRules,
  systemPaths,
  toReleasePolicy,
  type AttestedBoot,
  type ReleaseRules,
} from '../seal/index.ts';
import {
  alreadyApplied,
  OperationLedger,
  type Barrier,
  type Operation,
  type OperationOnce,
  type Store,
} from '../store/index.ts';

export interface ReleasesOptions extends AuditedStore {
  /**
   * Attests this server process, to find its image and its signed release. Returns undefined without an attestor.
   * @throws 'denied', 'unavailable'
   */
  readonly attestSelf: () => Promise<AttestedBoot | undefined>;
}

/**
 * Reads the approved release keys and the lowest accepted number, in the form that `verifyRelease` takes.
 * @throws 'sealed', 'unavailable'
 */
export async function readReleasePolicy(store: Store, barrier: Barrier): Promise<ReleasePolicy> {
  const [entry] = (await store.range({ key: barrier.getKey(systemPaths.releases) })).entries;
  return toReleasePolicy(readReleaseRules(barrier, entry));
}

/** Approves and withdraws release keys, raises the lowest accepted number, and reports both. */
export class Releases {
  readonly #options: ReleasesOptions;
  readonly #ledger: OperationLedger;

  constructor(options: ReleasesOptions) {
    this.#options = options;
    this.#ledger = new OperationLedger(options);
  }

  /**
   * Returns the release keys, the lowest number, the allowlist, and what this server runs. Writes an audit record.
   * @throws 'unavailable'
   */
  async describe({ caller, action }: Permitted<'release.list'>): Promise<ReleasesResponse> {
    const { store, barrier, audit } = this.#options;
    await audit.record(store, buildCallerFacts(caller, action.act, systemPaths.releases));
    const then = [systemPaths.releases, systemPaths.bootImages].map(
      (path) => ({ do: 'get', key: barrier.getKey(path) }) as const,
    );
    const { entries } = await store.transact({ compare: [], then });
    const rules = readReleaseRules(barrier, entries[0]);
    const stored = { ...rules, images: readBootImages(barrier, entries[1]) };
    // Admins need the stored rules most when the cluster is in trouble, so a failed attestation is not an error here.
    const own = await this.#attestSelf().catch((error: unknown) => {
      if (isProblemError(error)) return undefined;
      throw error;
    });
    if (own?.image === undefined) return stored;
    const { image } = own;
    const verdict = verifyReleaseImage(own.release, toReleasePolicy(rules), 'server', image);
    if (!verdict.isAccepted) return { ...stored, running: { image, refusal: verdict.says } };
    const { key, n, version } = verdict.release;
    return { ...stored, running: { image, release: { key, n, version } } };
  }

  /**
   * Approves a release key. Approving a key again changes nothing.
   * @throws 'conflict' if the operation was already applied, or if there are too many keys.
   */
  approveKey({ caller, action }: Permitted<'release_key.approve'>, once: OperationOnce): Promise<void> {
    const { act, id } = action;
    return this.#apply(buildCallerFacts(caller, act, `${systemPaths.releases}/${id}`), once, async (rules, at) => {
      if (rules.keys.some((key) => key.id === id)) return { rules };
      if (rules.keys.length >= limits.releaseKeys) {
        throw new ProblemError('conflict', {
          reason: 'release_key_limit',
          detail: `At most ${limits.releaseKeys} release keys can be approved; withdraw one first`,
        });
      }
      return { rules: { ...rules, keys: [...rules.keys, { at, id }] } };
    });
  }

  /**
   * Withdraws a release key, even if it signed the running release, because the key may have been stolen.
   * @throws 'conflict' if the operation was already applied, or 'not_found' if the key is not approved.
   */
  withdrawKey({ caller, action }: Permitted<'release_key.withdraw'>, once: OperationOnce): Promise<void> {
    const { act, id } = action;
    return this.#apply(buildCallerFacts(caller, act, `${systemPaths.releases}/${id}`), once, async (rules) => {
      const keys = rules.keys.filter((key) => key.id !== id);
      if (keys.length < rules.keys.length) return { rules: { ...rules, keys } };
      throw new ProblemError('not_found', {
        reason: 'release_key_unknown',
        detail: 'This release key is not approved; "letterlock release status" lists the approved keys',
      });
    });
  }

  /**
   * Raises the lowest accepted number. Unless `keep_images` is set, it also empties the allowlist: images on that list
   * have no number, so the image with which the installation began would otherwise stay accepted forever.
   * @throws 'conflict' if the operation was already applied, if the number is lower than the current one, or if this
   * server does not run an accepted release with at least that number; 'unavailable'
   */
  raiseMinimum(
    { caller, action }: Permitted<'min_release.raise'>,
    { n, keep_images: keepsImages }: OperationArguments<'min_release.raise'>,
    once: OperationOnce,
  ): Promise<void> {
    const facts = buildCallerFacts(caller, action.act, `${systemPaths.releases}/min/${n}`);
    return this.#apply(facts, once, async (rules, at) => {
      if (n < rules.min) {
        throw new ProblemError('conflict', {
          reason: 'min_release_lower',
          detail: `The lowest accepted release number is ${rules.min}, and cannot be lowered; to go back to older images, sign them again with a higher number`,
        });
      }
      const raised = { ...rules, min: n };
      await this.#requireOwnRelease(raised);
      return { rules: raised, also: keepsImages === true ? [] : [putBootImages(this.#options.barrier, [], at)] };
    });
  }

  /** Refuses a number that would exclude the running release. The number can never be lowered to correct a typo. */
  async #requireOwnRelease(rules: ReleaseRules): Promise<void> {
    const own = await this.#attestSelf();
    if (own?.image === undefined) return;
    const verdict = verifyReleaseImage(own.release, toReleasePolicy(rules), 'server', own.image);
    if (verdict.isAccepted) return;
    throw new ProblemError('conflict', {
      reason: 'min_release_running',
      detail: `This number would exclude the running server: ${verdict.says}. First upgrade to a release that an approved key signed, with at least this number`,
    });
  }

  async #attestSelf(): Promise<AttestedBoot | undefined> {
    try {
      return await this.#options.attestSelf();
    } catch (cause) {
      // The server failed its own attestation. Passing on 'denied' would blame the admins.
      if (!isProblemError(cause) || cause.code !== 'denied') throw cause;
      const detail = 'This server cannot verify its own pod, so it does not know which release it runs';
      throw new ProblemError('unavailable', { reason: 'own_attestation', detail, cause });
    }
  }

  async #apply(
    facts: AuditFacts,
    once: OperationOnce,
    plan: (rules: ReleaseRules, at: number) => Promise<{ rules: ReleaseRules; also?: readonly Operation[] }>,
  ): Promise<void> {
    const { store, barrier, audit, clock } = this.#options;
    const key = barrier.getKey(systemPaths.releases);
    await retrying(async () => {
      const [entry] = (await store.range({ key })).entries;
      // Check for a repeat first. Otherwise `plan` would refuse the retry of a withdrawal whose response was lost.
      if (await this.#ledger.has(once)) throw alreadyApplied();
      const { rules, also = [] } = await plan(readReleaseRules(barrier, entry), clock.nowSeconds());
      const unchanged = { key, field: 'mod', is: '=', revision: entry?.modRevision ?? 0 } as const;
      const change = { compare: [unchanged], then: [putReleaseRules(barrier, rules), ...also] };
      return (await commitChange(store, audit, [facts], this.#ledger.claim(once, change))).isApplied;
    });
  }
}
