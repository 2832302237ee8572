/**
 * The keeper's main loop for one binding. The loop registers the keeper with the service, polls for waiting pods until
 * it is stopped, and retries after every failure.
 * @module
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { isProblemError } from '@letterlock/protocol';
import { BindingKeeper, type BindingKeeperOptions } from './binding-keeper.ts';
import { createNotListedError } from './keeper-binding-reader.ts';

/** Whether the keeper is serving a binding's pods (`keeping`), or cannot do so because of `error` (`waiting`). */
export type BindingState = { readonly event: 'keeping' } | { readonly event: 'waiting'; readonly error: unknown };

export interface KeepBindingOptions extends Omit<BindingKeeperOptions, 'milliseconds'> {
  /** Registers the keeper's public key with the service, unless the key is registered already. */
  readonly register: () => Promise<void>;
  /** Receives the binding's `BindingState` after every poll, whether or not the state has changed. */
  readonly onPolled: (state: BindingState) => void;
  readonly signal: AbortSignal;
}

const pollMilliseconds = 300;
const maxPauseMilliseconds = 5000;

/**
 * Passes file keys (the keys that decrypt secrets) to the waiting pods of one binding. Resolves when the signal is
 * aborted.
 */
export async function keepBinding({ register, onPolled, ...options }: KeepBindingOptions): Promise<void> {
  const { signal } = options;
  await using keeper = new BindingKeeper({ ...options, milliseconds: () => performance.now() });
  let isRegistered = false;
  let failures = 0;
  while (!signal.aborted) {
    try {
      if (!isRegistered) await registerBesideReplicas(register);
      isRegistered = true;
      await keeper.poll();
      failures = 0;
      onPolled({ event: 'keeping' });
    } catch (error) {
      if (signal.aborted) return;
      // Register again, because a transient (in-memory) service forgets its registered identities when it restarts.
      if (isProblemError(error) && error.code === 'bad_proof') isRegistered = false;
      failures += 1;
      // The service's own error suggests a grant, but only the binding can make a key a keeper.
      const isUnlisted = isProblemError(error) && error.code === 'denied';
      onPolled({ event: 'waiting', error: isUnlisted ? createNotListedError(options.place, options.keeperId) : error });
    }
    const pause = Math.min(pollMilliseconds * 2 ** failures, maxPauseMilliseconds);
    await sleep(pause, undefined, { signal }).catch(() => undefined);
  }
}

/**
 * Registers the keeper with the service, and tries once more after a conflict. A keeper's replicas share one private
 * key and start together, so their registrations can conflict. On the second try, the replica that lost the race finds
 * the key already registered.
 */
async function registerBesideReplicas(register: () => Promise<void>): Promise<void> {
  try {
    await register();
  } catch (error) {
    if (!isProblemError(error) || error.code !== 'conflict') throw error;
    await register();
  }
}
