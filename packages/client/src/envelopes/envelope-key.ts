/** Fetches and verifies the service's envelope key, to which SecretEnvelopes are encrypted. @module */
import { verifyEnvelopeKey, type SealingKey, type VerifyingKey } from '@letterlock/crypto';
import { verifyIntegrity } from '../errors.ts';
import { sendRequest } from '../session/requests.ts';
import type { Session } from '../session/session.ts';
import type { Deadline } from '../transport/deadline.ts';

/** Identifies one generation of the envelope key. */
export interface EnvelopeKeyGeneration {
  /** The generation number, counted from 1. */
  readonly generation: number;
  /** The thumbprint of the public key. */
  readonly keyId: string;
  /** The creation time, in seconds since 1970. */
  readonly createdAt: number;
}

/** A public envelope key whose statement has been verified. */
export interface EnvelopeKey extends EnvelopeKeyGeneration {
  readonly key: SealingKey;
  readonly trustDomain: string;
  /** The service's signed statement of the key (`letterlock-ek+jws`). It does not expire. */
  readonly statement: string;
  /** The key that signed the statement. Its thumbprint is the service's fingerprint. */
  readonly instanceKey: VerifyingKey;
}

/** The current envelope key of a service. */
export interface CurrentEnvelopeKey extends EnvelopeKey {
  /** The earlier generations that have not been retired, newest first. */
  readonly older: readonly EnvelopeKeyGeneration[];
}

/**
 * Fetches the current envelope key, and verifies that the pinned service signed it.
 * @throws LetterlockError 'not_found' outside Kubernetes, or IntegrityError.
 */
export async function fetchEnvelopeKey(session: Session, deadline: Deadline): Promise<CurrentEnvelopeKey> {
  const { value, server } = await sendRequest(session, { route: 'envelopeKey' }, deadline);
  const current = await verifyIntegrity('envelope key', () => readEnvelopeKeyStatement(value.ek, server!.instanceKey));
  return {
    ...current,
    older: value.older.map(({ iat, kid, seq }) => ({ generation: seq, keyId: kid, createdAt: iat })),
  };
}

/**
 * Verifies the statement of an envelope key.
 * @throws ProblemError 'bad_encoding', 'bad_key' or 'bad_proof'.
 */
export function readEnvelopeKeyStatement(statement: string, instanceKey: VerifyingKey): EnvelopeKey {
  const { key, iat, seq, td } = verifyEnvelopeKey(statement, instanceKey);
  return { key, keyId: key.thumbprint, generation: seq, createdAt: iat, trustDomain: td, statement, instanceKey };
}
