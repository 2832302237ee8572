/** Finds the address of every server, including the sealed ones, which a Service does not route to. @module */
import { listReplicaAddresses, type ReplicaAddress } from '../admin/unseal-replicas.ts';
import type { Service } from '../connection/service.ts';
import { CommandError } from '../errors/exit-status.ts';
import { findService } from '../kubernetes/find-service.ts';
import { createKubectl, formatClusterChoice, type ClusterChoice } from '../kubernetes/kubectl.ts';
import { serverName } from '../kubernetes/objects.ts';
import { forwardPort, type PortForward } from '../kubernetes/port-forward.ts';
import type { Context } from '../program/context.ts';

/** The source of the servers' current addresses. Disposing it stops any port-forwards. */
export interface ServerFinder extends Disposable {
  find(): Promise<readonly ReplicaAddress[]>;
}

const apiPort = 8443;
/** The time between two attempts to forward a port to a pod, because each attempt starts kubectl. */
const forwardAgainMilliseconds = 3000;
const countAgainMilliseconds = 60_000;

/** Finds the servers by resolving the service's host names at each poll, because a recreated pod has a new address. */
export function findByAddress(context: Context, service: Service): ServerFinder {
  const quiet: Context = { ...context, progress: (_, work) => work };
  return { find: () => listReplicaAddresses(quiet, service), [Symbol.dispose]: () => undefined };
}

/** Keeps one port forwarded to each server's pod. kubectl exits when its pod is gone, and is then started again. */
export function findThroughKubectl({ signal }: Context, choice: ClusterChoice, namespace: string): ServerFinder {
  const forwards = new Map<string, PortForward>();
  const starting = new Map<string, number>();
  let counted: { readonly replicas: number; readonly at: number } | undefined;
  let lastFailure = 'kubectl has not forwarded a port yet';
  let isDisposed = false;
  const start = async (pod: string): Promise<void> => {
    starting.set(pod, Infinity);
    const forward = await forwardPort(formatClusterChoice(choice), { namespace, pod, port: apiPort }, signal);
    starting.set(pod, performance.now() + forwardAgainMilliseconds);
    if ('stderr' in forward) lastFailure = forward.stderr.trim().split('\n').at(-1) || lastFailure;
    else if (isDisposed) forward[Symbol.dispose]();
    else {
      forwards.set(pod, forward);
      void forward.exited.then(() => forwards.delete(pod));
    }
  };
  const countReplicas = async (): Promise<number> => {
    if (counted === undefined || performance.now() - counted.at > countAgainMilliseconds) {
      const { replicas } = await findService(createKubectl(choice)).catch((error: unknown) => {
        if (counted === undefined) throw error;
        return counted;
      });
      counted = { replicas, at: performance.now() };
    }
    return counted.replicas;
  };
  return {
    async find() {
      const pods = Array.from({ length: await countReplicas() }, (_, index) => `${serverName}-${index}`);
      const due = pods.filter((pod) => !forwards.has(pod) && (starting.get(pod) ?? 0) <= performance.now());
      const started = Promise.all(due.map((pod) => start(pod)));
      // A pod on a failed node must not delay the polls of the other pods.
      if (forwards.size === 0) await started;
      if (forwards.size === 0)
        throw new CommandError('unavailable', `Cannot forward a port to any server: ${lastFailure}`);
      return Array.from(forwards, ([shown, { localPort }]) => ({
        shown,
        address: { origin: `https://letterlock.${namespace}.svc:${apiPort}`, addresses: [`127.0.0.1:${localPort}`] },
      }));
    },
    [Symbol.dispose]() {
      isDisposed = true;
      for (const forward of forwards.values()) forward[Symbol.dispose]();
    },
  };
}
