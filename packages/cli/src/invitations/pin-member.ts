/** Pins the name of a new member on this machine. @module */
import { runOrWarn } from '../errors/after-success.ts';
import { quoteForShell } from '../errors/shell-word.ts';
import { suggest, type ChosenOptions } from '../errors/suggested-commands.ts';
import type { Context } from '../program/context.ts';

/** Returns the id that a name is pinned to, or undefined if the name is free. */
export function findPinnedId({ knownIdentities }: Context, name: string): string | undefined {
  const names = knownIdentities.names();
  return Object.hasOwn(names, name) ? names[name] : undefined;
}

/**
 * Pins a name to an id. A name that belongs to another id stays as it is, and causes a warning.
 * @param options - The options that the suggested command needs to reach the service.
 */
export function pinMember(context: Context, name: string, id: string, options?: ChosenOptions): void {
  runOrWarn(context, () => {
    const pinned = findPinnedId(context, name) ?? id;
    if (pinned === id) return context.knownIdentities.pin(name, id, false);
    const replace = suggest(`identity show ${id} --pin ${quoteForShell(name)} --force`, options);
    context.output.warn(
      `The name ${name} is still pinned to ${pinned}. To use it for the new key, run this once the key has joined: ${replace}`,
    );
  });
}
