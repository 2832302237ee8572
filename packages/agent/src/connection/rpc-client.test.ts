/** Tests when the client leaves a replica. integration/service.test.ts covers its calls to the real service. @module */
import { once } from 'node:events';
import { createSecureServer, type Http2SecureServer, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import { certificatePem, createSelfSignedCertificate, generateSigningKey } from '@letterlock/crypto';
import { encodeDocument, encodeStatusDetails, headerNames } from '@letterlock/protocol';
import { encodeGrpcFrame } from './grpc-channel.ts';
import { RpcClient } from './rpc-client.ts';

const key = generateSigningKey('P-256');
const now = Math.floor(Date.now() / 1000);
const validity = { notBeforeSeconds: now - 60, notAfterSeconds: now + 3600 };
const cert = certificatePem(createSelfSignedCertificate({ key, commonName: 'localhost', ...validity }));
const head = { ':status': 200, 'content-type': 'application/grpc' };
const { signal } = new AbortController();

let service: Http2SecureServer;
let client: RpcClient;
/** The code with which the service refuses every Watch. */
let refusal: string;
/** For each Watch, the connection that carried it and whether it was signed. */
let watches: { readonly session: unknown; readonly isSigned: boolean }[];
let unary: PromiseWithResolvers<ServerHttp2Stream>;

beforeEach(async () => {
  watches = [];
  unary = Promise.withResolvers();
  service = createSecureServer({ cert, key: key.keyObject.export({ format: 'pem', type: 'pkcs8' }) });
  service.on('stream', (stream: ServerHttp2Stream, headers) => {
    stream.resume();
    if (headers[':path']?.endsWith('/Watch') !== true) return unary.resolve(stream);
    watches.push({ session: stream.session, isSigned: 'letterlock-proof' in headers });
    const details = encodeStatusDetails({ code: 14, message: '', reason: refusal, metadata: {} });
    const status = { 'grpc-status': '14', 'grpc-status-details-bin': Buffer.from(details).toString('base64') };
    return stream.respond({ ...head, ...status, [headerNames.replayNonce]: 'A'.repeat(56) }, { endStream: true });
  });
  await once(service.listen(0, '127.0.0.1'), 'listening');
  client = new RpcClient({
    target: `localhost:${(service.address() as AddressInfo).port}`,
    trustDomain: 'test.example',
    key,
    certificates: [cert],
    caCertificates: [cert],
    nowSeconds: () => now,
  });
});
afterEach(() => {
  client.close();
  service.close();
});

const watch = (): Promise<void> => client.watch(() => undefined, signal);

describe('RpcClient', () => {
  test.each(['X25519MLKEM768', 'X25519'])(
    'connects to a service that supports only the key exchange %s',
    async (ecdhCurve) => {
      service.setSecureContext({ cert, key: key.keyObject.export({ format: 'pem', type: 'pkcs8' }), ecdhCurve });
      refusal = 'denied';
      await expect(watch()).rejects.toMatchObject({ code: 'denied' });
    },
  );

  test.each([
    { code: 'unavailable', outcome: "opens a new connection and drops the replica's nonce", stays: false },
    { code: 'rate', outcome: "opens a new connection and drops the replica's nonce", stays: false },
    { code: 'sealed', outcome: 'stays on its connection', stays: true },
    { code: 'denied', outcome: 'stays on its connection', stays: true },
  ])('$outcome after a Watch was refused with $code', async ({ code, stays }) => {
    refusal = code;
    await expect(watch()).rejects.toMatchObject({ code });
    await expect(watch()).rejects.toMatchObject({ code });
    const [first, second] = watches;
    expect(second!.session === first!.session).toBe(stays);
    expect(second!.isSigned).toBe(stays);
  });

  test('completes a call in progress on the connection that it leaves', async () => {
    refusal = 'unavailable';
    const call = client.call('Write', () => '{}', { signal });
    const stream = await unary.promise;
    await expect(watch()).rejects.toMatchObject({ code: 'unavailable' });
    stream.respond(head, { waitForTrailers: true });
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
    stream.end(encodeGrpcFrame(encodeDocument(Buffer.from('{"ver":1}'))));
    expect(Buffer.from((await call).body).toString()).toBe('{"ver":1}');
  });
});
