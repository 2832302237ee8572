/**
 * Decides whether a signed change of the admins is acceptable, and works out the keys of the new admins and unsealers.
 * @mutated
 * @module
 */
import { decodeBase64url, ProblemError, type OperationArguments } from '@letterlock/protocol';
import { readAdminCertificate, type Admin } from '../records/admin-certificate.ts';
import { conflict } from '../records/seal-problems.ts';
import { importUnsealerKey, type UnsealerEntry, type UnsealerKey } from '../records/unsealer-records.ts';

export interface CurrentQuorum {
  readonly gen: number;
  readonly admins: ReadonlyMap<string, Admin>;
  /** The unsealers that a quorum has approved. */
  readonly unsealers: readonly UnsealerEntry[];
  /** The id of the pending change, if there is one. */
  readonly pending: string | undefined;
  /** Whether the server's configuration accepts only the current instance key. */
  readonly isPinned: boolean;
}

export interface PlannedChange {
  readonly admins: readonly Admin[];
  readonly unsealers: readonly UnsealerKey[];
}

/**
 * Checks a change against the admins and unsealers that are in force.
 * @throws 'conflict' if the change was signed for a different state, 'bad_request' or 'bad_key' if it is impossible.
 */
export function planChange(args: OperationArguments<'quorum.change'>, current: CurrentQuorum): PlannedChange {
  requireGeneration(args.gen, current.gen);
  if (current.pending !== undefined && args.replaces !== current.pending) throw createPendingError();
  if (args.rotate_instance_key === true && current.isPinned) {
    throw conflict(
      'change_pinned',
      'Cannot rotate the instance key while pinnedInstanceKey is set, because the servers would refuse the new key; remove that setting first',
    );
  }
  const added = args.certificates.map((certificate) => readAdminCertificate(decodeBase64url(certificate)));
  const known = new Map<string, Admin>([...current.admins, ...added.map((admin) => [admin.id, admin] as const)]);
  const admins = args.admins.flatMap((id) => known.get(id) ?? []);
  if (admins.length !== args.admins.length)
    throw createRefusal('change_admins', 'an admin is neither a current admin nor has a certificate in the change');
  if (added.some(({ id }) => !args.admins.includes(id)))
    throw createRefusal('change_admins', 'it contains the certificate of someone who is not among the new admins');
  if (new Set([...args.admins, ...args.unsealers]).size !== args.admins.length + args.unsealers.length)
    throw createRefusal('change_admins', 'it lists the same key twice');
  if (args.k > admins.length)
    throw createRefusal('change_threshold', `${admins.length} admins can never reach the threshold of ${args.k}`);
  if (admins.length === 1 && args.accept_single_holder !== true) {
    throw createRefusal(
      'change_single_holder',
      "it leaves a single admin, and losing that admin's key would lose all data; add another admin, or accept the risk explicitly",
    );
  }
  const unsealers = current.unsealers.filter(({ id }) => args.unsealers.includes(id));
  if (unsealers.length !== args.unsealers.length)
    throw createRefusal('change_unsealers', 'it lists an unsealer that a quorum has not approved');
  return { admins, unsealers: unsealers.map((entry) => importUnsealerKey(entry)) };
}

/**
 * Checks that an operation was signed for the admins who are in force, so that it cannot undo a later change.
 * @throws 'conflict'
 */
export function requireGeneration(signed: number, current: number): void {
  if (signed === current) return;
  throw conflict(
    'change_generation',
    `The operation was signed for generation ${signed} of the admins, but generation ${current} is in force; sign it again with a new file`,
  );
}

export function createPendingError(): ProblemError {
  return conflict(
    'change_pending',
    'Another change of the admins is pending; "letterlock quorum status" shows it, and "letterlock quorum cancel" withdraws it',
  );
}

function createRefusal(reason: string, cause: string): ProblemError {
  return new ProblemError('bad_request', { reason, detail: `Cannot change the admins: ${cause}` });
}
