/** What is stored of an envelope beside itself, as a wrap or as a version of a secret, and which key of a binding it needs. @module */
import {
  parseJwe,
  typ,
  type EnvelopeHeader,
  type JcsObject,
  type JcsValue,
  type OnceHeader,
  type PublicJwk,
} from '@letterlock/protocol';
import type { ReadEnvelope } from '@letterlock/crypto';
import type { SealedStore } from '../store/index.ts';
import { bindingOfPath } from './binding-slot.ts';
import { readStoredEnvelope, type StoredEnvelope } from './delivery-answer.ts';

export interface EnvelopeRecord {
  /** When the present state began, seconds. A repeated delivery does not change it. */
  readonly at: number;
  /** `sa:<namespace>/<name>` of a pod that wrote it, whose key ends with it. */
  readonly by?: string | undefined;
  readonly envelopeHash: string;
  readonly exp?: number | undefined;
  readonly id: string;
  readonly path: string;
  readonly payloadHash: string;
  /** Bytes of the envelope; absent in records from before they were counted. */
  readonly size?: number | undefined;
  /** Key that the first slot is for; absent in records of releases that did not note it. */
  readonly slotKeyId?: string | undefined;
  /** Its number among the keys of a binding; absent in records of releases that stored what came. */
  readonly slotKeyNumber?: number | undefined;
  readonly writer: string;
  /** The writer's public key, for readers; only while there is something to deliver. */
  readonly writerKey?: PublicJwk | undefined;
}

/** An envelope that may be stored. */
export interface CheckedEnvelope<H extends EnvelopeHeader | OnceHeader = EnvelopeHeader> {
  readonly header: H;
  readonly read: Pick<ReadEnvelope, 'eh' | 'ph' | 'slotKids'>;
  readonly writerKey: PublicJwk;
  /** As in its record. */
  readonly by?: string | undefined;
  readonly nowSeconds: number;
}

/** The first record of an envelope. @param size - its bytes */
export function firstRecord({ header, read, writerKey, by, nowSeconds }: CheckedEnvelope, size: number) {
  const { exp, id, path, wrt: writer } = header;
  const { eh: envelopeHash, ph: payloadHash } = read;
  const state = 'STORED';
  return { at: nowSeconds, by, envelopeHash, exp, id, path, payloadHash, size, state, writer, writerKey } as const;
}

/** What members are called where they are stored → here. */
export const storedNames = {
  at: 'at',
  by: 'by',
  eh: 'envelopeHash',
  enc: 'slotKeyId',
  exp: 'exp',
  gen: 'slotKeyNumber',
  id: 'id',
  path: 'path',
  ph: 'payloadHash',
  s: 'state',
  sz: 'size',
  v: 'v',
  wkey: 'writerKey',
  wrt: 'writer',
} as const;

/** Writes and reads members by other names. They are written in the order of these, so that JSON.stringify writes what JCS asks for. */
export function shortNames<T extends object>(names: Readonly<Record<string, string & keyof T>>) {
  const pairs = Object.entries(names).toSorted(([one], [other]) => (one < other ? -1 : 1));
  // An object that gets so many members one by one becomes a dictionary, which is slower to fill, to copy and to write.
  const noShort = Object.fromEntries(pairs.map(([as]) => [as, undefined]));
  const noMembers = Object.fromEntries(pairs.map(([, name]) => [name, undefined]));
  return {
    shorten: (members: T): Record<string, JcsValue | undefined> => {
      const short: Record<string, unknown> = { ...noShort };
      for (const [as, name] of pairs) short[as] = members[name];
      return short as JcsObject;
    },
    expand: (short: JcsObject): T => {
      const members: Record<string, unknown> = { ...noMembers };
      for (const [as, name] of pairs) members[name] = short[as];
      return members as T;
    },
  };
}

/** Without this key of a binding something that is stored could never be opened again. */
export interface NeededKey {
  /** `<namespace>/<name>` */
  readonly binding: string;
  /** Of a record that does not say it, from the envelope; undefined if that is gone meanwhile. */
  readonly keyId: () => Promise<string | undefined>;
}

/** Undefined once it is gone. @param path - where it lies behind the barrier */
export async function envelopeAt({ store, barrier }: SealedStore, path: string): Promise<StoredEnvelope | undefined> {
  const [entry] = (await store.range({ key: barrier.keyOf(path) })).entries;
  return entry === undefined ? undefined : readStoredEnvelope(barrier.open(path, entry.value));
}

/** Undefined once the envelope is gone. */
export async function slotKeyAt(place: SealedStore, path: string): Promise<string | undefined> {
  const slot = (await envelopeAt(place, path))?.slots[0];
  return slot === undefined ? undefined : parseJwe(slot, typ.slot, slot.length).header.kid;
}

/** Of a version or wrap with an envelope; undefined for what was not written for a binding. @param envelope - where that lies behind the barrier */
export function neededKeyOf(
  place: SealedStore,
  { path, slotKeyId }: Pick<EnvelopeRecord, 'path' | 'slotKeyId'>,
  envelope: string,
): NeededKey | undefined {
  const binding = bindingOfPath(path);
  if (binding === undefined) return undefined;
  return { binding, keyId: async () => slotKeyId ?? (await slotKeyAt(place, envelope)) };
}
