/** `letterlock invite`: creates an invitation, and admits the person whose code the admin confirms. @module */
import { formatInvitation, parseAddress } from '@letterlock/client';
import { bindingRoot, isLiveLink, isReservedPath, lifetimes, limits, verbs, type Verb } from '@letterlock/protocol';
import { connect, type Connected } from '../../connection/connect.ts';
import { createUsageError, explainProblem } from '../../errors/exit-status.ts';
import { suggest } from '../../errors/suggested-commands.ts';
import { checkName, requireOption } from '../../identities/other-identities.ts';
import { admitMember } from '../../invitations/admit-member.ts';
import { describeGrants } from '../../invitations/describe-invitation.ts';
import { findPinnedId } from '../../invitations/pin-member.ts';
import { isWatched } from '../../links/wait-for-link.ts';
import { defineCommand, type OptionValues } from '../../program/command.ts';
import type { Context } from '../../program/context.ts';
import { checkSecretPath } from '../../secrets/secret-options.ts';
import { formatTime, parseDuration, parseLifetime } from '../../terminal/time-text.ts';

const options = {
  '--path <paths...>': 'the paths on which the person gets the permissions, including everything below them',
  '--verbs <verbs...>': `the permissions to give: ${verbs.join(', ')}`,
  '--for <duration>': 'how long the grants last, counted from now, such as 90d; default: no expiry',
  '--expires <duration>': 'how long the invitation works, such as 2h or 7d, at most 30d; default: 24h',
  '--join-address <urls...>': 'the URLs at which the person reaches the service; default: those that you use',
  '--no-wait': 'print the invitation and exit; this is the default if standard output is not a terminal',
} as const;

export const inviteCommand = defineCommand({
  description:
    'Prints an invitation, which gives no access by itself. The person runs "letterlock join INVITATION", and sends you ' +
    'the code that the command shows. You paste the code, and this command creates the grants, admits that key, and ' +
    'pins the name on this machine. Make sure that the code comes from the person: it is not secret, but it decides ' +
    "who joins. One admin's signature is enough, even if unsealing needs several.\n\n" +
    'You can press Ctrl-C, and finish later with "letterlock link confirm ID". "letterlock link list" shows your ' +
    'invitations, and "letterlock link revoke ID" withdraws one. Without --path, the person gets no grant, and can only ' +
    'receive one-time secrets.',
  arguments: { '<name>': 'the name by which you will refer to the person' },
  options,
  examples: {
    'letterlock invite carol --path team-a --verbs read,write --key admin.key': 'invite carol, and wait for her code',
    'letterlock invite dave --path team-a,team-b --verbs read --for 30d --no-wait --profile admin':
      'print an invitation for 30 days of access to two paths',
  },
  async run(context, { arguments: [name = ''], options: flags }) {
    const { output, signal } = context;
    if (name.trim() === '' || name.startsWith('-'))
      throw createUsageError('Cannot use the name: it is blank or starts with a dash', 'give a name such as carol');
    checkName(name, 'the name');
    const promised = parseGrants(flags);
    const lifeSeconds = flags.for === undefined ? undefined : parseDuration(flags.for, '--for');
    const expiresInSeconds = parseLifetime(flags.expires ?? '24h', '--expires', lifetimes.onceMaximum);
    const joinAddresses = flags.joinAddress?.map((address) => parseJoinAddress(address));
    using connected = await connect(context);
    const { client, service, fingerprint } = connected;
    const expiry = lifeSeconds === undefined ? {} : { until: (await client.serverSeconds({ signal })) + lifeSeconds };
    const grants = promised.map((grant) => ({ ...grant, ...expiry }));
    const creating = client.createInvitation({ label: name, grants, expiresInSeconds, signal });
    const { id, token, expiresAt } = await context.progress('Inviting', creating).catch((error: unknown) => {
      throw explainProblem(error, {
        denied: ['denied', 'Cannot invite: only admins can', "choose an admin's key with --profile or --key"],
        not_found: ['unavailable', 'Cannot invite: the service is too old', 'use "letterlock identity admit ID"'],
      });
    });
    const invitation = formatInvitation({ addresses: joinAddresses ?? service.origins, fingerprint, token });
    output.result({ invitation, id, name, grants, expiresAt }, [
      ['invitation', invitation],
      ['id', id],
      ['grants', describeGrants(grants)],
      ['expires', formatTime(expiresAt)],
    ]);
    await warnOfEarlierUse(context, connected, name, id);
    if (joinAddresses === undefined) noteLimitedAddress(context, connected);
    if (client.mode === 'transient')
      output.note('This service is transient: a restart erases the invitation, and the member that it adds.');
    output.note(`Ask ${name} to run "letterlock join INVITATION", and to send you the code that it shows.`);
    if (flags.wait && isWatched()) await admitMember(context, connected, id, { isWaiting: true });
    else output.note(`Then finish with: ${suggest(`link confirm ${id} CODE`)}`);
  },
});

function parseGrants(flags: OptionValues<typeof options>): readonly { path: string; verbs: readonly Verb[] }[] {
  if ((flags.path ?? flags.verbs ?? flags.for) === undefined) return [];
  const given = requireOption(flags.path, '--path', 'a path such as team-a');
  const paths = [...new Set(given.map((path) => checkSecretPath(path)))];
  const requested = [...new Set(requireOption(flags.verbs, '--verbs', `some of ${verbs.join(', ')}`))];
  if (!requested.every((word): word is Verb => verbs.some((known) => known === word)))
    throw createUsageError('Cannot invite: --verbs contains an unknown verb', `choose from: ${verbs.join(', ')}`);
  if (paths.length > limits.grantsPerInvitation)
    throw createUsageError(
      `Cannot invite: an invitation has at most ${limits.grantsPerInvitation} paths`,
      'add the others with "letterlock grant put" once the person has joined',
    );
  if (paths.some((path) => isReservedPath(path)))
    throw createUsageError(
      `Cannot invite: permissions below ${bindingRoot}/ come only from SecretBindings`,
      'choose another --path',
    );
  return paths.map((path) => ({ path, verbs: requested }));
}

function parseJoinAddress(address: string): string {
  try {
    // Without the scheme, any word would pass as a host, and a misplaced password would be printed in the invitation.
    if (address.includes('://')) return parseAddress(address).origin;
  } catch {
    // The error below names the option.
  }
  throw createUsageError('Cannot use --join-address: it is not a URL such as https://secrets.example.com:8443');
}

/** Warns if the name already belongs to an identity, or to an invitation that the admin may have meant to finish. */
async function warnOfEarlierUse(context: Context, { client }: Connected, name: string, newId: string): Promise<void> {
  const { output, signal } = context;
  const pinned = findPinnedId(context, name);
  if (pinned !== undefined)
    output.warn(`The name ${name} is already pinned to ${pinned}, and this invitation will not change that.`);
  // The invitation exists by now, so a failure to list the others must not fail the command.
  const links = await client.listLinks({ signal }).catch(() => []);
  for (const { id, kind, label, st } of links) {
    if (id === newId || kind !== 'invite' || label !== name || !isLiveLink(st)) continue;
    output.warn(
      `An earlier invitation for ${name} is still open. Finish it with "${suggest(`link confirm ${id} CODE`)}", or withdraw it with "${suggest(`link revoke ${id}`)}".`,
    );
  }
}

/** Says so if the invitation names an address that other machines probably cannot reach. */
function noteLimitedAddress({ output }: Context, { service, origin }: Connected): void {
  const isLocal = /^(?:localhost|127(?:\.\d+){3}|::1)$/.test(parseAddress(origin).host);
  const isDialled = typeof service.address === 'object' && 'origin' in service.address;
  if (isLocal) output.note(`The invitation names ${origin}, which works only on this machine; see --join-address.`);
  else if (isDialled)
    output.note(`The invitation names ${origin}. A person who cannot reach that host joins with --dial.`);
}
