/**
 * Explains why a pod does not exist. A pod that the webhook refuses is never stored, so the only trace of the refusal
 * is a `FailedCreate` event on the pod's controller.
 * @module
 */
import { kubernetesGroup } from '@letterlock/protocol';
import { CommandError } from '../errors/exit-status.ts';
import { list, unlessDenied, type Kubectl } from './kubectl.ts';

interface ControllerEvent {
  readonly involvedObject?: { readonly kind?: string; readonly name?: string };
  readonly message?: string;
  readonly lastTimestamp?: string | null;
}

/**
 * Builds the error for a pod that was not found. It repeats the webhook's latest refusal of that pod, if there is one.
 * @param name - The name of the pod, or of its Deployment, StatefulSet, DaemonSet, Job or CronJob.
 * @param where - The arguments for kubectl that select the namespace.
 */
export async function explainAbsentPod(
  kubectl: Kubectl,
  name: string,
  where: readonly string[],
): Promise<CommandError> {
  const events = await unlessDenied(
    list<ControllerEvent>(kubectl, ['events', ...where, '--field-selector=reason=FailedCreate']),
  );
  // Matches the webhook's refusal inside the error that a controller received. This cannot be a constant of the module,
  // because `RegExp.escape` does not exist while a startup snapshot is created.
  const refusalPattern = new RegExp(`denied the request: ${RegExp.escape(kubernetesGroup)}: (.+)$`, 's');
  const [latest] = (events ?? [])
    .flatMap(({ involvedObject: { kind = '', name: owner = '' } = {}, message = '', lastTimestamp }) => {
      const refusal = refusalPattern.exec(message)?.[1];
      const distance = measureDistance(name, kind, owner);
      if (refusal === undefined || distance === undefined) return [];
      return [{ kind, owner, refusal, distance, time: lastTimestamp ?? '' }];
    })
    .toSorted((one, other) => one.distance - other.distance || other.time.localeCompare(one.time));
  if (latest === undefined) return new CommandError('gone', 'Cannot find that pod', 'name its namespace with -n');
  const { kind, owner, refusal, time } = latest;
  return new CommandError(
    'gone',
    `Cannot find that pod: the webhook refused a pod of ${kind} ${owner}${time === '' ? '' : ` at ${time}`}: ${refusal}`,
    `once that is fixed, the ${kind} creates the pod at its next attempt`,
  );
}

/**
 * Measures how closely a name is related to a controller.
 * @returns 0 for the name of the controller or of its Deployment or CronJob, 1 for the name of one of its pods, and
 * undefined for an unrelated name.
 */
function measureDistance(name: string, kind: string, owner: string): number | undefined {
  const parentSuffix = { ReplicaSet: /-[a-z0-9]+$/, Job: /-\d+$/ }[kind];
  if (name === owner || (parentSuffix !== undefined && name === owner.replace(parentSuffix, ''))) return 0;
  // The pods of an indexed Job have both an index and a random suffix.
  const podSuffix = kind === 'StatefulSet' ? /^-\d+$/ : /^(?:-\d+)?-[a-z0-9]{5}$/;
  return name.startsWith(owner) && podSuffix.test(name.slice(owner.length)) ? 1 : undefined;
}
