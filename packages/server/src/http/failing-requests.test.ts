import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import type { ProblemDocument } from '@letterlock/protocol';
import { pino } from 'pino';
import { createIdentity, register, startTestServer, type TestServer } from '../testing/test-server.ts';
import { StoreFaultInjector } from '../testing/troubled-store.ts';
import { createHealthServer } from './health.ts';

const store = new StoreFaultInjector();
let server: TestServer;
beforeAll(async () => {
  server = await startTestServer({}, { decorateStore: store.wrap });
});
afterAll(() => server.close());

test('a client that disconnects during its key lookup is not logged as a refusal', async () => {
  const identity = createIdentity();
  const [leaving, staying] = [await server.connect(), await server.connect()];
  await register(server, staying, identity);
  const request = { method: 'GET', path: `/v1/identities/${identity.id}` };
  store.delayMilliseconds = 100;
  const headers = { Authorization: `Letterlock ${leaving.createProof(identity.sig, request)}` };
  leaving.connection.send(leaving.message({ ...request, headers }));
  leaving.connection.socket.end();
  await once(leaving.connection.socket, 'close');
  expect((await staying.prove(identity.sig, request)).status).toBe(200);
  expect(server.logged.filter((line) => line.includes('Refused request'))).toEqual([]);
  staying.close();
});

test('an internal error returns the request ID of its log line, is counted, and does not affect the next request', async () => {
  const [identity, client] = [createIdentity(), await server.connect()];
  await register(server, client, identity);
  store.delayMilliseconds = 0;
  const request = { method: 'GET', path: `/v1/identities/${identity.id}` };
  store.shouldCorrupt = () => {
    throw new TypeError('a defect');
  };
  const { status, body } = await client.prove(identity.sig, request);
  store.shouldCorrupt = () => false;
  const { code, instance, detail } = JSON.parse(body) as ProblemDocument;
  expect({ status, code, detail }).toEqual({ status: 500, code: 'internal', detail: undefined });
  // Background tasks can hit the same error. They log lines of their own, which have no request ID.
  const lines = server.logged
    .filter((line) => line.includes('a defect'))
    .map((line) => JSON.parse(line) as object)
    .filter((line) => 'requestId' in line);
  expect(lines).toEqual([expect.objectContaining({ level: 'error', requestId: instance!.slice('urn:uuid:'.length) })]);
  const metrics = await (await fetch(`${server.healthOrigin}/metrics`)).text();
  expect(metrics).toContain('letterlock_http_requests_total{route="identity",status="500"} 1');
  // The nonce in the error response is valid for the next request.
  expect((await client.prove(identity.sig, request)).status).toBe(200);
  client.close();
});

test('a failure to collect metrics returns 500 and is logged with the request ID', async () => {
  const logged: string[] = [];
  const health = createHealthServer({
    unreadyReasons: () => Promise.resolve([]),
    warnings: () => [],
    metrics: () => Promise.reject(new TypeError('a defect')),
    log: pino({}, { write: (line) => void logged.push(line) }),
  });
  health.listen(0, '127.0.0.1');
  await once(health, 'listening');
  const response = await fetch(`http://127.0.0.1:${(health.address() as AddressInfo).port}/metrics`);
  const { code, instance } = (await response.json()) as ProblemDocument;
  expect({ status: response.status, code }).toEqual({ status: 500, code: 'internal' });
  expect(logged).toEqual([expect.stringContaining(instance!.slice('urn:uuid:'.length))]);
  health.closeAllConnections();
  health.close();
});
