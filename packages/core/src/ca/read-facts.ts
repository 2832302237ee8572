/**
 * Parses a certificate that claims to come from a workload CA, for the checks of CAs and of leaves.
 * @module
 */
import { readCertificateFacts, type CertificateFacts } from '@letterlock/crypto';
import { limits, ProblemError } from '@letterlock/protocol';

/**
 * Parses a DER certificate.
 * @throws 'bad_proof' (reason `cert_form`).
 */
export function readFacts(der: Uint8Array): CertificateFacts {
  try {
    if (der.length > limits.certificateBytes) throw new TypeError('The certificate is too long');
    return readCertificateFacts(der);
  } catch (cause) {
    throw new ProblemError('bad_proof', { reason: 'cert_form', cause });
  }
}

/** Returns whether two lists have the same items in the same order. */
export function isSameList(a: readonly (string | undefined)[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((item, index) => item === b[index]);
}
