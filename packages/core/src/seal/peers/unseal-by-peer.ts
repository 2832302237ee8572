/**
 * Unseals this process with the key-encryption key (KEK) that another replica sends. If admins seal the installation
 * meanwhile, the unseal fails.
 * @module
 */
import { importVerifyingKey, verifyPeerStatement, decryptPeerKek, type SecretBytes } from '@letterlock/crypto';
import { ProblemError, rolledBackReason, type PeerUnsealRequest, type PeerUnsealResponse } from '@letterlock/protocol';
import type { Store } from '../../store/index.ts';
import type { BootAttestor } from '../state/attestation.ts';
import type { BootKeys } from '../state/boot-keys.ts';
import { peerUnsealFacts } from '../state/ceremony-trail.ts';
import type { SealState } from '../state/seal-state.ts';
import type { SealConfiguration } from '../records/seal-configuration.ts';
import { conflict } from '../records/seal-problems.ts';
import { readSystemRecords } from '../records/store-installation.ts';
import { openKeyringWithKek } from '../records/read-keyring.ts';

/**
 * Asks one other replica for the key-encryption key that unseals this process.
 * @throws 'unavailable', or the error that the other replica returns.
 */
export type CallPeer = (request: PeerUnsealRequest) => Promise<PeerUnsealResponse>;

/**
 * Unseals this process with the key-encryption key from another replica (see `Installation.unsealByPeer`). Does nothing
 * if the process is already unsealed, or has no attestor with which to prove that it is a replica.
 */
export async function unsealByPeer(
  state: SealState,
  ask: CallPeer,
  { store, boot, attestor }: { readonly store: Store; readonly boot: BootKeys; readonly attestor?: BootAttestor },
): Promise<void> {
  const stored = state.requireStored();
  if (state.opened !== undefined || attestor === undefined) return;
  // This server sealed itself because the store was rolled back, which the other replica may not have noticed yet. Only
  // admins can decide to accept a rolled-back store, so do not ask the other replica for the key.
  if (state.isRolledBack) throw new ProblemError('sealed', { reason: rolledBackReason });
  const { seals } = state;
  // Read the seal counter (`sys/epoch`) before asking another replica for the key. If admins seal the installation
  // during that request, the counter changes and the unseal fails.
  const { epoch } = await readSystemRecords(store);
  using kek = await askPeerForKek(ask, attestor, boot, stored.value);
  try {
    const outcome = await openKeyringWithKek({ kek, stored, store, retainsKek: state.retainsKek });
    const epochRevision = epoch?.modRevision ?? 0;
    const asked = 'changed' in outcome ? outcome : { ...outcome, epochRevision };
    await state.unseal(asked, { facts: [peerUnsealFacts], givers: [], seals });
  } catch (error) {
    state.raiseAlarm(error);
    throw error;
  }
}

/**
 * Requests the key-encryption key from another replica. The caller must dispose of the returned key.
 * @throws 'bad_encoding', 'bad_proof', 'conflict', 'bad_envelope', 'unavailable', 'denied'
 */
export async function askPeerForKek(
  ask: CallPeer,
  attestor: BootAttestor,
  boot: BootKeys,
  configuration: SealConfiguration,
): Promise<SecretBytes> {
  const token = await attestor.present(boot.boot);
  const { jws } = await ask({ benc: { ...boot.enc.jwk }, token });
  // The public instance key (`sik`) can be used here: if the server is configured with a pinned fingerprint of that
  // key, the two were compared when the seal configuration was read.
  const claims = verifyPeerStatement(jws, importVerifyingKey(configuration.sik));
  if (claims.boot !== boot.boot)
    throw conflict('peer_boot', "The other replica's unseal response is for a different server process");
  if (claims.inst !== configuration.inst)
    throw conflict('peer_instance', "The other replica's unseal response is for a different installation");
  if (claims.gen !== configuration.gen)
    throw conflict(
      'peer_generation',
      "The other replica's unseal response is for a different generation of the master key",
    );
  return decryptPeerKek(claims.k, boot.enc, configuration.gen);
}
