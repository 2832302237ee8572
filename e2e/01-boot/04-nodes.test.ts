/** Checks that pods reach each other across nodes, and that a node recovers from a network or power failure. @module */
import { nodeOutageStep } from '../run/own-cluster-step.ts';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import { appObject, namespace } from './pods.ts';

const getPodName = (node: string): string => `app-${node}`;

const getContainerId = (world: World, node: string): string =>
  world.kubectl(`-n ${namespace} get pod ${getPodName(node)} -o jsonpath={.status.containerStatuses[0].containerID}`);

/** Returns whether the application pod on this node gets a response from the server's Service. */
function reachesServer(world: World, node: string): boolean {
  const url = `https://letterlock.${namespace}.svc:8443/`;
  try {
    const curl = `curl -sk --max-time 3 -o /dev/null -w %{http_code} ${url}`;
    return /^[1-5]\d\d$/.test(world.runInContainer(getContainerId(world, node), curl.split(' ')));
  } catch {
    return false;
  }
}

async function killAndRestore(world: World, options?: { readonly isReinstalled: boolean }): Promise<void> {
  const node = findNodeWithoutServer(world);
  const before = getContainerId(world, node);
  await world.nodes.kill(node);
  await world.nodes.restore(node, options);
  await world.eventually(`the pod on ${node} did not restart`, () => {
    return getContainerId(world, node) !== before && reachesServer(world, node);
  });
}

const nodeSteps: readonly Step[] = [
  {
    title: 'pods on every node reach the server through its Service',
    async run(world) {
      const { names } = world.nodes;
      const image = await world.image('app');
      world.apply(names.map((nodeName) => appObject(image, { name: getPodName(nodeName), nodeName })));
      const pods = names.map((name) => `pod/${getPodName(name)}`).join(' ');
      world.kubectl(`-n ${namespace} wait --for=condition=Ready ${pods} --timeout=50s`);
      const unreachable = names.filter((name) => !reachesServer(world, name));
      if (unreachable.length > 0)
        throw new Error(`The server did not respond to the pods on ${unreachable.join(', ')}`);
    },
  },
  {
    title: 'a disconnected node cannot reach the server, and reconnects without restarting its containers',
    async run(world) {
      const node = findNodeWithoutServer(world);
      const before = getContainerId(world, node);
      world.nodes.cut(node);
      if (reachesServer(world, node)) throw new Error('The pod on the disconnected node still reaches the server');
      await world.nodes.restore(node);
      await world.eventually('the pod on the reconnected node did not reach the server', () =>
        reachesServer(world, node),
      );
      if (getContainerId(world, node) !== before) throw new Error('The pod on the reconnected node was restarted');
    },
  },
  {
    title: 'pods restart when a killed node is restored',
    run: (world) => killAndRestore(world),
  },
  {
    title: 'pods restart when a killed node is restored with an empty disk',
    run: (world) => killAndRestore(world, { isReinstalled: true }),
  },
];

export const steps = nodeSteps.map(nodeOutageStep);

function findNodeWithoutServer(world: World): string {
  const serverNode = world.kubectl(`-n ${namespace} get pod server -o jsonpath={.spec.nodeName}`);
  return world.nodes.workerNames.find((name) => name !== serverNode)!;
}
