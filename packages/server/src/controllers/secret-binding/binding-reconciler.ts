/**
 * Reconciles the status and the finalizer of each SecretBinding. It collects the state of the binding's secrets and
 * pods, has the core package compute the status, and writes that status. The finalizer of a deleted binding with
 * `deletionPolicy: Purge` is removed once the binding's keys are destroyed, or after a timeout.
 * @module
 */
import {
  decideBinding,
  decideInvalidBinding,
  describeClaimConflict,
  findWaiting,
  readBinding,
  withMissingKeys,
  type Binding,
  type Condition,
  type CachedPod,
  type ObservedSecret,
  type RetainedBinding,
  type SelectingBinding,
} from '@letterlock/core';
import { formatBindingPath, kubernetesGroup, formatWorkloadSelector } from '@letterlock/protocol';
import { buildApiPath } from '../../kube/api-client.ts';
import { applyObject, writeFinalizers } from '../../kube/apply.ts';
import { apiVersion, type ControllerView, type Reconcile, type UnsealedSources } from '../controller-ports.ts';
import { isSame, getObjectKey, getList, getField, type KubernetesObject } from '../../kube/kubernetes-object.ts';
import { reportPod, type ReportedPod } from '../secret-recipient/recipient-changes.ts';
import { gatherRecipient, selectPod } from '../secret-recipient/recipient-reconciler.ts';
import { readPublished, withoutPublished } from './publishing.ts';

const finalizer = `${kubernetesGroup}/purge`;
/**
 * How long a deleted binding waits for the service to be unsealed. After this time, the binding's finalizer is removed
 * without purging its secrets.
 */
const purgeTimeoutSeconds = 300;

/** Creates the SecretBinding reconciler. The reconciler's argument is a binding's `namespace/name`. */
export function createBindingReconciler(view: ControllerView): Reconcile {
  const { options, bindings, observed, world, claims } = view;
  const { api, log, nowSeconds, trustDomain: td } = options;
  return async (key) => {
    const object = bindings.get(key);
    if (object === undefined) return undefined;
    const conditions = getList(object, 'status', 'conditions') as readonly Condition[];
    const binding = readBinding(object);
    if ('fault' in binding) {
      if (object.metadata.deletionTimestamp !== undefined) return removeFinalizer(object);
      const generation = object.metadata.generation ?? 0;
      const decision = decideInvalidBinding(binding.fault, { generation, nowSeconds: nowSeconds(), conditions });
      await applyStatus(object, decision.status);
      return undefined;
    }
    if (binding.isTerminating) return finalise(object, binding);
    if (binding.deletionPolicy === 'Purge' && !(object.metadata.finalizers ?? []).includes(finalizer)) {
      await setFinalizers(object, [...(object.metadata.finalizers ?? []), finalizer]);
    }
    const sources = options.unsealed();
    if (sources !== undefined) await view.trackBinding(binding);
    await sources?.retain(toRetainedBinding(binding));
    if (sources !== undefined && binding.deletionPolicy === 'Retain') await removeFinalizer(object);
    // Create an encryption key for the binding only if it has `keyHeldBy: Service`. In the other modes, pods or readers
    // hold the keys, and the service must not be able to decrypt the secrets.
    const isKeyHeldByService = binding.keyHeldBy === 'Service';
    const current = isKeyHeldByService ? await sources?.ensurePublicKey(binding.namespace, binding.name) : undefined;
    const pods = findPods(binding);
    const secrets = sources === undefined ? undefined : await observeSecrets(binding, sources, pods);
    const publicKey = getField(object, 'status', 'publicKey');
    const formerKey = getField(publicKey, 'x');
    const facts = {
      nowSeconds: nowSeconds(),
      publicKey: current?.jwk,
      keyGeneration: current?.generation,
      secrets,
      formerKeyX: typeof formerKey === 'string' ? formerKey : undefined,
      conditions,
      recipientPrefix: formatWorkloadSelector({ td, ns: binding.namespace, sa: '' }),
      publishing: { publisher: options.publisher, entries: readPublished(object) },
      isSharingEnabled: options.isSharingEnabled,
    };
    const { name } = binding;
    const keepers = binding.keyHeldBy === 'Pod' ? binding.holders : undefined;
    remember(key, { name, secrets, waiting: findWaiting(binding, { ...facts, recipients: pods }), keepers }, pods);
    const claimConflict = describeClaimConflict(binding, (secret) => claims.find(binding.namespace, secret));
    const recipients = pods.flatMap((pod) => observeRecipient(pod, name));
    const decision = decideBinding(binding, { ...facts, claimConflict, recipients });
    // The service cannot read the binding's public key from its store while it is sealed. Preserve the key that the
    // SecretBinding's status already shows.
    const preserved = isKeyHeldByService && current === undefined && formerKey !== undefined ? { publicKey } : {};
    await applyStatus(object, { ...preserved, ...decision.status });
    // A problem of the whole binding, such as an unwritten secret, hides the problems of single pods.
    if (decision.waiting !== undefined) return undefined;
    const seconds = recipients.reduce((least, { recheckSeconds }) => Math.min(least, recheckSeconds), Infinity);
    return seconds === Infinity ? undefined : seconds;
  };

  /**
   * Returns the live pods with an agent that the binding selects, except those annotated to use only other bindings.
   */
  function findPods(binding: Binding): readonly CachedPod[] {
    return world.findPods(binding).filter((pod) => selectPod(view, pod)?.bindings.includes(binding.name) === true);
  }

  function observeRecipient(object: CachedPod, binding: string): readonly ReportedPod[] {
    const gathered = gatherRecipient(view, object);
    return gathered === undefined ? [] : [reportPod(view, object, gathered, binding)];
  }

  /**
   * Caches a binding's observed state. If that state has changed, this function also queues the SecretRecipients of the
   * binding's pods, because a SecretRecipient's status depends on the binding's state. If a secret has a different
   * version, it queues that secret's envelopes, whose statuses say whether they hold the latest version.
   */
  function remember(key: string, now: SelectingBinding, pods: readonly CachedPod[]): void {
    const before = observed.get(key);
    const hasChanged = !isSame(before, now);
    for (const { name, version, gone } of hasChanged ? (now.secrets ?? []) : []) {
      const former = before?.secrets?.find((each) => each.name === name);
      if (former?.version !== version || former?.gone !== gone) view.queueEnvelopes(key, name);
    }
    observed.set(key, now);
    if (hasChanged) for (const pod of pods) view.queueRecipient(getObjectKey(pod));
  }

  async function applyStatus({ metadata, status: before }: KubernetesObject, status: object): Promise<void> {
    if (isSame(withoutPublished(before), status)) return;
    const { name, namespace = '' } = metadata;
    const object = { apiVersion, kind: 'SecretBinding', metadata: { name, namespace }, status };
    await applyObject(api, 'secretbindings', object, 'status');
  }

  /**
   * Cleans up after a deleted binding, and removes the binding's finalizer. With `deletionPolicy: Purge`, this function
   * destroys the binding's encryption keys and everything encrypted to them. If `deletionPolicy` changed to `Retain`
   * just before the deletion, the function instead records how long to retain the binding's secrets.
   */
  async function finalise(object: KubernetesObject, binding: Binding): Promise<number | undefined> {
    if (!(object.metadata.finalizers ?? []).includes(finalizer)) return undefined;
    const sources = options.unsealed();
    const retained = toRetainedBinding(binding);
    const secondsLeft = parseSeconds(object.metadata.deletionTimestamp) + purgeTimeoutSeconds - nowSeconds();
    if (sources !== undefined) {
      await (binding.deletionPolicy === 'Purge' ? sources.purge(retained) : sources.retain(retained));
    } else if (secondsLeft > 0) {
      return secondsLeft;
    } else
      log.warn(
        { object: getObjectKey(object) },
        'Removed the finalizer of a deleted binding without purging its secrets, because the service is sealed',
      );
    return removeFinalizer(object);
  }

  async function removeFinalizer(object: KubernetesObject): Promise<undefined> {
    const remaining = (object.metadata.finalizers ?? []).filter((each) => each !== finalizer);
    if (remaining.length !== (object.metadata.finalizers ?? []).length) await setFinalizers(object, remaining);
    return undefined;
  }

  async function setFinalizers({ metadata }: KubernetesObject, finalizers: readonly string[]): Promise<void> {
    const { name, namespace = '' } = metadata;
    const path = buildApiPath({ apiVersion, resource: 'secretbindings', namespace, name });
    await writeFinalizers(api, path, metadata, finalizers);
  }
}

function toRetainedBinding({ namespace, name, retainSeconds, secrets }: Binding): RetainedBinding {
  const once = secrets.flatMap((secret) => (secret.opens === 'Once' ? [secret.name] : []));
  return { namespace, name, retainSeconds, once };
}

async function observeSecrets(
  binding: Binding,
  sources: UnsealedSources,
  pods: readonly CachedPod[],
): Promise<readonly ObservedSecret[]> {
  const observed: ObservedSecret[] = [];
  for (const { name, opens } of binding.secrets) {
    const path = formatBindingPath(binding.namespace, binding.name, name);
    observed.push({ name, opensOnce: opens === 'Once', ...(await sources.observeSecret(path, opens)) });
  }
  const deliveries = pods.flatMap(({ metadata: { uid } }) => sources.getPodRecords(uid).deliveries);
  return withMissingKeys(binding, observed, deliveries);
}

function parseSeconds(time: string | undefined): number {
  return Math.floor(Date.parse(time ?? '') / 1000) || 0;
}
