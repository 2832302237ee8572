/**
 * Hands the Kubernetes Secrets that the old binding of a rename publishes to the new binding. Kubernetes would
 * otherwise delete them together with the old binding.
 * @module
 */
import { kubernetesGroup } from '@letterlock/protocol';
import { createChangeError, pollBinding } from '../binding-change/binding-api.ts';
import type { BindingObject } from '../binding-write/binding-object.ts';
import { CommandError } from '../errors/exit-status.ts';
import { suggestKubectl } from '../errors/suggested-commands.ts';
import type { Rename } from './copy-values.ts';

/** The publisher retries every 30 seconds at most. */
const attemptSeconds = 40;
const maxAttempts = 3;

/** Returns the names of the Secrets that a binding owns. A Secret that it only wants to publish is someone else's. */
export function listOwnedSecrets({ spec, status }: BindingObject): readonly string[] {
  const isWanted = (name: string): boolean =>
    spec.secrets?.some(({ asSecret }) => asSecret?.publish === true && asSecret.name === name) === true;
  return (status?.published ?? [])
    .filter(({ name, uid }) => uid !== undefined && isWanted(name))
    .map(({ name }) => name);
}

/**
 * Lets the new binding adopt the Secrets, and waits until it owns all of them. The Secrets exist throughout.
 * @throws CommandError if the user may not annotate the Secrets, or the publisher does not take them over.
 */
export async function handOverSecrets({ session, from, to, old }: Rename): Promise<void> {
  const names = listOwnedSecrets(old);
  if (names.length === 0) return;
  const findRemaining = (current: BindingObject): readonly string[] =>
    names.filter((name) => !listOwnedSecrets(current).includes(name));
  let remaining = findRemaining(await pollBinding(session, to, 0, () => true));
  // The old binding's publisher removes the annotation when it restores a Secret, so one attempt may not be enough.
  for (let attempt = 1; remaining.length > 0; attempt += 1) {
    if (attempt > maxAttempts)
      throw new CommandError(
        'unavailable',
        `Cannot rename ${from.binding}: the publisher has not handed the Secret ${remaining.join(', ')} to ${to.binding}`,
        `see the condition Published in "${suggestKubectl(`-n ${to.namespace} describe lsb ${to.binding}`)}", and run the command again`,
      );
    const adopt = `${kubernetesGroup}/adopt=${to.binding}`;
    const { isOk, stderr } = await session.kubectl([
      'annotate',
      'secret',
      ...remaining,
      '-n',
      to.namespace,
      '--overwrite',
      adopt,
    ]);
    if (!isOk) throw createChangeError(`hand the Secret ${remaining.join(', ')} to ${to.binding}`, stderr);
    const waiting = pollBinding(session, to, attemptSeconds, (current) => findRemaining(current).length === 0);
    remaining = findRemaining(await session.context.progress('Waiting for the publisher', waiting));
  }
}
