/**
 * Reads the latest versions of the secrets in a KV version 2 mount of Vault or OpenBao.
 * @source openbao.org/docs/commands/kv
 * @module
 */
import { CommandError, createUsageError } from '../errors/exit-status.ts';
import { formatSafeName } from '../errors/displayable-values.ts';
import type { Context } from '../program/context.ts';
import { mapConcurrently, processSecrets } from '../secret-folders/many-secrets.ts';
import { findNode, findText } from './document.ts';
import { createKeyedSecret, joinPath, type ImportSource, type Omission, type SourceSecret } from './import-source.ts';
import { VaultClient } from './vault-client.ts';
import { readVaultSettings } from './vault-settings.ts';

/** A mount, and the folder or secret in it. Neither has a slash at either end. */
interface Place {
  readonly mount: string;
  readonly root: string;
}

/** Stops the listing of a server that returns folders without end. No path in Letterlock is half as deep. */
const maxLevels = 40;

/**
 * Reads the secrets at and below `location`, which is a mount with an optional path, as in `secret/team-a`. The caller
 * must erase the result.
 * @throws A CommandError if the server is unusable, or if nothing at `location` can be listed or read.
 */
export async function readVault(context: Context, location: string): Promise<ImportSource> {
  const settings = readVaultSettings(context.environment);
  const { protocol, hostname, origin } = settings.address;
  if (protocol === 'http:' && !/^(?:localhost|127(?:\.\d+){3}|\[::1\])$/.test(hostname))
    context.output.warn(`${origin} does not use TLS, so the token and the secrets cross the network unencrypted.`);
  using client = new VaultClient(settings, context.signal);
  const place = await context.progress(`Connecting to ${origin}`, findMount(client, joinPath(...location.split('/'))));
  const { names, omissions } = await context.progress(`Listing ${origin}`, listNames(client, place));
  const own = place.root === '' || location.endsWith('/') ? undefined : await readSecret(client, place, '');
  const isListed = omissions.every(({ name }) => name !== '');
  // A policy often covers only a folder or only a secret, so a refusal for the other meaning of the path is expected.
  const hasOwn = own !== undefined && ('content' in own || own.result === 'skipped');
  if (!hasOwn && names.length === 0 && (!isListed || omissions.length === 0)) {
    const shown = formatSafeName(location);
    throw isListed && own === undefined
      ? new CommandError(
          'denied',
          `Cannot find ${shown}: the mount has no such secret or folder`,
          'give the path as for "vault kv list", without data/ or metadata/',
        )
      : new CommandError(
          'denied',
          `Cannot read ${shown}: the token's policy denies it`,
          `allow list on ${place.mount}/metadata/ and read on ${place.mount}/data/`,
        );
  }
  if (!isListed)
    context.output.warn('The token may not list the path as a folder, so any secrets below it are left out.');
  const found = await processSecrets(
    context,
    { what: `Reading ${origin}`, isResumable: false },
    names,
    async (name) => {
      const absent: Omission = { name, result: 'skipped', detail: 'it has no version' };
      return (await readSecret(client, place, name)) ?? absent;
    },
  );
  const all = [...(hasOwn ? [own] : []), ...found];
  return {
    secrets: all.filter((each) => 'content' in each),
    omissions: [...omissions.filter(({ name }) => name !== ''), ...all.filter((each) => 'result' in each)],
    defaultPath: place.root,
  };
}

/** Splits a location into its mount and the rest, with the same request as the `kv` commands. */
async function findMount(client: VaultClient, location: string): Promise<Place> {
  if (location === '' || location.includes(':/'))
    throw createUsageError(
      'Cannot use --from-vault: expected a mount, such as secret or secret/team-a',
      "give the server's address in VAULT_ADDR or BAO_ADDR",
    );
  const { status, body } = await client.get(`sys/internal/ui/mounts/${location}`);
  const cannot = `Cannot read ${formatSafeName(location)} from ${client.origin}`;
  if (status === 403)
    throw new CommandError(
      'denied',
      `${cannot}: the token is invalid or has expired, its policy denies the path, or the mount does not exist`,
      'log in again, and check the path and VAULT_NAMESPACE or BAO_NAMESPACE',
    );
  const mount = findText(body, 'data', 'path')?.replace(/\/$/, '');
  if (status === 404 || mount === undefined || !`${location}/`.startsWith(`${mount}/`))
    throw new CommandError(
      'denied',
      `${cannot}: the server has no such mount or namespace`,
      'check the path, the address, and VAULT_NAMESPACE or BAO_NAMESPACE',
    );
  if (findText(body, 'data', 'options', 'version') !== '2')
    throw createUsageError(
      `Cannot read ${mount} from ${client.origin}: the mount is not KV version 2`,
      'upgrade a version 1 mount with "vault kv enable-versioning"',
    );
  return { mount, root: location.slice(mount.length + 1) };
}

/** Lists the names of all secrets below the root. A root that cannot be listed is an omission with an empty name. */
async function listNames(
  client: VaultClient,
  { mount, root }: Place,
): Promise<{ names: string[]; omissions: Omission[] }> {
  const names: string[] = [];
  const omissions: Omission[] = [];
  const fail = (name: string, detail: string): [] => {
    omissions.push({ name, result: 'failed', detail });
    return [];
  };
  const listFolder = async (folder: string): Promise<string[]> => {
    const { status, body } = await client.get(`${joinPath(mount, 'metadata', root)}/${folder}`, { isList: true });
    if (status === 403) return fail(folder, 'the token may not list this folder, or has expired');
    if (status === 404) return [];
    const keys = findNode(body, 'data', 'keys');
    if (keys?.kind !== 'list') return fail(folder, 'the server did not return a list for this folder');
    return keys.items.flatMap((item) => {
      const key = findText(item) ?? '';
      // A request for a name such as .. would reach a different path.
      if (
        key
          .replace(/\/$/, '')
          .split('/')
          .some((part) => /^\.{0,2}$/.test(part))
      )
        return fail(`${folder}${key || '""'}`, 'no request can name it');
      if (key.endsWith('/')) return [`${folder}${key}`];
      names.push(`${folder}${key}`);
      return [];
    });
  };
  let folders = [''];
  for (let level = 0; level < maxLevels; level += 1) folders = (await mapConcurrently(folders, listFolder)).flat();
  for (const folder of folders) fail(folder, 'it is nested too deeply');
  return { names, omissions };
}

/** Reads the latest version of a secret, and returns undefined if it has none. */
async function readSecret(
  client: VaultClient,
  { mount, root }: Place,
  name: string,
): Promise<SourceSecret | Omission | undefined> {
  const { status, body } = await client.get(joinPath(mount, 'data', root, name));
  if (status === 403) return { name, result: 'failed', detail: 'the token may not read it, or has expired' };
  const metadata = findNode(body, 'data', 'metadata');
  if (status === 404) {
    if (metadata === undefined) return undefined;
    const state = findText(metadata, 'destroyed') === 'true' ? 'destroyed' : 'deleted';
    return { name, result: 'skipped', detail: `its latest version is ${state}` };
  }
  const data = findNode(body, 'data', 'data');
  if (data?.kind !== 'mapping') return { name, result: 'failed', detail: 'the server returned no keys and values' };
  // A version that can still be read has a deletion time if the mount or the secret sets delete_version_after.
  const deletion = Date.parse(findText(metadata, 'deletion_time') ?? '');
  return {
    ...createKeyedSecret(name, data.entries),
    expiresAt: Number.isNaN(deletion) ? undefined : Math.floor(deletion / 1000),
  };
}
