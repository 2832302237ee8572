/** Lists what remains to be done after an import, and decides whether the Secret can be deleted. @module */
import type { BindingClaim } from '@letterlock/core/binding';
import { selectsPod } from '@letterlock/core/injection';
import { kubernetesGroup } from '@letterlock/protocol';
import { suggestKubectl } from '../errors/suggested-commands.ts';
import { injectKey } from '../kubernetes/objects.ts';
import { findController, type SecretUses, type Workload } from './find-uses.ts';
import type { Secret } from './read-namespace.ts';
import { findManager, type Step } from './secret-manager.ts';

export interface Progress {
  /**
   * - `InUse`: something still needs the Secret object.
   * - `Deletable`: nothing that was found needs it.
   * - `Deleted`: it no longer exists.
   * - `AwaitingAdoption`, `Published`: the publisher has yet to take it over, or has done so.
   */
  readonly state: 'InUse' | 'Deletable' | 'Deleted' | 'AwaitingAdoption' | 'Published';
  readonly steps: readonly Step[];
}

const bindingAnnotation = `${kubernetesGroup}/binding`;
const rollingKinds: ReadonlySet<string> = new Set(['Deployment', 'StatefulSet', 'DaemonSet']);

/**
 * Lists the remaining steps of an import.
 * @param secret - The Secret object, or undefined if it has been deleted.
 * @param claim - The claim of the binding that stands in for the Secret.
 * @param repairs - The steps without which the binding does not deliver the Secret's values.
 */
export function listSteps(
  secret: Secret | undefined,
  claim: BindingClaim,
  uses: SecretUses,
  repairs: readonly Step[] = [],
): Progress {
  if (claim.isPublished) {
    const { state, steps: adoption } = listAdoptionSteps(secret, claim);
    return { state, steps: state === 'Published' ? adoption : [...repairs, ...adoption] };
  }
  const steps = [
    ...repairs,
    ...uses.objectUses.map((use) => ({
      text: `Only a Secret object can serve this use, so remove it or set asSecret.publish in the binding: ${use}`,
      commands: [],
    })),
    ...uses.users.flatMap((user) => [...listBindingChanges(user, claim), ...listWorkloadSteps(user, claim)]),
    ...uses.bystanders.flatMap(({ name, oldPods }) =>
      oldPods.length === 0 ? [] : [{ text: `Wait until the old pods of ${name} are replaced`, commands: [] }],
    ),
  ];
  if (secret === undefined) return { state: 'Deleted', steps };
  if (steps.length > 0) return { state: 'InUse', steps };
  const commands = [suggestKubectl(`-n ${claim.binding.namespace} delete secret ${claim.name}`)];
  return { state: 'Deletable', steps: [findManager(secret)?.remove ?? { text: 'Delete the Secret', commands }] };
}

function listAdoptionSteps(secret: Secret | undefined, { name, binding }: BindingClaim): Progress {
  const run = (words: string): string => suggestKubectl(`-n ${binding.namespace} ${words}`);
  const wait = run(`wait --for=condition=Published secretbinding/${binding.name}`);
  if (secret === undefined)
    return { state: 'Deleted', steps: [{ text: 'Wait for the publisher to create the Secret', commands: [wait] }] };
  if (secret.metadata.ownerReferences?.some((owner) => owner.kind === 'SecretBinding' && owner.name === binding.name))
    return { state: 'Published', steps: [] };
  const release = findManager(secret)?.release;
  const adopt = {
    text: 'Let the publisher take the Secret over. No pod needs a restart',
    commands: [run(`annotate secret ${name} ${kubernetesGroup}/adopt=${binding.name}`), wait],
  };
  return { state: 'AwaitingAdoption', steps: release === undefined ? [adopt] : [release, adopt] };
}

/** Lists the changes without which the webhook would not rewrite a workload's new pods, or would refuse them. */
function listBindingChanges({ name, template, serviceAccount, references }: Workload, claim: BindingClaim): Step[] {
  const { binding, keys } = claim;
  const texts: string[] = [];
  if (!binding.serviceAccountNames.includes(serviceAccount))
    texts.push(
      `For ${name}, add ${serviceAccount} to serviceAccountNames and shareEarlierValuesWith in the binding's spec.workload`,
    );
  else if (!selectsPod(binding, binding.namespace, template))
    texts.push(`Change the binding's podSelector so that it matches the pods of ${name}`);
  const listed = template.metadata?.annotations?.[bindingAnnotation]?.split(',').map((each) => each.trim());
  if (listed?.includes(binding.name) === false)
    texts.push(`Add ${binding.name} to the pod annotation ${bindingAnnotation} of ${name}`);
  const missing = references.flatMap((each) => (each.isOptional ? [] : each.keys)).filter((key) => !keys.includes(key));
  if (missing.length > 0)
    texts.push(`Add the keys that ${name} needs to the secret: ${[...new Set(missing)].join(', ')}`);
  return texts.map((text) => ({ text, commands: [] }));
}

function listWorkloadSteps(workload: Workload, { binding: { namespace } }: BindingClaim): Step[] {
  const { name, object, isInjected, oldPods, unreadyPods } = workload;
  const run = (words: string): string => suggestKubectl(`-n ${namespace} ${words}`);
  const annotation = `the annotation ${injectKey}: "true"`;
  if (isInjected && oldPods.length === 0) {
    const commands = unreadyPods.slice(0, 1).map((pod) => `kubectl letterlock explain pod ${pod} -n ${namespace}`);
    return commands.length === 0 ? [] : [{ text: `Wait until the new pods of ${name} are Ready`, commands }];
  }
  const owner = findController(object);
  if (owner !== undefined) {
    const change = isInjected ? 'Restart the pods' : `Add ${annotation} to the pods`;
    return [{ text: `${change} of ${owner.kind} ${owner.name}, which manages ${name}`, commands: [] }];
  }
  if (object.kind === 'Pod' || object.kind === 'Job') {
    const text = `Recreate ${name}${isInjected ? '' : ` with ${annotation} on the pod`}, or wait until it has finished`;
    return [{ text, commands: [] }];
  }
  const isRolling = rollingKinds.has(object.kind) && !isUpdatedOnDelete(workload);
  const steps: Step[] = [];
  if (!isInjected) {
    const template = { spec: { template: { metadata: { annotations: { [injectKey]: 'true' } } } } };
    const patch = JSON.stringify(object.kind === 'CronJob' ? { spec: { jobTemplate: template } } : template);
    steps.push({
      text: `Add ${annotation} to the pod template of ${name}, also in its manifest or chart values${isRolling ? '. This restarts its pods' : ''}`,
      commands: [run(`patch ${name} --type merge -p '${patch}'`)],
    });
  }
  if (oldPods.length === 0 || (isRolling && !isInjected)) return steps;
  if (object.kind === 'CronJob')
    return [...steps, { text: `Wait until the running Jobs of ${name} finish`, commands: [] }];
  const restart = isRolling
    ? { text: `Restart ${name}, unless its rollout is still in progress`, commands: [run(`rollout restart ${name}`)] }
    : { text: `Delete the pods of ${name}, one at a time`, commands: oldPods.map((pod) => run(`delete pod ${pod}`)) };
  return [...steps, restart];
}

function isUpdatedOnDelete({ object }: Workload): boolean {
  return (object['spec'] as { updateStrategy?: { type?: string } }).updateStrategy?.type === 'OnDelete';
}
