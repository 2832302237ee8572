/**
 * Verifies workload certificates as releases 82299df and 2488e399 do. Tests compare `parseSvid` with this verifier, so
 * do not change it together with `parseSvid`.
 * @module
 */
import { isIssuedBy } from '@letterlock/crypto';
import { readWorkloadUri, workloadLifetimes } from '@letterlock/protocol';
import type { Svid, SvidRules } from '../parse-svid.ts';
import { readReferenceFacts, type ReferenceFacts } from './reference-facts.ts';
import { ExtendedKeyUsage, KeyUsageFlags } from './x509-library.ts';

/** Returns a certificate's identity, or undefined if those releases reject the certificate. */
export function parseReferenceSvid(
  der: Uint8Array,
  { trustDomain, authorities, nowSeconds }: SvidRules,
): Svid | undefined {
  let facts: ReferenceFacts;
  try {
    facts = readReferenceFacts(der);
  } catch {
    return undefined;
  }
  const { read, names, notBefore, notAfter } = facts;
  const isCurrent = (period: { readonly notBefore: number; readonly notAfter: number }): boolean =>
    period.notBefore <= nowSeconds && nowSeconds <= period.notAfter;
  const identity = names.length === 1 && names[0]!.type === 'url' ? readWorkloadUri(names[0]!.value) : undefined;
  const requirements = [
    authorities.some((authority) => isCurrent(authority) && isIssuedBy(read, authority.read)),
    isCurrent(facts),
    notAfter - notBefore <= workloadLifetimes.leafMaximum,
    facts.isEcdsaWithSha256,
    read.key.kind === 'P-256',
    facts.subject === '',
    facts.extensions.join() === '2.5.29.15,2.5.29.17,2.5.29.19,2.5.29.35,2.5.29.37',
    facts.critical.join() === '2.5.29.15,2.5.29.17,2.5.29.19',
    !facts.isAuthority && facts.pathLength === undefined,
    facts.keyUsage === (KeyUsageFlags.digitalSignature as number),
    facts.purposes.join() === `${ExtendedKeyUsage.serverAuth},${ExtendedKeyUsage.clientAuth}`,
  ];
  return requirements.every(Boolean) && identity?.td === trustDomain
    ? { identity, key: read.key, notAfter }
    : undefined;
}
