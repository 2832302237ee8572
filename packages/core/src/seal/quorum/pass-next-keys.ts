/**
 * Passes the key-encryption key of a pending change from one unsealed replica to another, so that every replica can
 * switch to the new keys without being sealed.
 * @mutated
 * @module
 */
import { bootFingerprint, encryptPeerKek, importSealingKey, signPeer } from '@letterlock/crypto';
import { decodeBase64url, ProblemError, type PeerUnsealRequest, type PeerUnsealResponse } from '@letterlock/protocol';
import { buildServiceFacts, commitChange } from '../../audit/index.ts';
import { hashStart, startRecords } from '../peers/start-records.ts';
import { askPeerForKek, type CallPeer } from '../peers/unseal-by-peer.ts';
import type { ChangeRecord } from '../records/quorum-records.ts';
import { openKeyring } from '../records/read-keyring.ts';
import type { BootAttestor } from '../state/attestation.ts';
import type { BootKeys } from '../state/boot-keys.ts';
import type { ReceivedFacts } from '../state/ceremony-trail.ts';
import { createNoSuchChangeError } from './propose-change.ts';
import type { QuorumContext } from './quorum-operation.ts';
import { decodeNextConfiguration, readQuorum, type QuorumSnapshot } from './quorum-snapshot.ts';

/**
 * Encrypts the pending change's key-encryption key to another replica. The caller must be attested, and its start
 * record must show that the same process is already unsealed. The key therefore never unseals a process, and the
 * settings for peer unseal do not apply.
 * @param caller - `tls` is the thumbprint of the key that the replica used in the TLS handshake.
 * @throws 'denied', 'not_found' if this replica does not have the key, 'bad_key', 'sealed', 'unavailable'
 */
export async function sendNextKek(
  { state, store }: QuorumContext,
  attestor: BootAttestor,
  request: PeerUnsealRequest,
  caller: { readonly tls: string; readonly received: ReceivedFacts },
): Promise<PeerUnsealResponse> {
  const to = importSealingKey(request.benc);
  const boot = bootFingerprint(caller.tls, to.thumbprint);
  const attested = await attestor.verify({ boot, token: request.token });
  const { opened, configuration, change, unchanged } = await readQuorum(state, store);
  const { barrier, epochRevision, unsealed } = opened;
  const start = await startRecords.read({ store, barrier }, { of: hashStart(attested, epochRevision) });
  if (start.value?.boot !== boot) throw new ProblemError('denied', { reason: 'peer_not_unsealed' });
  const { next } = barrier;
  if (next === undefined || next.change !== request.change || next.change !== change?.id)
    throw createNoSuchChangeError();
  const gen = next.keyring.generation;
  const k = await encryptPeerKek({ to, gen, kek: next.kek });
  const { requestId, channel } = caller.received;
  const facts = {
    ...buildServiceFacts('peer.next_key', `boot/${boot}`, requestId),
    who: attested.instance,
    factor: 'peer',
    listener: channel.listener,
    cb: 'key',
  } as const;
  const { isApplied } = await commitChange(store, unsealed.audit, [facts], { compare: unchanged, then: [] });
  if (!isApplied) throw new ProblemError('unavailable', { reason: 'peer_contended' });
  return { jws: signPeer(unsealed.instanceKey, { boot, gen, inst: configuration.inst, k }) };
}

/**
 * Obtains the pending change's keys from another replica, verifies them against the stored change, and retains them.
 * @throws The other replica's error, 'bad_proof', 'conflict', or 'internal' if the key does not fit the change.
 */
export async function fetchNextKeys(
  { clock }: QuorumContext,
  own: { readonly attestor: BootAttestor; readonly boot: BootKeys },
  pending: { readonly snapshot: QuorumSnapshot; readonly change: ChangeRecord },
  ask: CallPeer,
): Promise<void> {
  const { snapshot, change } = pending;
  const { value: configuration, bytes: seal } = decodeNextConfiguration(change);
  // Until the commit, the other replica signs with the current instance key, even if the change replaces that key.
  const expected = { ...snapshot.configuration, gen: configuration.gen };
  using owned = new DisposableStack();
  const askForChange: CallPeer = (request) => ask({ ...request, change: change.id });
  const kek = owned.use(await askPeerForKek(askForChange, own.attestor, own.boot, expected));
  // This replica may have approved a newer change during the call. It then has the only copy of that change's keys.
  if (snapshot.opened.barrier.next !== undefined) return;
  const keyring = openKeyring({ configuration, kek, record: decodeBase64url(change.keyring) });
  owned.move();
  snapshot.opened.barrier.holdNext({ change: change.id, seal, keyring, kek, since: clock.monotonicSeconds() });
}
