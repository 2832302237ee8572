/**
 * Queues a pod's bindings when the state that they report for the pod changes. That state also depends on the time, on
 * the pod's other bindings, and on their claims to Secret names.
 * @module
 */
import { decideStuckPod, type CachedPod, type ObservedRecipient, type RecipientDecision } from '@letterlock/core';
import { isSame } from '../../kube/kubernetes-object.ts';
import type { ControllerView } from '../controller-ports.ts';

/** A pod's state, as its bindings report it. */
export interface ReportedPod extends ObservedRecipient {
  /** The seconds after which the state may have changed merely because time has passed, or Infinity if it cannot. */
  readonly recheckSeconds: number;
}

/** The interval between checks of a waiting pod. Its reason changes with time, as from a slow agent to a lost one. */
const waitingPodSeconds = 15;

/**
 * Returns a pod's state as its bindings report it. Unless the previous call for this version of the pod found the same
 * state, also queues those bindings.
 * @param reporter - The name of the binding that is about to report the state, which needs no queueing.
 */
export function reportPod(
  { options, claims, reportedPods, queueBinding }: ControllerView,
  pod: CachedPod,
  { decision, bindings }: { readonly decision: RecipientDecision; readonly bindings: readonly string[] },
  reporter?: string,
): ReportedPod {
  const { namespace = '' } = pod.metadata;
  const { deliveries, isUsingSecrets } = decision;
  // The agent may have written its files although the application cannot start, so the pod must not count as served.
  const stuck = decideStuckPod(pod, (secret) => claims.find(namespace, secret), options.nowSeconds());
  const waiting = 'problem' in stuck ? stuck.problem : decision.waiting;
  const recheckSeconds = Math.min(
    decision.requeueAfterSeconds === undefined ? Infinity : waitingPodSeconds,
    stuck.do === 'wait' ? stuck.seconds : Infinity,
  );
  const summary = [
    waiting?.reason ?? '',
    waiting?.message ?? '',
    isUsingSecrets,
    recheckSeconds < Infinity,
    deliveries,
  ];
  const before = reportedPods.get(pod);
  reportedPods.set(pod, summary);
  if (!isSame(before, summary))
    for (const name of bindings) if (name !== reporter) queueBinding(`${namespace}/${name}`);
  return { waiting, deliveries, isUsingSecrets, recheckSeconds };
}
