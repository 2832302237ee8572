/**
 * A test helper for ECDSA malleability: every valid signature has a second valid form.
 * @module
 */

const orderOfP256 = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n;

/** Converts a P-256 signature `(r, s)` in IEEE P1363 format to `(r, n−s)`. */
export function otherSignature(signature: Uint8Array): Uint8Array {
  const s = BigInt(`0x${Buffer.from(signature.subarray(32)).toString('hex')}`);
  const other = (orderOfP256 - s).toString(16).padStart(64, '0');
  return Buffer.concat([signature.subarray(0, 32), Buffer.from(other, 'hex')]);
}
