/** Prints the result of a rename, and everything that the user must still change. @module */
import type { BindingPlace } from '@letterlock/client';
import type { BindingObject } from '../binding-write/binding-object.ts';
import { suggest, suggestKubectl } from '../errors/suggested-commands.ts';
import type { Context } from '../program/context.ts';
import type { Rename } from './copy-values.ts';
import type { BindingUsers } from './find-users.ts';
import { listOwnedSecrets } from './hand-over-secrets.ts';
import { hasManifest, type RenameProgress } from './staged-binding.ts';

type Names = Pick<Rename, 'from' | 'to'>;

/**
 * Reports a finished rename.
 * @param before - The old binding and its users. They are unknown if an earlier run already deleted the binding.
 */
export function reportRenamed(
  context: Context,
  names: Names,
  progress: RenameProgress,
  before?: { readonly old: BindingObject; readonly users: BindingUsers },
): void {
  const { output } = context;
  const { from, to } = names;
  showResult(context, names, progress, 'renamed', before?.users.stalePods);
  if (before === undefined) return;
  const { old, users } = before;
  warnOfRemaining(context, names, progress, old, users);
  if (users.stalePods.length > 0)
    output.warn(
      `These pods keep their files, but receive no new versions until you recreate them: ${users.stalePods.join(', ')}.`,
    );
  if (hasManifest(old))
    output.warn(
      `Rename the binding in your manifest too. Applying the old manifest would recreate ${from.binding}, and pods cannot start with both bindings.`,
    );
  if (old.spec.keepers !== undefined)
    output.note(`You can now remove ${formatName(from)} from the keepers' --binding option.`);
  output.note(`Writers must now use --binding ${formatName(to)}.`);
  output.note(
    old.spec.deletionPolicy === 'Purge'
      ? `The versions of ${from.binding} are being destroyed.`
      : `The earlier versions are retained under the name ${from.binding} for ${old.spec.retainFor ?? '168h'}.`,
  );
}

/** Reports that the values wait under the new name, for the tool that manages the binding to create it. */
export function reportCopiedForManager(
  context: Context,
  rename: Rename,
  progress: RenameProgress,
  users: BindingUsers & { readonly manager: string },
): void {
  const { output } = context;
  const { from, to, old } = rename;
  showResult(context, rename, progress, 'copied');
  output.warn(
    `${from.binding} is managed by ${users.manager}, which would recreate it, so it has not been changed. Its values are retained under the name ${to.binding} for a week. Within that time, rename the binding in its source, and deploy it so that ${from.binding} is deleted in the same step. If a secret is written before then, run this command again.`,
  );
  if (users.naming.length > 0)
    output.warn(`In the same step, change the letterlock.dev annotations of ${users.naming.join(', ')}.`);
  if (old.spec.keepers !== undefined)
    output.warn(`Before that step, add ${formatName(to)} to the keepers' --binding option.`);
  const published = listOwnedSecrets(old);
  if (published.length > 0)
    output.warn(
      `Kubernetes deletes the Secret ${published.join(', ')} together with ${from.binding}, and it is missing for up to 30 seconds, until ${to.binding} publishes it.`,
    );
  if (users.stalePods.length > 0)
    output.warn(
      `After that step, recreate these pods, which will receive no new versions: ${users.stalePods.join(', ')}.`,
    );
  warnOfRemaining(context, rename, progress, old, users);
}

function showResult(
  { output }: Context,
  { from, to }: Names,
  { copied }: RenameProgress,
  state: 'renamed' | 'copied',
  stalePods?: readonly string[],
): void {
  const secrets = copied.map(({ secret, read, written }) => ({ secret, fromVer: read, ver: written }));
  output.result({ binding: formatName(to), from: formatName(from), state, secrets, stalePods }, [
    ['binding', formatName(to)],
    [`${state} from`, formatName(from)],
    ['secret', secrets.map(({ secret, fromVer, ver }) => `${secret}, version ${ver} (was ${fromVer})`)],
  ]);
}

/** Warns about the secrets that were not copied, and about the SecretEnvelopes that are bound to the old name. */
function warnOfRemaining(
  { output }: Context,
  { from, to }: Names,
  { copied }: RenameProgress,
  old: BindingObject,
  users: BindingUsers,
): void {
  for (const { name } of old.spec.secrets ?? []) {
    if (copied.some(({ secret }) => secret === name)) continue;
    output.warn(
      `${name} was not copied, and new pods wait for it. Write it with "${suggest(`secret write ${name} --binding ${formatName(to)}`)}".`,
    );
  }
  for (const { name, secret } of users.envelopes) {
    const ver = copied.find((each) => each.secret === secret)?.written;
    const create =
      ver === undefined
        ? suggest(`envelope create ${secret} --binding ${formatName(to)}`)
        : suggest(`envelope create ${secret} --binding ${formatName(to)} --from-version ${ver}`);
    const remove = suggestKubectl(`-n ${from.namespace} delete secretenvelope ${name}`);
    output.warn(
      `The SecretEnvelope ${name} is valid only for ${from.binding}. Once ${to.binding} exists, replace it with the output of "${create}", or delete it: ${remove}`,
    );
  }
}

const formatName = ({ namespace, binding }: BindingPlace): string => `${namespace}/${binding}`;
