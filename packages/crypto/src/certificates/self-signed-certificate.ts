/**
 * Creates self-signed X.509 certificates, because TLS and `curl --cert` need a certificate even when only the public
 * key matters. The names and dates in these certificates prove nothing.
 * @module
 */
import { getVerifyingKey, type SigningKey } from '../keys/keys.ts';
import { keyUsageBits, purposeIds } from './certificate-ids.ts';
import {
  encodeAlternativeNames,
  encodeBasicConstraints,
  encodeCommonName,
  encodeKeyUsage,
  encodePurposes,
  signCertificate,
  type AlternativeName,
} from './certificate-writer.ts';

export interface SelfSignedCertificateOptions {
  readonly key: SigningKey;
  /**
   * The certificate's common name, with 1 to 64 characters. The name is only for display, and never grants any
   * permission.
   */
  readonly commonName: string;
  readonly notBeforeSeconds: number;
  readonly notAfterSeconds: number;
  /** The DNS names and IP addresses of a server. A client certificate needs none. */
  readonly hosts?: readonly string[];
}

/**
 * Creates a self-signed certificate that is valid for both TLS clients and servers.
 * @returns The certificate as DER.
 * @throws RangeError if the common name, the validity period or an IP address is invalid.
 */
export function createSelfSignedCertificate(options: SelfSignedCertificateOptions): Uint8Array {
  if (options.commonName.length < 1 || options.commonName.length > 64)
    throw new RangeError('A common name must have 1 to 64 characters');
  if (options.notAfterSeconds <= options.notBeforeSeconds)
    throw new RangeError('A certificate must expire after its start time');
  const name = encodeCommonName(options.commonName, 'utf8String');
  const hosts = (options.hosts ?? []).map((host) => classifyHost(host));
  const der = signCertificate({
    subject: name,
    issuer: name,
    publicKey: getVerifyingKey(options.key),
    signingKey: options.key,
    notBefore: options.notBeforeSeconds,
    notAfter: options.notAfterSeconds,
    extensions: [
      encodeBasicConstraints('leaf'),
      encodeKeyUsage(keyUsageBits.digitalSignature),
      encodePurposes([purposeIds.clientAuth, purposeIds.serverAuth]),
      ...(hosts.length === 0 ? [] : [encodeAlternativeNames(hosts, { isCritical: false })]),
    ],
  });
  return Buffer.from(der.buffer);
}

/** Converts a DER certificate to PEM. */
export function certificatePem(certificate: Uint8Array): string {
  const lines =
    Buffer.from(certificate)
      .toString('base64')
      .match(/.{1,64}/g) ?? [];
  return `-----BEGIN CERTIFICATE-----\n${lines.join('\n')}\n-----END CERTIFICATE-----\n`;
}

function classifyHost(host: string): AlternativeName {
  return { type: /^\d{1,3}(?:\.\d{1,3}){3}$|:/.test(host) ? 'ip' : 'dns', value: host };
}
