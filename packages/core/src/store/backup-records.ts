/**
 * Defines the records that the backup and restore commands leave in the store. Those commands have none of the store's
 * keys, so the records are neither encrypted nor authenticated, and anyone who can write to the store can forge them.
 * @module
 */
import {
  hash,
  identifier,
  integer,
  openObject,
  optional,
  parseCanonical,
  seconds,
  type Reader,
} from '@letterlock/protocol';
import type { CallOptions, Entry, Store } from './store.ts';

/** The store keys of the records. A backup contains none of them. */
export const backupPaths = {
  /** Says when the last good backup was taken. */
  last: 'sys/backup',
  /** Describes the last finished restore. */
  restored: 'sys/restored',
  /** Exists only while a restore is unfinished. */
  restoring: 'sys/restoring',
} as const;

const lastBackupRecord = openObject({ at: seconds, v: integer(1, 1) });

const restoreRecord = openObject({
  /** The time of the restore. */
  at: seconds,
  backup_at: seconds,
  /** The number of the backup's last audit checkpoint, or 0 if it has none. */
  ckpt: integer(),
  /** The fingerprint of the restored installation. */
  fingerprint: optional(hash),
  /** A random value that differs for each restore. */
  id: identifier,
  /** The store revision that the backup's last audit checkpoint names. */
  rev: integer(),
  v: integer(1, 1),
});
export type RestoreRecord = ReturnType<typeof restoreRecord>;

/**
 * Returns the Unix time of the last good backup, or undefined if none is recorded.
 * @throws 'unavailable'
 */
export async function readLastBackupTime(store: Store, options?: CallOptions): Promise<number | undefined> {
  return decode((await store.range({ key: backupPaths.last }, options)).entries[0], lastBackupRecord)?.at;
}

/**
 * Returns the record of the last restore, or undefined if the store was never restored from a backup file.
 * @throws 'unavailable'
 */
export async function readRestoreRecord(store: Store, options?: CallOptions): Promise<RestoreRecord | undefined> {
  return decodeRestoreRecord((await store.range({ key: backupPaths.restored }, options)).entries[0]);
}

/** Decodes the record of the last restore. Returns undefined if it is missing or unreadable. */
export function decodeRestoreRecord(entry: Entry | undefined): RestoreRecord | undefined {
  return decode(entry, restoreRecord);
}

function decode<T>(entry: Entry | undefined, reader: Reader<T>): T | undefined {
  try {
    return entry && reader(parseCanonical(entry.value), '');
  } catch {
    return undefined;
  }
}
