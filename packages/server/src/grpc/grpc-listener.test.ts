/** Tests that the gRPC listener rejects bad connections and calls, and continues to serve afterwards. @module */
import { X509Certificate } from 'node:crypto';
import { once, type EventEmitter } from 'node:events';
import {
  connect as connectHttp2,
  type ClientHttp2Session,
  type ClientHttp2Stream,
  type OutgoingHttpHeaders,
} from 'node:http2';
import { connect as connectTcp, type AddressInfo } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { gzipSync } from 'node:zlib';
import { afterAll, afterEach, beforeAll, describe, expect, test } from '@jest/globals';
import { createBootKeys, type BootKeys, type Installation } from '@letterlock/core';
import { FakeAttestor, SealWorld } from '@letterlock/core/testing';
import { certificatePem, createSelfSignedCertificate, toVerifyingKey, type SigningKey } from '@letterlock/crypto';
import { canonicalBytes, limits, ProblemError } from '@letterlock/protocol';
import { createLog } from '../process/log.ts';
import { AgentLimit } from './agent-limit.ts';
import { createAgentService } from './agent-service.ts';
import { encodeDocument } from './call-messages.ts';
import { createGrpcListener, type GrpcListener, type GrpcListenerOptions } from './grpc-listener.ts';
import { createPeerClient } from './peer-client.ts';
import { createPeerService, peerDefinition } from './peer-service.ts';

const path = '/letterlock.v1.Peer/Unseal';
const attestor = (name: string): FakeAttestor => new FakeAttestor({ instance: name, start: name });

function createTlsMaterial({ tls }: { readonly tls: SigningKey }): {
  readonly certificate: string;
  readonly key: string;
} {
  const now = Math.floor(Date.now() / 1000);
  const der = createSelfSignedCertificate({
    key: tls,
    commonName: 'test',
    notBeforeSeconds: now - 60,
    notAfterSeconds: now + 3600,
  });
  return { certificate: certificatePem(der), key: tls.keyObject.export({ format: 'pem', type: 'pkcs8' }) };
}

let a: SealWorld;
let b: SealWorld;
let listener: GrpcListener;
let port: number;
/** The number of calls that reached the installation. */
let callCount = 0;
let isStoreOlder = false;
/** Resolves with the abort signal of the next Watch stream. */
let followed = Promise.withResolvers<AbortSignal>();
const limit = new AgentLimit(1);
const sessions: ClientHttp2Session[] = [];

beforeAll(async () => {
  a = await SealWorld.unsealed({ attestor: attestor('a') });
  b = await a.restarted({ attestor: attestor('b') });
  const { installation } = a;
  const counting = {
    unsealPeer: (...values: Parameters<Installation['unsealPeer']>) => {
      callCount += 1;
      return installation.unsealPeer(...values);
    },
  } as unknown as Installation;
  const log = createLog('silent');
  listener = createGrpcListener({
    ...createTlsMaterial(a.boot),
    readPublicKey: toVerifyingKey,
    services: [
      createPeerService({
        installation: counting,
        checkStore: async () => {
          if (isStoreOlder) throw new ProblemError('internal', { reason: 'checkpoint_rolled_back' });
        },
        log,
        unsealed: () => undefined,
        refused: () => undefined,
      }),
      createAgentService({
        limit,
        log,
        calls: {
          handle: {} as never,
          issueNonce: () => 'nonce',
          proofFailed: () => undefined,
          checkCaller: () => undefined,
          watch: async (_, __, signal) => {
            followed.resolve(signal);
            await once(signal, 'abort');
          },
        },
      }),
    ],
    log,
  });
  listener.server.listen(0, '127.0.0.1');
  await once(listener.server, 'listening');
  ({ port } = listener.server.address() as AddressInfo);
});
afterEach(() => {
  for (const session of sessions.splice(0)) session.destroy();
});
afterAll(() => listener.close(1000));

async function connect(boot: BootKeys = b.boot, at = port): Promise<ClientHttp2Session> {
  const { certificate: cert, key } = createTlsMaterial(boot);
  const opened = connectHttp2(`https://127.0.0.1:${at}`, { rejectUnauthorized: false, cert, key });
  sessions.push(opened);
  opened.on('error', () => undefined);
  await once(opened, 'remoteSettings', { signal: AbortSignal.timeout(2000) });
  return opened;
}

/** Waits until a connection or stream closes for any reason. */
function closed(of: EventEmitter & { readonly closed: boolean }): Promise<void> {
  return new Promise((resolve, reject) => {
    if (of.closed) resolve();
    const timer = setTimeout(() => reject(new Error('It was not closed')), 5000);
    of.once('close', () => {
      clearTimeout(timer);
      resolve();
    });
  });
}

interface CallResult {
  readonly status: number | undefined;
  readonly reason: string | undefined;
}

/** Sends raw gRPC frames, and returns the status and the reason in its `ErrorInfo`. */
async function call(
  on: ClientHttp2Session,
  frames: Uint8Array,
  headers: OutgoingHttpHeaders = {},
): Promise<CallResult> {
  const stream = on.request({
    ':method': 'POST',
    ':path': path,
    'content-type': 'application/grpc',
    te: 'trailers',
    ...headers,
  });
  const found: Record<string, string> = {};
  const record = (values: object): void => void Object.assign(found, values);
  stream.on('response', record);
  stream.on('trailers', record);
  stream.on('error', () => undefined);
  stream.resume();
  stream.end(frames);
  await closed(stream);
  const status = found['grpc-status'];
  const details = Buffer.from(found['grpc-status-details-bin'] ?? '', 'base64').toString('latin1');
  return {
    status: status === undefined ? undefined : Number(status),
    reason: /ErrorInfo.*?([a-z_]+).\nletterlock/s.exec(details)?.[1],
  };
}

function frame(message: Uint8Array, options: { readonly flag?: number; readonly length?: number } = {}): Uint8Array {
  const head = Buffer.alloc(5);
  head.writeUInt8(options.flag ?? 0, 0);
  head.writeUInt32BE(options.length ?? message.length, 1);
  return Buffer.concat([head, message]);
}

async function request(boot: BootKeys = b.boot, name = 'b'): Promise<Uint8Array> {
  const token = await attestor(name).present(boot.boot);
  return encodeDocument(canonicalBytes({ benc: { ...boot.enc.jwk }, token }));
}

/** Checks that the server still unseals a valid replica. */
async function expectAlive(): Promise<void> {
  const boot = createBootKeys();
  const name = boot.boot;
  expect(await call(await connect(boot), frame(await request(boot, name)))).toEqual({ status: 0, reason: undefined });
}

describe('the gRPC listener', () => {
  test('unseals an attested replica', async () => {
    const { certificate, key } = createTlsMaterial(b.boot);
    await b.installation.unsealByPeer(createPeerClient({ address: `127.0.0.1:${port}`, certificate, key }));
    expect(b.installation.state).toBe('unsealed');
  });

  test('refuses to unseal a replica after the store was rolled back', async () => {
    const before = callCount;
    isStoreOlder = true;
    const result = await call(await connect(), frame(await request()));
    isStoreOlder = false;
    expect(result.status).toBe(13);
    expect(callCount).toBe(before);
  });

  test('closes a connection without a client certificate before it serves anything', async () => {
    const socket = connectTls({ port, host: '127.0.0.1', rejectUnauthorized: false, ALPNProtocols: ['h2'] });
    socket.on('error', () => undefined);
    let received = 0;
    socket.on('data', (chunk: Buffer) => (received += chunk.length));
    await closed(socket);
    expect(received).toBe(0);
    await expectAlive();
  });

  test("refuses a caller that presents another replica's token and encryption key", async () => {
    const stranger = createBootKeys();
    const result = await call(await connect(stranger), frame(await request()));
    expect(result).toEqual({ status: 7, reason: 'denied' });
  });

  test.each([
    { name: 'TLS 1.2', options: { maxVersion: 'TLSv1.2' as const } },
    { name: 'HTTP/1.1', options: { ALPNProtocols: ['http/1.1'] } },
    { name: 'a protocol that was not negotiated with ALPN', options: { ALPNProtocols: [] } },
  ])('does not speak $name', async ({ options }) => {
    const { certificate: cert, key } = createTlsMaterial(b.boot);
    const socket = connectTls({ port, host: '127.0.0.1', rejectUnauthorized: false, cert, key, ...options });
    socket.on('error', () => undefined);
    let received = 0;
    socket.on('data', (chunk: Buffer) => (received += chunk.length));
    await closed(socket);
    expect(received).toBe(0);
    await expectAlive();
  });

  test('does not resume TLS sessions, so each connection proves its key', async () => {
    const { certificate: cert, key } = createTlsMaterial(b.boot);
    const options = { port, host: '127.0.0.1', rejectUnauthorized: false, ALPNProtocols: ['h2'], cert, key };
    const first = connectTls(options);
    let ticket: Buffer | undefined;
    first.on('session', (session: Buffer) => (ticket = session));
    // Tickets come before the first bytes of HTTP/2.
    await once(first, 'data');
    const session = ticket ?? first.getSession();
    first.destroy();
    const second = connectTls({ ...options, ...(session === undefined ? {} : { session }) });
    await once(second, 'secureConnect');
    expect(second.isSessionReused()).toBe(false);
    second.destroy();
  });

  test('refuses a certificate chain of more than 100 KiB', async () => {
    const { certificate, key } = createTlsMaterial(b.boot);
    const cert = certificate.repeat(Math.ceil(102_400 / new X509Certificate(certificate).raw.length));
    const refusals: unknown[] = [];
    const record = (error: Error & { readonly code?: string }): void => void refusals.push(error.code);
    listener.server.on('tlsClientError', record);
    const socket = connectTls({ port, host: '127.0.0.1', rejectUnauthorized: false, ALPNProtocols: ['h2'], cert, key });
    socket.on('error', () => undefined);
    await closed(socket);
    await expectAlive();
    listener.server.off('tlsClientError', record);
    expect(refusals).toContain('ERR_SSL_EXCESSIVE_MESSAGE_SIZE');
  });

  test('does not speak HTTP/2 without TLS', async () => {
    const socket = connectTcp(port, '127.0.0.1');
    socket.on('error', () => undefined);
    socket.write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
    await closed(socket);
    await expectAlive();
  });

  const zeros = Buffer.alloc(8 * limits.agentMessageBytes);
  test.each([
    { name: 'a message over 64 KiB', frames: () => frame(Buffer.alloc(limits.peerMessageBytes + 1)), status: 8 },
    { name: 'a message over 1 MiB', frames: () => frame(zeros), status: 8 },
    {
      name: 'a declared length of 4 GiB',
      frames: () => frame(new Uint8Array(0), { length: 0xff_ff_ff_ff }),
      status: 8,
    },
    {
      name: 'a message that exceeds the limit when decompressed',
      frames: () => frame(gzipSync(zeros), { flag: 1 }),
      headers: { 'grpc-encoding': 'gzip' },
      status: 8,
    },
    {
      name: 'a message that is not valid gzip',
      frames: () => frame(Buffer.from('not gzip'), { flag: 1 }),
      headers: { 'grpc-encoding': 'gzip' },
      status: 13,
    },
    {
      name: 'an unknown compression',
      frames: () => frame(Buffer.from('x'), { flag: 1 }),
      headers: { 'grpc-encoding': 'br' },
      status: 12,
    },
    { name: 'a message that is not protobuf', frames: () => frame(Buffer.from('xxxx')), status: 3 },
    {
      name: 'a document without the required fields',
      frames: () => frame(encodeDocument(Buffer.from('{}'))),
      status: 3,
    },
    {
      name: 'a deeply nested document',
      frames: () => frame(encodeDocument(Buffer.from('['.repeat(10_000)))),
      status: 3,
    },
    { name: 'no message at all', frames: () => new Uint8Array(0), status: 12 },
    {
      name: 'a path in another case',
      frames: () => frame(new Uint8Array(0)),
      headers: { ':path': path.toLowerCase() },
      status: 12,
    },
    {
      name: 'a path with a further slash',
      frames: () => frame(new Uint8Array(0)),
      headers: { ':path': `/${path}` },
      status: 12,
    },
    {
      name: 'a path without its slash',
      frames: () => frame(new Uint8Array(0)),
      headers: { ':path': path.slice(1) },
      status: undefined,
    },
    {
      name: 'the reflection service',
      frames: () => frame(new Uint8Array(0)),
      headers: { ':path': '/grpc.reflection.v1.ServerReflection/ServerReflectionInfo' },
      status: 12,
    },
    {
      name: 'metadata over 16 KiB',
      frames: () => frame(encodeDocument(Buffer.from('{}'))),
      headers: { 'x-more': 'a'.repeat(limits.headersBytes) },
      status: 8,
    },
    {
      name: 'a malformed deadline',
      frames: () => frame(new Uint8Array(0)),
      headers: { 'grpc-timeout': 'soon' },
      status: 13,
    },
  ])('refuses $name and continues to serve', async ({ frames, headers = {}, status }) => {
    const before = callCount;
    expect(await call(await connect(), frames(), headers)).toMatchObject({ status });
    expect(callCount).toBe(before);
    await expectAlive();
  });

  test('fails only the affected call when a message is truncated', async () => {
    const before = callCount;
    const result = await call(await connect(), frame(Buffer.from('x'), { length: 100 }));
    expect(result.status).not.toBe(0);
    expect(callCount).toBe(before);
    await expectAlive();
  });

  test.each([
    { name: 'malformed frames', bytes: Buffer.alloc(64, 0xff) },
    { name: 'a malformed header block', bytes: Buffer.from('00000401250000000180ffffff', 'hex') },
    { name: 'data for an unknown stream', bytes: Buffer.from('0000050001000000010000000000', 'hex') },
  ])('closes only the connection that sends $name', async ({ bytes }) => {
    const { certificate: cert, key } = createTlsMaterial(b.boot);
    const socket = connectTls({ port, host: '127.0.0.1', rejectUnauthorized: false, cert, key, ALPNProtocols: ['h2'] });
    socket.on('error', () => undefined);
    await once(socket, 'secureConnect');
    socket.write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
    socket.write(Buffer.from('000000040000000000', 'hex'));
    socket.write(bytes);
    socket.resume();
    await closed(socket);
    await expectAlive();
  });

  test('continues to serve after 200 cancelled calls', async () => {
    const on = await connect();
    for (let n = 0; n < 200; n += 1) {
      const stream = on.request({
        ':method': 'POST',
        ':path': path,
        'content-type': 'application/grpc',
        te: 'trailers',
      });
      stream.on('error', () => undefined);
      stream.close(8);
      await closed(stream);
    }
    await expectAlive();
  });

  test.each([
    { name: 'the agent cancels it', end: (stream: ClientHttp2Stream) => stream.close(8) },
    { name: 'its connection closes', end: (stream: ClientHttp2Stream) => stream.session!.destroy() },
  ])('aborts a Watch stream when $name', async ({ end }) => {
    followed = Promise.withResolvers();
    const stream = (await connect()).request({
      ':method': 'POST',
      ':path': '/letterlock.v1.Agent/Watch',
      'content-type': 'application/grpc',
      'letterlock-proof': 'a.b.c',
      te: 'trailers',
    });
    stream.on('error', () => undefined);
    stream.end(frame(encodeDocument(Buffer.from('{}'))));
    const signal = await followed.promise;
    expect(signal.aborted).toBe(false);
    const ended = once(signal, 'abort', { signal: AbortSignal.timeout(3000) });
    end(stream);
    await expect(ended).resolves.toBeDefined();
  });

  test('advertises a limit of 64 concurrent streams', async () => {
    const on = await connect();
    expect(on.remoteSettings.maxConcurrentStreams).toBe(64);
  });
});

test('closes the connection of an agent beyond the limit after refusing its call', async () => {
  const other = new DisposableStack();
  limit.take({ thumbprint: 'another agent', onClose: (leave) => other.defer(leave), closeSoon: () => undefined });
  const session = await connect();
  const stream = session.request({
    ':method': 'POST',
    ':path': '/letterlock.v1.Agent/Watch',
    'content-type': 'application/grpc',
    te: 'trailers',
  });
  stream.end(Buffer.alloc(5));
  const [[headers]] = await Promise.all([once(stream, 'response'), once(session, 'close')]).finally(() =>
    other.dispose(),
  );
  expect(headers).toMatchObject({ 'grpc-status': '14' });
});

/** Starts a listener that marks every caller as authenticated. */
async function startTrustingListener(options: Pick<GrpcListenerOptions, 'maxUnauthenticatedBytes' | 'pools'>) {
  const called = Promise.withResolvers<void>();
  const small = createGrpcListener({
    ...createTlsMaterial(a.boot),
    readPublicKey: toVerifyingKey,
    services: [
      (findCaller) => ({
        definition: peerDefinition,
        implementation: {
          unseal: (received: { readonly getPeer: () => string }) => {
            findCaller(received.getPeer())?.markAuthenticated();
            called.resolve();
          },
        },
      }),
    ],
    log: createLog('silent'),
    ...options,
  });
  small.server.listen(0, '127.0.0.1');
  await once(small.server, 'listening');
  const at = (small.server.address() as AddressInfo).port;
  const open = async (): Promise<ClientHttp2Session> => connect(createBootKeys(), at);
  const send = (on: ClientHttp2Session, message: Uint8Array): void => {
    const headers = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc', te: 'trailers' };
    const stream = on.request(headers);
    stream.on('error', () => undefined);
    stream.write(message);
    if (message.length < 1000) stream.end();
  };
  return { called: called.promise, close: () => small.close(100), open, send };
}

test('a connection moves from the unauthenticated to the authenticated pool after a valid call', async () => {
  const events: string[] = [];
  const createRecordingPool = (poolName: string) => ({
    add: () => void events.push(`${poolName} take`),
    release: () => void events.push(`${poolName} leave`),
  });
  const places = { strangers: createRecordingPool('strangers'), believed: createRecordingPool('believed') };
  const { called, close, open, send } = await startTrustingListener({ pools: places });
  const agent = await open();
  expect(events).toEqual(['strangers take']);
  send(agent, frame(encodeDocument(Buffer.from('{}'))));
  await called;
  expect(events).toEqual(['strangers take', 'strangers leave', 'believed take']);
  await close();
});

test('incomplete messages above the memory limit close an unauthenticated connection, but not an authenticated one', async () => {
  const { called, close, open, send } = await startTrustingListener({ maxUnauthenticatedBytes: 100_000 });
  const unfinished = frame(Buffer.alloc(60_000), { length: limits.agentMessageBytes });
  const [agent, first, second] = [await open(), await open(), await open()];
  send(agent, frame(encodeDocument(Buffer.from('{}'))));
  await called;
  for (const each of [agent, first, second]) send(each, unfinished);
  try {
    await closed(first);
    expect([agent.closed, second.closed]).toEqual([false, false]);
  } finally {
    await close();
  }
});
