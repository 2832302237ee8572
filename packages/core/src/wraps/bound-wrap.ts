/**
 * Maps the path of a SecretBinding's one-time secret to the id of the latest one-time secret (wrap) that was written to
 * that path. The mapping is overwritten unconditionally, in the transaction that stores the secret, so the later of two
 * concurrent writers wins.
 * @module
 */
import { createIntegrityError } from '@letterlock/crypto';
import { identifier, integer, limits, object, seconds, text, type WrapStateName } from '@letterlock/protocol';
import {
  putRecord,
  readRecord,
  type Barrier,
  type Compare,
  type Operation,
  type EncryptedStore,
  type Stored,
} from '../store/index.ts';
import { isLive } from './reduce-wrap.ts';
import { openState, stateKey, type WrapRecord } from './wrap-record.ts';

/**
 * The record that maps the path of a SecretBinding's one-time secret to the id of the latest one-time secret (wrap)
 * that was written to that path. `at` is the time of that write.
 */
const placeRecord = object({ at: seconds, id: identifier, path: text(limits.secretPathBytes), v: integer(1, 1) });
type PlaceRecord = ReturnType<typeof placeRecord>;

/** The status of a one-time secret, without any of its content. Times are in Unix seconds. */
export interface ObservedWrap {
  readonly state: WrapStateName;
  /** The time at which the one-time secret entered its current `state`. */
  readonly at: number;
  readonly storedAt: number;
  /** The ServiceAccount of the pod that stored the one-time secret, as `sa:<namespace>/<name>`. */
  readonly by?: string | undefined;
  readonly writer: string;
  readonly recipient: string;
  readonly exp: number;
  /** The id of the key that opened the one-time secret, or undefined if nobody has opened the secret. */
  readonly openedBy?: string | undefined;
}

/** The path below which the mappings of all bindings are stored. */
export const placesParent = 'wrap/at';

export function placePath(path: string): string {
  return `${placesParent}/${path}`;
}

export function putPlace(barrier: Barrier, { at, id, path }: WrapRecord): Operation {
  return putRecord(barrier, placePath(path), { at, id, path, v: 1 });
}

/**
 * Reads the record that maps a path in a SecretBinding to the one-time secret (wrap) that was last stored there.
 * @throws 'unavailable', or 'internal' (reason `storage_integrity`) if the record is corrupt or belongs to another
 * path.
 */
export async function findPlace({ store, barrier }: EncryptedStore, path: string): Promise<Stored<PlaceRecord>> {
  const place = await readRecord(store, barrier, placePath(path), placeRecord);
  if (place.value !== undefined && place.value.path !== path) throw createIntegrityError();
  return place;
}

/**
 * Returns the status of the one-time secret that was last stored for a path, or undefined if there is none.
 * @throws 'unavailable'.
 */
export async function observeWrap({ store, barrier }: EncryptedStore, path: string): Promise<ObservedWrap | undefined> {
  const { value: place } = await findPlace({ store, barrier }, path);
  if (place === undefined) return undefined;
  const key = stateKey(barrier, place.id);
  const { record } = openState(barrier, key, (await store.range({ key })).entries[0]);
  if (record === undefined) return undefined;
  const { state, at, by, writer, recipient, exp, claim } = record;
  return { state, at, by, storedAt: place.at, writer, recipient, exp, openedBy: claim?.reader };
}

/**
 * Returns the condition that the one-time secret at a path is unchanged, or undefined if the path has no secret that can
 * still be delivered.
 * @throws 'unavailable'.
 */
export async function findLiveWrap({ store, barrier }: EncryptedStore, path: string): Promise<Compare | undefined> {
  const { value: place } = await findPlace({ store, barrier }, path);
  if (place === undefined) return undefined;
  const key = stateKey(barrier, place.id);
  const { record, revision } = openState(barrier, key, (await store.range({ key })).entries[0]);
  return record !== undefined && isLive(record.state) ? { key, field: 'mod', is: '=', revision } : undefined;
}
