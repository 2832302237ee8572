/**
 * Creates and verifies deliveries (docs/protocol.md#6-delivery). A delivery is the server's response to a request to
 * read a secret. It includes the file key (the key that encrypts the secret's content), encrypted to the reader, and a
 * statement that the service has signed. No content is returned to the caller until every check has passed.
 * @module
 */
import {
  deliveryClaims,
  encodeUtf8,
  parseJwe,
  parseJws,
  ProblemError,
  readClaims,
  typ,
  type DeliveryClaims,
  type DeliveryResponse,
  type EnvelopeHeader,
  type PlanRequirement,
  type Written,
} from '@letterlock/protocol';
import { hash43 } from '../primitives/bytes.ts';
import { checkPayloadForm, readHeader, readSignature, findSlotIndex, verifyStatement } from './envelope.ts';
import { defaultJwsCharacters, signJws, verifyJws } from '../jose/jws.ts';
import { readKeeperSlot, splitPassedKey } from './keeper-slot.ts';
import {
  importVerifyingKey,
  type OpeningKey,
  type SealingKey,
  type SigningKey,
  type VerifyingKey,
} from '../keys/keys.ts';
import { fileKeyBytes, isCommittedTo, decryptPayload } from './payload.ts';
import { SecretBytes } from '../primitives/secret-bytes.ts';
import { decryptJwe, encryptJwe, slotCharacters } from '../jose/slot.ts';

/**
 * The details of the reader's request, which the service's response must match. If the claim id (`cid`) or `nonce` is
 * omitted here, the response must omit that field too.
 */
export interface ExpectedDelivery {
  /**
   * The ID of the one-time secret that was opened. Set either this field or `path`, which is for a versioned secret.
   */
  readonly id?: string;
  readonly path?: string;
  readonly cid?: string;
  /**
   * The nonce in the reader's signed request. Absent if the reader authenticated with a TLS client certificate instead.
   */
  readonly nonce?: string | undefined;
  readonly readerId: string;
  /**
   * The reader's `spiffe://…` name, if the reader is a pod. Setting this field lets the reader accept the secret's
   * decryption key from the service or a keeper, instead of only from the writer.
   */
  readonly selector?: string;
  /**
   * Whether the reader accepts the decryption key from the service for any secret that is encrypted to a binding's key.
   * The publisher and a binding's recipients need this, because writers do not name them.
   */
  readonly acceptsServiceKey?: boolean;
  /**
   * The IDs of the keepers that a pod trusts. If this is set, the pod accepts a versioned secret only if one of these
   * keepers passed the secret's decryption key. By default, the pod accepts any keeper that the writer encrypted to.
   */
  readonly keepers?: readonly string[] | undefined;
  /** The body hashes of all requests that the reader sent to open this secret, including retries. */
  readonly sentBodyHashes: readonly string[];
  /** Returns whether the reader trusts the writer with this ID. By default, any writer is accepted. */
  readonly isWriterAllowed?: (wrt: string) => boolean;
}

export interface DeliveryToOpen {
  readonly response: DeliveryResponse;
  readonly expected: ExpectedDelivery;
  readonly instanceKey: VerifyingKey;
  /**
   * The private key that decrypts the response. If the request carried a single-use public key (`rpk`), this is the
   * matching private key. Otherwise it is the reader's long-lived decryption key.
   */
  readonly deliveryKey: OpeningKey;
  /** The reader's own encryption keys, both current and previous. */
  readonly encryptionKeys: readonly OpeningKey[];
}

export interface OpenedDelivery {
  readonly header: EnvelopeHeader;
  readonly content: SecretBytes;
  readonly delivery: DeliveryClaims;
  readonly writer: VerifyingKey;
  /**
   * The keeper that passed the secret's decryption key to the reader, if any. If `requirement` is set, the reader must
   * have a delivery plan that meets the requirement before it uses the secret.
   */
  readonly passedBy?: { readonly keeper: string; readonly requirement: PlanRequirement | undefined };
}

/**
 * The verified response to a read, with the secret's decryption key (the file key) instead of the decrypted content.
 * Keepers use it to pass that key to pods.
 */
export interface DeliveredKey extends Omit<OpenedDelivery, 'content'> {
  readonly fileKey: SecretBytes;
  readonly envelopeHash: string;
}

/**
 * The form in which a response carries the file key, which decrypts the secret. With `slot`, the writer encrypted the
 * file key to the reader. With `fk`, the service supplies the file key itself. With `kslot`, a keeper encrypted the
 * file key to the reader and signed the result.
 */
type SlotContent = 'slot' | 'fk' | 'kslot';

/**
 * Encrypts a secret's file key (the key that decrypts its content) to the reader, for one response. `plaintext` is
 * either the file key itself, or a copy of the file key that a writer or keeper has already encrypted.
 */
export function encryptDeliverySlot(options: {
  readonly to: SealingKey;
  readonly eh: string;
  readonly content: SlotContent;
  readonly plaintext: Uint8Array | string;
}): Promise<string> {
  const plaintext = typeof options.plaintext === 'string' ? encodeUtf8(options.plaintext) : options.plaintext;
  return encryptJwe({
    typ: typ.deliverySlot,
    to: options.to,
    header: { eh: options.eh, ct: options.content },
    plaintext,
  });
}

/**
 * Signs the statement in which the service declares which secret it delivers to which reader. `key` is the service's
 * signing key (the instance key).
 */
export function signDelivery(key: SigningKey, claims: Written<DeliveryClaims>): string {
  return signJws({ typ: typ.delivery, key, claims });
}

/**
 * Verifies the service's response to a request to read a secret, and decrypts the secret. The checks run in the order
 * that docs/protocol.md#6-delivery specifies.
 * @throws 'bad_encoding' if the response is malformed, 'bad_key' for an invalid writer key, or 'bad_envelope' for
 * anything else.
 */
export async function openDelivery(options: DeliveryToOpen): Promise<OpenedDelivery> {
  const { fileKey, envelopeHash: eh, ...opened } = await verifyAndOpenSlot(options);
  using key = fileKey;
  const content = await decryptPayload({ payload: options.response.payload, fileKey: key, header: opened.header, eh });
  return { ...opened, content };
}

/**
 * Verifies the service's response when a keeper reads a secret. Returns the file key (the key that encrypts the
 * secret's content) without decrypting the content. The caller must dispose of the file key.
 * @throws The same errors as `openDelivery`.
 */
export async function openDeliveredKey(options: DeliveryToOpen): Promise<DeliveredKey> {
  const opened = await verifyAndOpenSlot(options);
  if (isCommittedTo(opened.fileKey, opened.header)) return opened;
  opened.fileKey[Symbol.dispose]();
  throw createEnvelopeError('envelope_integrity');
}

async function verifyAndOpenSlot(options: DeliveryToOpen): Promise<DeliveredKey> {
  const { response: answer, expected } = options;
  if ((expected.id === undefined) === (expected.path === undefined)) {
    throw new TypeError('Cannot open a delivery: exactly one of expected.id and expected.path is required');
  }
  const read = parseResponse(answer);
  const { header, eh, ph } = read;
  const writer = importVerifyingKey(answer.wkey);
  const { sh } = verifyStatement(read, writer);
  requireThat(isRequestedItem(header, expected), 'delivery_other_item');
  requireThat(header.exp === undefined || header.exp > read.delivery.at, 'envelope_expired');
  const origin = findKeyOrigin(header, expected);
  requireThat(expected.isWriterAllowed?.(header.wrt) ?? true, 'writer_not_allowed');
  requireThat(verifyJws(read.deliveryJws, options.instanceKey), 'delivery_signature');
  checkDelivery(read.delivery, options, { eh, ph, id: header.id, kind: header.kind });
  try {
    const slotHash = origin.index === undefined ? undefined : sh[origin.index];
    const opened = await openSlots(options, { header, eh, content: origin.content, slotHash });
    return { ...opened, header, envelopeHash: eh, delivery: read.delivery, writer };
  } catch (cause) {
    // Use the same error for every decryption failure, so that the error does not show an attacker which step failed.
    throw createEnvelopeError('envelope_integrity', cause);
  }
}

function parseResponse(answer: DeliveryResponse) {
  const header = readHeader(answer.hdr);
  checkPayloadForm(answer.payload, header.eh);
  const deliveryJws = parseJws(answer.dlv, typ.delivery, defaultJwsCharacters);
  return {
    ...header,
    ph: hash43(answer.payload),
    signature: readSignature(answer.sig),
    deliveryJws,
    // Parse the service's delivery statement before verifying its signature, because an earlier check needs the
    // statement's delivery time (`at`) to decide whether the secret had expired. This is safe, because no private key
    // is used until the signature has been verified too.
    delivery: readClaims(deliveryClaims, deliveryJws.payload),
  };
}

function isRequestedItem(header: EnvelopeHeader, expected: ExpectedDelivery): boolean {
  return expected.id === undefined
    ? header.kind === 'kv' && header.path === expected.path
    : header.kind === 'once' && header.id === expected.id;
}

/**
 * Determines who must supply the secret's decryption key (the file key). If the writer encrypted the file key to this
 * reader, the reader uses that copy. Otherwise the reader must be a pod, and the service or a keeper supplies the file
 * key.
 */
function findKeyOrigin(
  header: EnvelopeHeader,
  { readerId, selector, keepers, acceptsServiceKey }: ExpectedDelivery,
): { readonly content: SlotContent; readonly index?: number } {
  if (acceptsServiceKey === true && header.mode === 'svc') return { content: 'fk' };
  const index = findSlotIndex(header, readerId);
  const isPassedOn = header.mode === 'e2e' && header.bnd !== undefined && selector !== undefined;
  // A pod that lists trusted keepers must get every versioned secret through one of those keepers. The keeper checks
  // who wrote the secret, so a secret that bypasses the keepers could have been written by anyone.
  requireThat(keepers === undefined || header.kind === 'once' || (isPassedOn && index < 0), 'keeper_missing');
  if (index >= 0) return { content: 'slot', index };
  if (isPassedOn) return { content: 'kslot' };
  requireThat(selector !== undefined && header.rcp.includes(selector), 'envelope_recipient');
  return { content: 'fk' };
}

function checkDelivery(
  delivery: DeliveryClaims,
  { response: answer, expected }: DeliveryToOpen,
  item: { readonly eh: string; readonly ph: string; readonly id: string; readonly kind: EnvelopeHeader['kind'] },
): void {
  requireThat(delivery.kid === expected.readerId, 'delivery_other_reader');
  requireThat(delivery.nonce === expected.nonce, 'delivery_nonce');
  requireThat(delivery.cid === expected.cid, 'delivery_claim');
  requireThat(delivery.id === item.id && delivery.eh === item.eh && delivery.ph === item.ph, 'delivery_other_item');
  requireThat(delivery.ds === hash43(answer.dslot), 'delivery_slot_hash');
  const { bhs, cid, n, until } = delivery;
  if (item.kind === 'kv') {
    const isPlain = cid === undefined && n === undefined && bhs === undefined && until === undefined;
    requireThat(delivery.st === 'READ' && isPlain, 'delivery_form');
    return;
  }
  requireThat(
    delivery.st === 'CLAIMED' && cid !== undefined && until !== undefined && bhs !== undefined && bhs.length === n,
    'delivery_form',
  );
  // `bhs` lists the body hashes of the requests for which the service delivered this secret. If this reader never sent
  // one of those requests, someone else has signed a request with the reader's private key.
  requireThat(
    bhs!.every((hash) => expected.sentBodyHashes.includes(hash)),
    'delivery_shared',
  );
}

/**
 * Decrypts the file key (the key that encrypts a secret's content) in the service's response. The service always
 * encrypts the file key to the reader. Inside that layer, the file key may have been encrypted a second time, by the
 * writer or a keeper, whose signature then authenticates the inner layer.
 */
async function openSlots(
  options: DeliveryToOpen,
  {
    header,
    eh,
    content,
    slotHash,
  }: {
    readonly header: EnvelopeHeader;
    readonly eh: string;
    readonly content: SlotContent;
    readonly slotHash: string | undefined;
  },
): Promise<Pick<DeliveredKey, 'fileKey' | 'passedBy'>> {
  const outer = await decryptJwe(options.response.dslot, { typ: typ.deliverySlot, key: options.deliveryKey });
  using inside = outer.plaintext;
  requireThat(outer.header.eh === eh && outer.header.ct === content, 'delivery_slot_header');
  if (content === 'fk') return { fileKey: requireFileKey(SecretBytes.copy(inside.expose())) };
  const text = Buffer.from(inside.expose()).toString('latin1');
  if (content === 'slot') {
    requireThat(hash43(text) === slotHash, 'envelope_hash');
    return { fileKey: requireFileKey(await openReaderSlot(options, text, eh)) };
  }
  const { keeper, slot } = verifyKeeperSlot(text, { header, eh, expected: options.expected });
  using passed = await openReaderSlot(options, slot, eh);
  const { fileKey, requirement } = splitPassedKey(passed);
  return { fileKey: requireFileKey(fileKey), passedBy: { keeper, requirement } };
}

async function openReaderSlot(options: DeliveryToOpen, slot: string, eh: string): Promise<SecretBytes> {
  const parsed = parseJwe(slot, typ.slot, slotCharacters);
  const key = options.encryptionKeys.find((candidate) => candidate.thumbprint === parsed.header.kid);
  requireThat(parsed.header.eh === eh, 'slot_header');
  requireThat(key !== undefined, 'slot_for_other_key');
  return (await decryptJwe(slot, { typ: typ.slot, key: key! })).plaintext;
}

/**
 * Verifies the signed message in which a keeper passes a secret's decryption key to a pod, and returns that key, still
 * encrypted. The writer must have named the keeper as a recipient of the secret, and the message must be for this
 * reader and this version of the secret.
 */
function verifyKeeperSlot(
  jws: string,
  {
    header,
    eh,
    expected,
  }: { readonly header: EnvelopeHeader; readonly eh: string; readonly expected: ExpectedDelivery },
): { readonly keeper: string; readonly slot: string } {
  const { keeper, receiver, envelopeHash, slot } = readKeeperSlot(jws);
  requireThat(header.rcp.includes(`k:${keeper}`), 'keeper_not_named');
  requireThat(expected.keepers?.includes(keeper) ?? true, 'keeper_not_believed');
  requireThat(receiver === expected.readerId, 'slot_for_other_reader');
  requireThat(envelopeHash === eh, 'slot_header');
  return { keeper, slot };
}

function requireFileKey(bytes: SecretBytes): SecretBytes {
  if (bytes.lengthBytes === fileKeyBytes) return bytes;
  bytes[Symbol.dispose]();
  throw createEnvelopeError('file_key_length');
}

function requireThat(isTrue: boolean, reason: string): void {
  if (!isTrue) throw createEnvelopeError(reason);
}

function createEnvelopeError(reason: string, cause?: unknown): ProblemError {
  return new ProblemError('bad_envelope', { reason, cause });
}
