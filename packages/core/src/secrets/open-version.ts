/**
 * Decrypts a binding's secret inside the service, in order to build a new version from it or to encrypt it again. This
 * works only for a secret that is encrypted to the binding's key.
 * @module
 */
import { createIntegrityError, decryptPayload, type SecretBytes } from '@letterlock/crypto';
import type { EnvelopeHeader } from '@letterlock/protocol';
import { findOpenableSlot, openBindingSlot, type BindingSupport } from '../envelopes/binding-slot.ts';
import { readStoredPayload, type StoredEnvelope } from '../envelopes/stored-envelope.ts';
import type { VersionRecord } from './secret-record.ts';

/**
 * Decrypts the content of an envelope that is encrypted to a binding's key. The caller must dispose of the content, and
 * must have decided already that the content may be used.
 * @param expected - The envelope's hash and recipients and, if known, the generation of the binding's key.
 * @throws 'bad_envelope', and the errors of `findOpenableSlot` and `openBindingSlot`.
 */
export async function decryptForService(
  stored: StoredEnvelope,
  bindings: Pick<BindingSupport, 'keys'>,
  expected: Pick<VersionRecord, 'envelopeHash' | 'recipients' | 'slotKeyNumber'>,
): Promise<{ readonly content: SecretBytes; readonly header: EnvelopeHeader }> {
  const openable = await findOpenableSlot(stored, () => expected.recipients[0], bindings, expected.slotKeyNumber);
  const { header, envelopeHash } = openable;
  if (envelopeHash !== expected.envelopeHash) throw createIntegrityError();
  using fileKey = await openBindingSlot(openable);
  const content = await decryptPayload({ payload: readStoredPayload(stored), fileKey, header, eh: envelopeHash });
  return { content, header };
}
