/**
 * After each unseal, stores a start record, which says that this process already has the service's key-encryption key.
 * Other replicas then refuse to send that key to anyone who impersonates this process. This applies only when peers are
 * configured. The unseal does not wait for the record, because attestation may be unavailable.
 * @module
 */
import type { Installation, Unsealed } from '@letterlock/core';
import { isProblemError } from '@letterlock/protocol';
import type { Logger } from 'pino';
import { repeat, type RunningTask } from '../process/background.ts';

const everyMilliseconds = 1000;
/**
 * The number of consecutive `taken` results after which an impersonation is reported. `taken` means that, according to
 * the store, a different process was already unsealed as this replica. A few such results are normal after a container
 * restart: until the kubelet reports the restart, this process has the same identity as its predecessor.
 */
const maxTakenResults = 15;

/**
 * Starts the task that records in the store that this process is unsealed, so that peers do not unseal an impostor.
 * Call it after each unseal.
 */
export function runOwnStartClaim(options: {
  readonly installation: Pick<Installation, 'claimOwnStart'> & {
    readonly unsealed?: Pick<Unsealed, 'generation'> | undefined;
  };
  readonly log: Logger;
  /** The interval between attempts to record in the store that this process is unsealed. Defaults to 1 s. */
  readonly everyMilliseconds?: number;
}): RunningTask {
  const { installation, log } = options;
  let taken = 0;
  let loggedFailure: string | undefined;
  let claimedGeneration: number | undefined;
  return repeat({
    everyMilliseconds: options.everyMilliseconds ?? everyMilliseconds,
    run: async () => {
      // A change of the admins makes all start records obsolete, as a seal does, but the session continues.
      const generation = installation.unsealed?.generation ?? 0;
      if (generation === claimedGeneration) return undefined;
      const outcome = await installation.claimOwnStart();
      taken = outcome === 'taken' ? taken + 1 : 0;
      if (taken > 0 && taken < maxTakenResults) return undefined;
      // A different process proved that it ran in this pod, and another replica sent it the key that protects the store
      // (the key-encryption key). That key cannot be taken back, so this replica can only log the incident.
      if (outcome === 'taken')
        log.error(
          "Another replica unsealed a process that claimed to be this replica. That process now has the service's key-encryption key",
        );
      else log.info("Stored this replica's start record");
      claimedGeneration = generation;
      taken = 0;
      return undefined;
    },
    onError: (error) => {
      const { code, reason } = isProblemError(error) ? error : { code: 'internal', reason: undefined };
      const failure = `${code} ${reason}`;
      if (loggedFailure !== failure)
        log.warn(
          { code, reason, error },
          "Could not store this replica's start record, which stops other replicas from unsealing an impostor; retrying",
        );
      loggedFailure = failure;
    },
  });
}
