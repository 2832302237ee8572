/**
 * Creates and parses the CAs that issue workload certificates. Parsing a CA certificate does not make it trustworthy:
 * the caller must have obtained the certificate from the encrypted store or from a signed trust bundle.
 * @module
 */
import {
  encodeAlternativeNames,
  encodeBasicConstraints,
  encodeCommonName,
  encodeKeyUsage,
  encodeSubjectKeyIdentifier,
  extensionIds,
  generateSigningKey,
  getVerifyingKey,
  isIssuedBy,
  keyUsageBits,
  readCertificate,
  signCertificate,
  type CertificateFacts,
  type ReadCertificate,
  type SigningKey,
} from '@letterlock/crypto';
import { ProblemError, workloadLifetimes } from '@letterlock/protocol';
import { isSameList, readFacts } from './read-facts.ts';

/** A CA's certificate, which is all that a verifier needs. */
export interface TrustedAuthority {
  readonly der: Uint8Array;
  readonly read: ReadCertificate;
  /** The CA's name as DER, which each of its leaves repeats as the issuer. */
  readonly name: Uint8Array;
  /** The identifier of the CA's key, which each of its leaves repeats. */
  readonly keyIdentifier: Uint8Array;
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
const authorityUsage = keyUsageBits.keyCertSign | keyUsageBits.cRLSign;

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
export async function extendAuthority(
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

function certify(
  key: SigningKey,
  trustDomain: string,
  validity: Pick<TrustedAuthority, 'notBefore' | 'notAfter'>,
): Authority {
  const publicKey = getVerifyingKey(key);
  // Give each CA a unique name. Otherwise, a verifier could tell two CAs apart only by trying both keys.
  const commonName = `Letterlock workloads ${key.thumbprint.replaceAll(/[^A-Za-z0-9]/g, '').slice(0, 16)}`;
  // Names are compared byte for byte. An extended CA must keep the string type that earlier releases gave its name.
  const name = encodeCommonName(commonName, 'printableString');
  const der = signCertificate({
    subject: name,
    issuer: name,
    publicKey,
    signingKey: key,
    ...validity,
    extensions: [
      encodeBasicConstraints('authority'),
      encodeKeyUsage(authorityUsage),
      encodeAlternativeNames([{ type: 'url', value: `spiffe://${trustDomain}` }], { isCritical: false }),
      encodeSubjectKeyIdentifier(publicKey),
    ],
  });
  return { ...readAuthority(der, trustDomain), key };
}

type AuthorityFacts = CertificateFacts & { readonly read: ReadCertificate };

/** The checks of a CA certificate, in order. Each has a name, and a function that returns true for a violation. */
const profileChecks: readonly (readonly [string, (facts: AuthorityFacts, trustDomain: string) => boolean])[] = [
  ['self_signed', ({ read }) => !isIssuedBy(read, read)],
  ['key', ({ key, isEcdsaWithSha256 }) => key === undefined || !isEcdsaWithSha256],
  ['extensions', ({ extensions }) => !isSameList(extensions, profileExtensions)],
  ['critical', ({ critical }) => !isSameList(critical, [keyUsage, basicConstraints].toSorted())],
  ['constraints', ({ isAuthority, pathLength }) => !isAuthority || pathLength !== 0],
  ['usage', (facts) => facts.keyUsage !== authorityUsage],
  ['name', ({ uris }, trustDomain) => !isSameList(uris, [`spiffe://${trustDomain}`])],
];

/**
 * Parses a CA certificate, and checks that it has the key type, extensions and name that Letterlock's CAs have. The
 * caller must check the certificate's validity dates.
 * @throws 'bad_key' (reason `authority_profile`), or 'bad_proof' or 'bad_key' if the certificate is malformed.
 */
export function readAuthority(der: Uint8Array, trustDomain: string): TrustedAuthority {
  const facts = { ...readFacts(der), read: readCertificate(der) };
  const violated = profileChecks.find(([, isViolated]) => isViolated(facts, trustDomain));
  if (violated !== undefined) {
    throw new ProblemError('bad_key', {
      reason: 'authority_profile',
      detail: `The CA certificate does not meet the requirements for a Letterlock CA: ${violated[0]}`,
    });
  }
  const { read, subject, notBefore, notAfter } = facts;
  return { der, read, name: subject, keyIdentifier: facts.subjectKeyIdentifier!, notBefore, notAfter };
}
