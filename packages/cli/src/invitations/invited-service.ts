/** Finds the service that an invitation names, and checks it against the invitation's fingerprint. @module */
import { inspectServer, type Invitation, type ServerInspection } from '@letterlock/client';
import type { Profile } from '../config/config-file.ts';
import { resolveSettings } from '../config/settings.ts';
import { readService, type Service } from '../connection/service.ts';
import { CommandError, adviseOnUnknownAddress, createUsageError } from '../errors/exit-status.ts';
import { quoteForShell } from '../errors/shell-word.ts';
import type { Context } from '../program/context.ts';

/** A service that has proved that it has an invitation's fingerprint. */
export interface InvitedService {
  readonly service: Service;
  readonly inspection: ServerInspection;
  /** The members of a profile that reaches the service. */
  readonly profile: Pick<Profile, 'address' | 'dial'>;
}

/**
 * Connects to the invitation's addresses, or to those of --address and --dial. Profiles and environment variables are
 * ignored, because they belong to a service that the user has already joined.
 * @throws CommandError if the service is sealed, or if the service or an existing pin has another fingerprint.
 */
export async function reachInvitedService(context: Context, invitation: Invitation): Promise<InvitedService> {
  const { fingerprint } = invitation;
  const { address = invitation.addresses, dial = [], trust = fingerprint } = context.givenOptions ?? {};
  if (trust !== fingerprint)
    throw new CommandError('integrity', 'Cannot join: the invitation does not have the fingerprint of --trust');
  const settings = resolveSettings({ address, dial }, {}, { profiles: {} }, context.folders.config);
  const service = await readService({ ...context, settings: async () => settings });
  const { origins } = service;
  refuseOtherPins(context, origins, fingerprint);
  const inspecting = inspectServer(service.address, { signal: context.signal });
  const inspection = await context.progress(`Connecting to ${origins.join(', ')}`, inspecting);
  if (!inspection.isSigned) {
    const next = 'run the same command again when an admin has unsealed the service';
    throw new CommandError('sealed', `Cannot join ${inspection.address}: the service is ${inspection.state}`, next);
  }
  if (inspection.fingerprint !== fingerprint) {
    throw new CommandError(
      'integrity',
      `Cannot join ${inspection.address}: its fingerprint is ${inspection.fingerprint}, but the invitation is for ${fingerprint}`,
      'tell the admin, and ask for a new invitation; the fingerprint changes when a transient service restarts, and when admins rotate the instance key',
    );
  }
  const { unknownAddress } = inspection;
  if (unknownAddress !== undefined)
    throw createUsageError(`Cannot join: ${unknownAddress.message}`, adviseOnUnknownAddress(unknownAddress));
  const profile = {
    address: origins.length === 1 ? origins[0] : origins,
    ...(settings.dial.length === 0 ? {} : { dial: settings.dial }),
  };
  return { service, inspection, profile };
}

/** Throws an integrity error if another fingerprint is pinned for one of the origins. An invitation replaces no pin. */
export function refuseOtherPins({ knownServers }: Context, origins: readonly string[], fingerprint: string): void {
  for (const origin of origins) {
    const pinned = knownServers.find(origin)?.fingerprint ?? fingerprint;
    if (pinned === fingerprint) continue;
    throw new CommandError(
      'integrity',
      `Cannot join ${origin}: its pinned fingerprint is ${pinned}, but the invitation is for ${fingerprint}`,
      `ask the operator whether the fingerprint has changed, and if so, run this first: letterlock trust remove --address ${quoteForShell(origin)}`,
    );
  }
}
