/**
 * Renames a SecretBinding: creates the new binding, copies every secret, moves the pods over, and deletes the old
 * binding last. The new binding records the progress, so the same command continues an interrupted rename.
 * @module
 */
import type { BindingPlace } from '@letterlock/client';
import {
  bindingResource,
  createChangeError,
  patchBinding,
  readBindingObject,
  waitUntilAccepted,
} from '../binding-change/binding-api.ts';
import { requireWriter } from '../binding-change/copy-secret.ts';
import { createNoBindingError, type BindingSession } from '../binding-change/session.ts';
import type { BindingObject } from '../binding-write/binding-object.ts';
import { CommandError, createUsageError } from '../errors/exit-status.ts';
import { suggest } from '../errors/suggested-commands.ts';
import { fetchRetainedList } from '../kubernetes/retained-list.ts';
import { copyValues, type Rename } from './copy-values.ts';
import { findUsers, type BindingUsers } from './find-users.ts';
import { handOverSecrets, listOwnedSecrets } from './hand-over-secrets.ts';
import { reportCopiedForManager, reportRenamed } from './report-rename.ts';
import {
  buildStagedBinding,
  buildStagedSpec,
  findManager,
  hasSameSpec,
  replaceSpec,
  readProgress,
  storeProgress,
  type RenameProgress,
} from './staged-binding.ts';

/**
 * Renames a binding, and prints the result with what the user must still do.
 * @param session - The session of the old binding.
 * @throws CommandError if the rename cannot finish yet. The old binding then still serves its pods.
 */
export async function renameBinding(
  session: BindingSession,
  { from, to, isForced }: { readonly from: BindingPlace; readonly to: BindingPlace; readonly isForced: boolean },
): Promise<void> {
  const { kubectl, context, connected } = session;
  const [old, existing] = await Promise.all([readBindingObject(kubectl, from), readBindingObject(kubectl, to)]);
  const earlier = existing && readProgress(existing);
  const resumed = earlier?.from === from.binding ? earlier : undefined;
  if (old === undefined || old.metadata.deletionTimestamp !== undefined) {
    if (resumed?.isActive !== true) throw createNoBindingError('rename', from);
    await patchBinding(kubectl, to, () => [storeProgress(undefined)]);
    reportRenamed(context, { from, to }, resumed);
    return;
  }
  if (existing !== undefined && resumed === undefined)
    throw createUsageError(
      `Cannot rename ${from.binding}: the binding ${to.namespace}/${to.binding} already exists`,
      `choose another name, or copy single secrets with "${suggest(`secret copy NAME --binding ${to.namespace}/${to.binding} --from-binding ${from.binding}`)}"`,
    );
  const rename: Rename = { session, from, to, old, isForced };
  const versioned = (old.spec.secrets ?? []).filter(({ opens }) => opens !== 'Once').map(({ name }) => name);
  requireWriter(from, old.spec, connected.identity.id, versioned);
  if (!isForced) refuseLosses(old);
  if (!isForced && resumed === undefined && findManager(old) === undefined) await refuseRetained(session, to);
  const users = await context.progress('Reading the workloads', findUsers(kubectl, old));
  let progress = await stage(rename, resumed);
  try {
    progress = await copyValues(rename, progress);
    const manager = findManager(old);
    if (manager !== undefined && !progress.isActive) {
      // The tool could not take over an existing binding, but a binding that it creates gets the retained values.
      await deleteBinding(session, to);
      reportCopiedForManager(context, rename, progress, { ...users, manager });
      return;
    }
    await requireKeeper(rename);
    await requireUnnamed(rename, progress, users);
    await handOverSecrets(rename);
    // Waiting for the publisher can take a while, in which the old binding may have been written.
    progress = await copyValues(rename, progress);
    context.signal.throwIfAborted();
    progress = await copyValues(rename, await activate(rename, progress));
    await deleteBinding(session, from).catch((error: unknown) => {
      if (!users.areAllPinned)
        context.output.warn(
          `Both bindings now select the same pods, so new pods wait until ${from.binding} is deleted.`,
        );
      throw error;
    });
  } catch (error) {
    context.output.note(
      `The rename is not finished, and both ${from.binding} and ${to.binding} exist. Run the same command again to continue, or delete ${to.binding} to give up.${listOwnedSecrets(old).length === 0 ? '' : ` That also deletes any Secret that ${to.binding} has taken over, until ${from.binding} publishes it again.`}`,
    );
    throw error;
  }
  await patchBinding(kubectl, to, () => [storeProgress(undefined)]);
  reportRenamed(context, { from, to }, progress, { old, users });
}

/** Throws a usage error if the rename would lose a value for good. */
function refuseLosses({ metadata, spec }: BindingObject): void {
  const once = (spec.secrets ?? []).filter(({ opens }) => opens === 'Once').map(({ name }) => name);
  if (once.length > 0)
    throw createUsageError(
      `Cannot rename ${metadata.name}: a one-time secret cannot be copied, so its pod would lack ${once.join(', ')} until someone writes it again`,
      'add --force to rename anyway',
    );
  if (spec.deletionPolicy === 'Purge')
    throw createUsageError(
      `Cannot rename ${metadata.name}: only the latest versions are copied, and "deletionPolicy: Purge" would destroy the earlier versions at once`,
      'add --force to rename anyway',
    );
}

/** Throws a usage error if the new name has retained values, which the old binding's pods and recipients would get. */
async function refuseRetained({ kubectl }: BindingSession, { namespace, binding }: BindingPlace): Promise<void> {
  const { bindings } = await fetchRetainedList(kubectl, namespace);
  if (!bindings.some(({ name }) => name === binding)) return;
  throw createUsageError(
    `Cannot rename to ${binding}: the values of a deleted binding with that name are retained, and would become earlier versions of the renamed binding`,
    'choose another name, or add --force',
  );
}

/** Creates the new binding, or brings a staged one up to date with the old binding's spec. */
async function stage(
  { session: { kubectl }, to, old, isForced }: Rename,
  resumed: RenameProgress | undefined,
): Promise<RenameProgress> {
  if (resumed !== undefined) {
    await patchBinding(kubectl, to, (current) => {
      if (!resumed.isActive) return [replaceSpec(current, old, buildStagedSpec(old.spec))];
      // The new binding is about to receive newer values, so it must not list anyone whom the old one has dropped.
      if (isForced || hasSameSpec(current.spec, old.spec)) return [];
      throw createUsageError(
        `Cannot continue the rename: ${old.metadata.name} and ${to.binding} no longer have the same spec`,
        `make the same change in both, or add --force to continue with the spec of ${to.binding}`,
      );
    });
    return resumed;
  }
  const { isOk, stdout, stderr } = await kubectl(
    ['create', '-f', '-', '-o', 'json'],
    JSON.stringify(buildStagedBinding(old, to.binding)),
  );
  if (!isOk) throw createChangeError(`create the binding ${to.namespace}/${to.binding}`, stderr);
  return readProgress(JSON.parse(stdout) as BindingObject)!;
}

/** Gives the new binding the old binding's spec, so that it selects the same pods. */
async function activate(
  { session: { kubectl }, from, to, old }: Rename,
  progress: RenameProgress,
): Promise<RenameProgress> {
  if (progress.isActive) return progress;
  const current = await readBindingObject(kubectl, from);
  if (current?.metadata.generation !== old.metadata.generation)
    throw new CommandError(
      'unavailable',
      `Cannot rename ${from.binding}: someone changed it during the rename`,
      'run the command again',
    );
  await patchBinding(kubectl, to, (staged) => [
    replaceSpec(staged, old, old.spec),
    storeProgress({ ...progress, isActive: true }),
  ]);
  return { ...progress, isActive: true };
}

/** Throws unless a keeper serves the new name. A keeper passes keys only for the bindings on its command line. */
async function requireKeeper({ session, from, to, old }: Rename): Promise<void> {
  const keepers = old.spec.keepers?.map(({ thumbprint }) => thumbprint);
  if (keepers === undefined) return;
  await waitUntilAccepted(session, to);
  const { connected, context } = session;
  const target = await connected.client.bindingTarget(
    { ...to, to: keepers, keyHeldBy: 'Pod' },
    { signal: context.signal },
  );
  if ('isKeeperRunning' in target && target.isKeeperRunning) return;
  const both = `${from.namespace}/${from.binding} ${to.namespace}/${to.binding}`;
  throw createUsageError(
    `Cannot finish the rename: the secrets are copied, but no keeper serves ${to.binding} yet`,
    `run "letterlock keeper install NAME --binding ${both}" with the keeper's other bindings and options, or restart "letterlock keep --binding ${both}"; then run this command again`,
  );
}

/** Throws while a workload names the old binding, because its new pods could not start without that binding. */
async function requireUnnamed(
  rename: Rename,
  progress: RenameProgress,
  { naming, areAllPinned }: BindingUsers,
): Promise<void> {
  if (naming.length === 0) return;
  const { from, to } = rename;
  // Pods that list their bindings ignore the others, so both bindings can serve pods while the workloads roll out.
  if (areAllPinned) await activate(rename, progress);
  throw createUsageError(
    `Cannot finish the rename: the secrets are copied, but the letterlock.dev annotations of ${naming.join(', ')} name ${from.binding}`,
    areAllPinned
      ? `change them to ${to.binding}, which already serves pods, and then run this command again`
      : `change them to ${to.binding}, and run this command again at once, because their new pods wait until the rename is finished`,
  );
}

async function deleteBinding({ kubectl }: BindingSession, { namespace, binding }: BindingPlace): Promise<void> {
  const { isOk, stderr } = await kubectl(['delete', bindingResource, binding, '-n', namespace, '--wait=false']);
  if (!isOk && !stderr.includes('(NotFound)'))
    throw createChangeError(`delete the binding ${namespace}/${binding}`, stderr);
}
