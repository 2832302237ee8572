/**
 * Creates and verifies keysets. A keyset is a JWS in which an identity uses its signing key to publish its public
 * encryption key (docs/protocol.md#3-identity).
 * @module
 */
import {
  canonicalize,
  keysetClaims,
  limits,
  parseJws,
  ProblemError,
  readClaims,
  typ,
  type JcsObject,
  type PublicJwk,
} from '@letterlock/protocol';
import { createInvalidSignatureError, signJws, verifyJws } from '../jose/jws.ts';
import {
  importSealingKey,
  importVerifyingKey,
  thumbprint,
  type SealingKey,
  type SigningKey,
  type VerifyingKey,
} from './keys.ts';

/**
 * A verified keyset: an identity's public signing key (`sig`) and encryption key (`enc`). `id` is the thumbprint of
 * `sig`, and `jws` is the signed original. The caller must check the expiry (`exp`).
 */
export interface Keyset {
  readonly id: string;
  readonly sig: VerifyingKey;
  readonly enc: SealingKey;
  readonly seq: number;
  readonly name?: string;
  readonly iat: number;
  readonly exp?: number;
  readonly jws: string;
}

/**
 * Signs a keyset, the JWS in which an identity publishes its public keys.
 * @param options - The sequence number `seq` must increase whenever the encryption key `enc` changes. `name` is only
 * for display and has at most 128 bytes.
 */
export function createKeyset(options: {
  readonly sig: SigningKey;
  readonly enc: SealingKey;
  readonly seq: number;
  readonly iat: number;
  readonly name?: string | undefined;
  readonly exp?: number | undefined;
}): string {
  const claims = canonicalize({
    enc: options.enc.jwk as unknown as JcsObject,
    exp: options.exp,
    iat: options.iat,
    name: options.name,
    seq: options.seq,
    sig: options.sig.jwk as unknown as JcsObject,
  });
  readClaims(keysetClaims, claims);
  return signJws({ typ: typ.keyset, key: options.sig, claims });
}

/**
 * Parses a keyset and verifies it with the signing key that it contains.
 * @throws 'bad_encoding' if the keyset is malformed, 'bad_key' if a key's type or size is not allowed, or 'bad_proof'
 * if the signature is invalid.
 */
export function verifyKeyset(jws: string): Keyset {
  const parsed = parseJws(jws, typ.keyset, limits.keysetBytes);
  const claims = readClaims(keysetClaims, parsed.payload);
  const sig = importVerifyingKey(claims.sig);
  const enc = importSealingKey(claims.enc);
  if (!verifyJws(parsed, sig)) throw createInvalidSignatureError();
  return buildKeyset(jws, claims, sig, enc);
}

/**
 * Parses a keyset that `verifyKeyset` accepted before it was stored, without verifying its signature again. Use it only
 * for a keyset from the encrypted store, which detects any change to a record.
 * @param sig - The keyset's signing key, which the caller has already imported.
 * @throws 'bad_encoding' or 'bad_key' as `verifyKeyset` does, and 'bad_key' if the keyset has a different signing key.
 */
export function readStoredKeyset(jws: string, sig: VerifyingKey): Keyset {
  const claims = readClaims(keysetClaims, parseJws(jws, typ.keyset, limits.keysetBytes).payload);
  if (thumbprint(claims.sig as unknown as PublicJwk) !== sig.thumbprint)
    throw new ProblemError('bad_key', { reason: 'keyset_of_other_key' });
  return buildKeyset(jws, claims, sig, importSealingKey(claims.enc));
}

function buildKeyset(jws: string, claims: ReturnType<typeof keysetClaims>, sig: VerifyingKey, enc: SealingKey): Keyset {
  return {
    id: sig.thumbprint,
    sig,
    enc,
    seq: claims.seq,
    ...(claims.name === undefined ? {} : { name: claims.name }),
    iat: claims.iat,
    ...(claims.exp === undefined ? {} : { exp: claims.exp }),
    jws,
  };
}
