/**
 * Sends the key-encryption key (KEK) to another replica, so that the replica can unseal itself. The replica must prove
 * its identity (attestation), and the installation must not have been sealed meanwhile. The KEK is encrypted to the
 * keys that the replica generated at startup (its boot keys). A later request that names the same container but
 * different boot keys is refused. The audit record is stored before the response is sent. A caller that fails
 * attestation leaves no audit record.
 * @mutated
 * @module
 */
import {
  bootFingerprint,
  importSealingKey,
  encryptPeerKek,
  signPeer,
  verifyReleaseImage,
  type ReleaseRefusal,
  type SealingKey,
} from '@letterlock/crypto';
import { ProblemError, type PeerUnsealRequest, type PeerUnsealResponse } from '@letterlock/protocol';
import { commitChange, buildServiceFacts, type AuditFacts } from '../../audit/index.ts';
import type { Barrier, Entry } from '../../store/index.ts';
import type { AttestedBoot, BootAttestor } from '../state/attestation.ts';
import type { Opened } from '../state/opened.ts';
import type { SealStateOptions } from '../state/seal-state-options.ts';
import { maxResponsesPerStart, hashStart, responsePauseSeconds, startRecords } from './start-records.ts';
import {
  readBootImages,
  readPeerMode,
  readReleaseRules,
  systemPaths,
  toReleasePolicy,
} from '../records/system-records.ts';
import type { SealConfiguration } from '../records/seal-configuration.ts';
import { refusal, type ReceivedFacts } from '../state/ceremony-trail.ts';
import { createSealedError } from '../records/seal-problems.ts';

/**
 * The maximum number of attempts to record that a replica received the key-encryption key. An attempt can fail if
 * another server handles a request from the same replica at the same time.
 */
const attempts = 3;

export interface UnsealPeerOptions extends Pick<SealStateOptions, 'store' | 'clock'> {
  readonly attestor: BootAttestor;
  readonly configuration: SealConfiguration;
  readonly opened: Opened;
  /** Called whenever a replica proves its identity but is still refused the key-encryption key. */
  readonly refused?: ((replica: RefusedReplica) => void) | undefined;
}

/** A replica that proved its identity but was still refused the key-encryption key. */
export interface RefusedReplica {
  readonly attested: AttestedBoot;
  readonly reason: string;
  /** Why the replica has no accepted signed release. Set only if `reason` is {@link imageReason}. */
  readonly release?: Pick<ReleaseRefusal, 'reason' | 'says'>;
}

/** The reason for refusing a replica whose image is neither on the allowlist nor in an accepted signed release. */
export const imageReason = 'peer_image';

/**
 * The refusal of a replica's image. The caller has proved that it is a replica, so the error has its own code, with
 * which the caller can report why it stays sealed.
 */
class ImageError extends ProblemError {
  readonly release: NonNullable<RefusedReplica['release']>;

  constructor({ reason, says }: ReleaseRefusal) {
    super('image_not_listed', {
      reason: reason === 'release_unsigned' ? imageReason : reason,
      detail: `The image is not on the allowlist, and ${says}`,
    });
    this.release = { reason, says };
  }
}

/**
 * Verifies that the caller is a replica of this installation, and returns the key-encryption key, encrypted to the
 * public key that the replica generated at startup.
 * @param tls - The thumbprint of the key that the replica used in the TLS handshake.
 * @throws 'bad_key', 'denied' unless the replica is attested and allowed, 'image_not_listed', 'sealed' if the
 * installation was sealed meanwhile, 'unavailable'
 */
export async function unsealPeer(
  options: UnsealPeerOptions,
  request: PeerUnsealRequest,
  tls: string,
  received: ReceivedFacts,
): Promise<PeerUnsealResponse> {
  const to = importSealingKey(request.benc);
  const boot = bootFingerprint(tls, to.thumbprint);
  const attested = await options.attestor.verify({ boot, token: request.token });
  const facts = buildPeerFacts(attested, boot, received);
  try {
    return await sendKek(options, { to, boot, attested, facts });
  } catch (error) {
    const refused = refusal(facts, error);
    if (refused !== undefined && refused.reason !== 'sealed') {
      const cause =
        error instanceof ImageError ? { reason: imageReason, release: error.release } : { reason: refused.reason };
      options.refused?.({ attested, ...cause });
      await options.opened.unsealed.audit.record(options.store, refused);
    }
    throw error;
  }
}

interface PeerRequest {
  readonly to: SealingKey;
  readonly boot: string;
  readonly attested: AttestedBoot;
  readonly facts: AuditFacts;
}

async function sendKek(
  options: UnsealPeerOptions,
  { to, boot, attested, facts }: PeerRequest,
): Promise<PeerUnsealResponse> {
  const { store, configuration, clock } = options;
  const { inst, gen } = configuration;
  const { barrier, epochRevision, unsealed } = options.opened;
  const epochKey = barrier.getKey(systemPaths.epoch);
  const modeKey = barrier.getKey(systemPaths.peerUnseal);
  const { image } = attested;
  const of = hashStart(attested, epochRevision);
  const key = startRecords.getKey(barrier, { of });
  const imagesKey = barrier.getKey(systemPaths.bootImages);
  const releasesKey = barrier.getKey(systemPaths.releases);
  for (let attempt = 0; attempt < attempts; attempt += 1) {
    const keys = [epochKey, modeKey, imagesKey, releasesKey, key];
    const { entries } = await store.transact({ compare: [], then: keys.map((each) => ({ do: 'get', key: each })) });
    const [epoch, mode, images, releases, before] = entries;
    if ((epoch?.modRevision ?? 0) !== epochRevision) throw createSealedError();
    if (readPeerMode(barrier, mode) !== 'attested') throw new ProblemError('denied', { reason: 'peer_unseal_off' });
    if (image !== undefined && !readBootImages(barrier, images).includes(image)) {
      const policy = toReleasePolicy(readReleaseRules(barrier, releases));
      const verdict = verifyReleaseImage(attested.release, policy, 'server', image);
      if (!verdict.isAccepted) throw new ImageError(verdict);
    }
    const at = clock.nowSeconds();
    const n = Math.min(countEarlierResponses(barrier, before, boot, at) + 1, maxResponsesPerStart);
    // The server was sealed during this request, which erased the key-encryption key.
    if (barrier.kek === undefined) throw createSealedError();
    const k = await encryptPeerKek({ to, gen, kek: barrier.kek });
    const jws = signPeer(unsealed.instanceKey, { boot, gen, inst, k });
    const record = { at, boot, epoch: epochRevision, n, of, v: 1 };
    const { isApplied } = await commitChange(store, unsealed.audit, [facts], {
      compare: keys.map((each, index) => ({
        key: each,
        field: 'mod',
        is: '=',
        revision: entries[index]?.modRevision ?? 0,
      })),
      then: [startRecords.put(barrier, record)],
    });
    if (isApplied) return { jws };
  }
  throw new ProblemError('unavailable', { reason: 'peer_contended' });
}

/**
 * Returns how many times a server process has already received the key-encryption key. Throws 'denied' if the process
 * must wait, or if the key went to different boot keys, which means that one of the two callers is an impostor.
 */
function countEarlierResponses(barrier: Barrier, entry: Entry | undefined, boot: string, nowSeconds: number): number {
  if (entry === undefined) return 0;
  const before = startRecords.open(barrier, entry);
  if (before.boot !== boot) throw new ProblemError('denied', { reason: 'peer_start_granted' });
  // The time may be in the future, if a replica with a wrong clock stored it.
  const isRecent = Math.abs(nowSeconds - before.at) < responsePauseSeconds;
  if (before.n >= maxResponsesPerStart && isRecent)
    throw new ProblemError('denied', { reason: 'peer_granted_too_often' });
  return before.n;
}

function buildPeerFacts({ instance }: AttestedBoot, boot: string, received: ReceivedFacts): AuditFacts {
  const { requestId, channel } = received;
  const facts = buildServiceFacts('peer.unseal', `boot/${boot}`, requestId);
  return { ...facts, who: instance, factor: 'peer', listener: channel.listener, cb: 'key' };
}
