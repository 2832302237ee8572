/** Adds a profile to `config.yaml`, and leaves the file's other profiles and comments as they are. @module */
import { existsSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { readTextFile } from '../files/read-file.ts';
import { createPrivateFolder, writeFileAtomically } from '../files/write-file.ts';
import type { Context } from '../program/context.ts';
import { maxConfigBytes, readConfigFile, type Profile } from './config-file.ts';
import { defaultKeyFile, type Folders } from './settings.ts';

/**
 * Chooses an unused name for a new profile. The name is `default` unless that could change which service or key the
 * user's commands already use. Call it before the new service is pinned.
 * @param wanted - The name to use otherwise. It gets a number if it is taken.
 * @throws A usage error if config.yaml is invalid.
 */
export async function chooseProfileName(
  { folders: { config }, knownServers }: Pick<Context, 'folders' | 'knownServers'>,
  wanted: string,
): Promise<string> {
  const { profile, profiles } = await readConfigFile(join(config, 'config.yaml'));
  const hasDefault = profile !== undefined || Object.hasOwn(profiles, 'default');
  const usesService = Object.keys(knownServers.all()).length > 0;
  if (!hasDefault && !usesService && !existsSync(join(config, defaultKeyFile))) return 'default';
  return findUnusedProfileName({ config }, wanted);
}

/**
 * Returns `wanted`, with a number if a profile has that name. The result is never `default`.
 * @throws A usage error if config.yaml is invalid.
 */
export async function findUnusedProfileName({ config }: Pick<Folders, 'config'>, wanted: string): Promise<string> {
  const { profiles } = await readConfigFile(join(config, 'config.yaml'));
  let name = wanted;
  for (let number = 2; name === 'default' || Object.hasOwn(profiles, name); number += 1) name = `${wanted}-${number}`;
  return name;
}

/**
 * Saves a profile under an unused name.
 * @throws A usage error if config.yaml cannot be written.
 */
export async function saveProfile({ config }: Folders, name: string, profile: Profile): Promise<void> {
  const { parseDocument } = await import('./parse-yaml.ts');
  createPrivateFolder(config);
  const named = join(config, 'config.yaml');
  const isPresent = existsSync(named);
  // The file may be a link into a repository of dotfiles.
  const path = isPresent ? realpathSync(named) : named;
  const document = parseDocument(isPresent ? readTextFile(path, maxConfigBytes, 'the configuration') : '');
  const before = document.toJS() as { readonly profiles?: object | null } | null;
  if (before === null) document.contents = null;
  if (before?.profiles) document.setIn(['profiles', name], profile);
  else document.set('profiles', { [name]: profile });
  writeFileAtomically(path, document.toString(), { isReplacing: true });
}
