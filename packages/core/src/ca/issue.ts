/** Issues certificates: to a proven workload in its own name, and to the service for its listeners. No name of a request is signed. @module */
import type { VerifyingKey } from '@letterlock/crypto';
import { ProblemError, workloadLifetimes, workloadUri, type WorkloadIdentity } from '@letterlock/protocol';
import type { Authority } from './authority.ts';
import { leafExtensions, signCertificate, type AlternativeName } from './certificate-profile.ts';
import { parseSvid } from './parse-svid.ts';

/** What is known about the pod that enrols. */
export interface WorkloadFacts {
  readonly identity: WorkloadIdentity;
  /** Of the agent's container: one key for each start. */
  readonly containerId: string;
}

declare const provenMark: unique symbol;
/** A pod whose identity is proven: what enrolment found in the token, the live pod and its status, and nothing that it said of itself. */
export interface ProvenWorkload extends WorkloadFacts {
  readonly [provenMark]: true;
}

/** For the enrolment alone, after the token review, the live pod and checkInjected have all agreed. */
export function proveWorkload(facts: WorkloadFacts): ProvenWorkload {
  return facts as ProvenWorkload;
}

export interface IssuedCertificate {
  readonly der: Uint8Array;
  /** Seconds. */
  readonly notAfter: number;
}

export interface IssueOptions {
  readonly authority: Authority;
  /** The key that the agent has proved to hold. */
  readonly key: VerifyingKey;
  readonly nowSeconds: number;
  /** Default one hour, and never more. */
  readonly lifetimeSeconds?: number;
}

const ipAddress = /^(?:\d{1,3}(?:\.\d{1,3}){3}|[0-9a-f:]*:[0-9a-f:]*)$/;

/** A certificate for a pod, in the name that was proven. @throws 'bad_key' unless the key is P-256 and nobody's here; 'unavailable' */
export async function issueSvid(o: IssueOptions & { readonly workload: ProvenWorkload }): Promise<IssuedCertificate> {
  const { identity } = o.workload;
  const issued = await issueLeaf(o, [{ type: 'url', value: workloadUri(identity) }], true);
  const { authority, nowSeconds } = o;
  parseSvid(issued.der, { trustDomain: identity.td, authorities: [authority], nowSeconds });
  return issued;
}

/** A certificate for the service's own listeners. @param o - `hosts`: DNS names and addresses. @throws as issueSvid */
export async function issueServerCertificate(
  o: IssueOptions & { readonly hosts: readonly string[] },
): Promise<IssuedCertificate> {
  if (o.hosts.length === 0) throw new RangeError('Cannot issue a server certificate: it needs a host');
  const names = o.hosts.map((value): AlternativeName => ({ type: ipAddress.test(value) ? 'ip' : 'dns', value }));
  return issueLeaf(o, names, false);
}

async function issueLeaf(
  o: IssueOptions,
  names: readonly AlternativeName[],
  isForClients: boolean,
): Promise<IssuedCertificate> {
  const { authority, key, nowSeconds, lifetimeSeconds = workloadLifetimes.leaf } = o;
  if (key.kind !== 'P-256') throw new ProblemError('bad_key', { reason: 'key_kind', detail: 'The key is not P-256' });
  if (key.thumbprint === authority.key.thumbprint) throw new ProblemError('bad_key', { reason: 'key_in_use' });
  // A leaf that outlived its authority would look valid and be refused.
  const notAfter = Math.min(nowSeconds + Math.min(lifetimeSeconds, workloadLifetimes.leaf), authority.notAfter);
  if (notAfter <= nowSeconds) throw new ProblemError('unavailable', { reason: 'authority_expired' });
  const der = await signCertificate({
    subject: '',
    // As @peculiar/x509 writes it; it has no characters that need escaping.
    issuer: authority.read.certificate.subject,
    publicKey: key,
    signingKey: authority.key,
    notBefore: nowSeconds - workloadLifetimes.backdated,
    notAfter,
    extensions: await leafExtensions({ names, isForClients, issuerKey: authority.key }),
  });
  return { der, notAfter };
}
