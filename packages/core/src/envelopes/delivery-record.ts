/**
 * What a pod was given of a binding, in the transaction that delivers (docs/protocol.md#9-storage), and the keys that keepers pass on to it
 * (docs/protocol.md#53-keepers): its request, there until a keeper has answered it or the pod ends, and the slot that does. One record of each kind for each
 * pod and secret.
 * @module
 */
import {
  array,
  integer,
  limits,
  object,
  optional,
  readBindingPath,
  secretKey,
  seconds,
  text,
  hash,
  jws,
  keeperRefusals,
  oneOf,
} from '@letterlock/protocol';
import { RecordKind } from '../store/record-kind.ts';
import type { Barrier, Operation } from '../store/store.ts';

/**
 * `delivery/<podUID>/<binding>!<secret>`. `at`: delivered; `missing`: names of keys that the reader has missed in it; `opened`: that
 * the reader has it is known; `ver`: of a kv secret.
 */
const deliveryRecord = object({
  at: seconds,
  binding: text(63),
  missing: optional(array(secretKey, limits.keysPerSecret, 1)),
  ns: text(63),
  opened: optional(seconds),
  secret: text(63),
  uid: text(36),
  v: integer(1, 1),
  ver: optional(integer(1)),
});
export type DeliveryRecord = ReturnType<typeof deliveryRecord>;

/** A secret as one pod has it, which several kinds of records are named by. */
export type PodSecret = Pick<DeliveryRecord, 'uid' | 'binding' | 'secret'>;

/** The joint is not in any name. */
export function nameOfPodSecret({ uid, binding, secret }: PodSecret): string {
  return `${uid}/${binding}!${secret}`;
}

export const deliveries = new RecordKind('delivery', deliveryRecord, nameOfPodSecret);

/** Undefined for a path or a caller that is no pod's business. */
export function podSecretOf(
  path: string,
  podUid: string | undefined,
): (PodSecret & { readonly ns: string }) | undefined {
  const place = readBindingPath(path);
  if (place?.secret === undefined || podUid === undefined) return undefined;
  return { ns: place.namespace, binding: place.binding, secret: place.secret, uid: podUid };
}

/** What a delivery's transaction must also contain; nothing for a path or a caller that is no pod's business. */
export function putDelivery(
  barrier: Barrier,
  o: {
    readonly path: string;
    /** The caller, if it is a pod's agent. */
    readonly podUid: string | undefined;
    readonly at: number;
    readonly opened?: number;
    readonly ver?: number;
  },
): readonly Operation[] {
  const given = podSecretOf(o.path, o.podUid);
  return given === undefined
    ? []
    : [deliveries.put(barrier, { ...given, at: o.at, opened: o.opened, v: 1, ver: o.ver })];
}

/** `keyreq/<podUID>/<binding>!<secret>`. `keyset`, `kid`: of the pod's agent; `refused`: why a keeper passes nothing on; `ver`: absent for what opens once, which is written to the pod itself. */
const keyRequest = object({
  at: seconds,
  binding: text(63),
  keyset: jws(limits.keysetBytes),
  kid: hash,
  name: text(253),
  ns: text(63),
  refused: optional(oneOf(...keeperRefusals)),
  sa: text(253),
  secret: text(63),
  uid: text(36),
  v: integer(1, 1),
  ver: optional(integer(1)),
});
export type KeyRequest = ReturnType<typeof keyRequest>;
export const keyRequests = new RecordKind('keyreq', keyRequest, nameOfPodSecret);

/** `kslot/<podUID>/<binding>!<secret>`, of the version that was passed on last. `kid`: the pod's key that `slot` is for. */
const keeperSlot = object({
  binding: text(63),
  kid: hash,
  secret: text(63),
  slot: jws(16_384),
  uid: text(36),
  v: integer(1, 1),
  ver: integer(1),
});
export type KeeperSlot = ReturnType<typeof keeperSlot>;
export const keeperSlots = new RecordKind('kslot', keeperSlot, nameOfPodSecret);
