/** Turns the options of `letterlock quorum change` into the operation to sign, and refuses impossible changes. @module */
import type { QuorumStatus } from '@letterlock/client';
import { limits, type OperationArguments, type QuorumMember } from '@letterlock/protocol';
import { formatSafeName } from '../../errors/displayable-values.ts';
import { createUsageError, type CommandError } from '../../errors/exit-status.ts';
import type { AdminCertificate } from '../../files/admin-files.ts';

/** A set of admins and unsealers, with the number of admins that unsealing needs. */
export type Members = Pick<QuorumStatus, 'admins' | 'unsealers' | 'k'>;

export interface RequestedChange {
  readonly added: readonly AdminCertificate[];
  /** The ids or names of the admins and unsealers to remove. */
  readonly removed: readonly string[];
  /** The new threshold. By default, the threshold stays the same. */
  readonly threshold: number | undefined;
  readonly rotatesInstanceKey: boolean;
  readonly acceptsSingleHolder: boolean;
  /** The id of the pending change that this change replaces. */
  readonly replaces: string | undefined;
}

export interface PlannedChange {
  /** The same for every admin who requests the same change, in whatever order and by whatever names. */
  readonly args: OperationArguments<'quorum.change'>;
  readonly next: Members;
  readonly removed: readonly QuorumMember[];
}

/**
 * Works out the new admins and unsealers.
 * @throws A usage error if the service would refuse the change.
 */
export function planChange(current: QuorumStatus, requested: RequestedChange): PlannedChange {
  const members = [...current.admins, ...current.unsealers];
  const removed = [...new Set(requested.removed.map((word) => findMember(current, word)))];
  const added = requested.added.toSorted(compareIds);
  const known = added.find(({ id }) => members.some((member) => member.id === id));
  if (known !== undefined)
    throw createRefusal(`the key of ${known.name ?? known.id} is already an admin's or an unsealer's`, 'leave it out');
  if (new Set(added.map(({ id }) => id)).size < added.length)
    throw createRefusal('--add names the same key twice', 'give one certificate for each new admin');
  const isStaying = (member: QuorumMember): boolean => !removed.includes(member);
  const admins = [
    ...current.admins.filter(isStaying),
    ...added.map(({ id, name }) => (name === undefined ? { id } : { id, name })),
  ];
  const unsealers = current.unsealers.filter(isStaying);
  const k = requested.threshold ?? current.k;
  checkCounts(admins.length, k, requested.acceptsSingleHolder);
  const args = {
    gen: current.gen,
    k,
    admins: admins.toSorted(compareIds).map(({ id }) => id),
    certificates: added.map(({ der }) => der),
    unsealers: unsealers.toSorted(compareIds).map(({ id }) => id),
    ...(requested.rotatesInstanceKey ? { rotate_instance_key: true } : {}),
    ...(admins.length === 1 ? { accept_single_holder: true } : {}),
    ...(requested.replaces === undefined ? {} : { replaces: requested.replaces }),
  };
  return { args, next: { admins, unsealers, k }, removed };
}

/** Checks whether two sets have the same admins, unsealers and threshold. */
export function hasSameMembers(first: Members, second: Members): boolean {
  const join = (members: readonly QuorumMember[]): string =>
    members
      .map(({ id }) => id)
      .toSorted()
      .join();
  return (
    first.k === second.k &&
    join(first.admins) === join(second.admins) &&
    join(first.unsealers) === join(second.unsealers)
  );
}

function checkCounts(count: number, k: number, acceptsSingleHolder: boolean): void {
  if (count === 0) throw createRefusal('no admin would remain', 'add one with --add');
  if (count > limits.admins)
    throw createRefusal(
      `there would be ${count} admins, and the limit is ${limits.admins}`,
      'remove some with --remove',
    );
  if (k > count)
    throw createRefusal(
      `a threshold of ${k} needs ${k} admins, and there would be ${count}`,
      'add admins, or lower --threshold',
    );
  if (count === 1 && !acceptsSingleHolder) {
    throw createRefusal(
      "a single admin would remain, and losing that admin's key would lose all data",
      'add another admin, or add --accept-single-holder',
    );
  }
}

function findMember({ admins, unsealers, change }: QuorumStatus, word: string): QuorumMember {
  const members = [...admins, ...unsealers];
  // An id has priority, because anyone can put another admin's id into their certificate as their name.
  const [found, ...others] = members.some(({ id }) => id === word)
    ? members.filter(({ id }) => id === word)
    : members.filter(({ name }) => name === word);
  if (found === undefined) {
    const names = members.map(({ id, name }) => name ?? id).join(', ');
    throw createRefusal(
      `no admin or unsealer has the name or id ${formatSafeName(word)}`,
      `choose from: ${names}${change === undefined ? '' : '; an unsealer that the pending change removed is already gone, so leave it out'}`,
    );
  }
  if (others.length === 0) return found;
  throw createRefusal(
    `${others.length + 1} admins or unsealers have the name ${formatSafeName(word)}`,
    `give the certificate, or one of these ids: ${[found, ...others].map(({ id }) => id).join(', ')}`,
  );
}

function compareIds(first: { readonly id: string }, second: { readonly id: string }): number {
  return first.id < second.id ? -1 : 1;
}

function createRefusal(cause: string, next: string): CommandError {
  return createUsageError(`Cannot change the admins: ${cause}`, next);
}
