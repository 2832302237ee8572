/** Changes single keys of a binding's secret, or restores an earlier version, without knowing the other values. @module */
import type { BindingSecretName, ChangedBindingSecret } from '@letterlock/client';
import { formatBindingPath, isProblemError, ProblemError } from '@letterlock/protocol';
import type { BindingSpec } from '../binding-write/binding-object.ts';
import { warnOfLeftOut, warnOfStoppedKeepers } from '../binding-write/explain-holders.ts';
import { warnOfVariables } from '../binding-write/warn-of-variables.ts';
import { rememberHolders, showWritten } from '../binding-write/write-to-binding.ts';
import { noteTransient, runOrWarn } from '../errors/after-success.ts';
import { CommandError, createUsageError } from '../errors/exit-status.ts';
import { suggest } from '../errors/suggested-commands.ts';
import { formatNameAndId } from '../identities/other-identities.ts';
import type { Context } from '../program/context.ts';
import { explainChange } from './explain-change.ts';
import { resolveHolders, type ResolvedHolders } from './resolve-holders.ts';
import type { BindingSession } from './session.ts';
import { formatKeyName, suggestEdit, suggestKeys, suggestSharing } from './suggest-patch.ts';

type Values = ReadonlyMap<string, Uint8Array>;

/** Writes the next version of a secret with some keys set and some removed, and prints the result. */
export async function updateSecret(
  session: BindingSession,
  place: BindingSecretName,
  { values, remove }: { readonly values: Values; readonly remove: readonly string[] },
): Promise<void> {
  const { context, connected, spec } = session;
  const both = remove.find((key) => values.has(key));
  if (both !== undefined)
    throw createUsageError(`Cannot update: ${formatKeyName(both)} is both set and removed`, 'give each key once');
  const holders = resolveHolders(session, place);
  if (spec !== undefined) requireListedKeys(place, spec, 'update', [...values.keys()], remove);
  const updating = connected.client.updateBindingSecret({
    ...place,
    ...holders.options,
    values: values.size === 0 ? undefined : values,
    remove,
    signal: context.signal,
  });
  const written = await context.progress('Storing', updating).catch((error: unknown) => {
    throw explainChange(session, place, holders, 'update', error);
  });
  reportChange(session, place, holders, written);
  if (written.mayBecomeVariables === true) warnOfVariables(context, values);
}

/**
 * Writes the values of an earlier version as the next version, and prints the result.
 * @param change - `ver` defaults to the newest stored version before the latest. `values` replace or add keys.
 */
export async function rollBackSecret(
  session: BindingSession,
  place: BindingSecretName,
  change: { readonly ver: number | undefined; readonly values: Values },
): Promise<void> {
  const { context, connected, spec } = session;
  const { values } = change;
  const holders = resolveHolders(session, place);
  if (spec !== undefined) requireListedKeys(place, spec, 'roll back', [...values.keys()], []);
  const rollBack = async (): Promise<ChangedBindingSecret> => {
    const ver = change.ver ?? (await findPreviousVersion(session, place, holders));
    return connected.client.rollbackBindingSecret({
      ...place,
      ...holders.options,
      ver,
      values: values.size === 0 ? undefined : values,
      signal: context.signal,
    });
  };
  const written = await context.progress('Storing', rollBack()).catch((error: unknown) => {
    throw explainChange(session, place, holders, 'roll back', error);
  });
  reportChange(session, place, holders, written);
  if (written.mayBecomeVariables === true) warnOfVariables(context, values);
}

/**
 * Prints a new version, and warns about everyone who cannot receive it.
 * @param source - Names the secret that the values came from, if it is another one.
 */
export function reportChange(
  session: BindingSession,
  place: BindingSecretName,
  { chosen }: ResolvedHolders,
  written: ChangedBindingSecret,
  source?: string,
): void {
  const { context, connected, spec } = session;
  const { fromVersion, keys } = written;
  showWritten(context, place, written, keys, { fromVersion, source });
  warnOfUnshared(context, place, chosen.ids ?? [], written);
  if (written.isKeeperRunning === false) warnOfStoppedKeepers(context, place);
  const unserved = spec === undefined ? [] : listUnservedAccounts(spec, written);
  if (unserved.length > 0)
    context.output.warn(
      `The pods of ${unserved.join(', ')} cannot receive this version, because it has values that were not written for them. Someone who may create pods in ${place.namespace} can share the values: ${suggestSharing(place, spec!, unserved)}`,
    );
  const missing = spec?.secrets
    ?.find(({ name }) => name === place.secret)
    ?.keys.filter((key) => !written.keys.includes(key));
  if (missing !== undefined && missing.length > 0)
    context.output.warn(
      `The secret has no value for ${missing.join(', ')} yet. Add the values with "${suggest(`secret update ${place.secret} --binding ${place.namespace}/${place.binding}`)}".`,
    );
  runOrWarn(context, () => rememberHolders(context, connected, place, chosen));
  noteTransient(context, connected.client);
}

/** Warns about the keepers and readers that cannot decrypt a version that carries stored values. */
export function warnOfUnshared(
  context: Context,
  place: BindingSecretName,
  to: readonly string[],
  { leftOut }: ChangedBindingSecret,
): void {
  const unshared = leftOut.filter(({ id, why }) => why === 'not_named' && to.includes(id));
  warnOfLeftOut(
    context,
    place,
    leftOut.filter((each) => !unshared.includes(each)),
  );
  if (unshared.length === 0) return;
  const share = suggest(
    `secret update ${place.secret} --binding ${place.namespace}/${place.binding} --to ${to.join(' ')}`,
  );
  context.output.warn(
    `${unshared.map(({ id }) => formatNameAndId(context, id)).join(', ')} cannot read this version, because it has values that were written for other keys. To share them, run "${share}".`,
  );
}

/** Returns the binding's ServiceAccounts whose pods cannot receive a version. */
function listUnservedAccounts(
  { keyHeldBy, workload }: BindingSpec,
  { recipients }: ChangedBindingSecret,
): readonly string[] {
  if (keyHeldBy !== 'Service' || workload === undefined) return [];
  const { serviceAccountNames, shareEarlierValuesWith = [] } = workload;
  return serviceAccountNames.filter(
    (name) => !shareEarlierValuesWith.includes(name) && !recipients.some((id) => id.endsWith(`/sa/${name}`)),
  );
}

async function findPreviousVersion(
  { context, connected }: BindingSession,
  place: BindingSecretName,
  { options }: ResolvedHolders,
): Promise<number> {
  const { namespace, binding, secret } = place;
  const path = formatBindingPath(namespace, binding, secret);
  const [, ...earlier] = await connected.client.secretVersions(path, { signal: context.signal });
  const previous = earlier.find(({ st }) => st === 'STORED');
  const see = `see "${suggest(`secret versions ${secret} --binding ${namespace}/${binding}`)}"`;
  if (previous === undefined)
    throw new CommandError('gone', `Cannot roll back ${secret}: no earlier version is stored`, see);
  if (options.keyHeldBy === 'Service') return previous.ver;
  // The list is not signed, so a compromised service could name a leaked version as the previous one.
  using latest = await connected.client
    .readBindingSecret({ ...place, signal: context.signal })
    .catch((error: unknown) => {
      if (!isProblemError(error) || error.code !== 'not_found') throw error;
      throw new ProblemError('denied', { reason: 'holder_needed', cause: error });
    });
  if (previous.ver === latest.ver - 1) return previous.ver;
  throw createUsageError(
    `Cannot roll back ${secret}: only the service says that version ${previous.ver} is the one before version ${latest.ver}`,
    `${see}, and choose the version with --ver`,
  );
}

/** Throws a usage error unless the binding lists every key that is set, and none of the keys that are removed. */
function requireListedKeys(
  place: BindingSecretName,
  spec: BindingSpec,
  action: string,
  set: readonly string[],
  removed: readonly string[],
): void {
  const { keys, files = [] } = spec.secrets!.find(({ name }) => name === place.secret)!;
  const add = set.filter((key) => !keys.includes(key));
  const remove = [...new Set(removed)].filter((key) => keys.includes(key));
  if (add.length + remove.length === 0) return;
  const cannot = `Cannot ${action} ${place.secret}`;
  if (remove.length === keys.length + add.length)
    throw createUsageError(
      `${cannot}: a secret needs at least one key`,
      `to remove the whole secret, run "${suggestEdit(place)}"`,
    );
  const causes = [
    ...(add.length === 0 ? [] : [`does not list ${add.map(formatKeyName).join(', ')} yet`]),
    ...(remove.length === 0 ? [] : [`still lists ${remove.join(', ')}`]),
  ];
  // The API server refuses a binding whose files name a key that the secret does not have.
  const hasFile = files.some(({ key }) => key !== undefined && remove.includes(key));
  throw createUsageError(
    `${cannot}: the binding ${place.namespace}/${place.binding} ${causes.join(', and ')}`,
    hasFile
      ? `first change the secret's keys, and remove the files of the removed keys: ${suggestEdit(place)}`
      : `first change the secret's keys, in your manifest or with: ${suggestKeys(place, spec, { add, remove })}`,
  );
}
