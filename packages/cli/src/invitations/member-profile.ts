/** Chooses the profile of a person who joins a service, without changing any profile that exists. @module */
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { readConfigFile, type Profile } from '../config/config-file.ts';
import { chooseProfileName } from '../config/save-profile.ts';
import { createUsageError } from '../errors/exit-status.ts';
import { formatSafeName } from '../errors/displayable-values.ts';
import type { Context } from '../program/context.ts';

/** The name for a profile, and what config.yaml says about that name. */
export interface ProfileChoice {
  readonly name: string;
  /** Whether an earlier run of the command has already saved the profile. */
  readonly isSaved: boolean;
  /** Whether commands use the profile if they are given no --profile. */
  readonly isDefault: boolean;
}

/**
 * Chooses the name under which to save a profile. Call it before the service is pinned.
 * @param names - `given` is the value of --profile, and `fallback` is used if the name `default` is not free.
 * @throws A usage error if --profile names a profile that has another address or key.
 */
export async function chooseMemberProfile(
  context: Context,
  profile: Profile,
  { given, fallback }: { readonly given: string | undefined; readonly fallback: string },
): Promise<ProfileChoice> {
  const file = await readConfigFile(join(context.folders.config, 'config.yaml'));
  const equal = Object.keys(file.profiles).filter((each) => isDeepStrictEqual({ ...file.profiles[each] }, profile));
  const name = given ?? equal[0] ?? (await chooseProfileName(context, fallback));
  const isSaved = equal.includes(name);
  if (!isSaved && Object.hasOwn(file.profiles, name))
    throw createUsageError(
      `Cannot save the profile ${formatSafeName(name)}: it exists, with another address or key`,
      'give --profile an unused name, or leave the option out',
    );
  return { name, isSaved, isDefault: name === (file.profile ?? 'default') };
}
