/**
 * Verifies and collects admins' shares, and unseals the server once a quorum of admins have submitted theirs. Each
 * admin counts once. Shares that were submitted before the last seal or unseal do not count.
 * @module
 */
import {
  ProblemError,
  type ProgressResponse,
  type TranscriptResponse,
  type UnsealStatusResponse,
} from '@letterlock/protocol';
import type { AuditFacts } from '../../audit/index.ts';
import type { Clock, Store } from '../../store/index.ts';
import type { CollectedShare } from '../state/collected-shares.ts';
import { getShareIndex, type StoredConfiguration } from '../records/seal-configuration.ts';
import { buildAdminFacts, type ReceivedFacts } from '../state/ceremony-trail.ts';
import { alreadyUnsealed, configurationChanged, conflict } from '../records/seal-problems.ts';
import type { SealState } from '../state/seal-state.ts';
import type { SealStateOptions } from '../state/seal-state-options.ts';
import { openKeyringWithShares } from '../records/read-keyring.ts';
import { liftHold } from '../records/unsealer-records.ts';
import { decryptSubmittedShare, receiveShare, type SubmittedShare, type NonceRedeemer } from './unseal-share.ts';
import type { BootKeys } from '../state/boot-keys.ts';

/**
 * Returns an admin's encrypted share and its index.
 * @throws 'denied' if the admin holds no share.
 */
export function findOwnShare(state: SealState, adminId: string): Pick<UnsealStatusResponse, 'share' | 'x'> {
  const holder = state.requireStored().value.admins.find(({ id }) => id === adminId);
  if (holder === undefined) throw new ProblemError('denied', { reason: 'init_cert' });
  return { share: holder.share, x: getShareIndex(holder) };
}

/** Builds the response that gives an admin or an unsealer their encrypted share and the progress of the unseal. */
export function buildUnsealStatus(
  state: SealState,
  { share, x }: Pick<UnsealStatusResponse, 'share' | 'x'>,
  { boot, clock }: { readonly boot: BootKeys; readonly clock: Clock },
): UnsealStatusResponse {
  const { admins, gen, inst, k, n } = state.requireStored().value;
  const { opened, collected } = state;
  const given = opened?.givers ?? collected.givers;
  const isShown = opened !== undefined && clock.monotonicSeconds() < opened.transcriptUntil;
  return {
    admins: admins.map(({ id }) => id),
    benc: { ...boot.enc.jwk },
    boot: boot.boot,
    gen,
    given,
    have: given.length,
    inst,
    k,
    n,
    share,
    ...(isShown ? { transcript: opened.transcript } : {}),
    x,
  };
}

/** The progress of an unseal after an admin's share was accepted and more shares are still needed. */
export interface CountedShare extends ProgressResponse {
  /** The id of the admin who submitted the share. */
  readonly who: string;
}

export interface GiveShareOptions extends Pick<SealStateOptions, 'store' | 'clock' | 'boot'> {
  readonly nonces: NonceRedeemer;
  readonly received: ReceivedFacts;
  readonly counted: ((share: CountedShare) => void) | undefined;
}

/**
 * Accepts an admin's share, and unseals the server once a quorum of admins have submitted theirs. See
 * `Installation.submitShare` for the result and the errors.
 */
export async function giveShare(
  state: SealState,
  jws: string,
  options: GiveShareOptions,
): Promise<TranscriptResponse | ProgressResponse> {
  const stored = state.requireStored();
  const given = receiveShare({ jws, admins: stored.admins, boot: options.boot, nonces: options.nonces });
  const facts = buildAdminFacts('unseal.share', given.admin.id, options.received);
  try {
    return await takeShare(state, stored, { ...options, given, facts });
  } catch (error) {
    // If valid shares failed to unseal the server, a retry would fail too, so erase the shares from memory.
    if (state.raiseAlarm(error)) state.eraseShares();
    await state.trail.refuse(facts, error);
    throw error;
  }
}

async function takeShare(
  state: SealState,
  stored: StoredConfiguration,
  options: GiveShareOptions & { readonly given: SubmittedShare; readonly facts: AuditFacts },
): Promise<TranscriptResponse | ProgressResponse> {
  const { seals, collected } = state;
  const requireCurrent = (): void => {
    // Stop if another admin's share has completed the unseal meanwhile. Also stop if the service has been sealed again,
    // because sealing invalidates the shares that were submitted before it.
    if (state.opened !== undefined || state.seals !== seals) throw alreadyUnsealed();
    if (state.stored !== stored) throw configurationChanged();
    state.eraseExpiredShares();
  };
  requireCurrent();
  const { id: adminId } = options.given.admin;
  const { k } = stored.value;
  using owned = new DisposableStack();
  const share = owned.use(await decryptSubmittedShare(options.given, stored.value, options.boot));
  // Do not `await` between this check and the code below that stores or copies the shares. Otherwise the server could
  // be sealed or unsealed in between.
  requireCurrent();
  if (collected.givers.includes(adminId)) {
    throw conflict('share_duplicate', "This admin's share has already been counted");
  }
  const last = { adminId, share, facts: options.facts };
  const shares = [...collected.all, last];
  if (shares.length < k) {
    collected.add(last, options.clock.monotonicSeconds());
    owned.move();
    options.counted?.({ who: adminId, have: shares.length, k });
    return { have: shares.length, k };
  }
  // If the unseal fails, the shares that were collected earlier stay in memory, so only the admin who sent this last
  // share has to submit it again.
  return await unsealWithShares(state, stored, { store: options.store, clock: options.clock, shares, seals });
}

async function unsealWithShares(
  state: SealState,
  stored: StoredConfiguration,
  options: {
    readonly store: Store;
    readonly clock: Clock;
    readonly shares: readonly CollectedShare[];
    readonly seals: number;
  },
): Promise<TranscriptResponse> {
  const { store, seals } = options;
  const shares = options.shares.map(({ share }) => share);
  const outcome = await openKeyringWithShares({ shares, stored, store, retainsKek: state.retainsKek });
  const facts = options.shares.map((each) => each.facts);
  const givers = options.shares.map(({ adminId }) => adminId);
  const { transcript } = await state.unseal(outcome, {
    facts: [...facts, { ...facts.at(-1)!, act: 'unseal' }],
    givers,
    seals,
    prepare: (barrier) => {
      const epoch = 'epoch' in outcome ? outcome.epoch : undefined;
      return { compare: [], then: liftHold(barrier, epoch, options.clock.nowSeconds()) };
    },
  });
  return { transcript };
}
