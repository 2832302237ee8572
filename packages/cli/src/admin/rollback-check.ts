/** The rollback check that admins and unsealers make before they send a share to a server. @module */
import type { UnsealStatus } from '@letterlock/client';

type Checkpointed = Pick<UnsealStatus, 'verifiedCheckpoint'>;

/** Returns the number of the server's latest audit checkpoint, or 0 if the server shows none with a valid signature. */
export function readCheckpointNumber({ verifiedCheckpoint }: Checkpointed): number {
  return verifiedCheckpoint?.n ?? 0;
}

/**
 * Checks whether a server's store was rolled back.
 * @param seen - The highest checkpoint number that was known before the status was requested. A number that was
 * recorded during the request could wrongly suggest a rollback.
 */
export function isStoreOlder(status: Checkpointed, seen: number): boolean {
  return readCheckpointNumber(status) < seen;
}
