/**
 * Creates certificates with @peculiar/x509, exactly as releases 82299df and 2488e399 do.
 * @module
 */
import type { webcrypto } from 'node:crypto';
import {
  getVerifyingKey,
  secondsToDate,
  type AlternativeName,
  type SigningKey,
  type VerifyingKey,
} from '@letterlock/crypto';
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  KeyUsageFlags,
  KeyUsagesExtension,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509CertificateGenerator,
  type Extension,
} from './x509-library.ts';

export interface ReferenceFields {
  /** The serial number as hex. */
  readonly serialNumber?: string | undefined;
  readonly subject: string;
  readonly issuer: string;
  readonly publicKey: VerifyingKey;
  readonly signingKey: SigningKey;
  readonly notBefore: number;
  readonly notAfter: number;
  readonly extensions: readonly Extension[];
  readonly hash?: 'SHA-256' | 'SHA-384' | undefined;
}

/** Signs a certificate with a P-256 key, and returns it as DER. */
export async function signReferenceCertificate(fields: ReferenceFields): Promise<Uint8Array> {
  const certificate = await X509CertificateGenerator.create({
    serialNumber: fields.serialNumber ?? '40000000000000000000000000000001',
    subject: fields.subject,
    issuer: fields.issuer,
    notBefore: secondsToDate(fields.notBefore),
    notAfter: secondsToDate(fields.notAfter),
    publicKey: exportPublicKeyInfo(fields.publicKey),
    signingKey: toCryptoKey(fields.signingKey),
    signingAlgorithm: { name: 'ECDSA', hash: fields.hash ?? 'SHA-256' },
    extensions: [...fields.extensions],
  });
  return new Uint8Array(certificate.rawData);
}

/** Returns the name and the extensions of a CA. */
export async function buildReferenceAuthority(
  trustDomain: string,
  key: SigningKey,
): Promise<Omit<ReferenceFields, 'notBefore' | 'notAfter'>> {
  const name = `CN=Letterlock workloads ${key.thumbprint.replaceAll(/[^A-Za-z0-9]/g, '').slice(0, 16)}`;
  const publicKey = getVerifyingKey(key);
  const extensions = [
    new BasicConstraintsExtension(true, 0, true),
    new KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign, true),
    new SubjectAlternativeNameExtension([{ type: 'url', value: `spiffe://${trustDomain}` }], false),
    await SubjectKeyIdentifierExtension.create(exportPublicKeyInfo(publicKey)),
  ];
  return { subject: name, issuer: name, publicKey, signingKey: key, extensions };
}

/** Returns the extensions of a leaf. */
export async function buildReferenceLeafExtensions(
  role: 'workload' | 'server',
  names: readonly AlternativeName[],
  issuerKey: SigningKey,
): Promise<readonly Extension[]> {
  const { clientAuth, serverAuth } = ExtendedKeyUsage;
  return [
    new BasicConstraintsExtension(false, undefined, true),
    new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
    new ExtendedKeyUsageExtension(role === 'workload' ? [clientAuth, serverAuth] : [serverAuth]),
    new SubjectAlternativeNameExtension([...names], true),
    await AuthorityKeyIdentifierExtension.create(exportPublicKeyInfo(getVerifyingKey(issuerKey))),
  ];
}

/** Exports a public key as a DER SubjectPublicKeyInfo. */
export function exportPublicKeyInfo(key: VerifyingKey): Buffer<ArrayBuffer> {
  return Buffer.from(key.keyObject.export({ format: 'der', type: 'spki' }));
}

function toCryptoKey(key: SigningKey): webcrypto.CryptoKey {
  return key.keyObject.toCryptoKey({ name: 'ECDSA', namedCurve: 'P-256' }, false, ['sign']);
}
