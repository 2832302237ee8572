/** Lists the secrets in a folder and all its subfolders. @module */
import type { ListedSecret } from '@letterlock/client';
import { bindingRoot, isAtOrBelow, isProblemError } from '@letterlock/protocol';
import type { Connected } from '../connection/connect.ts';
import { formatSafeName } from '../errors/displayable-values.ts';
import { CommandError, createUsageError } from '../errors/exit-status.ts';
import { suggest } from '../errors/suggested-commands.ts';
import type { Context } from '../program/context.ts';
import { checkSecretPath } from '../secrets/secret-options.ts';
import { mapConcurrently } from './many-secrets.ts';

/** The secrets that a command works on. */
export interface Selection {
  /** Undefined means all secrets. */
  readonly path: string | undefined;
  /** Whether a secret at `path` itself is included. A trailing slash selects only the folder. */
  readonly includesSecret: boolean;
}

/**
 * Parses the path of a folder, which may have a trailing slash.
 * @throws A usage error if the path is invalid or belongs to SecretBindings.
 */
export function parseSelection(input: string | undefined): Selection {
  if (input === undefined) return { path: undefined, includesSecret: false };
  const path = checkSecretPath(input.replace(/\/$/, ''));
  if (!isAtOrBelow(path, bindingRoot)) return { path, includesSecret: path === input };
  throw createUsageError(
    `Cannot use the path: ${bindingRoot}/ holds the secrets of SecretBindings`,
    'give another folder, or use a command that has --binding',
  );
}

/** Returns the secrets below a folder that the caller may see, including destroyed ones, sorted by path. */
export async function listSecretsBelow(
  { signal }: Context,
  { client }: Connected,
  folder: string | undefined,
): Promise<readonly ListedSecret[]> {
  const levels: ListedSecret[][] = [];
  for (let folders = [folder]; folders.length > 0;) {
    const entries = (await mapConcurrently(folders, (path) => client.listSecrets({ path, signal }))).flat();
    levels.push(entries.filter(({ ver }) => ver !== undefined));
    folders = entries.filter(({ ver }) => ver === undefined).map(({ path }) => path);
  }
  return levels.flat().toSorted((one, other) => (one.path < other.path ? -1 : 1));
}

/**
 * Returns the selected secrets, without those of SecretBindings.
 * @throws A CommandError if the caller can see none, because a mistyped path would otherwise look like success.
 */
export async function findSelected(
  context: Context,
  connected: Connected,
  { path, includesSecret }: Selection,
): Promise<readonly ListedSecret[]> {
  const listing = listSecretsBelow(context, connected, path);
  const below = await context.progress('Listing', listing);
  const own = path !== undefined && includesSecret ? await findSecret(context, connected, path) : [];
  const found = [...own, ...below].filter((secret) => !isAtOrBelow(secret.path, bindingRoot));
  if (found.length > 0) return found;
  throw new CommandError(
    'denied',
    `Cannot find ${path === undefined ? 'any secret' : formatSafeName(path)}: no such secret or folder exists, or you may not see it`,
    `check the path with "${suggest('secret list')}", and that you have a grant with list, read or write for it`,
  );
}

async function findSecret({ signal }: Context, { client }: Connected, path: string): Promise<ListedSecret[]> {
  try {
    const [latest] = await client.secretVersions(path, { signal });
    if (latest === undefined) return [];
    return [{ path, ver: latest.ver, ...(latest.st === 'STORED' ? {} : { state: latest.st }) }];
  } catch (error) {
    if (isProblemError(error) && ['not_found', 'denied'].includes(error.code)) return [];
    throw error;
  }
}
