/**
 * Splits a stored envelope (an encrypted, signed secret) into its parts, and builds the response that delivers it to a
 * reader, without parsing JSON. The header, payload and signature are adjacent in both the envelope and the response,
 * so their text is copied verbatim. Parsing and serialising a large payload would take longer than encrypting it.
 * @module
 */
import { createIntegrityError } from '@letterlock/crypto';
import { canonicalize, decodeUtf8, encodeUtf8, type PublicJwk } from '@letterlock/protocol';

/** The parts of a stored envelope that a delivery needs. */
export interface StoredEnvelope {
  /** The envelope's `hdr`, `payload` and `sig` members as canonical JSON text: `"hdr":…,"payload":…,"sig":…`. */
  readonly members: string;
  /** The envelope's encoded header: the value of its `hdr` field. */
  readonly hdr: string;
  /** The key slots (the file key, encrypted to each reader), in the order of the envelope's recipients. */
  readonly slots: readonly [string, ...string[]];
}

const begin = '{"hdr":"';
const beforePayload = ',"payload":"';
const beforeSlot = ',"slots":["';
const end = '"],"v":1}';

const betweenSlots = '","';

/**
 * Splits the canonical text of an envelope into its parts.
 * @throws 'internal' (reason storage_integrity) if the text is not an envelope.
 */
export function readStoredEnvelope(envelope: Uint8Array): StoredEnvelope {
  const text = decodeUtf8(envelope);
  const at = text.lastIndexOf(beforeSlot);
  const slots = text.slice(at + beforeSlot.length, -end.length).split(betweenSlots) as [string, ...string[]];
  if (!text.startsWith(begin) || at === -1 || !text.endsWith(end) || slots.some((slot) => slot.includes('"')))
    throw createIntegrityError();
  return { members: text.slice(1, at), hdr: text.slice(begin.length, text.indexOf('"', begin.length)), slots };
}

/** Returns the encrypted content of a stored envelope. A compact JWE needs no escapes in JSON. */
export function readStoredPayload({ members }: StoredEnvelope): string {
  const start = members.indexOf(beforePayload) + beforePayload.length;
  return members.slice(start, members.indexOf('"', start));
}

export function writeStoredEnvelope({ members, slots }: Pick<StoredEnvelope, 'members' | 'slots'>): Uint8Array {
  return encodeUtf8(`{${members}${beforeSlot}${slots.join(betweenSlots)}${end}`);
}

/** Serialises a DeliveryResponse as canonical JSON. */
export function writeDelivery(parts: {
  readonly dlv: string;
  readonly dslot: string;
  readonly stored: StoredEnvelope;
  readonly writerKey: PublicJwk;
}): string {
  const wkey = canonicalize({ ...parts.writerKey });
  return `{"dlv":"${parts.dlv}","dslot":"${parts.dslot}",${parts.stored.members},"v":1,"wkey":${wkey}}`;
}
