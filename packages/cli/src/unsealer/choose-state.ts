/** Opens the place for an unsealer's state that the command line names. @module */
import { findClusterAccess, openClusterApi, openClusterWriter } from '@letterlock/keeper';
import { createUsageError } from '../errors/exit-status.ts';
import { findService } from '../kubernetes/find-service.ts';
import { clusterOptions, createKubectl, type ClusterChoice } from '../kubernetes/kubectl.ts';
import { isDnsLabel } from '../kubernetes/namespace.ts';
import { hasCluster } from '../connection/route.ts';
import type { OptionSpecs, OptionValues } from '../program/command.ts';
import type { Context } from '../program/context.ts';
import { createKubectlApi, openStateConfigMap, openStateFile, unsealerName, type StateStore } from './state-store.ts';

/** The advice for an unsealer's pod that lacks a permission. */
export const podAdvice = `run the unsealer with the chart's ServiceAccount ${unsealerName}`;

/** The options of the commands that show or change the state of an existing unsealer. */
export const stateOptions = {
  '--state <place>':
    "the unsealer's state, as a file or as configmap:NAMESPACE/NAME; default: the ConfigMap of the chart's unsealer",
  ...clusterOptions,
} as const satisfies OptionSpecs;

/**
 * Opens a file, or a ConfigMap that is named as `configmap:NAMESPACE/NAME`.
 * @throws A usage error if the name of the ConfigMap is invalid.
 */
export function openState({ environment, signal }: Context, place: string, choice: ClusterChoice): StateStore {
  if (!place.startsWith('configmap:')) return openStateFile(place);
  const [namespace = '', name = '', ...rest] = place.slice('configmap:'.length).split('/');
  if (!isDnsLabel(namespace) || !isDnsLabel(name) || rest.length > 0)
    throw createUsageError('Cannot use --state: the ConfigMap has no valid name', 'write configmap:NAMESPACE/NAME');
  const access = findClusterAccess(choice, environment);
  const options = { signal, podAdvice };
  const api =
    access?.from === 'pod'
      ? { read: openClusterApi(access, options), replace: openClusterWriter(access, options) }
      : createKubectlApi(createKubectl(choice));
  return openStateConfigMap(api, namespace, name);
}

/** Opens the state that `--state` names, or else that of the chart's unsealer in kubectl's cluster. */
export async function openChosenState(
  context: Context,
  options: OptionValues<typeof stateOptions>,
): Promise<StateStore> {
  if (options.state !== undefined) return openState(context, options.state, options);
  if (await hasCluster(context, options)) return openChartState(options);
  throw createUsageError("Cannot find the unsealer's state: kubectl has no cluster", 'name its file with --state');
}

/** Opens the ConfigMap of the chart's unsealer with kubectl. */
export async function openChartState(choice: ClusterChoice): Promise<StateStore> {
  const kubectl = createKubectl(choice);
  return openStateConfigMap(createKubectlApi(kubectl), (await findService(kubectl)).namespace, unsealerName);
}
