/**
 * The listener for replicas and agents (docs/protocol.md#72-the-agents-listener). It serves gRPC over TLS 1.3 and
 * requires a client certificate. Only that certificate's key identifies the caller, and each gRPC service decides
 * whether to trust that key.
 * @module
 */
import { constants, type KeyObject } from 'node:crypto';
import type { Socket } from 'node:net';
import { createServer, type Server as TlsServer, type TLSSocket } from 'node:tls';
import {
  Server,
  ServerCredentials,
  type ConnectionInjector,
  type ServiceDefinition,
  type UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { framingBytes, limits } from '@letterlock/protocol';
import type { Logger } from 'pino';

/**
 * Checks that a caller's public key has an accepted type and size, and returns the key's thumbprint.
 * @throws An error if the key is not accepted.
 */
export type ReadPublicKey = (publicKey: KeyObject) => { readonly thumbprint: string };

/** The client of a TLS connection. */
export interface GrpcCaller {
  /** The thumbprint of the client certificate's key. */
  readonly thumbprint: string;
  /** The client certificate in DER. It has not been verified. */
  readonly certificate: Uint8Array;
  readonly remoteAddress: string;
  /** Marks the connection as authenticated. Call it after the client's signature on a call has been verified. */
  readonly markAuthenticated: () => void;
  /** Calls the listener when the connection closes, or at once if it has closed. */
  readonly onClose: (listener: () => void) => void;
  /** Closes the connection after a short delay, in which a response can still be sent. */
  readonly closeSoon: () => void;
}

/** Builds a gRPC service's definition and handlers. The handlers use `findCaller` to identify each call's client. */
export type GrpcService = (findCaller: FindCaller) => {
  readonly definition: ServiceDefinition;
  readonly implementation: UntypedServiceImplementation;
};
/**
 * Looks up the caller on a connection.
 * @param peer - The remote address as grpc-js formats it.
 * @returns The caller, or undefined if the connection has closed.
 */
export type FindCaller = (peer: string) => GrpcCaller | undefined;

export interface GrpcListenerOptions {
  /** The server certificate in PEM. `key` is its private key. */
  readonly certificate: string;
  readonly key: string;
  readonly readPublicKey: ReadPublicKey;
  readonly services: readonly GrpcService[];
  readonly log: Logger;
  /** Overrides the limit on the bytes that all unauthenticated connections may send in total. */
  readonly maxUnauthenticatedBytes?: number;
  /**
   * The connection limits. Authenticated connections have their own pool, so unauthenticated clients cannot evict them.
   * By default there is no limit.
   */
  readonly pools?: Readonly<Record<'strangers' | 'believed', GrpcConnectionPool>>;
}

/** A set of connections that share one limit. When the limit is exceeded, the pool closes one connection. */
export interface GrpcConnectionPool {
  readonly add: (socket: Socket) => void;
  readonly release: (socket: Socket) => void;
}

export interface GrpcListener {
  readonly server: TlsServer;
  /** Closes the connections whose caller matches the predicate. */
  closeWhere(shouldClose: (caller: GrpcCaller) => boolean): void;
  /**
   * Closes idle connections and waits for calls in flight.
   * @param timeoutMilliseconds - The time after which remaining connections are destroyed.
   */
  close(timeoutMilliseconds: number): Promise<void>;
}

const closeSoonMilliseconds = 250;
const handshakeMilliseconds = 9000;
/**
 * The number of bytes that all unauthenticated connections may send in total. grpc-js buffers an incomplete message
 * indefinitely, so above this limit the connections that have sent the most are closed.
 */
const strangersBytes = 67_108_864;
const unauthenticatedCheckMilliseconds = 250;
const alpn = 'h2';

const channelOptions = {
  'grpc.max_receive_message_length': limits.agentMessageBytes + framingBytes,
  'grpc.max_send_message_length': limits.agentMessageBytes + framingBytes,
  'grpc.max_concurrent_streams': 64,
  'grpc.max_connection_age_ms': 3_600_000,
  'grpc.max_connection_age_grace_ms': 10_000,
  'grpc.max_connection_idle_ms': 600_000,
  // Pings are most of an idle agent's cost. The agent sends its own every 30 seconds, to notice a dead server quickly.
  // These pings only free the place of a dead agent.
  'grpc.keepalive_time_ms': 120_000,
  'grpc.keepalive_timeout_ms': 10_000,
  'grpc.enable_channelz': 0,
} as const;

/**
 * Creates the gRPC listener, which accepts connections only after `server.listen()` is called. The listener terminates
 * TLS itself and then passes each connection to grpc-js. The TLS server in grpc-js is not used, because it cannot
 * accept self-signed client certificates.
 */
export function createGrpcListener(options: GrpcListenerOptions): GrpcListener {
  const { log, readPublicKey, pools: places } = options;
  /** The TCP sockets, by remote address and port. */
  const sockets = new Map<string, Socket>();
  /** The callers, by remote address and port. */
  const callers = new Map<string, GrpcCaller & { readonly socket: TLSSocket }>();
  const strangers = new Set<TLSSocket>();
  const check = setInterval(
    () => closeLargestSenders(strangers, options.maxUnauthenticatedBytes ?? strangersBytes),
    unauthenticatedCheckMilliseconds,
  );
  check.unref();
  const grpc = new Server(channelOptions);
  for (const service of options.services) {
    const { definition, implementation } = service((peer) => callers.get(peer));
    grpc.addService(definition, implementation);
  }
  const injector: ConnectionInjector = grpc.createConnectionInjector(ServerCredentials.createInsecure());

  const server = createServer({
    cert: options.certificate,
    key: options.key,
    minVersion: 'TLSv1.3',
    maxVersion: 'TLSv1.3',
    secureOptions: constants.SSL_OP_NO_TICKET,
    ALPNProtocols: [alpn],
    requestCert: true,
    // Accept self-signed client certificates, which sealed replicas use. OpenSSL still verifies that the client holds
    // the private key.
    rejectUnauthorized: false,
    handshakeTimeout: handshakeMilliseconds,
    noDelay: true,
  });
  server.on('connection', (socket: Socket) => {
    const peer = formatPeer(socket);
    sockets.set(peer, socket);
    socket.once('close', () => {
      if (sockets.get(peer) === socket) sockets.delete(peer);
    });
    places?.strangers.add(socket);
  });
  server.on('tlsClientError', (error: Error & { readonly code?: string }) => {
    log.info({ reason: error.code }, 'Refused gRPC connection');
  });
  server.on('secureConnection', (socket) => {
    // Without this handler, an error on one connection would crash the process.
    socket.on('error', () => socket.destroy());
    const caller = readCaller(socket, readPublicKey);
    if (socket.alpnProtocol !== alpn || caller === undefined) {
      log.info({ reason: caller === undefined ? 'client_key' : 'alpn' }, 'Refused gRPC connection');
      socket.destroy();
      return;
    }
    const peer = formatPeer(socket);
    const tcpSocket = sockets.get(peer);
    const markAuthenticated = (): void => {
      if (!strangers.delete(socket) || tcpSocket === undefined || tcpSocket.destroyed) return;
      places?.strangers.release(tcpSocket);
      places?.believed.add(tcpSocket);
    };
    const onClose = (listener: () => void): void =>
      socket.destroyed ? listener() : void socket.once('close', listener);
    let closing: NodeJS.Timeout | undefined;
    const closeSoon = (): void => {
      closing ??= setTimeout(() => socket.destroy(), closeSoonMilliseconds).unref();
    };
    callers.set(peer, { ...caller, socket, markAuthenticated, onClose, closeSoon });
    strangers.add(socket);
    socket.once('close', () => {
      strangers.delete(socket);
      if (callers.get(peer)?.socket === socket) callers.delete(peer);
    });
    injector.injectConnection(socket);
  });
  return { server, close, closeWhere };

  function closeWhere(shouldClose: (caller: GrpcCaller) => boolean): void {
    for (const caller of callers.values()) if (shouldClose(caller)) caller.socket.destroy();
  }

  async function close(timeoutMilliseconds: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    server.close(() => resolve());
    injector.drain(timeoutMilliseconds);
    const deadline = setTimeout(() => {
      for (const socket of sockets.values()) socket.destroy();
    }, timeoutMilliseconds);
    await promise;
    clearTimeout(deadline);
    clearInterval(check);
    grpc.forceShutdown();
  }
}

/** Formats the remote address as grpc-js's `getPeer()` does. */
function formatPeer({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress}:${remotePort}`;
}

/**
 * Reads the client's certificate, and checks only its public key. Returns undefined if there is no certificate, or if
 * the key's type or size is not accepted.
 */
function readCaller(
  socket: TLSSocket,
  readPublicKey: ReadPublicKey,
): Pick<GrpcCaller, 'thumbprint' | 'certificate' | 'remoteAddress'> | undefined {
  const certificate = socket.getPeerX509Certificate();
  if (certificate === undefined) return undefined;
  try {
    const { thumbprint } = readPublicKey(certificate.publicKey);
    return { thumbprint, certificate: certificate.raw, remoteAddress: socket.remoteAddress ?? '' };
  } catch {
    return undefined;
  }
}

function closeLargestSenders(sockets: ReadonlySet<TLSSocket>, maxBytes: number): void {
  const sent = Array.from(sockets, (socket) => ({ socket, bytes: socket.bytesRead }));
  let total = sent.reduce((sum, { bytes }) => sum + bytes, 0);
  if (total <= maxBytes) return;
  for (const { socket, bytes } of sent.toSorted((one, other) => other.bytes - one.bytes)) {
    if (total <= maxBytes) return;
    socket.destroy();
    total -= bytes;
  }
}
