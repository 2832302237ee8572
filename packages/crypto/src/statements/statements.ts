/**
 * Signs and verifies the protocol's small statements. The instance key signs receipts (docs/protocol.md#52-receipts),
 * state statements (docs/protocol.md#42-state-and-trust), trust bundles (docs/protocol.md#31-workloads) and binding
 * keys (docs/protocol.md#51-envelopes-for-a-binding). Clients sign request proofs and admin operations
 * (docs/protocol.md#4-challenge-and-proof).
 *
 * This module only parses request proofs; the core package decides whether a proof is valid. The expiry of a state
 * statement is not checked here either. That is left to the caller, because the caller's clock may be wrong.
 * @module
 */
import {
  bindingKeyClaims,
  bundleCharacters,
  bundleClaims,
  canonicalize,
  envelopeKeyClaims,
  limits,
  operationClaims,
  parseJws,
  ProblemError,
  proofClaims,
  readClaims,
  receiptClaims,
  stateClaims,
  typ,
  type BindingKeyClaims,
  type BundleClaims,
  type EnvelopeKeyClaims,
  type OnceSecret,
  type Operation,
  type ParsedJws,
  type ProofClaims,
  type ReceiptClaims,
  type StateClaims,
  type Written,
} from '@letterlock/protocol';
import { hash43 } from '../primitives/bytes.ts';
import { openJws, signJws } from '../jose/jws.ts';
import { importSealingKey, type SealingKey, type SigningKey, type VerifyingKey } from '../keys/keys.ts';

/** Signs a receipt (a statement of a secret's state) with the service's instance key. */
export function signReceipt(key: SigningKey, claims: Written<ReceiptClaims>): string {
  return signJws({ typ: typ.receipt, key, claims });
}

/**
 * Verifies a receipt (the service's signed statement of a secret's state), and checks that the receipt matches each
 * value given in `expected`.
 * @throws 'bad_encoding', 'bad_proof'
 */
export function verifyReceipt(
  jws: string,
  key: VerifyingKey,
  expected: { readonly [Name in 'id' | 'nonce' | 'eh']?: string | undefined } = {},
): ReceiptClaims {
  const claims = openJws(jws, { typ: typ.receipt, key, claims: receiptClaims });
  for (const name of ['id', 'nonce', 'eh'] as const) {
    if (expected[name] !== undefined && claims[name] !== expected[name]) {
      throw new ProblemError('bad_proof', { reason: `receipt_${name}` });
    }
  }
  return claims;
}

/**
 * Signs the statement that a server's TLS key belongs to this installation. `key` is the service's signing key (the
 * instance key).
 */
export function signState(key: SigningKey, claims: StateClaims): string {
  return signJws({ typ: typ.state, key, claims });
}

/**
 * Verifies the signed statement that a server's TLS key belongs to the service. The expiry is not checked.
 * @param expected - `tls` is the thumbprint of the server's TLS key on this connection.
 * @throws 'bad_encoding', 'bad_proof'
 */
export function verifyState(jws: string, key: VerifyingKey, expected: { readonly tls: string }): StateClaims {
  const claims = openJws(jws, { typ: typ.state, key, claims: stateClaims });
  if (claims.tls !== expected.tls) throw new ProblemError('bad_proof', { reason: 'state_tls' });
  return claims;
}

/** Signs a trust bundle (the list of CAs that issue pods' certificates) with the service's signing key. */
export function signBundle(key: SigningKey, claims: BundleClaims): string {
  return signJws({ typ: typ.bundle, key, claims });
}

/**
 * Verifies a trust bundle, which is the service's signed list of the CAs that issue pods' certificates.
 * @param options - `minSeq` is the sequence number of the newest bundle seen so far, or 0 if there was none.
 * @throws 'bad_encoding', or 'bad_proof' with reason signature_invalid, bundle_expired or bundle_older.
 */
export function verifyBundle(
  jws: string,
  key: VerifyingKey,
  options: { readonly nowSeconds: number; readonly minSeq: number },
): BundleClaims {
  const claims = openJws(jws, { typ: typ.bundle, key, claims: bundleClaims, maximumCharacters: bundleCharacters });
  if (claims.seq < options.minSeq) throw new ProblemError('bad_proof', { reason: 'bundle_older' });
  if (options.nowSeconds > claims.exp) throw new ProblemError('bad_proof', { reason: 'bundle_expired' });
  return claims;
}

/** Signs the list of a SecretBinding's public encryption keys, newest first. Writers encrypt to the first key. */
export function signBindingKey(key: SigningKey, claims: BindingKeyClaims): string {
  return signJws({ typ: typ.bindingKey, key, claims });
}

/**
 * Verifies the service's signed list of a SecretBinding's public encryption keys.
 * @param options - `bnd` is the `<namespace>/<name>` of the requested binding.
 * @returns The public key to encrypt to, and the binding's recipients and one-time secrets. Those two lists are empty
 * if the statement omits them.
 * @throws 'bad_encoding', 'bad_key', or 'bad_proof' with reason signature_invalid, binding_key_other or
 * binding_key_expired.
 */
export function verifyBindingKey(
  jws: string,
  key: VerifyingKey,
  options: { readonly nowSeconds: number; readonly bnd: string },
): {
  readonly key: SealingKey;
  readonly seq: number;
  readonly recipients: readonly string[];
  readonly once: readonly OnceSecret[];
} {
  const claims = openJws(jws, { typ: typ.bindingKey, key, claims: bindingKeyClaims });
  if (claims.bnd !== options.bnd) throw new ProblemError('bad_proof', { reason: 'binding_key_other' });
  if (options.nowSeconds > claims.exp) throw new ProblemError('bad_proof', { reason: 'binding_key_expired' });
  const { bk, seq, rcp = [], once = [] } = claims;
  return { key: importSealingKey(bk[0]), seq, recipients: rcp, once };
}

/** Signs the statement of one generation of the envelope key, to which SecretEnvelopes are encrypted. */
export function signEnvelopeKey(key: SigningKey, claims: EnvelopeKeyClaims): string {
  return signJws({ typ: typ.envelopeKey, key, claims });
}

/**
 * Verifies the service's signed statement of an envelope key.
 * @returns The claims, with the public key to encrypt to as `key`.
 * @throws 'bad_encoding', 'bad_key', 'bad_proof'
 */
export function verifyEnvelopeKey(jws: string, key: VerifyingKey): EnvelopeKeyClaims & { readonly key: SealingKey } {
  const claims = openJws(jws, { typ: typ.envelopeKey, key, claims: envelopeKeyClaims });
  return { ...claims, key: importSealingKey(claims.ek) };
}

/**
 * Signs the proof that authenticates one request.
 * @param options - `target` is the request's origin and path. All hashes have 43 base64url characters.
 */
export function createProof(options: {
  readonly key: SigningKey;
  readonly method: string;
  readonly target: string;
  readonly bodyHash: string;
  readonly nonce: string;
  readonly iat: number;
  /**
   * The SHA-256 hash of the TLS exporter value, which ties the signed request to one connection. Omit it if the key
   * that signs the request is also the TLS client key.
   */
  readonly channelBinding?: string;
  readonly writerTokenHash?: string;
}): string {
  const claims = canonicalize({
    bh: options.bodyHash,
    cb: options.channelBinding,
    htm: options.method,
    htu: options.target,
    iat: options.iat,
    nonce: options.nonce,
    th: options.writerTokenHash,
  });
  return signJws({ typ: typ.proof, key: options.key, claims });
}

/**
 * Parses a proof (the JWS that authenticates one request) without verifying its signature.
 * @throws 'bad_encoding', 'too_large'
 */
export function parseProof(compact: string): { readonly jws: ParsedJws; readonly claims: ProofClaims } {
  const jws = parseJws(compact, typ.proof, limits.proofBytes);
  return { jws, claims: readClaims(proofClaims, jws.payload) };
}

/** Signs an admin operation. If several admins must sign, they must all sign identical claims. */
export function signOperation(key: SigningKey, claims: Operation): string {
  return signJws({ typ: typ.operation, key, claims });
}

/**
 * Parses a signed admin operation without verifying it. To verify it, pass the returned `jws` to `verifyJws`. The
 * returned `oh` is the SHA-256 hash of the payload.
 * @throws 'bad_encoding', 'too_large'
 */
export function readOperation(jws: string): {
  readonly jws: ParsedJws;
  readonly operation: Operation;
  readonly oh: string;
} {
  const parsed = parseJws(jws, typ.operation, limits.operationBytes);
  return { jws: parsed, operation: readClaims(operationClaims, parsed.payload), oh: hash43(parsed.payload) };
}
