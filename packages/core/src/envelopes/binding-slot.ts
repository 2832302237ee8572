/**
 * Validates and decrypts the key slot (the encrypted file key) of an envelope that is encrypted to a binding's public
 * key (mode `svc`, docs/protocol.md#51-envelopes-for-a-binding). The service uses the binding's private key only after
 * checking that the slot belongs to this envelope and binding, and that the reader is one of the envelope's recipients.
 * @module
 */
import {
  isCommittedTo,
  decryptJwe,
  decryptStoredJwe,
  readHeader,
  encryptDeliverySlot,
  encryptJwe,
  type OpeningKey,
  type SealingKey,
  type Keyset,
  type ReadEnvelope,
  type SecretBytes,
  createIntegrityError,
} from '@letterlock/crypto';
import {
  isReservedPath,
  parseJwe,
  ProblemError,
  readBindingPath,
  typ,
  type EnvelopeHeader,
} from '@letterlock/protocol';
import { readStoredEnvelope, writeStoredEnvelope, type StoredEnvelope } from './stored-envelope.ts';

/** The operations on bindings' key pairs that are needed to store and deliver envelopes. */
export interface BindingSlotKeys {
  /**
   * Checks whether writers may encrypt to the binding's public key with the id `keyId`. Returns undefined if they may,
   * and otherwise a reason code.
   */
  findRefusal(binding: string, keyId: string): Promise<string | undefined>;
  /**
   * Returns the binding's newest public key, which writers may encrypt to.
   * @throws 'not_found' if the binding has no key, 'unavailable'
   */
  findWritersKey(binding: string): Promise<SealingKey>;
  /**
   * Returns a private key of a binding by its id.
   * @param binding - The binding, as `<namespace>/<name>`.
   * @param number - The key's generation number, if known. Passing it avoids a search among thousands of keys.
   * @returns Undefined if no generation of the binding's key has this id.
   */
  findOpeningKey(binding: string, keyId: string, number?: number): Promise<OpeningKey | undefined>;
  /**
   * Returns the two keys that are needed to re-encrypt a file key (the key that encrypts a secret's content) before the
   * secret is stored. `from` is the binding's private key for the public key `keyId`, which the writer encrypted to.
   * `to` is a newly created public key of the binding.
   * @throws 'unavailable'
   */
  prepareKeysForStoring(binding: string, keyId: string): Promise<KeysForStoring>;
}

export interface KeysForStoring {
  readonly from: OpeningKey;
  /**
   * The binding's public key to which the service re-encrypts the file key (the key that encrypts a secret's content).
   * The key pair was created after the write request arrived, so no earlier backup of the store contains the private
   * key.
   */
  readonly to: SealingKey;
  readonly toNumber: number;
}

/** The operations on the envelope key, the long-lived key pair to which SecretEnvelopes are encrypted. */
export interface EnvelopeKeyAccess {
  /**
   * Returns the public key of the newest generation. Creates the first generation if there is none.
   * @throws 'unavailable'
   */
  ensureCurrent(): Promise<SealingKey>;
  /**
   * Returns the private key with this thumbprint, or undefined if it was retired or belongs to another installation.
   * @throws 'unavailable'
   */
  findOpeningKey(keyId: string): Promise<OpeningKey | undefined>;
}

/** The dependencies that exist only in an installation with SecretBindings. */
export interface BindingSupport {
  readonly trustDomain: string;
  readonly keys: BindingSlotKeys;
  readonly envelopeKeys?: EnvelopeKeyAccess;
  /**
   * Returns the public keys (keyset) of the pod with this key id, if that pod is waiting for the one-time secret at
   * this path. If this function is absent, no pod counts as waiting.
   */
  readonly awaitingKeyset?: (path: string, id: string) => Promise<Keyset | undefined>;
}

const maxSlotCharacters = 8192;
const fileKeyBytes = 32;

/** Returns whether an envelope is encrypted to a binding's public key, judging by the envelope's first recipient. */
export function isForBinding(recipient: string | undefined): boolean {
  return recipient?.startsWith('spiffe:') === true;
}

/** Returns the binding that a secret's path belongs to, as `<namespace>/<name>`, or undefined for any other path. */
export function findBindingOfPath(path: string): string | undefined {
  const place = readBindingPath(path);
  return place?.secret === undefined ? undefined : `${place.namespace}/${place.binding}`;
}

/**
 * Checks that an envelope header's mode, path, binding and recipients are consistent. Returns the reason code of the
 * first inconsistency, or undefined if there is none.
 * @param holdersOf - Returns the ids of a binding's keepers or readers, or undefined if the service itself holds the
 * binding's private key.
 */
export function findModeViolation(
  { mode, path, bnd, rcp, kind }: EnvelopeHeader,
  support: Pick<BindingSupport, 'trustDomain'> | undefined,
  holdersOf: (binding: string) => readonly string[] | undefined,
): string | undefined {
  // Only paths below `k8s/` belong to bindings. An envelope at any other path must be encrypted directly to its readers
  // (mode `e2e`), and must not name a binding.
  if (!isReservedPath(path)) return mode === 'e2e' && bnd === undefined ? undefined : 'mode_not_served';
  if (support === undefined) return 'mode_not_served';
  if (bnd === undefined || bnd !== findBindingOfPath(path)) return 'binding_not_of_path';
  const holders = holdersOf(bnd);
  if ((mode === 'e2e') !== (holders !== undefined)) return 'mode_not_served';
  if (holders !== undefined) {
    // A one-time secret is encrypted to one pod instead of to keepers. `checkRecipients` verifies that pod's key later.
    if (kind === 'once') return undefined;
    return rcp.every((entry) => holders.includes(entry.slice('k:'.length))) ? undefined : 'recipient_not_holder';
  }
  const [namespace] = bnd.split('/');
  const own = `spiffe://${support.trustDomain}/ns/${namespace}/sa/`;
  return rcp.every((entry) => entry.startsWith('k:') || entry.startsWith(own)) ? undefined : 'recipient_elsewhere';
}

/** A key slot (an encrypted file key) that the service may decrypt for a reader, with the private key to use. */
export interface OpenableSlot {
  readonly slot: string;
  readonly key: OpeningKey;
  readonly envelopeHash: string;
  readonly header: EnvelopeHeader;
}

/**
 * Finds the key slot (the encrypted key to a secret's content) that an envelope has for its binding, and the binding's
 * private key that decrypts the slot. Before it loads the private key, the function checks that the slot belongs to the
 * envelope and that the reader is one of the envelope's recipients. The protocol specifies the order of these checks.
 * @param receivesAs - Returns the SPIFFE id of the reader's ServiceAccount, if the binding selects the reader's pod.
 * @throws 'internal' if the slot or the binding does not belong to the envelope.
 * @throws 'not_found' if the reader is not a recipient, or if the binding's private key no longer exists.
 */
export async function findOpenableSlot(
  stored: StoredEnvelope,
  receivesAs: (binding: string) => string | undefined,
  { keys }: Pick<BindingSupport, 'keys'>,
  keyNumber?: number,
): Promise<OpenableSlot> {
  const { header, eh: envelopeHash } = readHeader(stored.hdr);
  const { bnd: binding, rcp: recipients } = header;
  const [slot] = stored.slots;
  const slotHeader = parseJwe(slot, typ.slot, maxSlotCharacters).header;
  if (slotHeader.eh !== envelopeHash) throw new ProblemError('internal', { reason: 'slot_of_another_envelope' });
  if (binding === undefined || binding !== findBindingOfPath(header.path)) {
    throw new ProblemError('internal', { reason: 'binding_not_of_path' });
  }
  const selector = receivesAs(binding);
  if (selector === undefined || !recipients.includes(selector)) {
    throw new ProblemError('not_found', { reason: 'not_a_recipient' });
  }
  const key = await keys.findOpeningKey(binding, slotHeader.kid!, keyNumber);
  if (key === undefined) throw new ProblemError('not_found', { reason: 'binding_key_dead' });
  return { slot, key, envelopeHash, header };
}

/**
 * Decrypts the key slot that is encrypted to the binding, and returns the file key inside it. The caller must dispose
 * of the file key.
 * @throws 'internal' if the slot cannot be decrypted, or if the file key does not match the commitment (a value derived
 * from the file key) in the envelope's header.
 */
export function openBindingSlot(openable: OpenableSlot): Promise<SecretBytes> {
  return openSlotWith(decryptJwe, openable);
}

async function openSlotWith(
  decrypt: typeof decryptJwe | typeof decryptStoredJwe,
  { slot, key, envelopeHash, header }: OpenableSlot,
): Promise<SecretBytes> {
  let decrypted: ReturnType<typeof decryptStoredJwe>;
  try {
    decrypted = await decrypt(slot, { typ: typ.slot, key });
  } catch (cause) {
    throw new ProblemError('internal', { reason: 'slot_open', cause });
  }
  const { header: opened, plaintext: fileKey } = decrypted;
  const isValid = opened.eh === envelopeHash && fileKey.lengthBytes === fileKeyBytes && isCommittedTo(fileKey, header);
  if (isValid) return fileKey;
  fileKey[Symbol.dispose]();
  throw new ProblemError('internal', { reason: 'file_key_commitment' });
}

/**
 * Decrypts the envelope's file key with the binding's private key, and re-encrypts the file key to the reader.
 * @throws The errors of `findOpenableSlot` and `openBindingSlot`.
 */
export async function encryptBindingSlot(
  stored: StoredEnvelope,
  options: {
    readonly receivesAs: (binding: string) => string | undefined;
    readonly bindings: BindingSupport | undefined;
    readonly to: SealingKey;
    /** The expected envelope hash, from the stored record of the secret version or one-time secret. */
    readonly envelopeHash: string;
    readonly keyNumber: number | undefined;
  },
): Promise<string> {
  if (options.bindings === undefined) throw new ProblemError('not_found', { reason: 'not_a_recipient' });
  const openable = await findOpenableSlot(stored, options.receivesAs, options.bindings, options.keyNumber);
  if (openable.envelopeHash !== options.envelopeHash) throw createIntegrityError();
  using fileKey = await openSlotWith(decryptStoredJwe, openable);
  return await encryptDeliverySlot({
    to: options.to,
    eh: options.envelopeHash,
    content: 'fk',
    plaintext: fileKey.expose(),
  });
}

/** An envelope that is ready to be stored, with the id and generation of the binding key that can decrypt it. */
export interface EnvelopeToStore {
  readonly envelope: Uint8Array;
  readonly slotKeyId?: string;
  readonly slotKeyNumber?: number;
}

/**
 * Re-encrypts an envelope's file key to a binding key that was created after the write request. The key that the writer
 * used may be in a backup of the store, and a backup must not decrypt later writes. An envelope that is not encrypted
 * to a binding's key is returned unchanged.
 *
 * The writer's signature covers only the original encrypted file key (key slot), so a reader could not verify the new
 * one. Readers therefore receive the file key itself, and check it against the commitment (a value derived from the
 * file key) in the signed header.
 * @throws 'bad_envelope' if the slot does not contain the file key that the header commits to, 'unavailable'
 */
export async function renewBindingSlot(
  envelope: Uint8Array,
  { header, eh, slotKids }: Pick<ReadEnvelope, 'header' | 'eh' | 'slotKids'>,
  bindings: Pick<BindingSupport, 'keys'> | undefined,
): Promise<EnvelopeToStore> {
  if (header.mode !== 'svc' || header.bnd === undefined || bindings === undefined) return { envelope };
  const { members, slots } = readStoredEnvelope(envelope);
  const [sent, ...others] = slots;
  const { from, to, toNumber } = await bindings.keys.prepareKeysForStoring(header.bnd, slotKids[0]!);
  const openable = { slot: sent, key: from, envelopeHash: eh, header };
  using fileKey = await openBindingSlot(openable).catch((cause: unknown) => {
    throw new ProblemError('bad_envelope', { reason: 'slot_open', cause });
  });
  const slot = await encryptJwe({ typ: typ.slot, to, header: { eh }, plaintext: fileKey.expose() });
  const renewed = writeStoredEnvelope({ members, slots: [slot, ...others] });
  return { envelope: renewed, slotKeyId: to.thumbprint, slotKeyNumber: toNumber };
}
