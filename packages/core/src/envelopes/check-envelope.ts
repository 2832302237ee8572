/**
 * Validates an envelope's writer, times, recipients and keys before it is stored (docs/protocol.md#5-envelope).
 * @module
 */
import { verifyEnvelope, type Keyset, type ReadEnvelope } from '@letterlock/crypto';
import { lifetimes, ProblemError, type EnvelopeHeader, type OnceHeader } from '@letterlock/protocol';
import type { Permitted } from '../policy/permitted.ts';
import { findModeViolation, type BindingSupport } from './binding-slot.ts';
import type { CheckedEnvelope } from './envelope-record.ts';

export type CurrentKeyset = (id: string) => Promise<Keyset | undefined>;

/** The header type for one kind of envelope. */
type HeaderOf<K extends EnvelopeHeader['kind']> = K extends 'once' ? OnceHeader : EnvelopeHeader;

/**
 * Validates an envelope (an encrypted, signed secret) that the caller wants to store.
 * @param kind - The kind of envelope that the calling API endpoint accepts.
 * @throws 'bad_envelope' if the envelope is invalid. The error's text is the same whatever the cause.
 * @throws 'unknown_recipient' if a recipient is not registered or has a newer key.
 * @throws 'denied' if the caller has no registered public keys (keyset).
 */
export async function checkEnvelope<K extends EnvelopeHeader['kind']>(
  kind: K,
  permitted: Permitted<'wrap.store' | 'secret.write'>,
  read: ReadEnvelope,
  nowSeconds: number,
  currentKeyset: CurrentKeyset,
  bindings?: BindingSupport,
): Promise<CheckedEnvelope<HeaderOf<K>>> {
  const { caller, action } = permitted;
  const { header } = read;
  if (action.id !== header.id || action.path !== header.path || action.writer !== header.wrt) {
    throw new TypeError('Cannot store the envelope: the request was authorised for a different envelope');
  }
  const reason =
    findHeaderViolation(header, kind, caller.id, nowSeconds) ??
    findModeViolation(header, bindings, (name) => permitted.listKeyHolders(name));
  if (reason !== undefined) throw new ProblemError('bad_envelope', { reason });
  const keyset = caller.keyset ?? (await currentKeyset(caller.id));
  if (keyset === undefined) throw new ProblemError('denied', { reason: 'writer_not_registered' });
  verifyEnvelope(read, keyset.sig);
  await checkRecipients(read, nowSeconds, chooseKeysetLookup(header, currentKeyset, bindings));
  await checkBindingKey(read, bindings);
  const { workload } = caller;
  const by = workload && `sa:${workload.ns}/${workload.sa}`;
  return { header: header as HeaderOf<K>, read, writerKey: keyset.sig.jwk, by, nowSeconds };
}

/**
 * Chooses the function that looks up the public keys of an envelope's recipients. For a binding's one-time secret, the
 * recipient is a pod that is waiting for that secret, and not a registered identity.
 */
function chooseKeysetLookup(
  { kind, mode, bnd, path }: EnvelopeHeader,
  currentKeyset: CurrentKeyset,
  bindings: BindingSupport | undefined,
): CurrentKeyset {
  if (kind !== 'once' || mode !== 'e2e' || bnd === undefined) return currentKeyset;
  return async (id) => bindings?.awaitingKeyset?.(path, id);
}

/**
 * Returns the reason code of the first problem in an envelope's header, or undefined if there is none. The encrypted
 * content must be inside the envelope (`enc: inline`), because the protocol reserves streamed content for a later
 * release.
 */
function findHeaderViolation(
  { enc, exp, iat, kind, wrt }: EnvelopeHeader,
  served: EnvelopeHeader['kind'],
  callerId: string,
  nowSeconds: number,
): string | undefined {
  if (kind !== served) return 'kind_not_served';
  if (enc !== 'inline') return 'stream_not_served';
  if (wrt !== callerId) return 'writer_is_not_caller';
  if (Math.abs(iat - nowSeconds) > lifetimes.issuedAtSkew) return 'issued_at_skew';
  // An absent `exp` means that the envelope never expires. The header of a one-time secret always has `exp`.
  return exp !== undefined && exp <= nowSeconds ? 'envelope_expired' : undefined;
}

/**
 * Checks that each identity (`k:<id>`) among an envelope's recipients is registered, and that the envelope is encrypted
 * to that identity's current public key. Once an identity has replaced a stolen key, no new secret can therefore be
 * encrypted to the stolen key. Recipients are looked up by identity instead of by encryption key, because anyone can
 * register someone else's public encryption key as their own.
 */
export async function checkRecipients(
  read: ReadEnvelope,
  nowSeconds: number,
  currentKeyset: CurrentKeyset,
): Promise<void> {
  const { rcp, mode } = read.header;
  // In mode `svc` (the service holds the binding's private key), the envelope's first recipient is the binding itself.
  // The recipient identities come after it.
  const offset = mode === 'svc' ? 1 : 0;
  for (const [index, id] of rcp.filter((entry) => entry.startsWith('k:')).entries()) {
    const keyset = await currentKeyset(id.slice('k:'.length));
    // An unknown recipient and an outdated key get the same error text, so that a writer cannot find out whether an id
    // is registered.
    const detail = `Recipient ${index + offset + 1} of the envelope is not registered, or has a newer key`;
    if (keyset === undefined || (keyset.exp !== undefined && keyset.exp <= nowSeconds)) {
      throw new ProblemError('unknown_recipient', { reason: 'recipient_not_registered', detail });
    }
    if (read.slotKids[index + offset] !== keyset.enc.thumbprint) {
      throw new ProblemError('unknown_recipient', { reason: 'recipient_key_not_current', detail });
    }
  }
}

/**
 * Checks that an envelope for a binding is encrypted to one of the binding's public keys that writers may still use.
 */
async function checkBindingKey(
  { header, slotKids }: ReadEnvelope,
  bindings: BindingSupport | undefined,
): Promise<void> {
  if (header.mode !== 'svc' || header.bnd === undefined || bindings === undefined) return;
  const reason = await bindings.keys.findRefusal(header.bnd, slotKids[0]!);
  const detail = "The envelope is not encrypted to the binding's current key: fetch that key and encrypt again";
  if (reason !== undefined) throw new ProblemError('unknown_recipient', { reason, detail });
}
