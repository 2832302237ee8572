/**
 * A minimal gRPC client for unary and server-streaming calls, over one HTTP/2 connection that opens on demand. The
 * agent does not use grpc-js, because that library would double the agent's load time in every pod.
 * @source https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md
 * @module
 */
import { connect, constants, type ClientHttp2Session, type IncomingHttpHeaders } from 'node:http2';
import type { SecureContext } from 'node:tls';

export interface GrpcCall {
  /** The path of the gRPC method, in the form `/package.Service/Method`. */
  readonly path: string;
  readonly message: Uint8Array;
  readonly metadata: Readonly<Record<string, string>>;
  readonly onMessage: (message: Buffer) => void;
  readonly signal: AbortSignal;
  /** The call's timeout. If it is not set, the call lasts until the service closes the stream or the signal aborts. */
  readonly timeoutMilliseconds?: number | undefined;
}

export interface GrpcResult {
  /** The service's gRPC status, or a locally chosen status such as `unavailable` if the call failed in the agent. */
  readonly status: number;
  readonly trailers: IncomingHttpHeaders;
  /** The local error that interrupted the call, if any. */
  readonly cause?: Error | undefined;
}

/**
 * The gRPC status codes that the agent uses.
 * @source https://github.com/grpc/grpc/blob/master/doc/statuscodes.md
 */
export const grpcStatus = { ok: 0, cancelled: 1, deadline_exceeded: 4, internal: 13, unavailable: 14 } as const;

const connectMilliseconds = 10_000;
const pingEveryMilliseconds = 30_000;
const pingMilliseconds = 10_000;

export interface GrpcChannelOptions {
  /** The address of the gRPC server, as `host:port`. */
  readonly target: string;
  readonly context: SecureContext;
  /** The maximum size of a received message. */
  readonly maxMessageBytes: number;
  /** The interval and the timeout of keepalive pings. Default: 30 s and 10 s. */
  readonly ping?: { readonly everyMilliseconds: number; readonly milliseconds: number };
}

export class GrpcChannel {
  readonly #options: GrpcChannelOptions;
  #session: ClientHttp2Session | undefined;
  #isClosed = false;

  constructor(options: GrpcChannelOptions) {
    this.#options = options;
  }

  /** Performs a call. The promise never rejects: failures are reported in the result's status. */
  call({ path, message, metadata, onMessage, signal, timeoutMilliseconds }: GrpcCall): Promise<GrpcResult> {
    if (this.#isClosed || signal.aborted) return Promise.resolve({ status: grpcStatus.cancelled, trailers: {} });
    const { promise, resolve } = Promise.withResolvers<GrpcResult>();
    const frames = new GrpcFrames(this.#options.maxMessageBytes);
    const stream = this.#getSession().request({
      ...metadata,
      ':method': 'POST',
      ':path': path,
      'content-type': 'application/grpc',
      te: 'trailers',
      ...(timeoutMilliseconds === undefined ? {} : { 'grpc-timeout': `${timeoutMilliseconds}m` }),
    });
    let trailers: IncomingHttpHeaders = {};
    let cause: Error | undefined;
    let ownStatus: number = grpcStatus.unavailable;
    const cancel = (status: number): void => {
      ownStatus = status;
      // A pending stream has no connection yet on which to send a cancellation, and `close` would wait for that
      // connection. Destroy the stream instead.
      if (stream.pending) stream.destroy();
      else stream.close(constants.NGHTTP2_CANCEL);
    };
    const onAbort = (): void => cancel(grpcStatus.cancelled);
    signal.addEventListener('abort', onAbort, { once: true });
    const timer =
      timeoutMilliseconds === undefined
        ? undefined
        : setTimeout(() => cancel(grpcStatus.deadline_exceeded), timeoutMilliseconds);
    const storeTrailers = (headers: IncomingHttpHeaders): void => {
      trailers = headers;
    };
    // A response without a message carries its status in the initial headers.
    stream.on('response', storeTrailers);
    stream.on('trailers', storeTrailers);
    stream.on('data', (chunk: Buffer) => {
      try {
        for (const each of frames.add(chunk)) onMessage(each);
      } catch (error) {
        cause = error as Error;
        cancel(grpcStatus.internal);
      }
    });
    stream.on('error', (error: Error) => (cause ??= error));
    stream.on('close', () => {
      clearTimeout(timer);
      signal.removeEventListener('abort', onAbort);
      const reported = /^\d{1,2}$/.exec(String(trailers['grpc-status']))?.[0];
      const isReported = reported !== undefined && ownStatus === grpcStatus.unavailable;
      resolve({ status: isReported ? Number(reported) : ownStatus, trailers, cause });
    });
    stream.end(encodeGrpcFrame(message));
    return promise;
  }

  /** Refuses new calls, and lets the calls in progress finish. */
  close(): void {
    this.#isClosed = true;
    this.disconnect();
  }

  /** Closes the connection once the calls in progress have finished. The next call opens a new connection. */
  disconnect(): void {
    if (this.#session?.connecting === true) this.#session.destroy();
    else this.#session?.close();
  }

  #getSession(): ClientHttp2Session {
    const current = this.#session;
    if (current !== undefined && !current.closed && !current.destroyed) return current;
    const { target, context, ping } = this.#options;
    const session = connect(`https://${target}`, { secureContext: context, settings: { enablePush: false } });
    this.#session = session;
    const timer = setTimeout(
      () => session.destroy(createTimeoutError('Timed out while connecting to the service')),
      connectMilliseconds,
    );
    const pings = setInterval(
      () => sendPing(session, ping?.milliseconds ?? pingMilliseconds),
      ping?.everyMilliseconds ?? pingEveryMilliseconds,
    );
    pings.unref();
    session.once('connect', () => clearTimeout(timer));
    // Session errors can be ignored here, because each call also receives the error through its own stream.
    session.on('error', () => undefined);
    session.once('close', () => {
      clearTimeout(timer);
      clearInterval(pings);
    });
    return session;
  }
}

/**
 * Sends a keepalive ping, to detect a connection that a node or firewall has silently dropped. Without pings, updates
 * would just stop arriving.
 */
function sendPing(session: ClientHttp2Session, milliseconds: number): void {
  if (session.destroyed || session.connecting) return;
  const timer = setTimeout(
    () => session.destroy(createTimeoutError('The service did not respond to a ping in time')),
    milliseconds,
  );
  timer.unref();
  session.ping(() => clearTimeout(timer));
}

/**
 * Creates an error with the name `TimeoutError`, as `AbortSignal.timeout` does, so that the agent classifies the error
 * as a timeout.
 */
function createTimeoutError(message: string): Error {
  return Object.assign(new Error(message), { name: 'TimeoutError' });
}

const headerBytes = 5;

export function encodeGrpcFrame(message: Uint8Array): Buffer {
  const frame = Buffer.alloc(headerBytes + message.length);
  frame.writeUInt32BE(message.length, 1);
  frame.set(message, headerBytes);
  return frame;
}

/** Reassembles gRPC messages from stream chunks of any length. */
export class GrpcFrames {
  readonly #maxBytes: number;
  #pieces: Buffer[] = [];
  #length = 0;
  /** The number of bytes needed next: a frame header, or a header and its message. */
  #neededBytes = headerBytes;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /**
   * Adds a chunk of the stream.
   * @returns The messages that are now complete.
   * @throws RangeError if a message is too long or compressed.
   */
  add(piece: Buffer): readonly Buffer[] {
    this.#pieces.push(piece);
    this.#length += piece.length;
    const messages: Buffer[] = [];
    while (this.#length >= this.#neededBytes) {
      const bytes = Buffer.concat(this.#pieces);
      if (this.#neededBytes === headerBytes) {
        if (bytes[0] !== 0)
          throw new RangeError('The gRPC message from the service is compressed, which the agent does not support');
        const length = bytes.readUInt32BE(1);
        if (length > this.#maxBytes)
          throw new RangeError(`The gRPC message from the service is longer than ${this.#maxBytes} bytes`);
        this.#neededBytes += length;
        this.#pieces = [bytes];
        if (length > 0) continue;
      }
      messages.push(bytes.subarray(headerBytes, this.#neededBytes));
      this.#pieces = [bytes.subarray(this.#neededBytes)];
      this.#length -= this.#neededBytes;
      this.#neededBytes = headerBytes;
    }
    return messages;
  }
}
