/** What the API server and all nodes of the cluster can do, as far as is known: nothing is asked of pods before. @module */
import { pathOf, type ApiClient } from './api-client.ts';
import { listOf, memberOf } from './kubernetes-object.ts';

export interface ClusterFeatures {
  readonly known: {
    /** Whether a container's end can restart all containers of its pod. */
    readonly canRestartContainers: boolean;
    /** Whether containers can have variables from files. */
    readonly hasFileVariables: boolean;
  };
  /** Asks again; of the nodes only if their last answer is old. */
  look(): Promise<void>;
}

/**
 * On by default from Kubernetes 1.36 on. A pod that needs what a node does not declare is never given to that node.
 * @source https://github.com/kubernetes/enhancements/tree/master/keps/sig-node/5328-node-declared-features
 */
const restartsContainers = 'RestartAllContainersOnContainerExits';
/** Nodes come and change slowly, and their objects are large. */
const nodesEverySeconds = 300;
/** Of a larger cluster these speak for all. */
const mostNodes = '500';
/** On by default from there on. @source https://kubernetes.io/docs/tasks/inject-data-application/define-environment-variable-via-file/ */
const fileVariables = { major: 1, minor: 35 };

export function createClusterFeatures(o: {
  readonly api: Pick<ApiClient, 'ask'>;
  readonly monotonicSeconds: () => number;
}): ClusterFeatures {
  const known = { canRestartContainers: false, hasFileVariables: true };
  let nodesSeenSeconds = -Infinity;

  async function lookAtNodes(): Promise<void> {
    if (o.monotonicSeconds() - nodesSeenSeconds < nodesEverySeconds) return;
    nodesSeenSeconds = o.monotonicSeconds();
    try {
      const path = pathOf({ apiVersion: 'v1', resource: 'nodes' });
      const nodes = listOf(await o.api.ask({ method: 'GET', path, query: { limit: mostNodes } }), 'items');
      const declares = (node: unknown): boolean =>
        listOf(node, 'status', 'declaredFeatures').includes(restartsContainers);
      known.canRestartContainers = nodes.length > 0 && nodes.every(declares);
    } catch {
      // What was known stays, and is asked for again at the next look.
      nodesSeenSeconds = -Infinity;
    }
  }

  /** An API server that does not say its version counts as one that knows them: it refuses what it does not know. */
  async function lookAtVersion(): Promise<void> {
    const version = await o.api.ask({ method: 'GET', path: '/version' }).catch(() => undefined);
    // An API server that emulates an older version has the features of that version, not those of its binary.
    const isEmulating = memberOf(version, 'emulationMinor') !== undefined;
    const parts = isEmulating ? ['emulationMajor', 'emulationMinor'] : ['major', 'minor'];
    // Providers write `34+`.
    const [major, minor] = parts.map((part) => Number.parseInt(String(memberOf(version, part)), 10));
    const isOlder = major! < fileVariables.major || (major === fileVariables.major && minor! < fileVariables.minor);
    known.hasFileVariables = !isOlder;
  }

  return {
    known,
    async look() {
      await Promise.all([lookAtVersion(), lookAtNodes()]);
    },
  };
}
