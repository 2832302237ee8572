/**
 * Strictly verifies workload certificates (docs/protocol.md#31-workloads). This check must follow every TLS handshake,
 * because OpenSSL accepts leaf certificates that are CAs or that have two names. Names must match exactly and are never
 * normalised.
 * @module
 * @mutated
 */
import {
  encodeEmptyName,
  extensionIds,
  isCertificateSignedBy,
  keyUsageBits,
  purposeIds,
  type CertificateFacts,
  type VerifyingKey,
} from '@letterlock/crypto';
import { ProblemError, readWorkloadUri, workloadLifetimes, type WorkloadIdentity } from '@letterlock/protocol';
import type { TrustedAuthority } from './authority.ts';
import { isSameList, readFacts } from './read-facts.ts';

/**
 * A workload's identity according to its certificate. The certificate's key may have been revoked since the certificate
 * was issued, so the caller must compare that key with the current key in the pod's stored enrolment record.
 */
export interface Svid {
  readonly identity: WorkloadIdentity;
  readonly key: VerifyingKey;
  /** When the certificate expires, in Unix seconds. */
  readonly notAfter: number;
}

export interface SvidRules {
  readonly trustDomain: string;
  /** The CAs in the current trust bundle. */
  readonly authorities: readonly TrustedAuthority[];
  readonly nowSeconds: number;
}

const { keyUsage, subjectAlternativeName, basicConstraints, authorityKeyIdentifier, extendedKeyUsage } = extensionIds;
const profileExtensions = [
  keyUsage,
  subjectAlternativeName,
  basicConstraints,
  authorityKeyIdentifier,
  extendedKeyUsage,
].toSorted();
const criticalExtensions = [keyUsage, subjectAlternativeName, basicConstraints].toSorted();
const purposes: readonly string[] = [purposeIds.clientAuth, purposeIds.serverAuth].toSorted();
const emptyName = encodeEmptyName();

/** The checks, in order. Each has the reason that is logged, and a function that returns true for a violation. */
const rules: readonly (readonly [string, (facts: CertificateFacts, rules: SvidRules) => boolean])[] = [
  ['cert_signature', ({ isEcdsaWithSha256 }) => !isEcdsaWithSha256],
  [
    'cert_chain',
    (facts, { authorities, nowSeconds }) => !authorities.some((each) => isIssuer(each, facts, nowSeconds)),
  ],
  ['cert_not_yet_valid', ({ notBefore }, { nowSeconds }) => nowSeconds < notBefore],
  ['cert_expired', ({ notAfter }, { nowSeconds }) => nowSeconds > notAfter],
  ['cert_lifetime', ({ notBefore, notAfter }) => notAfter - notBefore > workloadLifetimes.leafMaximum],
  ['cert_key', ({ key }) => key === undefined],
  ['cert_subject', ({ subject }) => Buffer.compare(subject, emptyName) !== 0],
  ['cert_extensions', ({ extensions }) => !isSameList(extensions, profileExtensions)],
  ['cert_critical', ({ critical }) => !isSameList(critical, criticalExtensions)],
  ['cert_authority', ({ isAuthority, pathLength }) => isAuthority || pathLength !== undefined],
  ['cert_key_usage', (facts) => facts.keyUsage !== keyUsageBits.digitalSignature],
  ['cert_purpose', (facts) => !isSameList(facts.purposes, purposes)],
  ['cert_names', ({ uris }) => uris.length !== 1 || uris[0] === undefined],
  ['cert_identity', ({ uris }, { trustDomain }) => readWorkloadUri(uris[0]!)?.td !== trustDomain],
];

/**
 * Verifies a workload certificate and returns its identity.
 * @param der - The leaf certificate that the TLS peer presented.
 * @throws 'bad_proof' with the reason of the first check that fails.
 */
export function parseSvid(der: Uint8Array, given: SvidRules): Svid {
  const facts = readFacts(der);
  const violated = rules.find(([, isViolated]) => isViolated(facts, given));
  if (violated !== undefined) throw new ProblemError('bad_proof', { reason: violated[0] });
  const { uris, key, notAfter } = facts;
  return { identity: readWorkloadUri(uris[0]!)!, key: key!, notAfter };
}

/** Returns whether a currently valid CA directly signed the certificate. Our CAs never sign intermediates. */
function isIssuer(authority: TrustedAuthority, facts: CertificateFacts, nowSeconds: number): boolean {
  const isValid = authority.notBefore <= nowSeconds && nowSeconds <= authority.notAfter;
  // The rule `cert_extensions` rejects a certificate that has no identifier.
  const { issuer, authorityKeyIdentifier: identifier = authority.keyIdentifier } = facts;
  const isNamed =
    Buffer.compare(issuer, authority.name) === 0 && Buffer.compare(identifier, authority.keyIdentifier) === 0;
  return isValid && isNamed && isCertificateSignedBy(facts, authority.read.key);
}
