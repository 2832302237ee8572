/**
 * Creates and parses the CAs that issue workload certificates. Parsing a CA certificate does not make it trustworthy:
 * the caller must have obtained the certificate from the encrypted store or from a signed trust bundle.
 * @module
 */
import {
  generateSigningKey,
  isIssuedBy,
  getVerifyingKey,
  type ReadCertificate,
  type SigningKey,
} from '@letterlock/crypto';
import { ProblemError, workloadLifetimes } from '@letterlock/protocol';
import { buildAuthorityExtensions, signCertificate } from './certificate-profile.ts';
import { extensionIds, readFacts, type CertificateFacts } from './read-profile.ts';
import { KeyUsageFlags } from './x509-library.ts';

/** A CA's certificate, which is all that a verifier needs. */
export interface TrustedAuthority {
  readonly der: Uint8Array;
  readonly read: ReadCertificate;
  /** The start of the validity period, in Unix seconds. */
  readonly notBefore: number;
  readonly notAfter: number;
}
/** A CA together with its private key. */
export interface Authority extends TrustedAuthority {
  readonly key: SigningKey;
}

const { keyUsage, subjectAlternativeName, basicConstraints, subjectKeyIdentifier } = extensionIds;
const profileExtensions = [subjectKeyIdentifier, keyUsage, subjectAlternativeName, basicConstraints].toSorted();

/** Creates a self-signed CA with a new key for a trust domain. */
export async function createAuthority(options: {
  readonly trustDomain: string;
  readonly nowSeconds: number;
  /** The CA's lifetime in seconds. The default is 90 days. */
  readonly lifetimeSeconds?: number;
}): Promise<Authority> {
  return certify(generateSigningKey('P-256'), options.trustDomain, {
    notBefore: options.nowSeconds - workloadLifetimes.backdated,
    notAfter: options.nowSeconds + (options.lifetimeSeconds ?? workloadLifetimes.authority),
  });
}

/**
 * Signs a CA's certificate again, so that it is valid now and for at least `seconds` more. The key and the name stay the
 * same, and the validity period only grows. Every certificate that the CA has issued therefore stays valid, even if
 * `nowSeconds` comes from a wrong clock.
 */
export function extendAuthority(
  { key, notBefore, notAfter }: Authority,
  options: { readonly trustDomain: string; readonly nowSeconds: number; readonly seconds: number },
): Promise<Authority> {
  return certify(key, options.trustDomain, {
    notBefore: Math.min(notBefore, options.nowSeconds - workloadLifetimes.backdated),
    notAfter: Math.max(notAfter, options.nowSeconds + options.seconds),
  });
}

/** Returns whether a CA is valid now, and stays valid for at least `seconds`. */
export function isValidFor({ notBefore, notAfter }: TrustedAuthority, nowSeconds: number, seconds: number): boolean {
  return notBefore <= nowSeconds && notAfter - nowSeconds >= seconds;
}

async function certify(
  key: SigningKey,
  trustDomain: string,
  validity: Pick<TrustedAuthority, 'notBefore' | 'notAfter'>,
): Promise<Authority> {
  const publicKey = getVerifyingKey(key);
  // Give each CA a unique name. Otherwise, a verifier could tell two CAs apart only by trying both keys.
  const name = `CN=Letterlock workloads ${key.thumbprint.replaceAll(/[^A-Za-z0-9]/g, '').slice(0, 16)}`;
  const der = await signCertificate({
    subject: name,
    issuer: name,
    publicKey,
    signingKey: key,
    ...validity,
    extensions: await buildAuthorityExtensions(trustDomain, publicKey),
  });
  return { ...readAuthority(der, trustDomain), key };
}

/** The checks of a CA certificate, in order. Each has a name, and a function that returns true for a violation. */
const profileChecks: readonly (readonly [string, (facts: CertificateFacts, trustDomain: string) => boolean])[] = [
  ['self_signed', ({ read }) => !isIssuedBy(read, read)],
  ['key', ({ read, isEcdsaWithSha256 }) => read.key.kind !== 'P-256' || !isEcdsaWithSha256],
  ['extensions', ({ extensions }) => !isSameList(extensions, profileExtensions)],
  ['critical', ({ critical }) => !isSameList(critical, [keyUsage, basicConstraints].toSorted())],
  ['constraints', ({ isAuthority, pathLength }) => !isAuthority || pathLength !== 0],
  ['usage', (facts) => facts.keyUsage !== (KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign)],
  ['name', ({ names }, trustDomain) => !isOnlyName(names, `spiffe://${trustDomain}`)],
];

/**
 * Parses a CA certificate, and checks that it has the key type, extensions and name that Letterlock's CAs have. The
 * caller must check the certificate's validity dates.
 * @throws 'bad_key' (reason `authority_profile`).
 */
export function readAuthority(der: Uint8Array, trustDomain: string): TrustedAuthority {
  const facts = readFacts(der);
  const violated = profileChecks.find(([, isViolated]) => isViolated(facts, trustDomain));
  if (violated !== undefined) {
    throw new ProblemError('bad_key', {
      reason: 'authority_profile',
      detail: `The CA certificate does not meet the requirements for a Letterlock CA: ${violated[0]}`,
    });
  }
  const { read, notBefore, notAfter } = facts;
  return { der, read, notBefore, notAfter };
}

export function isSameList(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((item, index) => item === b[index]);
}

function isOnlyName(names: CertificateFacts['names'], uri: string): boolean {
  return names.length === 1 && names[0]!.type === 'url' && names[0]!.value === uri;
}
