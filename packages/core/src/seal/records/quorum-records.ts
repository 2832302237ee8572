/**
 * Defines the records of a change of the admins (docs/protocol.md#83-changing-the-admins). All of them are encrypted,
 * and servers of earlier releases ignore them.
 * @module
 */
import {
  array,
  base64url,
  boolean,
  displayName,
  hash,
  identifier,
  integer,
  limits,
  object,
  seconds,
} from '@letterlock/protocol';

export const quorumPaths = {
  change: 'sys/change',
  rotation: 'sys/rotation',
  names: 'sys/admin-names',
} as const;

const names = array(object({ id: hash, name: displayName }), limits.admins);
const storedBytes = base64url({ atMost: 300_000 });

/**
 * The pending change. `seal`, `keyring` and `unsealers` are the values that `sys/seal`, `sys/keyring` and
 * `sys/unsealers` will have. The keyring is encrypted with the new key-encryption key, so this record reveals no new
 * key to someone who has the old ones.
 */
export const changeRecord = object({
  at: seconds,
  checked: array(hash, limits.admins),
  id: identifier,
  keyring: storedBytes,
  names,
  seal: storedBytes,
  signers: array(hash, limits.admins),
  unsealers: storedBytes,
  v: integer(1, 1),
});
export type ChangeRecord = ReturnType<typeof changeRecord>;

/**
 * The work that remains after a change has been committed. `term` is the number of the previous record key, and
 * `retired` says whether the store refuses that key yet. `epoch_before` is the revision that `sys/epoch` had before
 * the commit, by which a replica knows that it has not missed a seal.
 */
export const rotationRecord = object({
  at: seconds,
  epoch_before: integer(),
  gen: integer(2),
  retired: boolean,
  term: integer(1),
  v: integer(1, 1),
});
export type RotationRecord = ReturnType<typeof rotationRecord>;

/** The admins since the last change, with their display names. Before any change, the names come from the configuration. */
export const namesRecord = object({ names, v: integer(1, 1) });
