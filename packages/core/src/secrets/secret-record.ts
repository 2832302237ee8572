/**
 * The formats and store keys of a secret's records: its latest version number, its versions, and its folders.
 * @module
 */
import { createIntegrityError } from '@letterlock/crypto';
import { integer, limits, object, optional, text, type JcsObject, type JcsValue } from '@letterlock/protocol';
import {
  buildInitialRecord,
  createFieldNameCodec,
  storedNames,
  type CheckedEnvelope,
  type EnvelopeRecord,
} from '../envelopes/envelope-record.ts';
import { RecordKind, type Barrier } from '../store/index.ts';

/**
 * The stored record of one version of a secret. The record remains after the content is deleted, so that the service
 * can prove to the version's recipients that it expired or was destroyed.
 */
export interface VersionRecord extends EnvelopeRecord {
  readonly recipients: readonly string[];
  /**
   * The version's state in the store. It changes to `EXPIRED` only when the sweeper deletes the envelope, so a `STORED`
   * version may already be past its expiry time.
   */
  readonly state: 'STORED' | 'EXPIRED' | 'DESTROYED';
  readonly ver: number;
  /** The hash of the header of the SecretEnvelope from which the version was stored, if it came from one. */
  readonly sourceEnvelope?: string | undefined;
  /** The time at which the writer signed that SecretEnvelope. */
  readonly signedAt?: number | undefined;
}

/**
 * Builds the initial record of a version.
 * @param size - The envelope's size in bytes.
 */
export function buildVersionRecord(checked: CheckedEnvelope, size: number): VersionRecord {
  const { mode, rcp: recipients, ver } = checked.header;
  const slotKeyId = mode === 'svc' ? checked.read.slotKids[0] : undefined;
  return { ...buildInitialRecord(checked, size), recipients, slotKeyId, ver };
}

/**
 * The character that replaces the slashes of a secret's path when the path becomes part of a key in the store. Paths
 * cannot contain this character. The whole path thus fits in one segment of the store key. A folder's path ends with a
 * slash, so a folder gets a different store key from a secret with the same name.
 */
const separator = '!';

export function toKeySegment(path: string): string {
  return path.replaceAll('/', separator);
}

/** Returns the parent folder of a path, or undefined for a path at the top level. */
export function getParentPath(path: string): string | undefined {
  const at = path.lastIndexOf('/');
  return at === -1 ? undefined : path.slice(0, at);
}

/**
 * The stored entry for one item in a folder: a secret with its latest version number, or a subfolder, whose path ends
 * with a slash. Entries are never removed, so a secret's version numbers cannot be reused. A subfolder's entry never
 * changes, so overwriting it is safe.
 */
const child = object({ path: text(limits.secretPathBytes + 1), v: integer(1, 1), ver: optional(integer(1)) });
export type Child = ReturnType<typeof child>;

/** The path below which the entries of all folders are stored. */
export const folderEntriesParent = 'secret/of';

/**
 * Returns the `RecordKind` that reads and writes the entries of one folder. The folder's secrets and subfolders share
 * one prefix in the store, so a single range read lists both.
 */
export function getFolderEntries(parent: string | undefined) {
  return new RecordKind(
    `${folderEntriesParent}/${parent === undefined ? separator : toKeySegment(parent)}`,
    child,
    ({ path }: Pick<Child, 'path'>) => formatListedName(parent, path).replace('/', separator),
  );
}

/** Returns the store key of the entry that holds a secret's latest version number. */
export function getLatestEntryKey(barrier: Barrier, path: string): string {
  return getFolderEntries(getParentPath(path)).getKey(barrier, { path });
}

/** Returns an entry's name as a listing shows it. A folder's name ends with a slash. */
export function formatListedName(parent: string | undefined, path: string): string {
  return parent === undefined ? path : path.slice(parent.length + 1);
}

const { shorten, expand } = createFieldNameCodec<VersionRecord & { readonly v: number }>({
  ...storedNames,
  rcp: 'recipients',
  sat: 'signedAt',
  src: 'sourceEnvelope',
  ver: 'ver',
});

/**
 * The metadata records of all secret versions. The store encrypts each record so that it can be decrypted only by code
 * that knows the record's parent path. All versions therefore share the parent path `secret/v`, which lets the task
 * that deletes expired versions decrypt them all in one scan.
 */
export const versions = new RecordKind(
  'secret/v',
  readVersion,
  ({ path, ver }: Pick<VersionRecord, 'path' | 'ver'>) => `${toKeySegment(path)}/${ver}`,
  (record) => shorten({ ...(record as VersionRecord), v: 1 }),
);

export function getVersionEnvelopePath(path: string, ver: number): string {
  return `secret/env/${toKeySegment(path)}${separator}${ver}`;
}

/**
 * Decodes the stored metadata of a secret version. The fields need no validation, because the store's encryption layer
 * (the barrier) has already verified that the service wrote them.
 * @throws 'internal' (reason storage_integrity) for an unknown format version.
 */
function readVersion(stored: JcsValue): VersionRecord {
  const { v, ...record } = expand(stored as JcsObject);
  if (v !== 1) throw createIntegrityError();
  return record;
}
