/** Keeps a local port forwarded to each server pod through kubectl, whether or not the pod is Ready. @module */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ServerInspection } from '@letterlock/client';
import { serverName } from '../kubernetes/objects.ts';
import { createUnreachedError, reopenMilliseconds, tryReplica, type TunnelOptions } from './tunnel.ts';

/** A server pod that responds at a local port. */
export interface ForwardedPod {
  readonly name: string;
  /** The local end of the tunnel, as `host:port`. */
  readonly dial: string;
  /** The pod's description of itself, which has not been compared with a trusted fingerprint. */
  readonly inspection: ServerInspection;
}

/** The forwarded ports to a service's pods. Disposing the value stops kubectl. */
export interface PodTunnels extends Disposable {
  /** The pods that respond, with the unsealed ones first. */
  readonly pods: readonly [ForwardedPod, ...ForwardedPod[]];
  /** The names of the other pods. */
  readonly unreached: readonly string[];
}

/**
 * Forwards a port to every server pod. If kubectl exits later, as it does when a pod restarts, the same local port is
 * forwarded again.
 * @throws CommandError if the user may not forward a port, or if no pod responds.
 */
export async function openPodTunnels(options: TunnelOptions): Promise<PodTunnels> {
  const closing = new AbortController();
  const close = (): void => closing.abort();
  const own = { ...options, signal: AbortSignal.any([options.signal, closing.signal]) };
  const names = Array.from({ length: options.service.replicas }, (_, index) => `${serverName}-${index}`);
  try {
    const outcomes = await Promise.all(names.map((name) => openPod(own, name)));
    const [first, ...others] = outcomes
      .filter((outcome) => typeof outcome !== 'string')
      .toSorted((a, b) => Number(b.inspection.isSigned) - Number(a.inspection.isSigned));
    const failures = outcomes.filter((outcome) => typeof outcome === 'string');
    if (first === undefined) throw createUnreachedError(options.service.namespace, failures);
    const unreached = names.filter((_, index) => typeof outcomes[index] === 'string');
    return { pods: [first, ...others], unreached, [Symbol.dispose]: close };
  } catch (error) {
    close();
    throw error;
  }
}

/** Forwards a port to one pod until the signal aborts. Returns the reason as text if the pod cannot be reached. */
async function openPod(options: TunnelOptions, name: string): Promise<ForwardedPod | string> {
  const { signal } = options;
  const reached = await tryReplica(options, name, undefined);
  if (typeof reached === 'string') return `${name}: ${reached}`;
  let { forward } = reached;
  const { localPort } = forward;
  const stop = (): void => forward[Symbol.dispose]();
  signal.addEventListener('abort', stop);
  const keepOpen = async (): Promise<void> => {
    while (!signal.aborted) {
      await forward.exited;
      if (signal.aborted) break;
      const again = await tryReplica(options, name, localPort).catch(() => undefined);
      if (typeof again === 'object') ({ forward } = again);
      else await sleep(reopenMilliseconds, undefined, { signal }).catch(() => undefined);
    }
    stop();
  };
  void keepOpen();
  return { name, dial: `127.0.0.1:${localPort}`, inspection: reached.inspection };
}
