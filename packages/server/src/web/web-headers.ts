/**
 * Defines the security headers of the web listener, and decides which web pages may call it.
 * @module
 * @mutated
 */
import { ProblemError } from '@letterlock/protocol';

/** The policy allows the listener's own scripts, styles and images, and nothing inline or from another origin. */
const policyDirectives = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
  "trusted-types 'none'",
];

/**
 * Builds the policy for the `<meta>` element of a copy of the page that is hosted elsewhere. Browsers accept
 * `frame-ancestors` only in a header.
 * @param origin - The web listener's origin, which the copy may call.
 */
export function buildHostedPolicy(origin: string): string {
  return policyDirectives
    .filter((directive) => !directive.startsWith('frame-ancestors '))
    .map((directive) => (directive.startsWith('connect-src ') ? `${directive} ${origin}` : directive))
    .join('; ');
}

/** The headers of every response. */
export const securityHeaders: Readonly<Record<string, string>> = {
  'Cache-Control': 'no-store',
  'Content-Security-Policy': policyDirectives.join('; '),
  'Cross-Origin-Opener-Policy': 'same-origin',
  'Cross-Origin-Resource-Policy': 'same-origin',
  'Referrer-Policy': 'no-referrer',
  'X-Content-Type-Options': 'nosniff',
  'X-Robots-Tag': 'noindex, nofollow',
};

/** The headers of the response to a browser's preflight request. */
export const preflightHeaders: Readonly<Record<string, string>> = {
  'Access-Control-Allow-Headers': 'Content-Type',
  'Access-Control-Allow-Methods': 'POST',
  'Access-Control-Max-Age': '600',
};

/**
 * Returns the headers that let the page read a response. Programs other than browsers send no `Origin` header.
 * @throws 'denied' if the request comes from any other web page.
 */
export function buildCorsHeaders(origin: string | undefined, pageUrl: string): Readonly<Record<string, string>> {
  if (origin === undefined) return {};
  if (origin !== new URL(pageUrl).origin) {
    throw new ProblemError('denied', {
      reason: 'browser_origin',
      detail: `Only the page at ${pageUrl} may call this service from a browser`,
    });
  }
  return { 'Access-Control-Allow-Origin': origin, 'Access-Control-Expose-Headers': 'Retry-After', Vary: 'Origin' };
}
