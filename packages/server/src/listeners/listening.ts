/**
 * Binds and closes listeners, and builds the origins at which they can be reached.
 * @module
 */
import type { Server } from 'node:http';
import type { AddressInfo, Server as NetServer } from 'node:net';
import { createDirectListener, type DirectListenerOptions, type ListenerLog } from '../http/direct-listener.ts';
import { buildSecureContextOptions } from '../http/listener-settings.ts';
import type { TlsMaterial } from '../tls/tls-files.ts';
import type { ListenAddress } from '../process/address.ts';

export type ListenSetting = 'listen.direct' | 'listen.grpc' | 'listen.webhook' | 'listen.web' | 'listen.health';

/**
 * The number of connections that may wait in the kernel for the gRPC listener. After an outage, thousands of agents
 * connect at once. With Node's default of 511, a busy replica reaches a connection only after its agent has given up, and
 * spends its time on handshakes that nobody completes. The kernel drops further attempts at no cost, and TCP repeats them.
 */
const grpcBacklog = 128;

/**
 * Binds a server to an address.
 * @returns The bound port.
 * @throws A system error, such as EADDRINUSE or EACCES. Its `setting` field names the setting that holds the address.
 */
export async function listen(
  server: NetServer,
  { host, port }: ListenAddress,
  {
    setting,
    log,
    isShared = false,
  }: {
    readonly setting: ListenSetting;
    readonly log: Pick<ListenerLog, 'error'>;
    /** Whether other threads listen on the same address. Defaults to false. */
    readonly isShared?: boolean;
  },
): Promise<number> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const fail = (error: Error): void => reject(Object.assign(error, { setting, port }));
  server.once('error', fail);
  const backlog = setting === 'listen.grpc' ? { backlog: grpcBacklog } : {};
  server.listen({ port, ...(host === undefined ? {} : { host }), ...backlog, reusePort: isShared }, resolve);
  await promise;
  server.off('error', fail);
  // Errors such as "too many open files" are temporary, so log them and continue to listen.
  server.on('error', (error) => log.error({ error }, 'Cannot accept a connection'));
  return (server.address() as AddressInfo).port;
}

/** The API's listener, which runs either in this thread or on worker threads. */
export interface ApiListener {
  /**
   * Binds the listener.
   * @returns The bound port.
   * @throws A system error, such as EADDRINUSE, if it cannot bind the address.
   */
  readonly listen: (address: ListenAddress) => Promise<number>;
  /** Serves a new certificate for future connections. */
  readonly renew: (material: TlsMaterial) => void;
  /**
   * Closes the listener after the requests in flight have finished.
   * @param timeoutMilliseconds - The time after which the remaining connections are destroyed.
   */
  readonly close: (timeoutMilliseconds: number) => Promise<void>;
}

/** Creates an API listener that runs in the current thread. */
export function createApiListener(options: DirectListenerOptions): ApiListener {
  const { log, listeners = 1 } = options;
  const listener = createDirectListener(options);
  const { server } = listener;
  return {
    listen: (address) => listen(server, address, { setting: 'listen.direct', log, isShared: listeners > 1 }),
    renew: (material) => server.setSecureContext(buildSecureContextOptions(material)),
    close: (timeoutMilliseconds) => listener.close(timeoutMilliseconds),
  };
}

/** Closes the health listener immediately. Interrupting a scrape is fine, because the process is about to exit. */
export async function closeHealth(server: Server): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  server.close(() => resolve());
  server.closeAllConnections();
  await promise;
}

/** Returns the loopback origins for a port. The first is the one to show to users. */
export function buildLoopbackOrigins(port: number): readonly string[] {
  return ['localhost', '127.0.0.1', '[::1]'].map((host) => buildOrigin(host, port));
}

function buildOrigin(host: string, port: number): string {
  return new URL(`https://${host}:${port}`).origin;
}

export function formatUrlHost(host: string): string {
  return host.includes(':') ? `[${host}]` : host;
}
