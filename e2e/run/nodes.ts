/** The nodes of the cluster, for steps that break them and bring them back. @module */
import type { Cluster } from '../cluster/cluster.ts';
import { keeperOfContainer, pidOfContainer } from '../cluster/find-container.ts';
import { kubectl, waitUntil } from '../cluster/kubernetes.ts';
import { runInside } from '../cluster/namespaces.ts';
import { cutNode, killNode, restoreNode, type RestoreOptions } from '../cluster/node-outages.ts';
import { nodeNamed, nodesOf } from '../cluster/nodes.ts';
import { enforcesPolicies } from '../cluster/open-node.ts';

export class Nodes {
  readonly #cluster: Cluster;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  get names(): readonly string[] {
    return nodesOf(this.#cluster).map(({ name }) => name);
  }

  /** Those that can be broken: all without the control plane. */
  get expendable(): readonly string[] {
    return this.names.slice(1);
  }

  get enforcePolicies(): boolean {
    return enforcesPolicies(this.#cluster);
  }

  /** Runs a program of the node in the network of a pod, as a network plugin does. Shape of container: as in a pod's status. */
  runInNetworkOf(container: string, words: readonly string[]): string {
    const id = container.replace('containerd://', '');
    const keeper = keeperOfContainer(this.#cluster, id);
    return runInside(keeper, ['nsenter', '--target', pidOfContainer(keeper, id), '--net', '--', ...words]);
  }

  /** Ends a node at once with all its programs and pods, as a power failure does. */
  async kill(name: string): Promise<void> {
    await killNode(this.#cluster, nodeNamed(this.#cluster, name));
  }

  /** Cuts its link: what runs there goes on and reaches nobody. */
  cut(name: string): void {
    cutNode(this.#cluster, nodeNamed(this.#cluster, name));
  }

  /** Brings it back, and waits until it is Ready. */
  async restore(name: string, options: RestoreOptions = {}): Promise<void> {
    // A node that was away for less than a minute is still called Ready.
    const before = this.#heartbeatOf(name);
    await restoreNode(this.#cluster, nodeNamed(this.#cluster, name), options);
    await waitUntil(() => this.#heartbeatOf(name) !== before && this.isReady(name), {
      what: `${name} was not Ready`,
      seconds: 60,
      everyMilliseconds: 250,
    });
  }

  /** Whether the cluster calls it so. */
  isReady(name: string): boolean {
    const path = '{.status.conditions[?(@.type=="Ready")].status}';
    return kubectl(this.#cluster, ['get', 'node', name, '-o', `jsonpath=${path}`]) === 'True';
  }

  #heartbeatOf(name: string): string {
    return kubectl(this.#cluster, ['-n', 'kube-node-lease', 'get', 'lease', name, '-o', 'jsonpath={.spec.renewTime}']);
  }
}
