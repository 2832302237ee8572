/**
 * Decides about one admission request: leave the pod alone, refuse it, or inject it. Needs no store, so it works while sealed. A pod that asked for injection
 * never starts without it, except with a warning.
 * @module
 */
import { agentContainerName, kubernetesGroup } from '@letterlock/protocol';
import { allow, deny, type AdmissionRequest, type AdmissionResponse } from './admission-request.ts';
import { readAnnotations } from './annotations.ts';
import { canDefer, describeMissingBinding, formatDeferral, formatEarlyPodWarning } from './await-bindings.ts';
import { inject, type Injection } from './inject.ts';
import { injectionRules, namespaceOf } from './injection-rules.ts';
import type { InjectionSettings } from './injection-settings.ts';
import { jsonPatch } from './json-patch.ts';
import { placeFiles, type BindingPlace } from './place-files.ts';
import { readPod, type Json, type Pod } from './pod.ts';
import { restartsOnUpdate } from './restart-rules.ts';
import { chooseTrustedKeepers, withoutDerivedKeepers } from './trusted-keepers.ts';

export interface InjectionWorld {
  readonly settings: InjectionSettings;
  /** The namespace's label asks for its pods: the request came by the entry for labelled namespaces. */
  readonly isNamespaceAsking: boolean;
  /** Whether the installation exists; a sealed one does. */
  readonly isInitialised: boolean;
  /** The API server knows `fileKeyRef`, or it is not known whether it does. Default true. */
  readonly hasFileVariables?: boolean;
  /** Every node restarts all containers of a pod when its agent asks for that. Default false. */
  readonly canRestartContainers?: boolean;
  /** Whether to refuse a controller's pod until its bindings exist. Only admission does this; the default is false. */
  readonly defersUnboundPods?: boolean;
  /** Those that select a pod which is being made in this namespace; undefined before they were read. */
  readonly bindingsFor: (namespace: string, pod: Pod) => readonly BindingPlace[] | undefined;
}

/** Always with its reason, for log and metrics. */
export type InjectionDecision =
  | ({
      readonly do: 'inject';
      readonly reason: 'asked';
      readonly namespace: string;
      /** Describes the binding that the pod will wait for, if one is missing. */
      readonly missingBinding: string | undefined;
    } & Injection)
  | { readonly do: 'leave'; readonly reason: string; readonly warning?: string }
  | { readonly do: 'deny'; readonly reason: string; readonly message: string };

const podKind = '/v1/Pod';

/** Builds a dry-run review, for callers that apply the rules outside of admission. */
export function createPodReview(namespace: string, object: Json): AdmissionRequest {
  return { uid: 'none', kind: podKind, subResource: '', operation: 'CREATE', namespace, isDryRun: true, object };
}

export function decideInjection(review: AdmissionRequest, world: InjectionWorld): InjectionDecision {
  if (review.kind !== podKind) return { do: 'leave', reason: 'not_a_pod' };
  if (review.operation !== 'CREATE' || review.subResource !== '') return { do: 'leave', reason: 'not_a_creation' };
  const submitted = readPod(review.object);
  if (submitted === undefined) return { do: 'deny', reason: 'pod_unreadable', message: 'the object is not a pod' };
  const pod = withoutDerivedKeepers(submitted);
  const annotations = readAnnotations(pod);
  const { asking } = annotations;
  const isAsking = asking === 'yes' || (asking === 'nothing' && world.isNamespaceAsking);
  const namespace = namespaceOf(review, pod);
  const known = isAsking ? world.bindingsFor(namespace, pod) : undefined;
  const placement =
    'fault' in annotations || known === undefined ? undefined : placeFiles(pod, annotations.request, known);
  const bindings = known ?? [];
  const subject = { hasFileVariables: true, ...world, review, pod, annotations, isAsking, placement, bindings };
  for (const rule of injectionRules) {
    const verdict = rule(subject);
    if (verdict !== undefined) return verdict;
  }
  if ('fault' in annotations || placement === undefined || 'reason' in placement) {
    throw new TypeError('Cannot inject: the rules passed over a wrong annotation, or files without a place');
  }
  const { request } = annotations;
  const missingBinding = describeMissingBinding(pod, request, bindings);
  if (missingBinding !== undefined && world.defersUnboundPods === true && canDefer(pod, request)) {
    return { do: 'deny', reason: 'binding_missing', message: formatDeferral(missingBinding) };
  }
  const restartsContainers = world.canRestartContainers === true && restartsOnUpdate(pod, request, bindings);
  const received = bindings.filter(({ name }) => placement.bindings.includes(name));
  const keepers = chooseTrustedKeepers(request, received);
  const injection = { pod, request, placement, keepers, ...(restartsContainers ? { restartsContainers } : {}) };
  return { do: 'inject', reason: 'asked', namespace, missingBinding, ...injection };
}

/** Returns whether the decision may differ in a moment, because the bindings are being read or one is missing. */
export function mayChangeSoon({ isDryRun }: AdmissionRequest, decision: InjectionDecision): boolean {
  if (decision.reason === 'bindings_unknown') return true;
  const isMissing =
    decision.do === 'inject' ? decision.missingBinding !== undefined : decision.reason === 'binding_missing';
  return isMissing && !isDryRun;
}

/** The whole answer to a review, and the reason for log and metrics. A dry run is answered alike: nothing here has an effect. */
export function answerReview(
  review: AdmissionRequest,
  world: InjectionWorld,
): { readonly response: AdmissionResponse; readonly decision: InjectionDecision } {
  const decision = decideInjection(review, world);
  const { uid } = review;
  if (decision.do === 'deny') {
    const message = `${kubernetesGroup}: ${decision.reason}: ${decision.message}`;
    return { decision, response: deny(uid, decision.reason, message) };
  }
  if (decision.do === 'leave') {
    return { decision, response: allow(uid, [], decision.warning === undefined ? [] : [decision.warning]) };
  }
  const injected = inject(decision, world.settings);
  // A dry run of a whole release creates no binding, so the warning would be a false alarm.
  const { missingBinding } = decision;
  const isWarned = missingBinding !== undefined && world.defersUnboundPods === true && !review.isDryRun;
  const warnings = isWarned ? [formatEarlyPodWarning(missingBinding)] : [];
  return { decision, response: allow(uid, jsonPatch(review.object ?? null, injected), warnings) };
}

/** Whether the webhook did not see a pod when it was made. @param value - a pod as the API server has it. @returns whether it asks, would have been injected or refused, and has no agent */
export function isLeftOut(
  value: unknown,
  { settings, isNamespaceAsking }: Pick<InjectionWorld, 'settings' | 'isNamespaceAsking'>,
): boolean {
  const pod = readPod(value);
  if (pod === undefined) return false;
  if (pod.spec.initContainers?.some(({ name }) => name === agentContainerName) === true) return false;
  const { asking } = readAnnotations(pod);
  if (asking !== 'yes' && !(asking === 'nothing' && isNamespaceAsking)) return false;
  const review = createPodReview(pod.metadata?.namespace ?? '', pod);
  return (
    decideInjection(review, { settings, isNamespaceAsking, isInitialised: true, bindingsFor: () => [] }).do !== 'leave'
  );
}
