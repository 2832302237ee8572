/**
 * Cleans up after the service has been uninstalled. This module removes the Kubernetes objects that the service created
 * and that Helm therefore does not track: the service's Secrets, Lease and etcd permit, the ConfigMaps
 * `letterlock-trust` and `letterlock-retained`, and the SecretRecipients. It also removes the service's finalizers from SecretBindings, because
 * those finalizers would otherwise block the deletion of the bindings forever.
 * @module
 */
import { etcdPermitName, kubernetesGroup, retainedConfigMap, trustConfigMap } from '@letterlock/protocol';
import { buildApiPath, ignoreStatus, type ApiClient, type ResourceRef } from '../kube/api-client.ts';
import { fieldManagers, writeFinalizers } from '../kube/apply.ts';
import { getList, getField, getContinueToken, readObject, type KubernetesObject } from '../kube/kubernetes-object.ts';

export interface CleanUpOptions {
  readonly api: ApiClient;
  /** The namespace in which the service was installed. */
  readonly namespace: string;
  /** The name of the service's StatefulSet. */
  readonly server: string;
  /** The names of the Secrets that the service created. */
  readonly secrets: readonly string[];
  readonly lease: string;
}

/** The number of objects of each kind that were cleaned up. */
export interface CleanUpCounts {
  readonly secrets: number;
  readonly leases: number;
  readonly trusts: number;
  readonly retainedLists: number;
  readonly recipients: number;
  /** The number of bindings from which a finalizer was removed. */
  readonly bindings: number;
}

const group = `${kubernetesGroup}/v1alpha1`;
const pageSize = 500;
const managers = new Set<unknown>(Object.values(fieldManagers));

/** A listed object and its API path. */
interface Found extends Pick<KubernetesObject, 'metadata'> {
  readonly path: string;
}

/**
 * Removes the Kubernetes objects that the service left behind, and ignores objects that are already gone.
 *
 * This function does nothing while the service is still installed. It runs in Helm's uninstall Job, but anyone who
 * installs by applying the output of `helm template` starts that Job at installation.
 * @returns The number of objects of each kind that were cleaned up, or undefined if the service is still installed.
 * @throws ApiError if a request fails.
 */
export async function cleanUp(options: CleanUpOptions): Promise<CleanUpCounts | undefined> {
  const { api, namespace, server, secrets, lease } = options;
  const ownPath = (apiVersion: string, resource: string, name: string): string =>
    buildApiPath({ apiVersion, resource, namespace, name });
  if (await exists(api, ownPath('apps/v1', 'statefulsets', server))) return undefined;
  const trusts = await listOwnConfigMaps(api, trustConfigMap.name);
  const retainedLists = await listOwnConfigMaps(api, retainedConfigMap.name);
  const recipients = await listAll(api, { apiVersion: group, resource: 'secretrecipients' });
  const bindings = await listAll(api, { apiVersion: group, resource: 'secretbindings' });
  await remove(api, ownPath('v1', 'configmaps', etcdPermitName));
  return {
    secrets: await countSuccesses(secrets, (name) => remove(api, ownPath('v1', 'secrets', name))),
    leases: await countSuccesses([lease], (name) => remove(api, ownPath('coordination.k8s.io/v1', 'leases', name))),
    trusts: await countSuccesses(trusts, ({ path }) => remove(api, path)),
    retainedLists: await countSuccesses(retainedLists, ({ path }) => remove(api, path)),
    recipients: await countSuccesses(recipients, ({ path }) => remove(api, path)),
    bindings: await countSuccesses(bindings, (binding) => release(api, binding)),
  };
}

async function exists(api: ApiClient, path: string): Promise<boolean> {
  const response = await ignoreStatus(api.send({ method: 'GET', path }), 404);
  return response !== undefined && getField(response, 'metadata', 'deletionTimestamp') === undefined;
}

async function listAll(
  api: ApiClient,
  collection: ResourceRef,
  query: Readonly<Record<string, string>> = {},
): Promise<readonly Found[]> {
  const found: Found[] = [];
  let from: string | undefined;
  do {
    const pageQuery = { ...query, limit: String(pageSize), ...(from === undefined ? {} : { continue: from }) };
    const page = await ignoreStatus(api.send({ method: 'GET', path: buildApiPath(collection), query: pageQuery }), 404);
    // The CRD may already be deleted, together with all of its objects.
    if (page === undefined) return [];
    for (const item of getList(page, 'items')) {
      const metadata = readObject(item)?.metadata;
      if (metadata === undefined) continue;
      const { namespace, name } = metadata;
      found.push({ metadata, path: buildApiPath({ ...collection, namespace, name }) });
    }
    from = getContinueToken(page);
  } while (from !== undefined);
  return found;
}

/** Runs `work` on each item in turn, and counts the items for which it returns true. */
async function countSuccesses<T>(all: readonly T[], work: (one: T) => Promise<boolean>): Promise<number> {
  let done = 0;
  for (const one of all) if (await work(one)) done += 1;
  return done;
}

/** Deletes an object, and returns whether it existed. */
async function remove(api: ApiClient, path: string): Promise<boolean> {
  return (await ignoreStatus(api.send({ method: 'DELETE', path }), 404)) !== undefined;
}

/** Removes Letterlock's finalizers from an object, and returns whether it had any. Other finalizers stay. */
async function release(api: ApiClient, { path, metadata }: Found): Promise<boolean> {
  const { finalizers = [] } = metadata;
  const remaining = finalizers.filter((each) => !each.startsWith(`${kubernetesGroup}/`));
  if (remaining.length === finalizers.length) return false;
  return (await ignoreStatus(writeFinalizers(api, path, metadata, remaining), 404)) !== undefined;
}

/** Lists the ConfigMaps of one name that the service wrote. Someone else may have created a ConfigMap of that name. */
async function listOwnConfigMaps(api: ApiClient, name: string): Promise<readonly Found[]> {
  const query = { fieldSelector: `metadata.name=${name}` };
  return (await listAll(api, { apiVersion: 'v1', resource: 'configmaps' }, query)).filter(
    ({ metadata }) =>
      metadata.name === name &&
      getList(metadata, 'managedFields').some((each) => managers.has(getField(each, 'manager'))),
  );
}
