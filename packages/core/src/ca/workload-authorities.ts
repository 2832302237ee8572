/**
 * Manages the CAs that issue workload certificates while the service is unsealed. The CAs are in the store, and every
 * replica polls the store for changes. Rotation proceeds one step at a time.
 * @module
 */
import { signBundle, type SigningKey, type VerifyingKey } from '@letterlock/crypto';
import { encodeBase64url, ProblemError, workloadLifetimes } from '@letterlock/protocol';
import { commitChange, buildServiceFacts, type AuditAct, type AuditedStore } from '../audit/index.ts';
import { readRestoreRecord } from '../store/index.ts';
import { authoritiesPath, decodeAuthorities, encodeAuthorities, type AuthorityState } from './authority-record.ts';
import { createAuthority, extendAuthority, isValidFor, type Authority, type TrustedAuthority } from './authority.ts';
import { issueServerCertificate, issueSvid, type IssuedCertificate, type ProvenWorkload } from './issue.ts';
import { parseSvid, type Svid } from './parse-svid.ts';
import { isReplacementDue } from './replacement.ts';
import { applyStep, defaultRotationTimes, findDueStep, createInitialState, listTrusted } from './rotation.ts';
import type { RotationStep, RotationTimes } from './rotation.ts';

export interface WorkloadAuthoritiesOptions extends AuditedStore {
  readonly trustDomain: string;
  readonly instanceKey: SigningKey;
  /** The schedule for rotating the CA. The default is `defaultRotationTimes`. */
  readonly times?: RotationTimes;
  /** Returns how far this server's clock may be behind the true time. The default is 0. */
  readonly getSecondsBehind?: () => number;
}

interface LoadedAuthorities {
  readonly state: AuthorityState;
  /** The store revision of the CA record. A rotation step is written only if the record still has this revision. */
  readonly revision: number;
}

interface PlannedChange {
  readonly step: RotationStep | 'extend';
  readonly state: AuthorityState;
}

/** The number of attempts to load or create the first CA. Another replica may be writing at the same time. */
const maxAttempts = 3;

export class WorkloadAuthorities implements Disposable {
  readonly #options: WorkloadAuthoritiesOptions;
  readonly #times: RotationTimes;
  /**
   * The amount that is added to the sequence number in the signed trust bundle: the Unix time of the last restore, or
   * 0. A restore can bring back older CAs, and running agents refuse a bundle whose number is lower than the last one.
   */
  #bundleOffset = 0;
  #loaded: LoadedAuthorities | undefined;
  /**
   * A cache of verified client certificates. A client's certificate is checked on every call, and whenever the agent's
   * watch stream wakes. A cache entry is valid until the CAs change or the certificate expires.
   */
  readonly #parsed = new WeakMap<
    Uint8Array,
    { readonly svid: Svid; readonly state: AuthorityState; readonly atSeconds: number }
  >();
  #bundle: { readonly seq: number; readonly signedAt: number; readonly jws: string } | undefined;

  private constructor(options: WorkloadAuthoritiesOptions) {
    this.#options = options;
    this.#times = options.times ?? defaultRotationTimes;
  }

  /**
   * Loads the CAs, and creates the first one if there is none.
   * @throws 'unavailable', 'sealed' or 'internal'.
   */
  static async open(options: WorkloadAuthoritiesOptions): Promise<WorkloadAuthorities> {
    const authorities = new WorkloadAuthorities(options);
    authorities.#bundleOffset = (await readRestoreRecord(options.store))?.at ?? 0;
    for (let attempt = 0; attempt < maxAttempts; attempt += 1) {
      await authorities.refresh();
      if (authorities.#loaded !== undefined) return authorities;
      const first = createInitialState(await authorities.#create());
      await authorities.#store(first, 0, 'authority.create');
    }
    throw new ProblemError('unavailable', { reason: 'authorities_contended' });
  }

  /**
   * The CAs that are currently trusted.
   * @throws 'sealed' after disposal.
   */
  get trusted(): readonly TrustedAuthority[] {
    return listTrusted(this.#state);
  }

  /** The trust bundle's sequence number. */
  get seq(): number {
    return this.#state.seq;
  }

  /**
   * Issues a certificate for a pod's verified identity.
   * @throws 'bad_key', 'unavailable' or 'sealed'.
   */
  issue(workload: ProvenWorkload, key: VerifyingKey): Promise<IssuedCertificate> {
    if (workload.identity.td !== this.#options.trustDomain)
      throw new TypeError('Cannot issue a certificate: the workload belongs to another trust domain');
    return issueSvid({ ...this.#buildIssueOptions(key), workload });
  }

  /**
   * Issues a certificate for the service's listeners. The caller must renew the certificate after half its lifetime,
   * and whenever the trust bundle's sequence number (`seq`) changes.
   */
  issueServer(hosts: readonly string[], key: VerifyingKey): Promise<IssuedCertificate> {
    return issueServerCertificate({ ...this.#buildIssueOptions(key), hosts });
  }

  /**
   * Verifies a TLS peer's certificate and returns its identity.
   * @throws The errors of `parseSvid`.
   */
  parse(der: Uint8Array): Svid {
    const state = this.#state;
    const nowSeconds = this.#options.clock.nowSeconds();
    const known = this.#parsed.get(der);
    // The CA's expiry needs no separate check, because a certificate never expires later than the CA that issued it
    // (see issue.ts).
    const isKnown = known?.state === state && known.atSeconds <= nowSeconds && nowSeconds <= known.svid.notAfter;
    if (isKnown) return known.svid;
    const svid = parseSvid(der, {
      trustDomain: this.#options.trustDomain,
      authorities: listTrusted(state),
      nowSeconds,
    });
    this.#parsed.set(der, { svid, state, atSeconds: nowSeconds });
    return svid;
  }

  /**
   * Returns the signed trust bundle (`letterlock-bundle+jws`). The bundle is cached, and is signed again when the CAs
   * change or half its lifetime has passed.
   */
  bundle(): string {
    const state = this.#state;
    // The leader publishes the bundle for all agents, so a leader whose clock is behind must not sign an expired one.
    const iat = this.#options.clock.nowSeconds() + (this.#options.getSecondsBehind?.() ?? 0);
    // The age is negative if the bundle was signed before a clock was corrected.
    const isFresh =
      this.#bundle?.seq === state.seq && Math.abs(iat - this.#bundle.signedAt) < workloadLifetimes.bundle / 2;
    if (this.#bundle === undefined || !isFresh) {
      const jws = signBundle(this.#options.instanceKey, {
        certs: listTrusted(state).map(({ der }) => encodeBase64url(der)),
        exp: iat + workloadLifetimes.bundle,
        iat,
        past: state.past.map(({ der }) => encodeBase64url(der)),
        seq: state.seq + this.#bundleOffset,
      });
      this.#bundle = { seq: state.seq, signedAt: iat, jws };
    }
    return this.#bundle.jws;
  }

  /**
   * Reloads the CAs from the store, to pick up rotation steps that other replicas have taken. Call this at least every
   * ten minutes.
   * @throws 'unavailable', 'sealed' or 'internal'.
   */
  async refresh(): Promise<void> {
    const { store, barrier, trustDomain } = this.#options;
    const [entry] = (await store.range({ key: barrier.getKey(authoritiesPath) })).entries;
    if (entry === undefined) {
      if (this.#loaded !== undefined) throw new ProblemError('internal', { reason: 'authorities_missing' });
      return;
    }
    if (entry.modRevision === this.#loaded?.revision) return;
    const plaintext = barrier.decrypt(authoritiesPath, entry.value);
    try {
      const state = decodeAuthorities(plaintext, trustDomain);
      // Reject a CA record that is older than the one already loaded. The store must have been rolled back, and the
      // older record would restore CAs that are no longer trusted.
      if (this.#loaded !== undefined && state.seq < this.#loaded.state.seq) {
        throw new ProblemError('internal', { reason: 'authorities_older' });
      }
      this.#loaded = { state, revision: entry.modRevision };
    } finally {
      plaintext.fill(0);
    }
  }

  /**
   * Reloads the CAs, and takes the next rotation step if it is due. No rotation step is taken while the server's clock is
   * unreliable. If no step is due and the signing CA cannot issue a certificate of full length, the CA is extended
   * instead. Call this every minute, on any or all replicas.
   * @param options - Set `isRequested` to start a rotation now, even if the signing CA is not close to its expiry.
   * @returns The step that this call took, if any.
   */
  async advance(
    options: { readonly isRequested: boolean } = { isRequested: false },
  ): Promise<RotationStep | 'extend' | undefined> {
    await this.refresh();
    const { state, revision } = this.#required;
    const change = (await this.#planRotation(state, options.isRequested)) ?? (await this.#planExtension(state));
    if (change === undefined) return undefined;
    const isTaken = await this.#store(change.state, revision, `authority.${change.step}`);
    await this.refresh();
    return isTaken ? change.step : undefined;
  }

  async #planRotation(state: AuthorityState, isRequested: boolean): Promise<PlannedChange | undefined> {
    const { clock } = this.#options;
    // Use the latest time that is confirmed to be in the past, not the machine's clock. A clock that is ahead would
    // retire a CA too early, which would invalidate every certificate that the CA issued.
    const nowSeconds = clock.certainSeconds();
    if (nowSeconds === undefined) return undefined;
    // A replica whose clock was far ahead may have extended the CA by years.
    const isTooLong = state.signing.notAfter - clock.nowSeconds() > this.#times.lifetime + workloadLifetimes.backdated;
    const step = findDueStep(state, nowSeconds, this.#times, {
      isRequested: isRequested || isTooLong || (await isReplacementDue(this.#options, state.signing)),
    });
    if (step === undefined) return undefined;
    const fresh = step === 'publish' ? await this.#create() : undefined;
    return { step, state: applyStep(state, step, nowSeconds, fresh) as AuthorityState };
  }

  /**
   * Extends the signing CA and its successor, if the signing CA cannot issue by this machine's clock. After a long outage
   * that clock is right but not trusted. If it is wrong instead, an extension takes nothing from the other replicas.
   */
  async #planExtension(state: AuthorityState): Promise<PlannedChange | undefined> {
    const { trustDomain, clock } = this.#options;
    const { leaf, renewBefore } = this.#times;
    const nowSeconds = clock.nowSeconds();
    if (isValidFor(state.signing, nowSeconds, leaf)) return undefined;
    // With only `renewBefore` left, the CA is due for rotation as soon as the clock is trusted.
    const extension = { trustDomain, nowSeconds, seconds: Math.max(renewBefore, 2 * leaf) };
    const signing = await extendAuthority(state.signing, extension);
    const next = state.next && {
      ...state.next,
      authority: await extendAuthority(state.next.authority as Authority, extension),
    };
    return { step: 'extend', state: { ...state, seq: state.seq + 1, signing, ...(next && { next }) } };
  }

  /** Drops the private keys. No certificate can be issued afterwards. */
  [Symbol.dispose](): void {
    this.#loaded = undefined;
    this.#bundle = undefined;
  }

  get #required(): LoadedAuthorities {
    if (this.#loaded === undefined) throw new ProblemError('sealed', { reason: 'sealed' });
    return this.#loaded;
  }

  get #state(): AuthorityState {
    return this.#required.state;
  }

  #buildIssueOptions(key: VerifyingKey) {
    const authority = this.#state.signing;
    return { authority, key, nowSeconds: this.#options.clock.nowSeconds(), lifetimeSeconds: this.#times.leaf };
  }

  #create() {
    const { trustDomain, clock } = this.#options;
    return createAuthority({ trustDomain, nowSeconds: clock.nowSeconds(), lifetimeSeconds: this.#times.lifetime });
  }

  async #store(state: AuthorityState, revision: number, act: AuditAct): Promise<boolean> {
    const { store, barrier, audit } = this.#options;
    const key = barrier.getKey(authoritiesPath);
    using plaintext = encodeAuthorities(state);
    const { isApplied } = await commitChange(store, audit, [buildServiceFacts(act, authoritiesPath, 'authority')], {
      compare: [{ key, field: 'mod', is: '=', revision }],
      then: [{ do: 'put', key, value: barrier.encrypt(authoritiesPath, plaintext.expose()) }],
    });
    return isApplied;
  }
}
