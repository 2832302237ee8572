/** Creates the keys with which a guest uses one link. @module */
import { typ, type JcsObject, type JwsTyp } from '@letterlock/protocol';
import { computeThumbprint, exportPublicKey, signJws } from './web-jose.ts';

/** A guest's keys. A browser can store this object in IndexedDB as it is, and cannot export the private keys. */
export interface GuestKeys {
  /** The thumbprint of the signing key. */
  readonly id: string;
  /** The signed public keys, as a compact JWS. */
  readonly keyset: string;
  /** The private ECDSA key, on the curve P-256. */
  readonly signingKey: CryptoKey;
  /** The private ECDH key, on the curve P-256. */
  readonly openingKey: CryptoKey;
}

/** A guest whose signing key is not a WebCrypto key, such as an invited identity. It cannot decrypt a secret. */
export interface GuestSigner extends Pick<GuestKeys, 'id' | 'keyset'> {
  /** Signs claims as a compact JWS of the given type. */
  readonly sign: (type: JwsTyp, claims: JcsObject) => string | Promise<string>;
}

/**
 * Generates the keys for one link. Store them before the first request that uses them, or a reload loses the secret.
 * @param options - `isExtractable` lets a program write the private keys to a file. The default is false.
 */
export async function createGuestKeys({ isExtractable = false } = {}): Promise<GuestKeys> {
  const signing = await crypto.subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-256' }, isExtractable, [
    'sign',
    'verify',
  ]);
  const opening = await crypto.subtle.generateKey({ name: 'ECDH', namedCurve: 'P-256' }, isExtractable, ['deriveBits']);
  const [sig, enc] = [await exportPublicKey(signing.publicKey), await exportPublicKey(opening.publicKey)];
  const id = await computeThumbprint(sig);
  const claims = { enc, iat: Math.floor(Date.now() / 1000), seq: 1, sig };
  const keyset = await signJws(typ.keyset, claims, signing.privateKey, id);
  return { id, keyset, signingKey: signing.privateKey, openingKey: opening.privateKey };
}

/** Returns the signer for either form of a guest. */
export function toSigner(guest: GuestKeys | GuestSigner): GuestSigner {
  if ('sign' in guest) return guest;
  const { id, keyset, signingKey } = guest;
  return { id, keyset, sign: (type, claims) => signJws(type, claims, signingKey, id) };
}
