/** Reads everything about the admins, the unsealers and a pending change at one revision of the store. @module */
import { decodeBase64url, ProblemError } from '@letterlock/protocol';
import type { CallOptions, Compare, Entry, Store } from '../../store/index.ts';
import type { Admin } from '../records/admin-certificate.ts';
import {
  changeRecord,
  namesRecord,
  quorumPaths,
  rotationRecord,
  type ChangeRecord,
  type RotationRecord,
} from '../records/quorum-records.ts';
import { readIntact } from '../records/read-intact.ts';
import {
  decodeSealConfiguration,
  type SealConfiguration,
  type StoredConfiguration,
} from '../records/seal-configuration.ts';
import { createSealedError } from '../records/seal-problems.ts';
import { epochRecord, systemPaths } from '../records/system-records.ts';
import { readSnapshot } from '../records/system-snapshot.ts';
import { readApprovedUnsealers, unsealerPaths, type UnsealerEntry } from '../records/unsealer-records.ts';
import type { Opened } from '../state/opened.ts';
import type { SealState } from '../state/seal-state.ts';

export interface QuorumSnapshot {
  readonly opened: Opened;
  readonly configuration: SealConfiguration;
  /** The admins who are in force, with their stored names. */
  readonly admins: ReadonlyMap<string, Admin>;
  readonly unsealers: readonly UnsealerEntry[];
  readonly change: ChangeRecord | undefined;
  readonly rotation: RotationRecord | undefined;
  /** The number of times that admins have sealed the installation. */
  readonly epoch: number;
  readonly adminUnseal: Entry | undefined;
  /** The encrypted record with the release keys and the lowest accepted release number. */
  readonly releases: Entry | undefined;
  /** Conditions for a transaction, which hold while everything in this snapshot is unchanged. */
  readonly unchanged: readonly Compare[];
}

const paths = {
  ...quorumPaths,
  epoch: systemPaths.epoch,
  releases: systemPaths.releases,
  unsealers: unsealerPaths.list,
  adminUnseal: unsealerPaths.adminUnseal,
};

/**
 * Reads the snapshot. If the store shows a seal or a change of the admins that this replica has not noticed yet, the
 * replica first catches up, so the snapshot never combines old admins with new records.
 * @throws 'sealed', 'unavailable'
 */
export async function readQuorum(state: SealState, store: Store, options?: CallOptions): Promise<QuorumSnapshot> {
  state.requireOpened();
  let snapshot = await readSnapshot(store, paths, options);
  const isCurrent = (): boolean => (snapshot.entries.epoch?.modRevision ?? 0) === state.requireOpened().epochRevision;
  if (!isCurrent()) {
    await state.follow(options);
    snapshot = await readSnapshot(store, paths, options);
    if (state.isSealing) throw createSealedError();
    if (!isCurrent()) throw new ProblemError('unavailable', { reason: 'store_contention' });
  }
  const { entries, unchanged } = snapshot;
  const opened = state.requireOpened();
  const { barrier } = opened;
  const { value: configuration, admins } = state.requireStored();
  const names = readIntact(barrier, entries.names, namesRecord)?.names;
  const findName = ({ id, name }: Admin): string => names?.find((each) => each.id === id)?.name ?? name;
  return {
    opened,
    configuration,
    admins: new Map([...admins].map(([id, admin]) => [id, { ...admin, name: findName(admin) }])),
    unsealers: readApprovedUnsealers(entries.unsealers?.value, configuration, barrier.kek),
    change: readIntact(barrier, entries.change, changeRecord),
    rotation: readIntact(barrier, entries.rotation, rotationRecord),
    epoch: readIntact(barrier, entries.epoch, epochRecord)?.epoch ?? 0,
    adminUnseal: entries.adminUnseal,
    releases: entries.releases,
    unchanged,
  };
}

/** Decodes the seal configuration that a pending change will put in force. */
export function decodeNextConfiguration({ seal, names }: ChangeRecord): StoredConfiguration {
  return decodeSealConfiguration(decodeBase64url(seal), new Map(names.map(({ id, name }) => [id, name])));
}
