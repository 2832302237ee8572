/**
 * Manages the workload CAs, which issue the agents' certificates, while the service is unsealed. This module loads the
 * CAs after the unseal, checks at least once a minute whether they must rotate, and also uses them to issue this
 * server's TLS certificate.
 * @module
 */
import {
  computePollSeconds,
  isValidFor,
  WorkloadAuthorities,
  type GuardedClock,
  type RotationTimes,
  type Store,
  type Unsealed,
} from '@letterlock/core';
import { certificatePem, getVerifyingKey, type SigningKey } from '@letterlock/crypto';
import { ProblemError, workloadLifetimes } from '@letterlock/protocol';
import type { Logger } from 'pino';
import { repeat, type RunningTask } from '../process/background.ts';

export interface SessionCasOptions {
  readonly keys: Unsealed;
  readonly store: Store;
  readonly clock: GuardedClock;
  readonly log: Logger;
  readonly trustDomain: string;
  readonly times: RotationTimes;
  /** The private key of the listeners' certificate. */
  readonly servedKey: SigningKey;
  /** The host names and IP addresses by which agents may reach this server. */
  readonly hosts: readonly string[];
  /**
   * Makes the listeners serve a certificate chain for `servedKey`.
   * @param chain - The PEM chain, leaf first. Undefined restores the certificate from before the unseal.
   */
  readonly serve: (chain: string | undefined) => void;
  /** Called when the CAs have been loaded, and after each rotation step. */
  readonly changed: (authorities: WorkloadAuthorities) => void;
}

/** The retry interval for loading the CAs. It is short, because the store may recover quickly. */
const openEveryMilliseconds = 1000;
/** The most steps that can be overdue at once: retire, publish, switch and extend. */
const maxOverdueSteps = 4;

interface ServedCertificate {
  readonly seq: number;
  readonly issuedAtSeconds: number;
  readonly notAfter: number;
}

export class SessionCas implements Disposable {
  /** Stops the periodic checks for a due CA rotation, and waits for the check in progress. */
  readonly stop: RunningTask;
  readonly #options: SessionCasOptions;
  readonly #advanceEveryMilliseconds: number;
  #current: WorkloadAuthorities | undefined;
  #isDisposed = false;
  #reportedSeq: number | undefined;
  #hasFailed = false;
  #served: ServedCertificate | undefined;

  /** Starts loading the CAs immediately. */
  constructor(options: SessionCasOptions) {
    this.#options = options;
    this.#advanceEveryMilliseconds = computePollSeconds(options.times) * 1000;
    this.stop = repeat({
      everyMilliseconds: openEveryMilliseconds,
      run: () => (this.#current === undefined ? this.#open() : this.#advance(this.#current)),
      onError: (error) => {
        this.#hasFailed = true;
        if (this.#current === undefined) options.log.warn({ error }, 'Could not load the workload CAs; retrying');
        else options.log.error({ error }, 'Could not rotate the workload CAs or renew the server certificate');
      },
    });
    this.stop.runNow();
  }

  /** The workload CAs, or undefined while they are still loading after the unseal. */
  get current(): WorkloadAuthorities | undefined {
    return this.#current;
  }

  /**
   * The workload CAs, for callers that cannot continue without them.
   * @throws ProblemError with the code `unavailable` while the CAs are still loading after the unseal.
   */
  get required(): WorkloadAuthorities {
    if (this.#current === undefined) throw new ProblemError('unavailable', { reason: 'authorities_opening' });
    return this.#current;
  }

  /**
   * Whether agents would reject this server's certificate and those that it issues. That is the case if the server could
   * not issue its own certificate in time, or if most replicas say that its clock is wrong.
   */
  get isUnusable(): boolean {
    const { clock } = this.#options;
    if (clock.isOutvoted(workloadLifetimes.backdated)) return true;
    return this.#served === undefined ? this.#hasFailed : !isCurrent(this.#served, clock.nowSeconds());
  }

  /** Discards the CAs' private keys, and makes the listeners serve the certificate from before the unseal again. */
  [Symbol.dispose](): void {
    this.#isDisposed = true;
    void this.stop();
    this.#current?.[Symbol.dispose]();
    this.#current = undefined;
    if (this.#served !== undefined) this.#options.serve(undefined);
  }

  async #open(): Promise<undefined> {
    const { keys, store, clock, log, trustDomain, times } = this.#options;
    const { barrier, audit, instanceKey } = keys;
    // Only a majority counts. One replica that is years ahead must not make the others sign bundles that last as long.
    const getSecondsBehind = (): number => Math.max(0, -clock.measureAheadOfMajority());
    const options = { store, barrier, audit, clock, trustDomain, instanceKey, times, getSecondsBehind };
    const found = await WorkloadAuthorities.open(options);
    // The service was sealed while the CAs were loading, so discard their keys.
    if (this.#isDisposed) {
      found[Symbol.dispose]();
      return undefined;
    }
    this.#current = found;
    log.info({ seq: found.seq }, 'Opened the workload CAs');
    await this.#advance(found);
    // Check again soon, because no CA rotates before the server has compared its clock with the store.
    return undefined;
  }

  async #advance(authorities: WorkloadAuthorities): Promise<number | undefined> {
    const { log, clock, times } = this.#options;
    let hasStepped = false;
    try {
      // Several steps may be overdue after an outage. Reach a CA that can issue before agents receive a trust bundle.
      for (let count = 0; count < maxOverdueSteps; count += 1) {
        const step = await authorities.advance();
        if (step === undefined) break;
        hasStepped = true;
        if (step === 'extend')
          log.warn({ seq: authorities.seq }, 'Extended the workload CA, because it could not issue certificates');
        else log.warn({ step, seq: authorities.seq }, 'Rotated the workload CAs');
        if (isValidFor(authorities.trusted[0]!, clock.nowSeconds(), times.leaf)) break;
      }
    } finally {
      // A store that is full or unavailable must not stop this server from renewing its certificate with a valid CA.
      if (!this.#isDisposed) await this.#publish(authorities);
    }
    // After a step, check again soon, because the next one may be overdue too.
    return hasStepped ? undefined : this.#advanceEveryMilliseconds;
  }

  async #publish(authorities: WorkloadAuthorities): Promise<void> {
    await this.#renewServed(authorities);
    if (this.#isDisposed || authorities.seq === this.#reportedSeq) return;
    this.#reportedSeq = authorities.seq;
    this.#options.changed(authorities);
  }

  /**
   * Reissues this server's TLS certificate from the current workload CA if a renewal is due. A renewal is due halfway
   * through the certificate's lifetime, after each step of a CA rotation, and after the clock was set back.
   */
  async #renewServed(authorities: WorkloadAuthorities): Promise<void> {
    const { clock, hosts, servedKey, serve, log } = this.#options;
    const now = clock.nowSeconds();
    const { seq, trusted } = authorities;
    const served = this.#served;
    if (served?.seq === seq && isCurrent(served, now) && now < (served.issuedAtSeconds + served.notAfter) / 2) return;
    const { der, notAfter } = await authorities.issueServer(hosts, getVerifyingKey(servedKey));
    if (this.#isDisposed) return;
    serve(certificatePem(der) + certificatePem(trusted[0]!.der));
    this.#served = { seq, issuedAtSeconds: now, notAfter };
    log.info({ seq, notAfter }, 'Serving a certificate issued by the workload CA');
  }
}

function isCurrent({ issuedAtSeconds, notAfter }: ServedCertificate, nowSeconds: number): boolean {
  return issuedAtSeconds - workloadLifetimes.backdated <= nowSeconds && nowSeconds < notAfter;
}
