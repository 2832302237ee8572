/** Checks that the server, with the chart's permissions, notices a node group that can shrink to zero. @module */
import type { Step } from '../run/story.ts';
import { readerPod } from '../run/workloads.ts';
import type { World } from '../run/world.ts';
import { serviceNamespace, shop } from './applications.ts';

const autoscalerStatus = {
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: { name: 'cluster-autoscaler-status', namespace: 'kube-system' },
  data: { status: 'nodeGroups:\n- name: spare\n  health:\n    minSize: 0\n    maxSize: 3\n' },
};

/** Returns the init containers that a new pod of the restarting binding would get, or undefined if it is refused. */
function tryInjection(world: World, image: string): string | undefined {
  const input = JSON.stringify(readerPod(image, shop, 'trial'));
  const { status, stdout } = world.tryKubectl('create --dry-run=server -f - -o jsonpath={.spec.initContainers}', {
    input,
  });
  return status === 0 ? stdout : undefined;
}

export const steps: readonly Step[] = [
  {
    title: 'new pods get no restart rule while Cluster Autoscaler has a node group that can shrink to zero',
    seconds: 240,
    async run(world) {
      const image = await world.image('app');
      if (tryInjection(world, image)?.includes('RestartAllContainers') !== true) {
        throw new Error('The pod had no restart rule even without an autoscaler');
      }
      world.apply([autoscalerStatus]);
      try {
        // A running server reads the status only every five minutes.
        world.kubectl(`-n ${serviceNamespace} delete pod letterlock-server-0`, { seconds: 70 });
        await world.eventually('the new server injected no pod', () => tryInjection(world, image) !== undefined, 120);
        const waitUntilReady = `-n ${serviceNamespace} wait --for=condition=Ready pod/letterlock-server-0 --timeout=30s`;
        world.kubectl(waitUntilReady);
        const containers = tryInjection(world, image) ?? '';
        if (!containers.includes('letterlock-agent') || containers.includes('RestartAllContainers')) {
          throw new Error(`The pod got the init containers ${containers}`);
        }
      } finally {
        world.kubectl('-n kube-system delete configmap cluster-autoscaler-status');
      }
    },
  },
];
