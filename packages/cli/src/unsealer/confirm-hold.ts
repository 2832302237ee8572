/** Makes sure that the unsealers know of a deliberate seal, so that none of them undoes it. @module */
import { setTimeout as sleep } from 'node:timers/promises';
import type { LetterlockClient, UnsealStatus } from '@letterlock/client';
import { addHold } from './holds.ts';
import type { StateStore } from './state-store.ts';
import type { Hold } from './unsealer-state.ts';

/** An unsealer, and whether it is known to have stored the hold. */
export type UnsealerHold = { readonly id: string; readonly name: string | undefined; readonly holds: boolean };

export interface WaitOptions {
  readonly signal: AbortSignal;
  /** Records the hold in another way, and returns the id of the unsealer that it reached. It must not throw. */
  readonly record: () => Promise<string | undefined>;
  /** How long to wait. The default allows for a slow poll, and for the poll that confirms the hold. */
  readonly timeoutMilliseconds?: number;
}

const pollMilliseconds = 250;

/**
 * Polls a sealed server until every unsealer has stored its hold, or the time is up.
 * @returns The unsealers as the server last listed them, or undefined if the server does not respond.
 */
export async function waitForHolds(
  client: Pick<LetterlockClient, 'unsealStatus'>,
  { record, timeoutMilliseconds = 12_000, ...options }: WaitOptions,
): Promise<readonly UnsealerHold[] | undefined> {
  const signal = AbortSignal.any([options.signal, AbortSignal.timeout(timeoutMilliseconds)]);
  const list = (): Promise<UnsealStatus['unsealers']> =>
    client.unsealStatus({ signal, timeoutMilliseconds: 5000 }).then(
      ({ unsealers = [] }) => unsealers,
      () => undefined,
    );
  let listed = await list();
  if (listed?.length === 0) return [];
  const recorded = await record();
  // A Service has no endpoint while every server is sealed, so asking again would not help.
  if (listed === undefined) return undefined;
  for (;;) {
    const holds = listed.map(({ id, name, holds: isConfirmed }) => ({
      id,
      name,
      holds: isConfirmed === true || id === recorded,
    }));
    if (signal.aborted || holds.every((each) => each.holds)) return holds;
    await sleep(pollMilliseconds, undefined, { signal }).catch(() => undefined);
    listed = (await list()) ?? listed;
  }
}

/**
 * Writes a hold directly into an unsealer's state, which also stops an unsealer that is not running.
 * @returns The id of the unsealer, or undefined if the state belongs to another service or pins nothing.
 */
export async function recordHold(store: StateStore, fingerprint: string, hold: Hold): Promise<string | undefined> {
  if ((await store.read()).fingerprint !== fingerprint) return undefined;
  return (await store.update((state) => addHold(state, hold))).id;
}
