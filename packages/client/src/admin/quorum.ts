/**
 * Follows and completes a change of the admins (docs/protocol.md#83-changing-the-admins). A quorum approves the change
 * with the operation `quorum.change`, and it takes effect once every admin of the new set has checked their new share.
 * @module
 */
import { decryptShare, importVerifyingKey, shareAcknowledgement, shareCommitment } from '@letterlock/crypto';
import { ProblemError, type QuorumStatusResponse } from '@letterlock/protocol';
import { IntegrityError, verifyIntegrity } from '../errors.ts';
import { sendRequest } from '../session/requests.ts';
import type { Session } from '../session/session.ts';
import { Deadline, type CallOptions } from '../transport/deadline.ts';
import type { SharePin } from './unseal.ts';

/** The admins and unsealers that are in force, and the pending change if there is one. */
export type QuorumStatus = QuorumStatusResponse;

/** The values that an admin must store in order to unseal once a change has taken effect. */
export interface NextShare {
  /** The record of the new share, to pass to `giveShare` as `pin`. */
  readonly pin: SharePin;
  /** The service's fingerprint after the change. It differs from the current one only if the instance key is rotated. */
  readonly fingerprint: string;
}

export interface CheckNextShareOptions extends CallOptions {
  /** The id of the pending change, from `quorumStatus`. */
  readonly change: string;
  /** The record from an earlier check of the same change, with which the share is compared. */
  readonly pin?: SharePin | undefined;
  /**
   * Called and awaited before the service learns of the check. Store the values here, because the change can take effect
   * even if the response is lost. If the callback throws, nothing is sent.
   */
  readonly beforeConfirm?: ((share: NextShare) => void | Promise<void>) | undefined;
}

/** The result of checking a new share. `status` is the service's status just after the check. */
export interface CheckedNextShare extends NextShare {
  readonly status: QuorumStatus;
}

/**
 * Fetches the admins, the unsealers and the pending change.
 * @throws LetterlockError 'sealed', or 'not_found' if the service is too old to change its admins.
 */
export async function quorumStatus(session: Session, deadline: Deadline): Promise<QuorumStatus> {
  return (await sendRequest(session, { route: 'quorumStatus' }, deadline)).value;
}

/**
 * Decrypts the admin's share of a pending change, and proves to the service that the admin can decrypt it.
 * @throws ProblemError 'not_found' if the change is not pending, or 'denied' if the caller is not among its admins.
 * @throws IntegrityError if the share cannot be decrypted, does not match `options.pin`, or is not of a new generation.
 */
export async function checkNextShare(session: Session, options: CheckNextShareOptions): Promise<CheckedNextShare> {
  const deadline = new Deadline(options);
  const { id, openingKeys } = session.requireIdentity();
  const { instance } = await session.server(deadline);
  const { change, gen } = await quorumStatus(session, deadline);
  if (change?.id !== options.change) {
    throw new ProblemError('not_found', {
      detail: 'This change of the admins is not pending: it has been completed, cancelled or replaced',
    });
  }
  const { share: encrypted, gen: generation } = change;
  if (encrypted === undefined || change.admins.every((admin) => admin.id !== id))
    throw new ProblemError('denied', { detail: 'Your key is not among the admins of the pending change' });
  // The caller stores the new pin under its generation, so an old generation could overwrite the pin of a share in use.
  if (generation <= gen)
    throw new IntegrityError('share_generation', 'Cannot check the new share: its generation is not a new one');
  const opened = await verifyIntegrity('share', () =>
    decryptShare(encrypted, openingKeys[0], { inst: instance, gen: generation }),
  );
  using share = opened.share;
  const pin = { instance, generation, commitment: shareCommitment(instance, generation, share) };
  if (options.pin !== undefined && options.pin.commitment !== pin.commitment) {
    throw new IntegrityError(
      'share_commitment',
      'Cannot use the new share: it does not match the pin (the hash of your share that was recorded earlier)',
    );
  }
  const { thumbprint: fingerprint } = await verifyIntegrity('instance key', () => importVerifyingKey(change.sik));
  await options.beforeConfirm?.({ pin, fingerprint });
  const body = { ack: shareAcknowledgement(share, instance), change: change.id };
  const { value: status } = await sendRequest(session, { route: 'checkNextShare', body }, deadline);
  return { pin, fingerprint, status };
}
