/**
 * Repeatedly asks the other replicas to unseal this one while it is sealed. Admins can still unseal it at any time.
 * @module
 */
import type { CallPeer, Installation } from '@letterlock/core';
import { isProblemError } from '@letterlock/protocol';
import type { Logger } from 'pino';
import type { Config } from '../config/config.ts';
import { createPeerClient } from '../grpc/peer-client.ts';
import { repeat } from '../process/background.ts';
import type { Metrics } from '../process/metrics.ts';
import type { ServedCertificates } from '../tls/served-certificates.ts';

export interface UnsealByPeersOptions {
  readonly config: Pick<Config, 'peers'>;
  readonly certificates: Pick<ServedCertificates, 'boot'>;
  readonly installation: Pick<Installation, 'state' | 'unsealByPeer'>;
  readonly metrics: Pick<Metrics, 'peerAsked'>;
  readonly log: Logger;
}

/** A peer that may be able to unseal this replica. */
interface Peer {
  readonly address: string;
  readonly ask: CallPeer;
}

export interface PeerUnsealTask {
  /**
   * Returns whether, in the last round of requests, a peer replied that this replica's image is not on the allowlist.
   */
  readonly isImageUnlisted: () => boolean;
  readonly stop: () => Promise<void>;
}

const firstAttemptMilliseconds = 50;
const retryMilliseconds = 2000;
/**
 * The retry interval while this replica's image is not on the allowlist. It is long, because every refusal adds an
 * audit record and only admins can fix the problem.
 */
const unlistedRetryMilliseconds = 10_000;
const unlisted = 'image_not_listed';
const fix =
  'Deploy a release that an approved key signed (chart value release.images). Or a quorum of admins can run "letterlock quorum images DIGEST --file images.signed" and include this image\'s digest, or unseal this replica manually';

/** Starts asking the configured peers to unseal this replica. Returns undefined if there are no peers. */
export function unsealByPeers({
  config,
  certificates,
  installation,
  metrics,
  log,
}: UnsealByPeersOptions): PeerUnsealTask | undefined {
  if (config.peers.length === 0) return undefined;
  const peers = config.peers.map((address) => ({
    address,
    ask: createPeerClient({ address, ...certificates.boot }),
  }));
  /** The last logged failure for each peer, so that repeats are not logged. */
  const loggedFailures = new Map<string, string>();
  let isImageUnlisted = false;

  /** Asks one other replica to unseal this replica. Returns the error code on failure, or undefined on success. */
  async function ask({ address, ask: askPeer }: Peer): Promise<string | undefined> {
    try {
      await installation.unsealByPeer(askPeer);
      metrics.peerAsked('unsealed');
      log.info({ peer: address }, 'Unsealed by a peer');
      loggedFailures.clear();
      return undefined;
    } catch (error) {
      metrics.peerAsked('failed');
      const { code, reason } = isProblemError(error) ? error : { code: 'internal', reason: undefined };
      const failure = `${code} ${reason}`;
      if (loggedFailures.get(address) !== failure) {
        log.warn({ peer: address, code, reason, error }, 'A peer did not unseal this replica');
        if (code === unlisted) log.error({ peer: address, fix }, 'The image of this replica is not on the allowlist');
      }
      loggedFailures.set(address, failure);
      return code;
    }
  }

  const stop = repeat({
    everyMilliseconds: firstAttemptMilliseconds,
    run: async (signal) => {
      const refusals: (string | undefined)[] = [];
      for (const peer of peers) {
        if (signal.aborted || installation.state !== 'sealed') break;
        refusals.push(await ask(peer));
      }
      isImageUnlisted = refusals.includes(unlisted);
      return isImageUnlisted ? unlistedRetryMilliseconds : retryMilliseconds;
    },
    onError: (error) => log.error({ error }, 'Could not ask the peers to unseal this replica'),
  });
  return { isImageUnlisted: () => isImageUnlisted, stop };
}
