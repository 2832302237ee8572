/** Asks the other replicas to unseal this one, again and again while it is sealed. Admins can unseal it all the while. @module */
import type { AskPeer } from '@letterlock/core';
import { isProblemError } from '@letterlock/protocol';
import { createPeerClient } from '../grpc/peer-client.ts';
import { repeat } from '../process/background.ts';
import type { ServerParts } from '../process/server-parts.ts';

/** Another replica. */
interface Peer {
  readonly address: string;
  readonly ask: AskPeer;
}

export interface AskedPeers {
  /** Whether a peer has said, in the last round of questions, that the image of this replica is not listed. */
  readonly isImageUnlisted: () => boolean;
  readonly stop: () => Promise<void>;
}

const soonMilliseconds = 50;
const againMilliseconds = 2000;
/** Each question that is refused is in the audit trail, and people are slower than two seconds. */
const unlistedMilliseconds = 10_000;
const unlisted = 'image_not_listed';
const fix =
  'k admins sign "letterlock quorum images DIGEST --file images.signed" with its digest, or unseal it by hand';

/** Starts asking those of the configuration. @returns undefined where there are none */
export function unsealByPeers({
  config,
  certificates,
  installation,
  metrics,
  log,
}: ServerParts): AskedPeers | undefined {
  if (config.peers.length === 0) return undefined;
  const peers = config.peers.map((address) => ({
    address,
    ask: createPeerClient({ address, ...certificates.boot }),
  }));
  /** Why each one did not, as it was last logged. */
  const told = new Map<string, string>();
  let isImageUnlisted = false;

  /** @returns the code of its refusal; undefined once unsealed */
  async function ask({ address, ask: askPeer }: Peer): Promise<string | undefined> {
    try {
      await installation.unsealByPeer(askPeer);
      metrics.peerAsked('unsealed');
      log.info({ peer: address }, 'Unsealed by a peer');
      told.clear();
      return undefined;
    } catch (error) {
      metrics.peerAsked('failed');
      const { code, reason } = isProblemError(error) ? error : { code: 'internal', reason: undefined };
      const why = `${code} ${reason}`;
      if (told.get(address) !== why) {
        log.warn({ peer: address, code, reason, error }, 'A peer did not unseal');
        if (code === unlisted) log.error({ peer: address, fix }, 'The image of this replica is not listed');
      }
      told.set(address, why);
      return code;
    }
  }

  const stop = repeat({
    everyMilliseconds: soonMilliseconds,
    run: async (signal) => {
      const refusals: (string | undefined)[] = [];
      for (const peer of peers) {
        if (signal.aborted || installation.state !== 'sealed') break;
        refusals.push(await ask(peer));
      }
      isImageUnlisted = refusals.includes(unlisted);
      return isImageUnlisted ? unlistedMilliseconds : againMilliseconds;
    },
    onError: (error) => log.error({ error }, 'Could not ask the peers'),
  });
  return { isImageUnlisted: () => isImageUnlisted, stop };
}
