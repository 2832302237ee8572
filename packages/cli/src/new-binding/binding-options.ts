/** The options that `create secret` and `import secret` share, and their validation. @module */
import { stringify } from 'yaml';
import { createUsageError } from '../errors/exit-status.ts';
import type { OptionSpecs, OptionValues } from '../program/command.ts';
import type { Context } from '../program/context.ts';
import { bindingResource, type BindingManifest, type ListedIdentity, type WantedBinding } from './binding-manifest.ts';

export const newBindingOptions = {
  '--readable': 'list your own key under recipients, so that you can read the values with "secret read --binding"',
  '--recipient <name...>': 'other identities that may read the values, as ids or pinned names',
  '--writer <name...>': 'identities that may write the secret besides you, as ids or pinned names',
  '--replace-retained':
    'if a deleted binding with this name has retained values, write the new values as their next version. Recipients can then read the retained versions too',
  '--dry-run <strategy>':
    'none, client or server. Both client and server change nothing, and server also has the API server validate the binding. Without a strategy: client',
} as const satisfies OptionSpecs;

export type DryRun = 'none' | 'client' | 'server';

/** The CRD's limit for ServiceAccounts and for recipients. */
const maxListed = 16;
const maxWriters = 32;
const maxNameLength = 63;

/** Parses the value of `--dry-run`. */
export function parseDryRun(text = 'none'): DryRun {
  if (text === 'none' || text === 'client' || text === 'server') return text;
  throw createUsageError('Cannot use --dry-run: expected none, client or server', 'for example: --dry-run=client');
}

/** Checks whether a string is a DNS subdomain, as the names of Secrets and ServiceAccounts must be. */
export function isDnsSubdomain(text: string): boolean {
  return text.length <= 253 && text.split('.').every((part) => /^[a-z0-9](?:[a-z0-9-]*[a-z0-9])?$/.test(part));
}

/** Derives a DNS label from any text. The result is empty if the text has no ASCII letter or digit. */
export function toDnsLabel(text: string, maxLength = maxNameLength): string {
  const plain = text.toLowerCase().replaceAll(/[^a-z0-9-]+/g, '-');
  return plain.replace(/^-+/, '').slice(0, maxLength).replace(/-+$/, '');
}

/** Returns the names without duplicates, and throws a usage error unless a binding can list them. */
export function checkServiceAccounts(names: readonly string[]): readonly string[] {
  const unique = [...new Set(names)].toSorted();
  if (!unique.every((name) => isDnsSubdomain(name)))
    throw createUsageError(
      'Cannot use --service-account: expected the plain name of a ServiceAccount in the namespace of the binding',
      'for example: --service-account orders',
    );
  if (unique.length <= maxListed) return unique;
  throw createUsageError(
    `Cannot create the binding: it can list at most ${maxListed} ServiceAccounts, not ${unique.length}`,
    'split the secret among several bindings, or use --publish',
  );
}

/**
 * Lists a new binding's writers and recipients. The user is always a writer.
 * @throws A usage error for a name that is not pinned, or for too many identities.
 */
export function listIdentities(
  { knownIdentities, environment }: Pick<Context, 'knownIdentities' | 'environment'>,
  ownId: string,
  { writer = [], recipient = [], readable }: OptionValues<typeof newBindingOptions>,
): Pick<WantedBinding, 'writers' | 'recipients'> {
  const list = (names: readonly string[], option: string, limit: number): readonly ListedIdentity[] => {
    const ids = [...new Set(names.map((name) => knownIdentities.resolve(name)))];
    if (ids.length > limit)
      throw createUsageError(`Cannot use ${option}: a binding can list at most ${limit}`, 'name fewer identities');
    const listed: ListedIdentity[] = [];
    for (const thumbprint of ids) {
      const known = knownIdentities.findName(thumbprint) ?? (thumbprint === ownId ? environment['USER'] : undefined);
      const base = toDnsLabel(known ?? '', maxNameLength - 3) || `key-${toDnsLabel(thumbprint, 8)}`;
      listed.push({ name: listed.some(({ name }) => name === base) ? `${base}-${listed.length}` : base, thumbprint });
    }
    return listed;
  };
  return {
    writers: list([ownId, ...writer], '--writer', maxWriters),
    recipients: list([...(readable ? [ownId] : []), ...recipient], '--recipient', maxListed),
  };
}

/** Prints a binding for `-o yaml`, `-o json` or `-o name`. */
export function printManifest({ output }: Pick<Context, 'output'>, manifest: BindingManifest): void {
  // kubectl parses YAML 1.1, in which keys such as `on` and `no` are booleans unless they are quoted.
  if (output.format === 'yaml') output.text(stringify(manifest, { version: '1.1', aliasDuplicateObjects: false }));
  else if (output.isJson) output.jsonLine(JSON.stringify(manifest));
  else output.fields([`${bindingResource}/${manifest.metadata.name}`]);
}
