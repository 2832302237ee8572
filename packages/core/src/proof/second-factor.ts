/**
 * Verifies the second factor of a pod that writes a secret (docs/protocol.md#31-workloads): the application's
 * ServiceAccount token, in addition to the agent's certificate. A token is not enough on its own, and it must belong to
 * the same pod as the certificate.
 * @module
 * @mutated
 */
import { hash43 } from '@letterlock/crypto';
import { audiencePrefixes, limits, ProblemError } from '@letterlock/protocol';
import type { Clock } from '../store/store.ts';
import { prove, type Proven, type Received } from './proven.ts';
import { readTokenReview, type TokenFacts, type TokenReviewer } from './token-review.ts';

export interface SecondFactorOptions {
  readonly reviewer: TokenReviewer;
  readonly clock: Clock;
  readonly trustDomain: string;
}

/** How long a successful review is cached. Deleted pods are detected by the pod watch, not by this review. */
const cacheSeconds = 10;
const maxCachedReviews = 10_000;

/** Verifies writer tokens with a TokenReview. Successful reviews are cached for 10 s, keyed by the token's hash. */
export class SecondFactor {
  readonly #options: SecondFactorOptions;
  readonly #cache = new Map<string, { readonly facts: TokenFacts; readonly untilSeconds: number }>();

  constructor(options: SecondFactorOptions) {
    this.#options = options;
  }

  /**
   * Verifies the second factor of a caller whose certificate and proof have already been verified.
   * @param received - The request that `proven` came from. Its token is the one that the proof names.
   * @throws 'denied' or 'unavailable', or TypeError if `received` is a different request.
   */
  async prove<T>(proven: Proven<T>, received: Received): Promise<Proven<T>> {
    const { caller, request } = proven;
    if (caller.proof === undefined || caller.proof !== received.proof) {
      throw new TypeError('Cannot verify the second factor: the request is not the one that was authenticated');
    }
    if (caller.workload?.by !== 'svid') throw createDeniedError('svid_missing');
    const { writerToken } = received;
    if (writerToken === undefined) throw createDeniedError('writer_token_missing');
    const token = await this.review(writerToken);
    // The token must belong to the same pod as the certificate.
    const { ns, sa, pod, nodeUid = token.nodeUid } = caller.workload;
    if (token.namespace !== ns) throw createDeniedError('token_other_namespace');
    if (token.serviceAccount !== sa) throw createDeniedError('token_other_service_account');
    if (token.podUid !== pod) throw createDeniedError('token_other_pod');
    if (token.nodeUid !== undefined && token.nodeUid !== nodeUid) throw createDeniedError('token_other_node');
    return prove({ ...caller, factor: 'svid-token' }, request);
  }

  /**
   * Returns the pod and ServiceAccount that a writer token belongs to.
   * @throws 'denied' or 'unavailable'.
   */
  async review(token: string): Promise<TokenFacts> {
    const { clock, reviewer, trustDomain } = this.#options;
    if (token.length > limits.tokenBytes) throw createDeniedError('token_too_long');
    const key = hash43(token);
    const known = this.#cache.get(key);
    if (known !== undefined && clock.monotonicSeconds() < known.untilSeconds) return known.facts;
    // Start the cache period before the request, because the response may already be that old when it arrives.
    const untilSeconds = clock.monotonicSeconds() + cacheSeconds;
    const audience = `${audiencePrefixes.write}${trustDomain}`;
    const verdict = readTokenReview(await reviewer.reviewToken({ token, audience }), audience);
    if (!verdict.isGenuine) throw createDeniedError(verdict.reason);
    if (this.#cache.size >= maxCachedReviews) this.#cache.clear();
    this.#cache.set(key, { facts: verdict.facts, untilSeconds });
    return verdict.facts;
  }
}

function createDeniedError(reason: string): ProblemError {
  return new ProblemError('denied', { reason });
}
