/**
 * Parses a certificate as releases 82299df and 2488e399 do: by node:crypto for keys and signatures, and by
 * the library @peculiar/x509 for extensions. The certificate is rejected if either parser fails.
 * @module
 */
import { extensionIds, readCertificate, type ReadCertificate } from '@letterlock/crypto';
import { limits, ProblemError } from '@letterlock/protocol';
import {
  BasicConstraintsExtension,
  ExtendedKeyUsageExtension,
  KeyUsagesExtension,
  SubjectAlternativeNameExtension,
  X509Certificate,
  type Extension,
} from './x509-library.ts';

export interface ReferenceFacts {
  readonly read: ReadCertificate;
  readonly subject: string;
  /** The start of the validity period, in Unix seconds. */
  readonly notBefore: number;
  readonly notAfter: number;
  readonly isEcdsaWithSha256: boolean;
  /** The sorted OIDs of all extensions. A repeated extension is listed each time that it occurs. */
  readonly extensions: readonly string[];
  /** The sorted OIDs of the critical extensions. */
  readonly critical: readonly string[];
  /** The key usage as @peculiar/x509 flags, or 0 if the extension is missing. */
  readonly keyUsage: number;
  /** The sorted OIDs of the extended key usages. */
  readonly purposes: readonly string[];
  readonly names: readonly { readonly type: string; readonly value: string }[];
  readonly isAuthority: boolean;
  readonly pathLength: number | undefined;
}

/**
 * Parses a DER certificate.
 * @throws 'bad_proof' (reason `cert_form`).
 */
export function readReferenceFacts(der: Uint8Array): ReferenceFacts {
  try {
    // Require DER. The parsers would also accept PEM, which TLS never supplies.
    if (der[0] !== 0x30 || der.length > limits.certificateBytes)
      throw new TypeError('The certificate is too long or is not DER');
    const read = readCertificate(der);
    const parsed = new X509Certificate(Buffer.from(der));
    const { hash, name } = parsed.signatureAlgorithm as {
      readonly name: string;
      readonly hash?: { readonly name: string };
    };
    const basic = findExtension(parsed, extensionIds.basicConstraints, BasicConstraintsExtension);
    const usage = findExtension(parsed, extensionIds.keyUsage, KeyUsagesExtension);
    const purposes = findExtension(parsed, extensionIds.extendedKeyUsage, ExtendedKeyUsageExtension);
    const names = findExtension(parsed, extensionIds.subjectAlternativeName, SubjectAlternativeNameExtension);
    return {
      read,
      subject: parsed.subject,
      notBefore: parsed.notBefore.getTime() / 1000,
      notAfter: parsed.notAfter.getTime() / 1000,
      isEcdsaWithSha256: name === 'ECDSA' && hash?.name === 'SHA-256',
      extensions: parsed.extensions.map(({ type }) => type).toSorted(),
      critical: parsed.extensions
        .filter(({ critical }) => critical)
        .map(({ type }) => type)
        .toSorted(),
      keyUsage: usage?.usages ?? 0,
      purposes: (purposes?.usages ?? []).map(String).toSorted(),
      names: (names?.names.items ?? []).map(({ type, value }) => ({ type, value })),
      // Treat the certificate as a CA if either node:crypto or @peculiar/x509 says that it is one.
      isAuthority: read.certificate.ca || (basic?.ca ?? false),
      pathLength: basic?.pathLength,
    };
  } catch (cause) {
    throw new ProblemError('bad_proof', { reason: 'cert_form', cause });
  }
}

function findExtension<T extends Extension>(
  certificate: X509Certificate,
  id: string,
  kind: new (raw: NodeJS.BufferSource) => T,
): T | undefined {
  const found = certificate.extensions.find(({ type }) => type === id);
  // @peculiar/x509 has already parsed the extensions that it recognises. Parse any other extension from its raw bytes.
  return found === undefined || found instanceof kind ? found : new kind(found.rawData);
}
