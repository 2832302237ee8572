/** Reads and changes SecretBindings with kubectl, so that the API server decides what the user may do. @module */
import { setTimeout as sleep } from 'node:timers/promises';
import type { BindingPlace } from '@letterlock/client';
import { kubernetesGroup } from '@letterlock/protocol';
import type { BindingObject } from '../binding-write/binding-object.ts';
import { CommandError } from '../errors/exit-status.ts';
import { suggestKubectl } from '../errors/suggested-commands.ts';
import { createReadError, type Kubectl } from '../kubernetes/kubectl.ts';
import { createNoBindingError, type BindingSession } from './session.ts';
import type { PatchOperation } from './suggest-patch.ts';

/** The resource name of SecretBindings for kubectl. */
export const bindingResource = `secretbindings.${kubernetesGroup}`;
const maxPatchAttempts = 5;
const pollMilliseconds = 250;
const observeSeconds = 60;

/**
 * Reads a binding, or returns undefined if it does not exist.
 * @throws CommandError if the cluster is unavailable or denies the request.
 */
export async function readBindingObject(
  kubectl: Kubectl,
  { namespace, binding }: BindingPlace,
): Promise<BindingObject | undefined> {
  const path = `/apis/${kubernetesGroup}/v1alpha1/namespaces/${namespace}/secretbindings/${binding}`;
  const { isOk, stdout, stderr } = await kubectl(['get', '--raw', path]);
  if (isOk) return JSON.parse(stdout) as BindingObject;
  if (stderr.includes('(NotFound)')) return undefined;
  throw createReadError(`the binding ${namespace}/${binding}`, stderr);
}

/**
 * Patches a binding, and builds the patch again if someone else changed the binding's spec in the meantime.
 * @param build - Returns the operations for the current binding. An empty list changes nothing.
 * @returns The changed binding.
 */
export async function patchBinding(
  kubectl: Kubectl,
  place: BindingPlace,
  build: (current: BindingObject) => readonly PatchOperation[],
): Promise<BindingObject> {
  let current = await readBindingObject(kubectl, place);
  for (let attempt = 1; ; attempt += 1) {
    if (current === undefined) throw createNoBindingError('change the binding', place);
    const operations = build(current);
    if (operations.length === 0) return current;
    const { generation } = current.metadata;
    // The operations address list entries by position, so they are valid only for this generation of the spec.
    const patch = JSON.stringify([{ op: 'test', path: '/metadata/generation', value: generation }, ...operations]);
    const words = [
      'patch',
      bindingResource,
      place.binding,
      '-n',
      place.namespace,
      '--type=json',
      '-p',
      patch,
      '-o',
      'json',
    ];
    const { isOk, stdout, stderr } = await kubectl(words);
    if (isOk) return JSON.parse(stdout) as BindingObject;
    current = await readBindingObject(kubectl, place);
    if (current?.metadata.generation === generation || attempt === maxPatchAttempts)
      throw createChangeError(`change the binding ${place.namespace}/${place.binding}`, stderr);
  }
}

/** Creates the error for a change that the API server refused, or that did not reach it. */
export function createChangeError(what: string, stderr: string): CommandError {
  const cause = stderr.trim() || 'kubectl did not respond';
  if (/forbidden|denied/i.test(cause))
    return new CommandError(
      'denied',
      `Cannot ${what}: ${cause}`,
      'ask someone with the role admin in the namespace to run this command',
    );
  if (/is invalid|\(Invalid\)/.test(cause)) return new CommandError('usage', `Cannot ${what}: ${cause}`);
  return new CommandError(
    'unavailable',
    `Cannot ${what}: ${cause}`,
    `check with "${suggestKubectl('cluster-info')}", and run the command again`,
  );
}

/**
 * Polls a binding until a condition holds, or until the time is up.
 * @returns The binding as it was last read.
 */
export async function pollBinding(
  { kubectl, context }: BindingSession,
  place: BindingPlace,
  seconds: number,
  isDone: (current: BindingObject) => boolean,
): Promise<BindingObject> {
  const deadline = context.now() + seconds;
  for (;;) {
    const current = await readBindingObject(kubectl, place);
    if (current === undefined) throw createNoBindingError('wait for the binding', place);
    if (isDone(current) || context.now() >= deadline) return current;
    await sleep(pollMilliseconds, undefined, { signal: context.signal });
  }
}

/**
 * Waits until the service has accepted the current spec of a binding.
 * @throws CommandError if that does not happen within a minute.
 */
export async function waitUntilAccepted(session: BindingSession, place: BindingPlace): Promise<void> {
  const current = await session.context.progress(
    'Waiting for the service',
    pollBinding(session, place, observeSeconds, isAccepted),
  );
  if (isAccepted(current)) return;
  const { namespace, binding } = place;
  throw new CommandError(
    'unavailable',
    `Cannot continue: the service has not accepted the binding ${namespace}/${binding} after ${observeSeconds} s`,
    `check "${suggestKubectl(`-n ${namespace} describe lsb ${binding}`)}", and run the command again`,
  );
}

function isAccepted({ metadata, status }: BindingObject): boolean {
  const accepted = status?.conditions?.find(({ type }) => type === 'Accepted');
  return status?.observedGeneration === metadata.generation && accepted?.status === 'True';
}
