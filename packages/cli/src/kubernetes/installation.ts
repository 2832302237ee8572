/**
 * Reads the installed chart's settings that are needed to deploy a keeper. A namespace admin has enough permissions to
 * read these settings.
 * @module
 */
import { parse } from 'yaml';
import { CommandError, createUsageError } from '../errors/exit-status.ts';
import type { OptionSpecs } from '../program/command.ts';
import { findService } from './find-service.ts';
import { list, read, unlessDenied, type Kubectl } from './kubectl.ts';
import { serverName, type StatefulSet } from './objects.ts';

const defaultNamespace = 'letterlock-system';
const publishedName = 'letterlock-installation';

export const serviceNamespaceOption = {
  '--service-namespace <name>': `namespace of the Letterlock service; default: found in the cluster, or ${defaultNamespace} if you are not allowed to search the cluster`,
} as const satisfies OptionSpecs;

export interface Installation {
  readonly namespace: string;
  readonly serverImage: string | undefined;
  /** The server's parsed configuration file `letterlock.yaml`, or undefined if the user may not read it. */
  readonly configuration: unknown;
  readonly isOpenShift: boolean;
  /**
   * Whether the chart publishes its settings in a ConfigMap. Older charts do not. The keeper in their image has no
   * health probes, and cannot read the expected agent settings from a file.
   */
  readonly isPublished: boolean;
}

interface ConfigMap {
  readonly data?: Readonly<Record<string, string>>;
}

/**
 * Reads the installation's settings from the ConfigMap that the chart publishes or, for an older chart, from the
 * server's own StatefulSet and ConfigMap. These sources can be trusted because the service cannot write to them.
 * @param serviceNamespace - The value of `--service-namespace`.
 * @throws CommandError if there is no readable installation, or if more than one namespace seems to have an
 * installation.
 */
export async function readInstallation(kubectl: Kubectl, serviceNamespace?: string): Promise<Installation> {
  const server = await findServer(kubectl, serviceNamespace);
  const namespace = server?.metadata.namespace ?? serviceNamespace ?? (await findNamespace(kubectl));
  const readData = async (name: string): Promise<ConfigMap['data']> =>
    (await unlessDenied(read<ConfigMap>(kubectl, ['configmap', name, '-n', namespace])))?.data;
  const published = await readData(publishedName);
  if (published === undefined && server === undefined) {
    throw new CommandError(
      'denied',
      `Cannot read the ConfigMap ${publishedName} in the namespace ${namespace}`,
      'name the namespace of the service with --service-namespace, or ask its operator to upgrade the chart and to list your group in keepers.installerGroups',
    );
  }
  const data = published ?? (await readData(serverName));
  return {
    namespace,
    serverImage: published?.['serverImage'] ?? server?.spec.template.spec.containers[0]?.image,
    configuration: data && (parse(data['letterlock.yaml'] ?? '') as unknown),
    isOpenShift: published?.['openShift'] === 'true',
    isPublished: published !== undefined,
  };
}

/** Returns the namespace that the chart names, or the default namespace if the user cannot find out. */
async function findNamespace(kubectl: Kubectl): Promise<string> {
  return (await findService(kubectl).catch(() => undefined))?.namespace ?? defaultNamespace;
}

/** Returns the server's StatefulSet, or undefined if the user may not list StatefulSets. */
async function findServer(kubectl: Kubectl, namespace: string | undefined): Promise<StatefulSet | undefined> {
  const scope = namespace === undefined ? ['-A'] : ['-n', namespace];
  const words = ['statefulsets', ...scope, '-l', 'app.kubernetes.io/name=letterlock'];
  const sets = await unlessDenied(list<StatefulSet>(kubectl, words));
  if (sets === undefined) return undefined;
  const servers = sets.filter(({ metadata }) => metadata.name === serverName);
  if (servers.length === 0)
    throw new CommandError('gone', 'Cannot find Letterlock in this cluster', 'install it: "letterlock quickstart"');
  // Do not guess which of several StatefulSets is the Letterlock server. Any tenant can create a StatefulSet with the
  // server's name, and the keeper would then run that tenant's image with the keeper's key.
  if (servers.length > 1) {
    throw createUsageError(
      `Cannot tell which installation is genuine: ${servers.map(({ metadata }) => metadata.namespace).join(', ')} each have a StatefulSet ${serverName}`,
      'name the namespace of the service with --service-namespace',
    );
  }
  return servers[0];
}
