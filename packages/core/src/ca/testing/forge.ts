/**
 * Forges workload certificates with a real CA's key, as an attacker who stole it could. Each is valid except for the
 * property that a test changes.
 * @module
 */
import {
  generateSigningKey,
  getVerifyingKey,
  readCertificate,
  type SigningKey,
  type VerifyingKey,
} from '@letterlock/crypto';
import { createAuthority, type Authority } from '../authority.ts';
import { readFacts } from '../read-facts.ts';
import { exportPublicKeyInfo, signReferenceCertificate } from './reference-writer.ts';
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  KeyUsageFlags,
  KeyUsagesExtension,
  SubjectAlternativeNameExtension,
  type Extension,
} from './x509-library.ts';

export const nowSeconds = 1_790_000_000;
export const trustDomain = 'prod.example';
export const identity = {
  td: trustDomain,
  ns: 'shop',
  sa: 'orders',
  pod: '3f2504e0-4f89-41d3-9a0c-0305e82c3301',
} as const;
export const uri = 'spiffe://prod.example/ns/shop/sa/orders/pod/3f2504e0-4f89-41d3-9a0c-0305e82c3301';

export const authority: Authority = await createAuthority({ trustDomain, nowSeconds });
export const agentKey: SigningKey = generateSigningKey();

export const basic = (isAuthority: boolean, pathLength?: number, isCritical = true): Extension =>
  new BasicConstraintsExtension(isAuthority, pathLength, isCritical);
export const usage = (flags: number, isCritical = true): Extension => new KeyUsagesExtension(flags, isCritical);
export const purposes = (usages: readonly string[], isCritical = false): Extension =>
  new ExtendedKeyUsageExtension([...usages], isCritical);
export const names = (values: readonly { type: 'url' | 'dns' | 'ip' | 'email'; value: string }[], isCritical = true) =>
  new SubjectAlternativeNameExtension([...values], isCritical);
export const uris = (...values: readonly string[]): Extension =>
  names(values.map((value) => ({ type: 'url' as const, value })));
export { ExtendedKeyUsage, KeyUsageFlags };

export interface Forgery {
  readonly issuer?: Authority;
  /** The issuer name to write into the certificate. The default is the issuer's real name. */
  readonly issuerName?: string;
  readonly publicKey?: VerifyingKey;
  readonly subject?: string;
  readonly notBefore?: number;
  readonly notAfter?: number;
  readonly hash?: 'SHA-256' | 'SHA-384';
  /** Replacements for the default extensions. An explicit undefined omits the extension. */
  readonly extensions?: {
    readonly basic?: Extension | undefined;
    readonly usage?: Extension | undefined;
    readonly purposes?: Extension | undefined;
    readonly names?: Extension | undefined;
    readonly identifier?: Extension | undefined;
    readonly extra?: Extension;
  };
}

export async function forge(forgery: Forgery = {}): Promise<Uint8Array> {
  const issuer = forgery.issuer ?? authority;
  const extensions = {
    basic: basic(false),
    usage: usage(KeyUsageFlags.digitalSignature),
    purposes: purposes([ExtendedKeyUsage.clientAuth, ExtendedKeyUsage.serverAuth]),
    names: uris(uri),
    identifier: await AuthorityKeyIdentifierExtension.create(exportPublicKeyInfo(getVerifyingKey(issuer.key))),
    extra: undefined,
    ...forgery.extensions,
  };
  return signReferenceCertificate({
    subject: forgery.subject ?? '',
    issuer: forgery.issuerName ?? issuer.read.certificate.subject,
    notBefore: forgery.notBefore ?? nowSeconds - 300,
    notAfter: forgery.notAfter ?? nowSeconds + 3600,
    publicKey: forgery.publicKey ?? getVerifyingKey(agentKey),
    signingKey: issuer.key,
    hash: forgery.hash,
    extensions: Object.values(extensions).filter((extension) => extension !== undefined),
  });
}

/** Creates a leaf certificate and returns it as an issuer. */
export async function asIssuer(key: SigningKey): Promise<Authority> {
  const name = 'CN=leaf';
  const der = await forge({ publicKey: getVerifyingKey(key), subject: name });
  return { ...authority, der, read: readCertificate(der), name: readFacts(der).subject, key };
}
