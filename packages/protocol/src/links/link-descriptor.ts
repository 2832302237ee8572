/**
 * Defines the descriptor of a link, and the values that are derived from it: the link's token, its id, its URL and the
 * header of its envelopes (docs/protocol.md#73-links). This package computes no hashes, so the functions here build a
 * hash's input or encode its output.
 * @module
 */
import { encodeBase64url, isBase64url } from '../encoding/base64url.ts';
import { canonicalize } from '../encoding/jcs.ts';
import {
  array,
  identifier,
  integer,
  object,
  oneOf,
  optional,
  publicJwk,
  seconds,
  text,
  withDescription,
} from '../encoding/shape.ts';
import { domains, lifetimes, limits } from '../limits.ts';
import { secretPath } from '../names.ts';
import { verbs } from '../signed/claims.ts';

export const linkKind = oneOf('send', 'request', 'invite');
/** Whether a link delivers a secret to its guest, asks the guest for a secret, or invites the guest to register. */
export type LinkKind = ReturnType<typeof linkKind>;

export const linkLabel = text(limits.linkLabelBytes, 'API key for billing');

const promisedGrant = object({
  path: secretPath,
  until: optional(seconds),
  verbs: array(oneOf(...verbs), verbs.length, 1),
});

/** Validates everything that the owner of a link states about it. Anyone who has the link can read the descriptor. */
export const linkDescriptor = object({
  enc: optional(withDescription("The owner's encryption key. An invitation has none", publicJwk)),
  exp: seconds,
  grants: optional(
    withDescription('The grants that an invitation promises', array(promisedGrant, limits.grantsPerInvitation, 1)),
  ),
  iat: seconds,
  kind: linkKind,
  label: optional(withDescription('What the link is for, or the name of the invited person', linkLabel)),
  name: optional(withDescription("The owner's display name, which nobody has verified", text(limits.nameBytes))),
  salt: withDescription('Random bytes that make the link impossible to guess', identifier),
  sig: withDescription("The owner's signing key", publicJwk),
  v: integer(1, 1),
});
export type LinkDescriptor = ReturnType<typeof linkDescriptor>;

/** Returns the text whose SHA-256 hash, in base64url, is the link's token. The token is the fragment of the link. */
export function buildLinkTokenInput(descriptor: LinkDescriptor): string {
  return `${domains.linkToken}${canonicalize(descriptor)}`;
}

/** Returns the text whose SHA-256 hash `toLinkId` turns into the link's id. */
export function buildLinkIdInput(token: string): string {
  return `${domains.linkId}${token}`;
}

/** Encodes the id under which logs and commands name a link. The id does not reveal the link's token. */
export function toLinkId(digest: Uint8Array): string {
  return encodeBase64url(digest.subarray(0, 16));
}

/** Returns the URL that a person receives. Browsers never send the fragment, so access logs do not contain the token. */
export function formatLinkUrl(pageUrl: string, token: string): string {
  return `${pageUrl}#${token}`;
}

/** Splits a link into the URL of its page and its token. Returns undefined if the text is not a complete link. */
export function parseLinkUrl(link: string): { readonly pageUrl: string; readonly token: string } | undefined {
  const [, pageUrl, token] = /^(https?:\/\/[^#\s]+)#([\w-]{43})$/.exec(link) ?? [];
  return pageUrl !== undefined && token !== undefined && isBase64url(token) ? { pageUrl, token } : undefined;
}

/**
 * Checks whether a text can be the URL of the page that opens links. Browsers offer WebCrypto only to pages that are
 * served over HTTPS or from the same machine.
 */
export function isPageUrl(url: string): boolean {
  return /^(?:https:\/\/(?:[a-z0-9.-]+|\[[0-9a-f:]+\])|http:\/\/(?:localhost|127\.0\.0\.1|\[::1\]))(?::\d{1,5})?\/[\w.~/-]{0,256}$/.test(
    url,
  );
}

/** The header members that every envelope of a link must have. The writer adds `enc`, `kc`, `v` and `wrt`. */
export interface LinkHeader {
  readonly exp: number;
  readonly iat: number;
  readonly id: string;
  readonly kind: 'once';
  readonly mode: 'e2e';
  readonly path: string;
  readonly rcp: readonly [string];
  readonly ver: 1;
  readonly win: number;
}

/**
 * Builds the header of a link's envelope. The times come from the descriptor, so a guest's clock does not matter.
 * @param readerId - The thumbprint of the reader's signing key.
 */
export function buildLinkHeader(id: string, { exp, iat }: LinkDescriptor, readerId: string): LinkHeader {
  const win = lifetimes.windowMaximum;
  return { exp, iat, id, kind: 'once', mode: 'e2e', path: 'link', rcp: [`k:${readerId}`], ver: 1, win };
}

/** Checks that an envelope's header is exactly the expected header, apart from the members that the writer adds. */
export function isLinkHeader(header: Readonly<Record<string, unknown>>, expected: LinkHeader): boolean {
  const { enc: _enc, kc: _kc, v: _v, wrt: _wrt, ...chosen } = header;
  return canonicalize(chosen as Parameters<typeof canonicalize>[0]) === canonicalize({ ...expected });
}
