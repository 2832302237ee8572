/**
 * Defines the system records (`sys/…`). Unlike other records, they are stored under their literal names, because a
 * sealed server must find them. The names reveal nothing about users' data.
 * @module
 */
import type { ReleasePolicy } from '@letterlock/crypto';
import {
  array,
  hash,
  imageDigest,
  integer,
  isProblemError,
  limits,
  object,
  oneOf,
  peerUnsealModes,
  releaseNumber,
  seconds,
  type PeerUnsealMode,
  type Reader,
} from '@letterlock/protocol';
import { openValue, putRecord, type Barrier, type Entry, type Operation } from '../../store/index.ts';
import { alarm } from './seal-problems.ts';

/**
 * The paths of the system records, which are also their store keys.
 * @source docs/protocol.md#9-storage
 */
export const systemPaths = {
  schema: 'sys/schema',
  seal: 'sys/seal',
  keyring: 'sys/keyring',
  epoch: 'sys/epoch',
  peerUnseal: 'sys/peer-unseal',
  bootImages: 'sys/boot-images',
  releases: 'sys/releases',
} as const;

/**
 * Returns the store key prefix, including the final slash, of the share acknowledgements for one generation of the
 * master key. Each acknowledgement records that one admin was able to decrypt their share.
 */
export function acknowledgementsPrefix(generation: number): string {
  return `sys/ack/${generation}/`;
}

/** The schema version that this release writes to the store. A server can also read the previous version, if any. */
export const schemaVersion = 1;
const schemaForm = /^[1-9][0-9]{0,8}$/;

/**
 * Encodes the store's schema version (`sys/schema`). The version is unencrypted decimal digits, so that a server of an
 * older release can read it and refuse to use a newer store.
 */
export function encodeSchema(): Uint8Array {
  return new TextEncoder().encode(String(schemaVersion));
}

/**
 * Checks that this release can read the store's schema version.
 * @throws 'internal'
 */
export function checkSchema(value: Uint8Array | undefined): void {
  const text = value === undefined ? '' : new TextDecoder().decode(value);
  if (!schemaForm.test(text)) {
    throw alarm(
      'schema_unreadable',
      'The store contains Letterlock data, but its schema version is missing or unreadable',
    );
  }
  const found = Number(text);
  if (found > schemaVersion) {
    throw alarm(
      'schema_newer',
      `The store has schema version ${found}; this server reads up to ${schemaVersion}: start a newer version`,
    );
  }
}

/** The record `sys/epoch`, which counts how often admins have sealed the installation. */
export const epochRecord = object({ epoch: integer(), v: integer(1, 1) });

/**
 * The schemas of two stored records. One says whether replicas unseal each other, and the other lists the server images
 * that may be unsealed that way. Both records are created from the configuration at initialisation, and only a quorum
 * of admins can change them later. If the first record is missing or unreadable, replicas do not unseal each other. If
 * the second is, no image is allowed.
 */
const modeRecord = object({ at: seconds, mode: oneOf(...peerUnsealModes), v: integer(1, 1) });
const imagesRecord = object({ at: seconds, images: array(imageDigest, limits.bootImages), v: integer(1, 1) });

export function putPeerMode(barrier: Barrier, mode: PeerUnsealMode, at: number): Operation {
  return putRecord(barrier, systemPaths.peerUnseal, { at, mode, v: 1 });
}

export function readPeerMode(barrier: Barrier, entry: Entry | undefined): PeerUnsealMode {
  return readIfIntact(barrier, systemPaths.peerUnseal, entry, modeRecord)?.mode ?? 'off';
}

/**
 * Builds the write that stores the allowlist of server images. Each image is given as its digest: `sha256:` followed by
 * 64 hexadecimal digits.
 */
export function putBootImages(barrier: Barrier, images: readonly string[], at: number): Operation {
  return putRecord(barrier, systemPaths.bootImages, { at, images: [...images], v: 1 });
}

export function readBootImages(barrier: Barrier, entry: Entry | undefined): readonly string[] {
  return readIfIntact(barrier, systemPaths.bootImages, entry, imagesRecord)?.images ?? [];
}

/** The release keys that a quorum has approved, and the lowest accepted release number. */
export interface ReleaseRules {
  readonly keys: readonly { readonly at: number; readonly id: string }[];
  readonly min: number;
}

const releasesRecord = object({
  keys: array(object({ at: seconds, id: hash }), limits.releaseKeys),
  min: releaseNumber,
  v: integer(1, 1),
});

export function putReleaseRules(barrier: Barrier, { keys, min }: ReleaseRules): Operation {
  return putRecord(barrier, systemPaths.releases, { keys: [...keys], min, v: 1 });
}

/** Decrypts the record `sys/releases`. If it is missing or unreadable, no key is approved. */
export function readReleaseRules(barrier: Barrier, entry: Entry | undefined): ReleaseRules {
  const { keys = [], min = 1 } = readIfIntact(barrier, systemPaths.releases, entry, releasesRecord) ?? {};
  return { keys, min };
}

export function toReleasePolicy({ keys, min }: ReleaseRules): ReleasePolicy {
  return { keys: keys.map(({ id }) => id), minNumber: min };
}

/**
 * Decrypts a record, or returns undefined if it is missing or damaged.
 * @throws 'sealed'
 */
function readIfIntact<T>(barrier: Barrier, path: string, entry: Entry | undefined, reader: Reader<T>): T | undefined {
  if (entry === undefined) return undefined;
  try {
    return openValue(barrier, path, entry.value, reader);
  } catch (error) {
    if (isProblemError(error) && error.code !== 'sealed') return undefined;
    throw error;
  }
}
