/** Decrypts a SecretEnvelope with the service's envelope key. @module */
import {
  decodeContent,
  decodeSecretMap,
  decryptPayload,
  secretMapType,
  type OpeningKey,
  type SecretBytes,
} from '@letterlock/crypto';
import { openBindingSlot } from '../envelopes/binding-slot.ts';
import type { VerifiedEnvelope } from './verify-spec.ts';

/** An envelope's decrypted content, and the names of the values in it. */
export interface OpenedContent {
  readonly content: SecretBytes;
  readonly names: readonly string[];
}

/**
 * Decrypts an envelope whose writer has been authorised. The caller must dispose of the content.
 * @returns Undefined if the envelope cannot be decrypted, or does not hold keys and values.
 */
export async function openContent(
  { envelope, read: { header, eh } }: VerifiedEnvelope,
  key: OpeningKey,
): Promise<OpenedContent | undefined> {
  let content: SecretBytes | undefined;
  try {
    using fileKey = await openBindingSlot({ slot: envelope.slots[0]!, key, envelopeHash: eh, header });
    content = await decryptPayload({ payload: envelope.payload, fileKey, header, eh });
    const decoded = decodeContent(content.expose());
    if (decoded.type !== secretMapType) throw new TypeError('The content is not a secret map');
    const values = decodeSecretMap(decoded.content);
    for (const value of values.values()) value[Symbol.dispose]();
    return { content, names: [...values.keys()] };
  } catch {
    content?.[Symbol.dispose]();
    return undefined;
  }
}
