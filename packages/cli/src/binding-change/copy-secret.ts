/** Copies a secret from one SecretBinding to another in the same namespace, without showing its values. @module */
import type { BindingSecretName, ChangedBindingSecret } from '@letterlock/client';
import { isProblemError } from '@letterlock/protocol';
import { listsWriter, type BindingSpec, type CopySource } from '../binding-write/binding-object.ts';
import { CommandError, createUsageError } from '../errors/exit-status.ts';
import { suggest } from '../errors/suggested-commands.ts';
import { readBindingObject } from './binding-api.ts';
import { reportChange } from './change-secret.ts';
import { allowsCopy, retryUntilAllowed, suggestDisallowing, withCopyPermission } from './copy-permission.ts';
import { explainChange, readReason } from './explain-change.ts';
import { requireVersionedSecret, resolveHolders, type ResolvedHolders } from './resolve-holders.ts';
import type { BindingSession } from './session.ts';
import { suggestEdit, suggestWriter } from './suggest-patch.ts';

/** The version that a copy reads. */
export interface CopiedVersion extends CopySource {
  /** Default: the latest version. */
  readonly ver?: number | undefined;
  /** The spec of the source's binding, or undefined if the binding was deleted or cannot be read. */
  readonly spec: BindingSpec | undefined;
}

/**
 * Writes a version of another secret as the next version of `place`, and prints the result.
 * @param shareWith - The ServiceAccounts that receive the copy although the source was not written for them. The user
 * must name them, because someone who may not create pods can have added a ServiceAccount to the destination.
 */
export async function copySecret(
  session: BindingSession,
  place: BindingSecretName,
  from: Omit<CopiedVersion, 'spec'>,
  shareWith: readonly string[] = [],
): Promise<void> {
  const { context, connected, kubectl, spec } = session;
  const { namespace, binding, secret } = place;
  if (from.binding === binding && from.secret === secret)
    throw createUsageError(
      `Cannot copy ${secret} to itself`,
      `to restore an earlier version, run "${suggest(`secret rollback ${secret} --binding ${namespace}/${binding}`)}"`,
    );
  const found = spec && (await readBindingObject(kubectl, { namespace, binding: from.binding }));
  const source = { ...from, spec: found?.spec };
  const holders = resolveHolders(session, place, source);
  if (spec !== undefined) {
    requireCopyable(place, spec, source);
    requireWriter(place, spec, connected.identity.id, [secret]);
  }
  const accounts = spec?.keyHeldBy === 'Service' ? (spec.workload?.serviceAccountNames ?? []) : [];
  if (!shareWith.every((name) => accounts.includes(name)))
    throw createUsageError(
      `Cannot use --share-with: it takes only ServiceAccounts that ${namespace}/${binding} lists, and needs keyHeldBy: Service`,
      accounts.length === 0 ? 'leave it out' : `choose from ${accounts.join(', ')}`,
    );
  const copy = (): Promise<ChangedBindingSecret> => storeCopy(session, place, source, holders);
  const isAllowed = spec !== undefined && allowsCopy(spec, secret, from);
  const permission = {
    sources: new Map([[secret, { binding: from.binding, secret: from.secret }]]),
    accounts: shareWith,
  };
  const needsPermission = spec?.keyHeldBy === 'Service' && (!isAllowed || shareWith.length > 0);
  const copying = needsPermission ? withCopyPermission(session, place, permission, copy) : copy();
  const written = await context.progress('Copying', copying).catch((error: unknown) => {
    if (readReason(error) === 'earlier_values_not_shared' && accounts.length > 0)
      throw new CommandError(
        'denied',
        `Cannot copy to ${secret}: the source was not written for all ServiceAccounts of ${namespace}/${binding}`,
        `if their pods should receive it, add --share-with ${accounts.join(' ')}`,
        error,
      );
    throw explainCopy(session, place, source, holders, error);
  });
  reportChange(session, place, holders, written, `${from.secret} of ${namespace}/${from.binding}`);
  if (!isAllowed || needsPermission) return;
  context.output.note(
    `The binding already allowed this copy, and still does. If that is no longer needed: ${suggestDisallowing(place, spec, secret)}`,
  );
  const shared = spec.workload?.shareEarlierValuesWith ?? [];
  if (shared.length > 0)
    context.output.note(
      `It also shares earlier values with ${shared.join(', ')}. If a copy was killed before it could remove such a name from shareEarlierValuesWith: ${suggestEdit(place)}`,
    );
}

/** Makes one copy. With `keyHeldBy: Service`, the destination must already allow it. */
export function storeCopy(
  { context: { signal }, connected }: BindingSession,
  place: BindingSecretName,
  { binding, secret, ver, spec }: CopiedVersion,
  { options }: ResolvedHolders,
): Promise<ChangedBindingSecret> {
  const from = { binding, secret, ver, keyHeldBy: spec?.keyHeldBy ?? options.keyHeldBy };
  return retryUntilAllowed(signal, () => connected.client.copyBindingSecret({ ...place, ...options, from, signal }));
}

/** Adds the cause and the next step to an error of `storeCopy`. */
export function explainCopy(
  session: BindingSession,
  place: BindingSecretName,
  source: CopiedVersion,
  holders: ResolvedHolders,
  error: unknown,
): unknown {
  const { namespace, binding, secret } = place;
  const reason = readReason(error);
  const sourcePlace = { namespace, binding: source.binding, secret: source.secret };
  if (reason === 'holder_needed')
    return explainChange({ ...session, spec: source.spec }, sourcePlace, holders, 'copy', error);
  if (reason === 'copy_not_allowed')
    return new CommandError(
      'denied',
      `Cannot copy: the service has not seen that ${secret} of ${namespace}/${binding} allows this copy`,
      `the secret needs "allowCopyFrom: {binding: ${source.binding}, secret: ${source.secret}}", which the service ignores if the chart's admission policies are off`,
      error,
    );
  if (reason === 'keys_differ' && isProblemError(error))
    return new CommandError(
      'usage',
      error.detail ?? 'Cannot copy: the keys differ',
      `list the source's keys for ${secret}: ${suggestEdit(place)}`,
      error,
    );
  if (isProblemError(error) && (error.code === 'not_found' || error.code === 'gone'))
    return new CommandError(
      'gone',
      `Cannot copy: the service has no ${source.ver === undefined ? 'value' : `version ${source.ver}`} of ${source.secret} of ${namespace}/${source.binding}`,
      source.spec === undefined
        ? `"${suggest(`binding retained -n ${namespace}`)}" lists the values of deleted bindings`
        : `see "${suggest(`secret versions ${source.secret} --binding ${namespace}/${source.binding}`)}"`,
      error,
    );
  return explainChange(session, place, holders, 'copy to', error);
}

/** Throws unless a binding lists the user as a writer of the secrets, so that no binding is changed in vain. */
export function requireWriter(
  place: Omit<BindingSecretName, 'secret'>,
  spec: BindingSpec,
  id: string,
  secrets: readonly string[],
): void {
  const others = secrets.filter((secret) => !listsWriter(spec, secret, id));
  if (others.length === 0) return;
  throw new CommandError(
    'denied',
    `Cannot copy: ${place.namespace}/${place.binding} does not list your key as a writer of ${others.join(', ')}`,
    `to become a writer: ${suggestWriter(place, spec, id, others)}`,
  );
}

function requireCopyable(
  { namespace, binding }: BindingSecretName,
  { keyHeldBy }: BindingSpec,
  source: CopiedVersion,
): void {
  const name = `${namespace}/${source.binding}`;
  if (source.spec === undefined) {
    if (keyHeldBy === 'Service') return;
    throw new CommandError(
      'gone',
      `Cannot copy: there is no binding ${name}, and with keyHeldBy: ${keyHeldBy}, only a keeper or reader of an existing binding can read the source`,
      `if its values are retained, create ${name} again with your key under spec.recipients, and then copy`,
    );
  }
  requireVersionedSecret({ namespace, binding: source.binding, secret: source.secret }, source.spec);
  if ((source.spec.keyHeldBy === 'Service') === (keyHeldBy === 'Service')) return;
  throw createUsageError(
    `Cannot copy: ${name} has keyHeldBy: ${source.spec.keyHeldBy} and ${namespace}/${binding} has keyHeldBy: ${keyHeldBy}, and a copy never changes whether the service can read a value`,
    'write a new value to the destination instead',
  );
}
