/** `letterlock join`: accepts an invitation, and sets up this machine to use the service. @module */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { LetterlockClient, parseInvitation, type Identity, type JoinProgress } from '@letterlock/client';
import { LinkVisit, type GuestView } from '@letterlock/client/guest';
import { isProblemError, limits } from '@letterlock/protocol';
import { saveProfile } from '../../config/save-profile.ts';
import { createConnected, pinServer, readKeys, type Connected } from '../../connection/connect.ts';
import type { Service } from '../../connection/service.ts';
import { isPipePath } from '../../errors/displayable-values.ts';
import { CommandError, createUsageError, explainProblem } from '../../errors/exit-status.ts';
import { quoteForShell } from '../../errors/shell-word.ts';
import { buildNextKeyset, fetchRegisteredKeyset, storeOwnKeyset } from '../../identities/next-keyset.ts';
import { describeGrants, describeHowToPin } from '../../invitations/describe-invitation.ts';
import { reachInvitedService, refuseOtherPins } from '../../invitations/invited-service.ts';
import { createMissingKey, getMemberKeyPath, readOrSaveKeyset } from '../../invitations/member-key.ts';
import { chooseMemberProfile } from '../../invitations/member-profile.ts';
import { pinMember } from '../../invitations/pin-member.ts';
import { explainInterruption, pollUntil } from '../../links/wait-for-link.ts';
import { isCardUri } from '../../pkcs11/pkcs11-uri.ts';
import { defineCommand } from '../../program/command.ts';
import type { Context } from '../../program/context.ts';

const askAgain = 'ask the admin for a new invitation';
const runAgain = 'run the same command again to continue';
/** The number of refused registrations after which the admin's command has probably been interrupted. */
const quickRegistrations = 5;
const slowRegistrationMilliseconds = 10_000;

export const joinCommand = defineCommand({
  description:
    'Creates your key, and shows a code that you send to the admin who invited you. When the admin has confirmed the ' +
    'code, this command registers the key, pins the service and saves a profile. You can press Ctrl-C, and run the ' +
    'same command later. The invitation decides which service you trust, so make sure that it comes from the admin.\n\n' +
    'No existing key, pin or profile is replaced. The profile is named "default" on a machine that uses no service ' +
    'yet, and otherwise after the service. --profile chooses another name, --key joins with a key that you already ' +
    'have, and --address or --dial reach the service by another route.',
  arguments: { '<invitation>': 'the text that the admin sent you, which starts with letterlock://' },
  options: { '--no-wait': 'if the admin has not confirmed the code yet, print the code and exit' },
  examples: {
    'letterlock join "$INVITATION"': 'show the code, and wait for the admin',
    'letterlock join "$INVITATION" --profile work --key carol.key': 'join with an existing key, and name the profile',
  },
  async run(context, { arguments: [input = ''], options }) {
    await join(context, input, options.wait).catch((error: unknown) => {
      throw explainJoinRefusal(error);
    });
  },
});

async function join(context: Context, input: string, isWaiting: boolean): Promise<void> {
  const { output } = context;
  const invitation = parseInvitation(input);
  if (invitation === undefined)
    throw createUsageError(
      'Cannot use the invitation: it must start with letterlock:// and end with /join',
      /^https?:/.test(input) ? 'open a link with "letterlock link open LINK"' : 'copy all of it, and put it in quotes',
    );
  const { fingerprint, token } = invitation;
  const { service, inspection, profile: route } = await reachInvitedService(context, invitation);
  using anonymous = new LetterlockClient({ address: service.address, trust: { pinned: fingerprint } });
  const first = await new LinkVisit(token, (body) => anonymous.visitLink(body, { signal: context.signal })).view();
  const { label, grants = [] } = first.descriptor;
  const name = label !== undefined && Buffer.byteLength(label) <= limits.nameBytes ? label : undefined;

  const givenKey = readGivenKey(context);
  const key = givenKey ?? getMemberKeyPath(context, first.id, name);
  // A card's URI can hold its PIN, which must not be saved.
  const profile = {
    ...route,
    key: isCardUri(key) ? key.replaceAll(/pin-value=[^&;]*&?/g, '').replace(/[?&]$/, '') : key,
  };
  const names = { given: context.givenOptions?.profile, fallback: inspection.trustDomain };
  // Report an unusable profile name before the admin confirms anything.
  await chooseMemberProfile(context, profile, names);
  if (givenKey === undefined && !existsSync(key)) {
    requireOpen(first);
    createMissingKey(key);
  }
  const keys = await readKeys(context, key);
  const keyset = await readOrSaveKeyset(context, first.id, keys, async () => {
    using connected = connectAs(context, service, keys, fingerprint);
    return (await fetchRegisteredKeyset(context, connected))?.jws ?? (await buildNextKeyset(context, connected, name));
  });
  using connected = connectAs(context, service, { ...keys, keyset }, fingerprint);
  const progress = await explainInterruption(context, runAgain, () => advance(context, connected, token, isWaiting));
  const { state, code } = progress;
  const known = { state, code, id: keys.id, name, key: profile.key, address: service.origins[0], fingerprint, grants };
  if (state !== 'joined') {
    output.result(known, [['code', code]]);
    output.note('Send the code to the admin who invited you. When the admin has confirmed it, run this command again.');
    return;
  }

  // Another command may have changed the pins or the profiles while this one waited.
  refuseOtherPins(context, service.origins, fingerprint);
  const chosen = await chooseMemberProfile(context, profile, names);
  if (!chosen.isSaved) await saveProfile(context.folders, chosen.name, profile);
  for (const address of service.origins) pinServer(context, { ...inspection, address }, fingerprint);
  if (name !== undefined) pinMember(context, name, keys.id, { profile: chosen.name });
  await storeOwnKeyset(context, connected);
  output.result({ ...known, profile: chosen.name }, [
    ['id', keys.id],
    ['joined', `${service.origins.join(', ')}${name === undefined ? '' : ` as ${name}`}`],
    ['invited to', describeGrants(grants)],
    ['profile', chosen.isDefault ? chosen.name : `${chosen.name} (use --profile ${quoteForShell(chosen.name)})`],
    ['key', givenKey === undefined ? `${key} (copy it to a safe place; it cannot be recovered)` : profile.key],
  ]);
  if (name !== undefined) output.note(describeHowToPin(name, keys.id));
  if (connected.client.mode === 'transient')
    output.note('This service is transient: after a restart, you need a new invitation.');
  const overriding = ['ADDRESS', 'KEY', 'PROFILE', 'TRUST'].map((suffix) => `LETTERLOCK_${suffix}`);
  for (const variable of overriding.filter((each) => context.environment[each]?.trim()))
    output.warn(`${variable} is set, and later commands prefer it to the new profile.`);
}

/** Returns the value of --key in the form that a profile stores. */
function readGivenKey({ givenOptions: { key } = {} }: Context): string | undefined {
  if (key === undefined || isCardUri(key)) return key;
  if (isPipePath(key))
    throw createUsageError('Cannot join: a profile cannot name a pipe as its key', 'name a key file');
  return resolve(key);
}

/** Refuses an invitation that a new key can no longer use, so that no useless key file is created. */
function requireOpen({ state, isFull }: GuestView): void {
  if (state === 'WAITING' && !isFull) return;
  const causes: Partial<Record<GuestView['state'], string>> = {
    WAITING: `has been tried with ${limits.guestsPerLink} other keys, and accepts no more`,
    EXPIRED: 'has expired',
    REVOKED: 'was revoked',
  };
  const cause = causes[state] ?? 'has already been used with another key';
  throw new CommandError('gone', `Cannot join: the invitation ${cause}`, askAgain);
}

function connectAs(context: Context, service: Service, identity: Identity, fingerprint: string): Connected {
  return createConnected(context, { service, [Symbol.dispose]: () => undefined }, identity, fingerprint);
}

/** Offers the key. If `isWaiting` is true, shows the code and returns only when the key is registered. */
async function advance(
  context: Context,
  { client }: Connected,
  token: string,
  isWaiting: boolean,
): Promise<JoinProgress> {
  const { output, signal } = context;
  const accept = (): Promise<JoinProgress> => client.acceptInvitation(token, { signal });
  const first = await context.progress('Joining', accept());
  if (first.state === 'joined') return first;
  const unfinished = `The admin has confirmed your code, but has not finished admitting you. Ask the admin to run: letterlock link confirm ${first.id} ${first.code}`;
  if (!isWaiting) {
    if (first.state === 'confirmed') output.warn(unfinished);
    return first;
  }
  // The code is printed even with --quiet, because nobody can join without it.
  context.terminal.write(`Send this code to the admin who invited you: ${first.code}\n`);
  output.note('The code is not secret. Waiting for the confirmation; Ctrl-C stops waiting.');
  let refusals = 0;
  const acceptSlowly = async (): Promise<JoinProgress> => {
    const progress = await accept();
    if (progress.state === 'confirmed') refusals += 1;
    if (progress.state !== 'confirmed' || refusals < quickRegistrations) return progress;
    output.warn(unfinished);
    // The service logs each refused registration.
    await delay(slowRegistrationMilliseconds, undefined, { signal });
    return progress;
  };
  return pollUntil(context, acceptSlowly, ({ state }) => state === 'joined');
}

function explainJoinRefusal(error: unknown): unknown {
  if (!isProblemError(error)) return error;
  const over = ['gone', error.message, askAgain] as const;
  return explainProblem(error, {
    not_found: ['denied', 'Cannot find the invitation: it is mistyped, or it was deleted after it expired', askAgain],
    gone: over,
    already_claimed: over,
    conflict: ['gone', error.message, 'tell the admin who invited you'],
  });
}
