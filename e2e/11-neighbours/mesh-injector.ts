/**
 * Istio's injector with a sidecar that is not native, with containers that run. It is served in a pod, and so imports types alone.
 * @source istio/istio: pkg/kube/inject/webhook.go, reorderPod
 * @module
 */
import type { Pod } from '@letterlock/core';

type Container = Pod['spec']['containers'][number];

/** Its own connections are not redirected. */
export const proxyUser = 1337;
/** Whoever has redirected the traffic of a pod makes it; until then the mesh's init container waits. */
export const redirectedFile = '/dev/shm/redirected';
/** Names where connections go on to. Envoy asks the kernel where they were meant to go, which Node cannot. */
export const upstreamAnnotation = 'mesh.example/upstream';

const passThrough = `
  const { connect, createServer } = require('node:net');
  for (const port of [8443, 9443]) {
    createServer((from) => {
      console.log('passed', port);
      require('node:stream').pipeline(from, connect(port, process.argv[1]), from, () => {});
    }).listen(port, '127.0.0.1');
  }`;

/** By the pod's label `mesh`: `istio-init` redirects after all other init containers; with the CNI plugin, `istio-validation` waits for that before them. */
export function istioSidecar(pod: Pod): Pod {
  const { containers, initContainers = [] } = pod.spec;
  const [{ image, securityContext }] = containers as readonly [Container];
  const container = (name: string, command: readonly string[]): Container => ({
    name,
    image: image!,
    command,
    securityContext: { ...(securityContext as object), runAsUser: proxyUser },
  });
  const hasPlugin = pod.metadata?.labels?.['mesh'] === 'plugin';
  const wait = `until [ -e ${redirectedFile} ]; do sleep 0.2; done`;
  const setUp = container(hasPlugin ? 'istio-validation' : 'istio-init', ['sh', '-c', wait]);
  const upstream = pod.metadata?.annotations?.[upstreamAnnotation] ?? '';
  const proxy = container('istio-proxy', ['node', '-e', passThrough, upstream]);
  const others = initContainers.filter(({ name }) => name !== setUp.name);
  return {
    ...pod,
    spec: {
      ...pod.spec,
      initContainers: hasPlugin ? [setUp, ...others] : [...others, setUp],
      containers: [...containers.filter(({ name }) => name !== proxy.name), proxy],
    },
  };
}
