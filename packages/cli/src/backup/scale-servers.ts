/** Stops and starts the servers of a Helm release. @module */
import { setTimeout as sleep } from 'node:timers/promises';
import { CommandError } from '../errors/exit-status.ts';
import { suggestKubectl } from '../errors/suggested-commands.ts';
import { list, read } from '../kubernetes/kubectl.ts';
import { serverName, type Pod } from '../kubernetes/objects.ts';
import type { Cluster } from './reach-store.ts';

const fieldManager = 'letterlock-restore';
const releaseAttempts = 5;
const healthPort = 9090;
const pollMilliseconds = 1000;
const timeoutMilliseconds = 180_000;

/**
 * Stops the servers, and returns once their pods are gone.
 * @throws CommandError
 */
export async function stopServers(cluster: Cluster, signal: AbortSignal): Promise<void> {
  await scale(cluster, 0);
  if (await waitFor(async () => (await listPods(cluster)).length === 0, signal)) return;
  throw new CommandError(
    'unavailable',
    `Cannot stop the servers: ${(await listPods(cluster)).map(({ metadata }) => metadata.name).join(', ')} did not go away`,
    'pause any tool that reverts changes, such as Argo CD or Flux; if a pod is on a lost node, delete that node',
  );
}

/**
 * Scales the servers to the number in the chart's values, which is still known after an interrupted restore.
 * @throws CommandError
 */
export async function startServers(cluster: Cluster): Promise<void> {
  await scale(cluster, cluster.service.replicas);
  // The controller's status updates reorder the list of managers, which makes an attempt fail.
  for (let attempt = 0; attempt < releaseAttempts; attempt += 1) if (await releaseReplicas(cluster)) return;
}

/** Waits until every server responds, so that admins can unseal them. Returns false after a timeout. */
export function waitForServers(cluster: Cluster, signal: AbortSignal): Promise<boolean> {
  const { kubectl, service } = cluster;
  const { namespace, replicas } = service;
  const responding = new Set<string>();
  return waitFor(async () => {
    for (const { metadata, status } of await listPods(cluster)) {
      const { name: pod } = metadata;
      if (responding.has(pod) || status?.containerStatuses?.[0]?.state?.running === undefined) continue;
      const readiness = await kubectl.readForwarded?.({ namespace, pod, port: healthPort, path: '/readyz' });
      if (readiness !== undefined) responding.add(pod);
    }
    return responding.size >= replicas;
  }, signal);
}

/** Polls until a condition holds. Returns false after three minutes. */
export async function waitFor(isDone: () => Promise<boolean>, signal: AbortSignal): Promise<boolean> {
  const deadline = performance.now() + timeoutMilliseconds;
  while (!(await isDone())) {
    if (performance.now() > deadline) return false;
    await sleep(pollMilliseconds, undefined, { signal });
  }
  return true;
}

function listPods({ kubectl, service }: Cluster): Promise<readonly Pod[]> {
  const selector = 'app.kubernetes.io/name=letterlock,app.kubernetes.io/component=server';
  return list<Pod>(kubectl, ['pods', '-n', service.namespace, '-l', selector]);
}

async function scale({ kubectl, service: { namespace } }: Cluster, replicas: number): Promise<void> {
  const patch = ['--type=merge', `--field-manager=${fieldManager}`, '-p', JSON.stringify({ spec: { replicas } })];
  const { isOk, stderr } = await kubectl(['patch', 'statefulset', serverName, '-n', namespace, ...patch]);
  if (isOk) return;
  throw new CommandError(
    /forbidden/i.test(stderr) ? 'denied' : 'unavailable',
    `Cannot ${replicas === 0 ? 'stop' : 'start'} the servers: ${stderr.trim().split('\n').at(-1) || 'kubectl did not respond'}`,
    replicas === 0
      ? 'run the command as a cluster admin'
      : `run: ${suggestKubectl(`-n ${namespace} scale statefulset ${serverName} --replicas=${replicas}`)}`,
  );
}

/**
 * Gives up the ownership of `spec.replicas`. Otherwise a later `helm upgrade` that changes it would report a conflict.
 * @returns Whether the field has been released.
 */
async function releaseReplicas({ kubectl, service }: Cluster): Promise<boolean> {
  const words = ['statefulset', serverName, '-n', service.namespace];
  type Managed = { readonly metadata: { readonly managedFields?: readonly { readonly manager: string }[] } };
  const found = await read<Managed>(kubectl, [...words, '--show-managed-fields']);
  const index = found?.metadata.managedFields?.findIndex(({ manager }) => manager === fieldManager) ?? -1;
  if (index < 0) return true;
  const path = `/metadata/managedFields/${index}`;
  const patch = [
    { op: 'test', path: `${path}/manager`, value: fieldManager },
    { op: 'remove', path },
  ];
  return (await kubectl(['patch', ...words, '--type=json', '-p', JSON.stringify(patch)])).isOk;
}
