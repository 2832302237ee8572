/**
 * Admits the person who has accepted an invitation, as the admin who created it (docs/protocol.md#invitations).
 * @module
 * @mutated
 */
import type { Keyset } from '@letterlock/crypto';
import { parseConfirmationCode, type Grant, type OperationArguments } from '@letterlock/protocol';
import type { GrantsOptions } from '../admin/list-grants.ts';
import type { OperationOutcome } from '../admin/operations.ts';
import { LetterlockError } from '../errors.ts';
import type { ConfirmLinkOptions } from '../links/links.ts';
import { createLinkError, type Link } from '../links/read-link.ts';
import type { CallOptions } from '../transport/deadline.ts';

/** An invitation whose guest has been admitted. */
export interface ConfirmedInvitation {
  readonly link: Link;
  /** The public keys that have the confirmed code. */
  readonly member: Keyset;
  /**
   * The member's grants on the invitation's paths. A grant that existed before may differ from the promised one. A
   * promised grant is missing if it has expired, or if the member had already joined and does not have it.
   */
  readonly grants: readonly Grant[];
}

type Admission = 'grant.put' | 'identity.put';

/** The methods of an admin's client that a confirmation uses. */
interface AdminCalls {
  serverSeconds(options: CallOptions): Promise<number>;
  linkStatus(id: string, options: CallOptions): Promise<Link>;
  confirmLink(id: string, options: ConfirmLinkOptions): Promise<Link>;
  grants(options: GrantsOptions): Promise<readonly Grant[]>;
  operate<N extends Admission>(name: N, args: OperationArguments<N>, options: CallOptions): Promise<OperationOutcome>;
}

/** Confirms the guest that has the code, creates the promised grants that are missing, and admits the guest's key. */
export async function confirmInvitation(
  admin: AdminCalls,
  id: string,
  { code, ...call }: ConfirmLinkOptions,
): Promise<ConfirmedInvitation> {
  const before = await admin.linkStatus(id, call);
  if (before.descriptor.kind !== 'invite') {
    const detail = 'The link is not an invitation';
    throw new LetterlockError('conflict', { reason: 'link_kind', detail, outcome: 'not_sent' });
  }
  // The confirmation comes first, because it is the step that the service refuses after a revocation or an expiry.
  const link = await admin.confirmLink(id, { ...call, code });
  const { chosen } = link;
  if (chosen === undefined || chosen.code !== parseConfirmationCode(code))
    throw createLinkError('link_guest', 'the service confirmed a guest that has another code');
  const who = chosen.keyset.id;
  const existing = await admin.grants({ ...call, who });
  const nowSeconds = await admin.serverSeconds(call);
  const isCurrent = ({ until = Infinity }: Pick<Grant, 'until'>): boolean => until > nowSeconds;
  // An invitation is used once. Otherwise, a removed member could regain access by asking for the same command again.
  const isUsed = before.state === 'OPENED';
  const grants: Grant[] = [];
  for (const promised of link.descriptor.grants ?? []) {
    // `grant.put` replaces a grant, so a repeated confirmation would undo what an admin has changed in the meantime.
    const kept = existing.find((grant) => grant.path === promised.path && isCurrent(grant));
    if (kept === undefined && (isUsed || !isCurrent(promised))) continue;
    if (kept === undefined) requireDone(await admin.operate('grant.put', { ...promised, who }, call), who);
    grants.push(kept ?? { ...promised, who });
  }
  // The admission comes last, so that an interruption cannot leave a new member registered without the grants.
  if (!isUsed) requireDone(await admin.operate('identity.put', { id: who }, call), who);
  return { link, member: chosen.keyset, grants };
}

function requireDone(outcome: OperationOutcome, who: string): void {
  if (outcome.isDone) return;
  throw new LetterlockError('denied', {
    reason: 'quorum_needed',
    detail: `The service needs the signatures of ${outcome.k} admins to admit ${who} and create its grants, and has ${outcome.have}`,
  });
}
