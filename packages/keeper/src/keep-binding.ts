/** The keeper's loop for one binding: it registers, polls until it is stopped, and retries after every failure. @module */
import { setTimeout as sleep } from 'node:timers/promises';
import { isProblemError } from '@letterlock/protocol';
import { BindingKeeper, type BindingKeeperOptions } from './binding-keeper.ts';

/** Whether a binding is being served, and if not, why. */
export type BindingState = { readonly event: 'keeping' } | { readonly event: 'waiting'; readonly error: unknown };

export interface KeepBindingOptions extends Omit<BindingKeeperOptions, 'milliseconds'> {
  /** Registers the keeper's key with the service, unless it is registered already. */
  readonly register: () => Promise<void>;
  /** Receives the state after every poll, whether or not it has changed. */
  readonly onPolled: (state: BindingState) => void;
  readonly signal: AbortSignal;
}

const pollMilliseconds = 300;
const maxPauseMilliseconds = 5000;

/** Resolves when the signal is aborted. */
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
      // A transient service forgets its identities when it restarts.
      if (isProblemError(error) && error.code === 'bad_proof') isRegistered = false;
      failures += 1;
      onPolled({ event: 'waiting', error });
    }
    const pause = Math.min(pollMilliseconds * 2 ** failures, maxPauseMilliseconds);
    await sleep(pause, undefined, { signal }).catch(() => undefined);
  }
}

/** Replicas with the same key start together. The one that loses the race finds the other's registration. */
async function registerBesideReplicas(register: () => Promise<void>): Promise<void> {
  try {
    await register();
  } catch (error) {
    if (!isProblemError(error) || error.code !== 'conflict') throw error;
    await register();
  }
}
