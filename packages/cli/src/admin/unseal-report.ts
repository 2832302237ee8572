/**
 * Formats the progress of an unseal: who has given a share to which replica, who is missing, and what to do next. Each
 * replica counts its own shares.
 * @module
 */
import { suggest } from '../errors/suggested-commands.ts';
import type { Context } from '../program/context.ts';
import type { Row } from '../terminal/output.ts';
import { formatNameAndId } from '../identities/other-identities.ts';
import type { Visit } from './unseal-replicas.ts';

/**
 * Returns output rows with the next steps for the sealed replicas. If only one replica is sealed, the rows also list
 * which admins have given a share to that replica, and which have not.
 */
export function formatShareRows(context: Context, waiting: readonly Visit[], ownId: string): readonly Row[] {
  const [first] = waiting;
  const isOwnMissing = waiting.some(({ given }) => !given.includes(ownId));
  const isOwnGiven = waiting.some(({ given }) => given.includes(ownId));
  return [
    ...(waiting.length === 1 ? formatAdminRows(context, first!) : []),
    ['next', isOwnMissing ? `give your share: ${suggest('unseal')}` : describeMissingAdmins(context, waiting, ownId)],
    ['note', 'the server discards a share 15 minutes after it was given'],
    [
      'then',
      isOwnGiven ? `within 10 minutes, check who unsealed the service: ${suggest('unseal --status')}` : undefined,
    ],
  ];
}

/**
 * Returns one output row for each replica. If several replicas are sealed, the row of each sealed replica is followed
 * by rows that list which admins have given a share to that replica, and which have not.
 */
export function formatReplicaRows(context: Context, visits: readonly Visit[]): readonly Row[] {
  const isDetailed = visits.filter(isWaiting).length > 1;
  return visits.flatMap((visit): readonly Row[] => [
    ['replica', describeReplica(visit, visits.length)],
    ...(isDetailed && isWaiting(visit) ? formatAdminRows(context, visit).slice(1) : []),
  ]);
}

/** Returns one line for each sealed replica. Each line names the admins whose shares are missing. */
export function formatWaitingLines(context: Context, visits: readonly Visit[]): readonly string[] {
  return visits
    .filter(isWaiting)
    .map((visit) => `Waiting: ${describeReplica(visit, 1)}; missing: ${formatAdmins(context, visit.missing)}`);
}

export function formatAdmins(context: Context, ids: readonly string[]): string {
  return ids.map((id) => formatNameAndId(context, id)).join(', ') || 'nobody';
}

function formatAdminRows(context: Context, { have, k, given, missing }: Visit): readonly Row[] {
  return [
    ['shares', `${have} of ${k}`],
    ['given by', formatAdmins(context, given)],
    ['missing', formatAdmins(context, missing)],
  ];
}

/**
 * Returns advice that says how many more shares are needed, and which admins can give them. Assumes that the admin who
 * runs the command has already given a share to every replica.
 */
function describeMissingAdmins(context: Context, waiting: readonly Visit[], ownId: string): string {
  const needed = Math.max(...waiting.map(({ k, have }) => k - have));
  const others = [...new Set(waiting.flatMap(({ missing }) => missing))].filter((id) => id !== ownId);
  return `${needed} of ${formatAdmins(context, others)} must run: ${context.isKubectlPlugin ? 'kubectl ' : ''}letterlock unseal`;
}

const nextSteps: Readonly<Record<string, string>> = {
  'not reached': 'start it, then have a quorum of admins unseal it',
  unavailable: 'check its log for the cause, then unseal again',
};

function describeReplica({ address, state, have, k }: Visit, count: number): string {
  const progress = state === 'sealed' ? `, ${have} of ${k}` : '';
  const next = count > 1 && Object.hasOwn(nextSteps, state) ? `: ${nextSteps[state]}` : '';
  return `${address} ${state}${progress}${next}`;
}

function isWaiting({ failure, state }: Visit): boolean {
  return failure === undefined && state !== 'unsealed';
}
