/**
 * Intercepts the server's responses just before Node sends them. It patches Node instead of the server, so the product
 * needs no hook for lying and the liar can run in the unchanged server image.
 * @module
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { constants, createServer, type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2';
import { Server as HttpsServer } from 'node:https';
import type { Readable } from 'node:stream';
import { canonicalize, decodeDocument, decodeEvent, encodeDocument, encodeEvent, routes } from '@letterlock/protocol';
import type { Members } from './change-field.ts';
import { inspect } from './loot.ts';

export interface Call {
  /** The name of the route or gRPC method, or `admission`. */
  readonly message: string;
  readonly isGrpc: boolean;
  /** The host and port that the caller dialled. */
  readonly host: string;
  readonly path: string;
  readonly request: Members;
  readonly requestHeaders: IncomingHttpHeaders;
}

export interface Reply {
  /** The HTTP headers with the `status`, or the gRPC trailers. A Watch event has none. */
  readonly headers: Readonly<Record<string, string>>;
  /** Undefined for a gRPC call that failed, and for a Watch event that is omitted. */
  readonly body: Members | undefined;
}

export type Rewrite = (call: Call, reply: Reply) => Promise<Reply>;

const routePatterns = Object.entries(routes).map(([name, { method, path }]) => ({
  name,
  pattern: new RegExp(`^${method} ${path.replaceAll(/\{\w+\}/g, '[^/]+')}$`),
}));

const watchStreams = new Set<ServerHttp2Stream>();

/** Cuts every Watch call, so that the agents start again with a complete list and their plans. */
export function closeWatchStreams(): void {
  for (const stream of watchStreams) stream.close(constants.NGHTTP2_CANCEL);
}

export function interceptResponses(rewrite: Rewrite): void {
  onEvent(HttpsServer.prototype, 'request', (request: IncomingMessage, response: ServerResponse) =>
    interceptHttp(request, response, rewrite),
  );
  onEvent(Object.getPrototypeOf(createServer()) as object, 'stream', (stream: ServerHttp2Stream, headers: never) =>
    interceptGrpc(stream, headers, rewrite),
  );
}

function onEvent(prototype: object, event: string, listener: (first: never, second: never) => void): void {
  const { emit } = prototype as { emit: (...values: unknown[]) => boolean };
  Object.assign(prototype, {
    emit(this: object, ...values: unknown[]): boolean {
      if (values[0] === event) listener(values[1] as never, values[2] as never);
      return emit.apply(this, values);
    },
  });
}

/** Copies what arrives on a stream without consuming it. */
function recordBytes(stream: Readable): () => Buffer {
  const chunks: Buffer[] = [];
  const push = stream.push.bind(stream);
  stream.push = (chunk: Buffer | null): boolean => {
    if (chunk !== null) chunks.push(Buffer.from(chunk));
    return push(chunk);
  };
  return () => Buffer.concat(chunks);
}

function readRequest(body: Uint8Array, headers: IncomingHttpHeaders): Members {
  const text = Buffer.from(body).toString();
  inspect(text);
  inspect(JSON.stringify(headers));
  return text === '' ? {} : (JSON.parse(text) as Members);
}

function interceptHttp(request: IncomingMessage, response: ServerResponse, rewrite: Rewrite): void {
  const { method, url: path = '', headers: requestHeaders } = request;
  const route = routePatterns.find(({ pattern }) => pattern.test(`${method} ${path}`))?.name;
  const message = path.startsWith('/v1/admission/') ? 'admission' : route;
  if (message === undefined) return;
  const received = recordBytes(request);
  const real = { writeHead: response.writeHead.bind(response), end: response.end.bind(response) };
  const headers: Record<string, string> = {};
  const writeHead = (status: number, fields: readonly string[] | object): void => {
    const flat = Array.isArray(fields) ? fields : Object.entries(fields).flat();
    for (let at = 0; at < flat.length; at += 2) headers[String(flat[at]).toLowerCase()] = String(flat[at + 1]);
    delete headers['content-length'];
    headers['status'] = String(status);
  };
  const end = async (text: string): Promise<void> => {
    const host = requestHeaders.host ?? '';
    const call = { message, isGrpc: false, host, path, requestHeaders };
    const reply = await rewrite(
      { ...call, request: request.complete ? readRequest(received(), requestHeaders) : {} },
      { headers, body: text === '' ? undefined : (JSON.parse(text) as Members) },
    );
    const body =
      reply.body === undefined ? '' : message === 'admission' ? JSON.stringify(reply.body) : encode(reply.body);
    const { status, ...fields } = reply.headers;
    Object.assign(response, real);
    response.writeHead(Number(status), { 'content-length': Buffer.byteLength(body), ...fields }).end(body);
  };
  Object.assign(response, { writeHead, end });
}

const encode = (body: Members): string => canonicalize(body as never);
const grpcPrefixBytes = 5;

function frame(message: Uint8Array): Buffer {
  const prefix = Buffer.alloc(grpcPrefixBytes);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

function interceptGrpc(stream: ServerHttp2Stream, requestHeaders: IncomingHttpHeaders, rewrite: Rewrite): void {
  const path = requestHeaders[':path'] ?? '';
  const message = /^\/letterlock\.v1\.Agent\/(\w+)$/.exec(path)?.[1];
  if (message === undefined) return;
  const received = recordBytes(stream);
  const describeCall = (): Call => ({
    message,
    isGrpc: true,
    host: requestHeaders[':authority'] ?? '',
    path,
    requestHeaders,
    request: readRequest(decodeDocument(received().subarray(grpcPrefixBytes)), requestHeaders),
  });
  if (message === 'Watch') interceptEvents(stream, (reply) => rewrite(describeCall(), reply));
  else interceptUnary(stream, (reply) => rewrite(describeCall(), reply));
}

function interceptEvents(stream: ServerHttp2Stream, rewrite: (reply: Reply) => Promise<Reply>): void {
  watchStreams.add(stream);
  stream.once('close', () => watchStreams.delete(stream));
  const write = stream.write.bind(stream);
  // grpc-js writes the next event only after the callback, so the events stay in order.
  const writeEvent = async (bytes: Buffer, done: () => void): Promise<void> => {
    const event = decodeEvent(bytes.subarray(grpcPrefixBytes));
    const { body } = await rewrite({
      headers: {},
      body: { ...event, delivery: Buffer.from(event.delivery).toString() },
    });
    if (body === undefined || stream.destroyed || stream.closed) done();
    else write(frame(encodeEvent({ ...event, ...body, delivery: Buffer.from(String(body['delivery'])) })), done);
  };
  Object.assign(stream, { write: writeEvent });
}

function interceptUnary(stream: ServerHttp2Stream, rewrite: (reply: Reply) => Promise<Reply>): void {
  let body: Members | undefined;
  const finish = async (sent: Members): Promise<void> => {
    for (const name of Object.keys(replacements)) Reflect.deleteProperty(stream, name);
    const trailers = Object.entries(sent).filter(([name]) => name !== ':status' && name !== 'content-type');
    const reply = await rewrite({
      headers: Object.fromEntries(trailers.map(([n, value]) => [n, String(value)])),
      body,
    });
    if (stream.destroyed || stream.closed) return;
    stream.respond({ ':status': 200, 'content-type': 'application/grpc+proto' }, { waitForTrailers: true });
    stream.once('wantTrailers', () => stream.sendTrailers(reply.headers));
    stream.end(reply.body === undefined ? '' : frame(encodeDocument(Buffer.from(encode(reply.body)))));
  };
  const replacements = {
    respond: (headers: Members, options: { readonly endStream?: boolean }) => options.endStream && finish(headers),
    write: (bytes: Buffer, done: () => void) => {
      body = JSON.parse(Buffer.from(decodeDocument(bytes.subarray(grpcPrefixBytes))).toString()) as Members;
      queueMicrotask(done);
    },
    end: () => stream.emit('wantTrailers'),
    sendTrailers: finish,
  };
  Object.assign(stream, replacements);
}
