/** Formats and parses the text that an admin gives to an invited person (docs/protocol.md#invitations). @module */
import { isBase64url } from '@letterlock/protocol';
import * as kinds from '../arguments/argument-kinds.ts';
import { checkArguments } from '../arguments/check-arguments.ts';
import { parseAddress } from '../transport/address.ts';

/** Everything that an invited person needs to reach the service and ask to join. None of it gives access. */
export interface Invitation {
  /** The service's origin, or one origin for each replica. */
  readonly addresses: readonly string[];
  /** The fingerprint that the service must have. */
  readonly fingerprint: string;
  /** The token of the link that `createInvitation` returned. */
  readonly token: string;
}

export const invitationSignatures = {
  formatInvitation: {
    invitation: kinds.options<Invitation>({ addresses: kinds.origins, fingerprint: kinds.hash, token: kinds.hash }),
  },
  parseInvitation: { text: kinds.text },
};

/**
 * Returns the text of an invitation, such as `letterlock://secrets.example.com:8443/FINGERPRINT/TOKEN/join`.
 * @throws TypeError if an address is invalid.
 */
export function formatInvitation(invitation: Invitation): string {
  checkArguments('formatInvitation', invitationSignatures.formatInvitation, [invitation]);
  const { addresses, fingerprint, token } = invitation;
  const hosts = addresses.map((address) => parseAddress(address).origin.slice('https://'.length));
  if (hosts.length === 0) throw new TypeError('Cannot format the invitation: the list of addresses is empty');
  // A token can end with - or _, which chat programs would take for punctuation, so a word follows it.
  return `letterlock://${hosts.join(',')}/${fingerprint}/${token}/join`;
}

/**
 * Parses the text of an invitation. Line breaks, and the quotes or punctuation that a message puts around the text, are
 * ignored.
 * @returns Undefined if the text is not a complete invitation.
 */
export function parseInvitation(text: string): Invitation | undefined {
  checkArguments('parseInvitation', invitationSignatures.parseInvitation, [text]);
  const form = /^[<("'`]*letterlock:\/\/([^/]+)\/([\w-]{43})\/([\w-]{43})\/join[>)"'`.,]*$/;
  const [, hosts, fingerprint = '', token = ''] = form.exec(text.replaceAll(/\s/g, '')) ?? [];
  if (hosts === undefined || !isBase64url(fingerprint) || !isBase64url(token)) return undefined;
  try {
    return { addresses: hosts.split(',').map((host) => parseAddress(host).origin), fingerprint, token };
  } catch {
    return undefined;
  }
}
