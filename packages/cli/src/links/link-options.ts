/** Parses the arguments and options that the commands for links share. @module */
import { parseInvitation } from '@letterlock/client';
import { sha256 } from '@letterlock/crypto';
import {
  buildLinkIdInput,
  isPageUrl,
  lifetimes,
  limits,
  parseConfirmationCode,
  parseLinkUrl,
  toLinkId,
} from '@letterlock/protocol';
import { createUsageError } from '../errors/exit-status.ts';
import type { OptionValues } from '../program/command.ts';
import { checkSecretPath } from '../secrets/secret-options.ts';
import { parseLifetime } from '../terminal/time-text.ts';

/** The options of the commands that create a link. */
export const newLinkOptions = {
  '--expires <duration>': 'how long the link works, such as 2h or 7d, at most 30d; default: 24h',
  '--path <path>': 'a path on which you have the permission wrap; default: the first such path',
  '--page <url>':
    "the URL of the page that the link opens, if you trust a copy that is hosted elsewhere; default: the service's choice",
} as const;

export const trustFirstOption = {
  '--trust-first-browser':
    'skip the code, and send the secret to the first browser that asks for it; anyone who sees the link before the recipient uses it can then take the secret, and so can a compromised service',
} as const;

export const linkArgument = { '<link>': 'the link or invitation, or its id' } as const;

/** Parses the options of a new link, so that mistakes are reported before the secret is read. */
export function parseNewLink(
  { expires, path, page }: OptionValues<typeof newLinkOptions>,
  label: string | undefined,
): { readonly expiresInSeconds: number; readonly path?: string; readonly label?: string; readonly page?: string } {
  if (label !== undefined && Buffer.byteLength(label) > limits.linkLabelBytes)
    throw createUsageError(`Cannot use the label: it is longer than ${limits.linkLabelBytes} bytes`, 'shorten it');
  const pageUrl = page === undefined ? undefined : (URL.parse(page)?.href ?? '');
  if (pageUrl !== undefined && !isPageUrl(pageUrl)) {
    throw createUsageError(
      'Cannot use --page: it must be an https:// URL without a query or a fragment',
      'for example: https://static.example.com/letterlock/',
    );
  }
  return {
    expiresInSeconds: parseLifetime(expires ?? '24h', '--expires', lifetimes.onceMaximum),
    ...(path === undefined ? {} : { path: checkSecretPath(path) }),
    ...(label === undefined ? {} : { label }),
    ...(pageUrl === undefined ? {} : { page: pageUrl }),
  };
}

/** Returns whether the user gave a link's id instead of its URL. */
export function isLinkId(input: string): boolean {
  return /^[\w-]{21}[AQgw]$/.test(input);
}

/** Returns the id of a link that is given as its URL, as the text of an invitation, or as its id. */
export function parseLinkId(input: string): string {
  return isLinkId(input)
    ? input
    : toLinkId(sha256(buildLinkIdInput((parseInvitation(input) ?? parseLink(input)).token)));
}

/** Splits a link into the URL of its page and its token. Throws a usage error if the link is incomplete or insecure. */
export function parseLink(input: string): { readonly pageUrl: string; readonly token: string } {
  if (input.trim().startsWith('letterlock:'))
    throw createUsageError(
      'Cannot use the link: it is an invitation, or a part of one',
      'give all of it to "letterlock join INVITATION"',
    );
  const link = parseLinkUrl(input.trim());
  const url = URL.parse(link?.pageUrl ?? '');
  if (link === undefined || url === null) {
    throw createUsageError(
      'Cannot use the link: it must be a URL that ends with # and 43 characters',
      'copy the whole link, and put it in quotes',
    );
  }
  // Mail systems append tracking parameters to links.
  url.search = '';
  if (isPageUrl(url.href)) return { pageUrl: url.href, token: link.token };
  throw createUsageError('Cannot use the link: it must start with https://, unless the service runs on this machine');
}

/** Normalises a confirmation code. Throws a usage error if the text is not a complete code. */
export function parseCode(input: string): string {
  const code = parseConfirmationCode(input);
  if (code !== undefined) return code;
  throw createUsageError(
    'Cannot use the code: it must have 16 letters and digits, such as 7GQ4-M2XD-9KTB-W0RE',
    'copy it from the message that the recipient sent you',
  );
}
