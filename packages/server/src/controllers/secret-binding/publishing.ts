/**
 * Connects the controller to the publisher. The two never call each other: the publisher watches the versions in a
 * binding's status, and reports its Secrets in `status.published`.
 * @module
 */
import type { PublishedSecret } from '@letterlock/core';
import { readBindingPath } from '@letterlock/protocol';
import { getList, isRecord, type KubernetesObject } from '../../kube/kubernetes-object.ts';
import type { ControllerOptions } from '../controller-ports.ts';
import type { PeriodicTask } from '../periodic-tasks.ts';

/** The interval between checks for the notices of published writes, while the store reports no changes. */
const checkEveryTicks = 2;
/** The interval at which the notices are deleted at other times. */
const deleteEveryTicks = 600;

/**
 * Creates the tasks that consume the notice that each write of a published secret leaves in the store. While the store
 * reports no changes, a notice queues the binding, so that the Secret need not wait for the next poll of all bindings.
 * @param queueBinding - Receives the binding's `namespace/name`.
 * @param isBehind - Returns whether writes may have gone unreported.
 */
export function createPublishingTasks(
  { publisher }: Pick<ControllerOptions, 'publisher'>,
  queueBinding: (key: string) => void,
  isBehind: () => boolean,
): readonly PeriodicTask[] {
  if (publisher === undefined) return [];
  const notify = (path: string): void => {
    const place = readBindingPath(path);
    if (place !== undefined) queueBinding(`${place.namespace}/${place.binding}`);
  };
  const action = 'check for writes of published secrets';
  const consume: PeriodicTask['run'] = (sources) => sources.consumePublishedWrites(notify);
  return [
    { action, everyTicks: checkEveryTicks, run: async (sources) => isBehind() && consume(sources) },
    { action, everyTicks: deleteEveryTicks, run: consume },
  ];
}

/** Returns the Secrets that the publisher reports for a binding. */
export function readPublished(binding: KubernetesObject): readonly PublishedSecret[] {
  return getList(binding, 'status', 'published') as readonly PublishedSecret[];
}

/** Returns the part of a binding's status that the controller writes. */
export function withoutPublished(status: unknown): unknown {
  return isRecord(status) ? { ...status, published: undefined } : status;
}
