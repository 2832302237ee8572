/**
 * Manages the CAs that issue the webhook's TLS certificate: which CA signs, which CAs the API server must trust, and
 * when to create the next CA. The CAs are stored in a Kubernetes Secret, so that the webhook works while the service is
 * sealed.
 *
 * A new CA signs only after the API server has had time to trust it. These CAs have their own SPIFFE trust domain, so
 * their certificates are never accepted as a pod's certificate.
 * @module
 */
import {
  createAuthority,
  extendAuthority,
  isValidFor,
  issueServerCertificate,
  readAuthority,
  type Authority,
} from '@letterlock/core';
import {
  certificatePem,
  exportPrivateKey,
  generateSigningKey,
  importSigningKey,
  getVerifyingKey,
  SecretBytes,
} from '@letterlock/crypto';
import { toTlsMaterial, type TlsMaterial } from '../tls/tls-files.ts';

/**
 * The prefix that gives the webhook its own SPIFFE trust domain, so that a certificate from a webhook CA is never
 * accepted as a pod's certificate.
 */
const domainPrefix = 'webhook.';
const lifetimeSeconds = 90 * 86_400;
/** How long before the current webhook CA expires the next CA is created. */
const renewSeconds = 30 * 86_400;
/**
 * How long a new webhook CA is in the CA bundle before it signs certificates, so that the API server trusts it by then.
 */
const publishedSeconds = 600;
/** How long before its creation a webhook CA becomes valid (`notBefore`), to allow for clocks that are behind. */
const backdatedSeconds = 300;

/** How long before its expiry the signing CA is extended, if the clock is not trusted and no new CA may be created. */
const extendBeforeSeconds = 86_400;

export interface AuthorityPlan {
  /** The CA to sign with, or undefined if no CA is valid. */
  readonly signing: Authority | undefined;
  /** The CAs that the API server must trust, newest first. */
  readonly trusted: readonly Authority[];
  readonly isNewDue: boolean;
}

/**
 * Decides which of the webhook's stored CAs signs certificates, which CAs the API server must trust, and whether to
 * create a new CA.
 */
export function planAuthorities(stored: readonly Authority[], nowSeconds: number): AuthorityPlan {
  const trusted = stored
    // Drop a CA that is not valid yet: a replica whose clock was ahead created it.
    .filter(({ notBefore, notAfter }) => notBefore <= nowSeconds && notAfter > nowSeconds)
    .toSorted((left, right) => right.notBefore - left.notBefore);
  const isKnown = ({ notBefore }: Authority): boolean => notBefore + backdatedSeconds + publishedSeconds <= nowSeconds;
  // If no CA is old enough for the API server to be sure to trust it, sign with the oldest CA anyway. This happens just
  // after the webhook's first CA was created, when there is no better choice.
  const signing = trusted.find(isKnown) ?? trusted.at(-1);
  const newest = trusted[0];
  const leftSeconds = (newest?.notAfter ?? nowSeconds) - nowSeconds;
  // A replica whose clock was far ahead may have extended the CA beyond its lifetime.
  return { signing, trusted, isNewDue: leftSeconds < renewSeconds || leftSeconds > lifetimeSeconds + backdatedSeconds };
}

/**
 * Returns the CAs that must replace the stored ones, or undefined if those need no change.
 *
 * With a clock that is not trusted, the stored CAs are extended instead of replaced. That makes the webhook work after a
 * long outage, and a replica whose clock is wrong cannot remove a CA with which the other replicas sign.
 */
export async function renewAuthorities(
  stored: readonly Authority[],
  options: { readonly trustDomain: string; readonly nowSeconds: number; readonly isClockTrusted: boolean },
): Promise<readonly Authority[] | undefined> {
  const { trustDomain, nowSeconds, isClockTrusted } = options;
  const { trusted, isNewDue } = planAuthorities(stored, nowSeconds);
  if (!isNewDue) return undefined;
  if (isClockTrusted || stored.length === 0) return [await createWebhookAuthority(trustDomain, nowSeconds), ...trusted];
  if (stored.some((each) => isValidFor(each, nowSeconds, extendBeforeSeconds))) return undefined;
  const extension = { trustDomain: getWebhookDomain(trustDomain), nowSeconds, seconds: renewSeconds };
  return Promise.all(stored.map((each) => extendAuthority(each, extension)));
}

export function createWebhookAuthority(trustDomain: string, nowSeconds: number): Promise<Authority> {
  return createAuthority({ trustDomain: getWebhookDomain(trustDomain), nowSeconds, lifetimeSeconds });
}

/**
 * Issues the webhook's PEM server certificate, which is valid for one hour, with a new key that never leaves this
 * process.
 */
export async function issueWebhookCertificate(options: {
  readonly signing: Authority;
  readonly hosts: readonly string[];
  readonly nowSeconds: number;
}): Promise<TlsMaterial> {
  const key = generateSigningKey('P-256');
  const { der } = await issueServerCertificate({
    authority: options.signing,
    key: getVerifyingKey(key),
    hosts: options.hosts,
    nowSeconds: options.nowSeconds,
  });
  return toTlsMaterial(key, der, options.signing.der);
}

/** The data of the webhook's Secret: a numbered certificate and key for each CA, in base64. */
export type AuthorityData = Readonly<Record<string, string>>;

const maxStoredCas = 4;

export function encodeWebhookAuthorities(authorities: readonly Authority[]): AuthorityData {
  const pairs = authorities.slice(0, maxStoredCas).flatMap(({ der, key }, index): (readonly [string, string])[] => {
    using exported = exportPrivateKey(key);
    return [
      [`authority-${index}.crt`, Buffer.from(der).toString('base64')],
      [`authority-${index}.key`, Buffer.from(exported.expose()).toString('base64')],
    ];
  });
  return Object.fromEntries(pairs);
}

/** Decodes the CAs from the Secret's data. It skips invalid entries, so that a damaged Secret gets rewritten. */
export function decodeWebhookAuthorities(data: AuthorityData, trustDomain: string): readonly Authority[] {
  return Array.from({ length: maxStoredCas }, (_, index) => index).flatMap((index): readonly Authority[] => {
    const [certificate, key] = [data[`authority-${index}.crt`], data[`authority-${index}.key`]];
    if (certificate === undefined || key === undefined) return [];
    try {
      const trusted = readAuthority(Buffer.from(certificate, 'base64'), getWebhookDomain(trustDomain));
      using secret = SecretBytes.take(Buffer.from(key, 'base64'));
      const signingKey = importSigningKey(secret);
      return getVerifyingKey(signingKey).thumbprint === trusted.read.key.thumbprint
        ? [{ ...trusted, key: signingKey }]
        : [];
    } catch {
      return [];
    }
  });
}

/** Builds the webhook configuration's `caBundle`, which is the CAs' PEM certificates in base64. */
export function buildCaBundle(trusted: readonly Authority[]): string {
  return Buffer.from(trusted.map(({ der }) => certificatePem(der)).join('')).toString('base64');
}

function getWebhookDomain(trustDomain: string): string {
  return `${domainPrefix}${trustDomain}`;
}
