/**
 * Defines the permit, a ConfigMap that decides what a member of the bundled etcd does when its volume is empty. etcd
 * reads the permit's values as its `--initial-cluster` settings, which a member with data ignores. A closed permit holds
 * an invalid member list, so an empty member exits before it contacts any other member. See
 * docs/adr/0025-etcd-membership.md.
 * @module
 */

/** The name of the bundled etcd's StatefulSet and Service. */
export const bundledEtcdName = 'letterlock-etcd';
export const etcdPermitName = 'letterlock-etcd-permit';
export const etcdPodSelector = 'app.kubernetes.io/name=letterlock,app.kubernetes.io/component=etcd';

/** The data of the permit. */
export interface EtcdPermit {
  /** etcd's `--initial-cluster-state`. */
  readonly state: 'new' | 'existing';
  /** etcd's `--initial-cluster`. Only an empty member whose name is in this list can start. */
  readonly members: string;
  /** etcd's `--initial-cluster-token`, from which a new cluster derives its ID. */
  readonly token: string;
  /** etcd's `--force-new-cluster`. Only an operator sets it, to continue from the one member that still has data. */
  readonly forceNewCluster: 'true' | 'false';
}

/** Lists the names of the members' pods. */
export function listEtcdPodNames(count: number): readonly string[] {
  return Array.from({ length: count }, (_, index) => `${bundledEtcdName}-${index}`);
}

export function buildEtcdHost(pod: string, namespace: string): string {
  return `${pod}.${bundledEtcdName}.${namespace}.svc`;
}

/** A member of the bundled etcd. Its name is also the name of its pod. */
export interface EtcdPeer {
  readonly name: string;
  readonly peerUrl: string;
}

export function listEtcdPeers(count: number, namespace: string): readonly EtcdPeer[] {
  return listEtcdPodNames(count).map((name) => ({ name, peerUrl: `https://${buildEtcdHost(name, namespace)}:2380` }));
}

const formatPeers = (peers: readonly EtcdPeer[]): string =>
  peers.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(',');

/**
 * Builds a permit that lets empty members form a new cluster.
 * @param token - A random value, so that a member of an earlier cluster cannot be mistaken for a member of this one.
 */
export function buildNewClusterPermit(peers: readonly EtcdPeer[], token: string): EtcdPermit {
  return { state: 'new', members: formatPeers(peers), token, forceNewCluster: 'false' };
}

/** Builds a permit that lets the empty members with these names join the running cluster. */
export function buildJoinPermit(peers: readonly EtcdPeer[]): EtcdPermit {
  return { state: 'existing', members: formatPeers(peers), token: 'unused', forceNewCluster: 'false' };
}

/**
 * Builds a permit that lets no empty member start. etcd quotes the invalid member list in its last log line, so the list
 * is a sentence for the operator. It must contain no comma or colon.
 * @param id - A random value that identifies this permit in that log line.
 */
export function buildClosedPermit(id: string): EtcdPermit {
  const advice =
    'A member with an empty volume exits until Letterlock adds it to the cluster. If that takes more than five ' +
    'minutes then run kubectl letterlock doctor';
  return { state: 'existing', members: `closed=${advice} (permit ${id})`, token: id, forceNewCluster: 'false' };
}

interface Terminated {
  readonly terminated?: { readonly message?: string };
}

/** The part of a member's pod that shows the member's state. */
export interface EtcdPod {
  readonly status?: {
    readonly containerStatuses?: readonly {
      readonly state?: Terminated & { readonly running?: object };
      readonly lastState?: Terminated;
    }[];
  };
}

/**
 * The errors that etcd reports only when it has no write-ahead log.
 * @source etcd, embed.StartEtcd and etcdserver.bootstrapCluster
 */
const emptyVolumeError =
  /"error":"(?:error setting up initial cluster|couldn't find local name|cannot fetch cluster info|error validating peerURLs|member \w+ has already been bootstrapped).*/;

/**
 * Returns the error with which a member exited because its volume is empty. Returns undefined if the member is running,
 * or exited for another reason.
 */
export function findEmptyVolumeError({ status }: EtcdPod): string | undefined {
  const { state, lastState } = status?.containerStatuses?.[0] ?? {};
  if (state?.running !== undefined) return undefined;
  return emptyVolumeError.exec((state?.terminated ?? lastState?.terminated)?.message ?? '')?.[0];
}
