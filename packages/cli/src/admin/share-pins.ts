/**
 * Tracks the generations of shares on an admin's machine. Each change of admins creates a new generation. The machine
 * holds a pin for each generation that the admin has checked, and refuses a generation that is older than one that it
 * has seen in force, because the admins who were removed since could unseal that store.
 * @module
 */
import { CommandError } from '../errors/exit-status.ts';
import type { Context } from '../program/context.ts';
import { withoutNextFingerprint, type KnownServer, type SharePin } from '../state/known-servers.ts';
import { storeOrWarn } from '../state/own-folder.ts';

/** Returns all of an admin's pinned shares of a service: the current one, a pending one, and former ones. */
export function listSharePins({ knownServers }: Context, fingerprint: string, adminId: string): readonly SharePin[] {
  const { shares, otherShares } = knownServers.installation(fingerprint);
  return [shares.get(adminId) ?? [], ...otherShares.map((pins) => pins[adminId] ?? [])].flat();
}

/** Pins an admin's share, in place of any pin of the same generation. A pin with a `change` is pending. */
export function pinShare({ knownServers }: Context, fingerprint: string, adminId: string, pin: SharePin): void {
  knownServers.changeAll(fingerprint, (server) => {
    const pins = listOwnPins(server, adminId).filter(({ generation }) => generation !== pin.generation);
    const current = pin.change === undefined ? pin : server.shares?.[adminId];
    return withPins(server, adminId, [...pins, pin], current?.generation);
  });
}

/**
 * Throws if a server's generation of shares is older than `seen`, the newest one that this machine has seen in force.
 * @param shown - The name of the server, for the message.
 */
export function refuseOlderGeneration(shown: string, generation: number, seen: number): void {
  if (generation >= seen) return;
  throw new CommandError(
    'integrity',
    `Cannot trust the store of ${shown}: it has the admins of generation ${generation}, and this machine has seen generation ${seen} in force`,
    'do not unseal until you know who rolled the store back; if you restored a backup, unseal with --restored',
  );
}

/**
 * Records the generation of shares that is in force, and makes the pins of that generation the current ones. Call it
 * only for the generation of a verified, unsealed server, or after the admin has confirmed a restore.
 * @param isRestored - Whether the recorded generation may be lowered.
 */
export function recordGeneration(context: Context, fingerprint: string, generation: number, isRestored = false): void {
  const { generation: seen } = context.knownServers.installation(fingerprint);
  if (generation === seen || (generation < seen && !isRestored)) return;
  const adopt = (before: KnownServer): KnownServer => {
    let server = before;
    for (const adminId of Object.keys({ ...server.shares, ...server.otherShares })) {
      const pins = listOwnPins(server, adminId).map((pin) => (pin.generation === generation ? settle(pin) : pin));
      const isPinned = pins.some((pin) => pin.generation === generation);
      server = withPins(server, adminId, pins, isPinned ? generation : server.shares?.[adminId]?.generation);
    }
    return { ...server, generation };
  };
  storeOrWarn(
    (text) => context.output.warn(text),
    'Could not save the generation of the admins’ shares on this machine, so a later rollback to former admins would go unnoticed',
    () => context.knownServers.changeAll(fingerprint, adopt),
  );
}

/** Forgets the pending shares and the announced fingerprint of a change that was cancelled or replaced. */
export function forgetAbandonedChange(context: Context, fingerprint: string, pendingId: string | undefined): void {
  const isAbandoned = ({ change }: SharePin): boolean => change !== undefined && change !== pendingId;
  const { otherShares, generation } = context.knownServers.installation(fingerprint);
  const isStale = (pin: SharePin): boolean => isAbandoned(pin) && pin.generation > generation;
  if (!otherShares.some((pins) => Object.values(pins).flat().some(isStale))) return;
  context.knownServers.changeAll(fingerprint, (server) => ({
    ...withoutNextFingerprint(server),
    otherShares: Object.fromEntries(
      Object.entries(server.otherShares ?? {}).map(([id, pins]) => [id, pins.filter((pin) => !isStale(pin))]),
    ),
  }));
}

function settle(pending: SharePin): SharePin {
  const { change: _, ...pin } = pending;
  return pin;
}

function listOwnPins({ shares, otherShares }: KnownServer, adminId: string): readonly SharePin[] {
  return [shares?.[adminId] ?? [], otherShares?.[adminId] ?? []].flat();
}

/** Replaces an admin's pins. The pin of the generation `current` goes into `shares`, which earlier releases read. */
function withPins(
  server: KnownServer,
  adminId: string,
  pins: readonly SharePin[],
  current: number | undefined,
): KnownServer {
  const own = pins.find(({ generation }) => generation === current);
  const others = pins.filter((pin) => pin !== own);
  const hasOthers = others.length > 0 || server.otherShares !== undefined;
  return {
    ...server,
    ...(own === undefined ? {} : { shares: { ...server.shares, [adminId]: own } }),
    ...(hasOthers ? { otherShares: { ...server.otherShares, [adminId]: others } } : {}),
  };
}
