/** Creates the first permit of the bundled etcd, which lets a new installation form its cluster. @module */
import { randomIdentifier } from '@letterlock/crypto';
import {
  buildClosedPermit,
  buildNewClusterPermit,
  bundledEtcdName,
  etcdPermitName,
  listEtcdPeers,
} from '@letterlock/protocol';
import { buildApiPath, ignoreStatus, type ApiClient } from '../kube/api-client.ts';
import { getField } from '../kube/kubernetes-object.ts';

/** Timestamps are whole seconds from any API server, so a StatefulSet's own claim can seem one second older than it. */
const clockSkewMilliseconds = 1000;

/**
 * Creates the permit for an installation that has no etcd certificates yet. An existing permit shows that a cluster has
 * run here before, and is left as it is. The permit is closed if a volume claim is older than etcd's StatefulSet.
 * @throws ApiError if a Kubernetes API call fails.
 */
export async function createFirstPermit(api: ApiClient, namespace: string, memberCount: number): Promise<void> {
  const peers = listEtcdPeers(memberCount, namespace);
  const readCreation = async (apiVersion: string, resource: string, name: string): Promise<number> => {
    const path = buildApiPath({ apiVersion, resource, namespace, name });
    const created = getField(
      await ignoreStatus(api.send({ method: 'GET', path }), 404),
      'metadata',
      'creationTimestamp',
    );
    return typeof created === 'string' ? Date.parse(created) : Infinity;
  };
  const claims = await Promise.all(
    peers.map(({ name }) => readCreation('v1', 'persistentvolumeclaims', `data-${name}`)),
  );
  const installed = await readCreation('apps/v1', 'statefulsets', bundledEtcdName);
  // Any older claim may hold data, and empty members would form a quorum without it. Members with data ignore the permit.
  // A missing StatefulSet counts as newer than every claim, which is true because the claims were read first.
  const hasOldClaim = claims.some((created) => created < installed - clockSkewMilliseconds);
  const data = hasOldClaim ? buildClosedPermit(randomIdentifier()) : buildNewClusterPermit(peers, randomIdentifier());
  const path = buildApiPath({ apiVersion: 'v1', resource: 'configmaps', namespace });
  const body = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: etcdPermitName }, data };
  await ignoreStatus(api.send({ method: 'POST', path, body }), 409);
}
