/**
 * Decides the next step that brings an empty member of the bundled etcd back into the cluster: remove its old entry, add
 * it as a learner, let it start, and promote it. Each step follows from the observed state alone, so any replica can
 * continue after any other has stopped.
 *
 * An empty member must never start under its old ID. It has forgotten its votes and the entries that it acknowledged,
 * so it could help to elect a leader that lacks committed writes.
 * @module
 */
import { buildClosedPermit, buildJoinPermit, type EtcdPeer, type EtcdPermit } from '@letterlock/protocol';
import type { ListedMember } from '../../etcd/member-list.ts';

export interface Observed {
  /** The members that the cluster should have. */
  readonly peers: readonly EtcdPeer[];
  /** The permit's data, or undefined if there is no permit. */
  readonly permit: Partial<EtcdPermit> | undefined;
  /** The member list, confirmed by a quorum. */
  readonly listed: readonly ListedMember[];
  /** The error of each member that exited because its volume is empty, by name. */
  readonly emptyErrors: ReadonlyMap<string, string>;
}

export type RepairStep =
  | { readonly do: 'close' }
  /** The permit has just changed, or is open and must be closed as soon as its member has started. */
  | { readonly do: 'wait' }
  | { readonly do: 'permit'; readonly permit: EtcdPermit; readonly names: readonly string[] }
  | { readonly do: 'remove' | 'promote'; readonly name: string; readonly id: string }
  | { readonly do: 'add'; readonly name: string; readonly peerUrl: string };

/** Returns the next step, or undefined if there is nothing to do yet. */
export function planRepair({ peers, permit, listed, emptyErrors }: Observed): RepairStep | undefined {
  if (permit === undefined) return { do: 'close' };
  const members = listed.map((member) => ({
    ...member,
    name: peers.find(({ peerUrl }) => peerUrl === member.peerUrl)?.name,
  }));
  const names = members.flatMap(({ name, hasStarted }) => (name === undefined || hasStarted ? [] : [name]));
  if (names.length > 0) {
    // A joining member needs every peer URL, but no other member's name. Without its name, no other member can start.
    const wanted = buildJoinPermit(
      members.map(({ id, name, peerUrl, hasStarted }) => ({
        name: name === undefined || hasStarted ? `member-${id}` : name,
        peerUrl,
      })),
    );
    return isPermit(permit, wanted) ? { do: 'wait' } : { do: 'permit', permit: wanted, names };
  }
  const { token = '' } = permit;
  if (!isPermit(permit, buildClosedPermit(token))) return { do: 'close' };
  // A pod's status may be out of date. Only an error that quotes this closed permit proves that the volume is still
  // empty, because no empty member can have started since.
  for (const { id, name } of members)
    if (name !== undefined && emptyErrors.get(name)?.includes(`(permit ${token})`) === true)
      return { do: 'remove', name, id };
  // etcd allows one learner at a time.
  const learner = members.find(({ isLearner }) => isLearner);
  if (learner !== undefined)
    return learner.name === undefined ? undefined : { do: 'promote', name: learner.name, id: learner.id };
  const missing = peers.find(({ name }) => emptyErrors.has(name) && !members.some((member) => member.name === name));
  return missing && { do: 'add', ...missing };
}

function isPermit(found: Partial<EtcdPermit>, wanted: EtcdPermit): boolean {
  return Object.entries(wanted).every(([key, value]) => found[key as keyof EtcdPermit] === value);
}
