/**
 * Rotates the keys in the store's records after the admins have changed. Every unsealed replica runs this task, so the
 * rotation continues if a replica stops.
 * @module
 */
import {
  BindingKeys,
  EnvelopeKeys,
  RetainedBindings,
  rotateStoredKeys,
  type Clock,
  type Installation,
  type Store,
  type Unsealed,
} from '@letterlock/core';
import { isProblemError } from '@letterlock/protocol';
import type { Logger } from 'pino';
import { repeat, type RunningTask } from '../process/background.ts';

export interface KeyRotationOptions {
  readonly installation: Pick<Installation, 'quorum'>;
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Logger;
  readonly trustDomain: string;
}

const everyMilliseconds = 1000;
const afterFailureMilliseconds = 10_000;

/**
 * Starts the task. It also runs outside Kubernetes, because the store may hold keys from a time when it served pods.
 */
export function runKeyRotation({ barrier, audit, instanceKey }: Unsealed, options: KeyRotationOptions): RunningTask {
  const { installation, store, clock, log, trustDomain } = options;
  const common = { store, barrier, audit, clock, instanceKey, trustDomain };
  const keys = {
    ...common,
    bindingKeys: new BindingKeys(common),
    envelopeKeys: new EnvelopeKeys(common),
    retained: new RetainedBindings(common),
  };
  return repeat({
    everyMilliseconds,
    run: async (signal) => {
      const rotation = await installation.quorum.findRotation();
      if (rotation === undefined) return undefined;
      const { gen: generation } = rotation;
      try {
        await rotateStoredKeys(keys, generation, signal);
        await installation.quorum.finishRotation(generation);
      } catch (error) {
        if (signal.aborted) return undefined;
        log.error({ error, generation }, 'Could not rotate the stored keys after a change of admins; retrying');
        return afterFailureMilliseconds;
      }
      log.info({ generation }, 'Rotated the stored keys after a change of admins');
      return undefined;
    },
    onError: (error) => {
      // The poll for changes by other replicas already logs an outage of the store, once.
      if (isProblemError(error) && (error.code === 'unavailable' || error.code === 'sealed')) return;
      log.error({ error }, 'Could not check whether the stored keys must be rotated');
    },
  });
}
