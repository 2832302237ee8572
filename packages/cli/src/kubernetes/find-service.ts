/**
 * Finds the Letterlock service in a cluster, and reads its fingerprint. Both come from objects that no tenant can
 * write: a ClusterRole of the chart, and a ConfigMap in the service's own namespace.
 * @module
 */
import { importVerifyingKey } from '@letterlock/crypto';
import { trustConfigMap } from '@letterlock/protocol';
import { CommandError, createUsageError } from '../errors/exit-status.ts';
import { createReadError, type Kubectl } from './kubectl.ts';
import { isDnsLabel } from './namespace.ts';

/** The ClusterRole whose annotations describe the installation. It grants only the permission to read itself. */
const roleName = 'letterlock-connect';

/** The advice for a user who lacks one of the permissions that the chart grants for reaching the service. */
export const accessAdvice =
  'ask the operator of Letterlock to list one of your groups in the chart value kubectlAccess.groups, or give --address';

/** The chart's description of the installation. */
export interface ClusterService {
  /** The UID of the chart's ClusterRole, which differs for each cluster and each installation of the chart. */
  readonly uid: string;
  readonly namespace: string;
  readonly replicas: number;
  readonly isTransient: boolean;
  /** The chart value `pinnedInstanceKey`, if it is set. */
  readonly pinnedFingerprint: string | undefined;
}

interface ClusterObject {
  readonly data?: Readonly<Record<string, string>>;
  readonly metadata?: { readonly uid?: string; readonly annotations?: Readonly<Record<string, string>> };
}

/**
 * Reads the chart's description of the installation.
 * @throws CommandError if the cluster is unavailable, has no installation, or denies the request.
 */
export async function findService(kubectl: Kubectl): Promise<ClusterService> {
  // With --raw, kubectl sends one request and skips API discovery.
  const path = `/apis/rbac.authorization.k8s.io/v1/clusterroles/${roleName}`;
  const { isOk, stdout, stderr } = await kubectl(['get', '--raw', path]);
  if (stderr.includes('(NotFound)') && !isOk)
    throw createUsageError(
      `Cannot connect: no address is given, and kubectl's cluster has no ClusterRole ${roleName}, so Letterlock is not installed there or its chart is too old`,
      'choose another cluster with --context, upgrade the chart, or give --address',
    );
  if (!isOk && isDeniedByRbac(stderr))
    throw new CommandError(
      'denied',
      `Cannot find Letterlock in kubectl's cluster: you lack the permission "get clusterroles/${roleName}"`,
      `check that Letterlock is installed in this cluster; if it is, ${accessAdvice}`,
    );
  if (!isOk) throw createReadError(`the ClusterRole ${roleName}`, stderr);
  const { uid, annotations = {} } = parseObject(stdout)?.metadata ?? {};
  const namespace = annotations['letterlock.dev/namespace'] ?? '';
  const replicas = annotations['letterlock.dev/replicas'] ?? '';
  if (uid === undefined || !isDnsLabel(namespace) || !/^\d{1,2}$/.test(replicas))
    throw new CommandError(
      'unavailable',
      `Cannot find Letterlock in kubectl's cluster: the ClusterRole ${roleName} does not name the service's namespace and replicas`,
      'ask the operator of Letterlock to restore its annotations with "helm upgrade", or give --address',
    );
  return {
    uid,
    namespace,
    replicas: Number(replicas),
    isTransient: annotations['letterlock.dev/mode'] === 'transient',
    pinnedFingerprint: annotations['letterlock.dev/fingerprint'],
  };
}

/**
 * Returns the fingerprint that the chart pins, or else the fingerprint in the ConfigMap `letterlock-trust` of the
 * service's namespace.
 * @returns Undefined if the service has not published a valid key.
 * @throws CommandError if the cluster is unavailable or denies the request.
 */
export async function readFingerprint(kubectl: Kubectl, service: ClusterService): Promise<string | undefined> {
  const { namespace, pinnedFingerprint } = service;
  if (pinnedFingerprint !== undefined) return pinnedFingerprint;
  const { name, instanceKey } = trustConfigMap;
  const { isOk, stdout, stderr } = await kubectl([
    'get',
    '--raw',
    `/api/v1/namespaces/${namespace}/configmaps/${name}`,
  ]);
  if (!isOk) {
    if (stderr.includes('(NotFound)')) return undefined;
    if (!isDeniedByRbac(stderr)) throw createReadError(`the ConfigMap ${name}`, stderr);
    throw new CommandError(
      'denied',
      `Cannot read the service's fingerprint: you lack the permission "get configmaps/${name}" in the namespace ${namespace}`,
      accessAdvice,
    );
  }
  const jwk = parseObject(stdout)?.data?.[instanceKey];
  try {
    return importVerifyingKey(JSON.parse(jwk ?? '')).thumbprint;
  } catch {
    return undefined;
  }
}

/** Checks whether kubectl failed because RBAC denied a user who is logged in. */
export function isDeniedByRbac(stderr: string): boolean {
  return /cannot \w+ resource/.test(stderr) && !stderr.includes('"system:anonymous"');
}

function parseObject(text: string): ClusterObject | undefined {
  try {
    return JSON.parse(text) as ClusterObject;
  } catch {
    return undefined;
  }
}
