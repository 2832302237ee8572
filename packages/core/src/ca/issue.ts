/**
 * Issues certificates to verified workloads and to the service's listeners. The name in a certificate never comes from
 * the request.
 * @module
 */
import {
  encodeAlternativeNames,
  encodeAuthorityKeyIdentifier,
  encodeBasicConstraints,
  encodeEmptyName,
  encodeKeyUsage,
  encodePurposes,
  keyUsageBits,
  purposeIds,
  signCertificate,
  type AlternativeName,
  type VerifyingKey,
} from '@letterlock/crypto';
import { ProblemError, workloadLifetimes, formatWorkloadUri, type WorkloadIdentity } from '@letterlock/protocol';
import type { Authority } from './authority.ts';

/** The identity of a pod that is enrolling, and the id of its agent's container. */
export interface WorkloadFacts {
  readonly identity: WorkloadIdentity;
  /**
   * The id of the agent's container, which changes at each restart. Only one public key may be enrolled per container
   * id.
   */
  readonly containerId: string;
}

declare const provenMark: unique symbol;
/**
 * A pod whose identity was verified from its ServiceAccount token and its Pod object in the API server, never from
 * values that the pod sent about itself.
 */
export interface ProvenWorkload extends WorkloadFacts {
  readonly [provenMark]: true;
}

/**
 * Marks a pod's identity as verified, so that a certificate can be issued for it. Only the enrolment code may call
 * this, and only after the TokenReview, the checks of the live Pod object and `checkInjected` have all passed.
 */
export function proveWorkload(facts: WorkloadFacts): ProvenWorkload {
  return facts as ProvenWorkload;
}

export interface IssuedCertificate {
  readonly der: Uint8Array;
  /** When the certificate expires, in Unix seconds. */
  readonly notAfter: number;
}

export interface IssueOptions {
  readonly authority: Authority;
  /** The public key to certify. The requester has proved that it holds the private key. */
  readonly key: VerifyingKey;
  readonly nowSeconds: number;
  /** The certificate's lifetime in seconds. The default and the maximum are both one hour. */
  readonly lifetimeSeconds?: number;
}

const ipAddress = /^(?:\d{1,3}(?:\.\d{1,3}){3}|[0-9a-f:]*:[0-9a-f:]*)$/;

/** The parts that are the same in all leaf certificates (docs/protocol.md#31-workloads). They are encoded only once. */
const leafParts = {
  subject: encodeEmptyName(),
  constraints: encodeBasicConstraints('leaf'),
  usage: encodeKeyUsage(keyUsageBits.digitalSignature),
  workloadPurposes: encodePurposes([purposeIds.clientAuth, purposeIds.serverAuth]),
  serverPurposes: encodePurposes([purposeIds.serverAuth]),
} as const;

/**
 * Issues a certificate (SVID) for a pod's verified identity.
 * @throws 'bad_key' if the key is not P-256 or is the CA's own, and 'unavailable' if the CA has expired or is
 * not valid yet.
 */
export async function issueSvid(
  options: IssueOptions & { readonly workload: ProvenWorkload },
): Promise<IssuedCertificate> {
  const { workload, authority, nowSeconds } = options;
  // This server's clock is behind, and the server would itself reject the certificate at the agent's first call.
  if (nowSeconds < authority.notBefore) throw new ProblemError('unavailable', { reason: 'authority_not_yet_valid' });
  return issueLeaf(options, [{ type: 'url', value: formatWorkloadUri(workload.identity) }], leafParts.workloadPurposes);
}

/**
 * Issues a certificate for the service's listeners. `hosts` may contain DNS names and IP addresses.
 * @throws 'bad_key' if the key is not P-256 or is the CA's own, and 'unavailable' if the CA has expired.
 */
export async function issueServerCertificate(
  options: IssueOptions & { readonly hosts: readonly string[] },
): Promise<IssuedCertificate> {
  if (options.hosts.length === 0)
    throw new RangeError('Cannot issue a server certificate: at least one host is required');
  const names = options.hosts.map((value): AlternativeName => ({ type: ipAddress.test(value) ? 'ip' : 'dns', value }));
  return issueLeaf(options, names, leafParts.serverPurposes);
}

function issueLeaf(options: IssueOptions, names: readonly AlternativeName[], purposes: Uint8Array): IssuedCertificate {
  const { authority, key, nowSeconds, lifetimeSeconds = workloadLifetimes.leaf } = options;
  if (key.kind !== 'P-256')
    throw new ProblemError('bad_key', {
      reason: 'key_kind',
      detail: 'Cannot issue a certificate: the public key is not an EC P-256 key',
    });
  if (key.thumbprint === authority.key.thumbprint) throw new ProblemError('bad_key', { reason: 'key_in_use' });
  // Never let the certificate expire later than its CA. It would look valid, but verifiers would reject it.
  const notAfter = Math.min(nowSeconds + Math.min(lifetimeSeconds, workloadLifetimes.leaf), authority.notAfter);
  if (notAfter <= nowSeconds) throw new ProblemError('unavailable', { reason: 'authority_expired' });
  const der = signCertificate({
    subject: leafParts.subject,
    issuer: authority.name,
    publicKey: key,
    signingKey: authority.key,
    notBefore: nowSeconds - workloadLifetimes.backdated,
    notAfter,
    extensions: [
      leafParts.constraints,
      leafParts.usage,
      purposes,
      // The alternative name must be critical, because the subject is empty (RFC 5280 §4.2.1.6).
      encodeAlternativeNames(names, { isCritical: true }),
      encodeAuthorityKeyIdentifier(authority.keyIdentifier),
    ],
  });
  return { der, notAfter };
}
