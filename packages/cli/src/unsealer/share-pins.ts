/**
 * Pins the hash of an unsealer's share, as `letterlock share check` does for an admin, and chooses the pin for an
 * unseal.
 * @mutated
 * @module
 */
import type { Identity, SharePin } from '@letterlock/client';
import { decryptShare, shareCommitment } from '@letterlock/crypto';
import { CommandError } from '../errors/exit-status.ts';
import type { UnsealerState } from './unsealer-state.ts';

/** An encrypted share, with the installation and the generation that the server names for it. */
export interface OfferedShare {
  readonly inst: string;
  readonly gen: number;
  readonly share: string;
}

const resetAdvice = 'if admins restored a backup or reinstalled the service, run "letterlock unsealer reset"';

/** Decrypts a share, and returns its hash. Call it only for a share that a verified, unsealed server has sent. */
export async function computePin({ openingKeys }: Identity, { inst, gen, share }: OfferedShare): Promise<SharePin> {
  using opened = (await decryptShare(share, openingKeys[0], { inst, gen })).share;
  return { instance: inst, generation: gen, commitment: shareCommitment(inst, gen, opened) };
}

/**
 * Returns the state with the share in force pinned.
 * @throws An integrity error if the share is older than the pinned one, or contradicts it.
 */
export function pinShare(state: UnsealerState, offered: SharePin): UnsealerState {
  const { share, nextShare, ...rest } = state;
  if (share !== undefined) {
    requireNotOlder(share, offered);
    if (offered.generation === share.generation) {
      if (offered.commitment === share.commitment) return state;
      throw new CommandError('integrity', 'Cannot pin the share: it differs from the pinned share', resetAdvice);
    }
  }
  const isNextLater = nextShare !== undefined && nextShare.generation > offered.generation;
  return { ...rest, share: offered, ...(isNextLater ? { nextShare } : {}) };
}

/** Returns the state with the share of a pending change pinned. That share replaces the share of a cancelled change. */
export function pinNextShare(state: UnsealerState, offered: SharePin): UnsealerState {
  const isNext = state.share !== undefined && offered.generation > state.share.generation;
  return isNext ? { ...state, nextShare: offered } : state;
}

/**
 * Returns the pin for the generation that a sealed server names.
 * @throws CommandError if that generation is not pinned.
 */
export function choosePin({ share, nextShare }: UnsealerState, { inst, gen }: Omit<OfferedShare, 'share'>): SharePin {
  if (share !== undefined) requireNotOlder(share, { instance: inst, generation: gen });
  const pin = [share, nextShare].find((each) => each?.generation === gen);
  if (pin !== undefined) return pin;
  throw new CommandError(
    'sealed',
    `Cannot unseal: the unsealer has not pinned its share of generation ${gen}, because it has not seen an unsealed server with that generation`,
    'admins must unseal the service once',
  );
}

function requireNotOlder(pinned: SharePin, { instance, generation }: Omit<SharePin, 'commitment'>): void {
  if (instance !== pinned.instance)
    throw new CommandError('integrity', 'Cannot use the share: it belongs to another installation', resetAdvice);
  if (generation >= pinned.generation) return;
  throw new CommandError(
    'integrity',
    `Cannot use the share: its generation is ${generation}, and the unsealer has seen generation ${pinned.generation}`,
    resetAdvice,
  );
}
