import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { createSelfSignedCertificate, generateSigningKey } from '@letterlock/crypto';
import { limits, routes } from '@letterlock/protocol';
import { reservePort } from '../testing/ports.ts';
import { applyAdminOperation, nowSeconds, startTestServer, type TestServer } from '../testing/test-server.ts';
import { StoreFaultInjector } from '../testing/troubled-store.ts';
import { toTlsMaterial } from '../tls/tls-files.ts';

const web = { 'listen-web': '127.0.0.1:0' };
const body = JSON.stringify({ token: 'A'.repeat(43) });
const json = { 'Content-Type': 'application/json' };

const visit = (base: string, headers: Readonly<Record<string, string>> = {}, sent = body): Promise<Response> =>
  fetch(new URL(routes.visitLink.path, base), { method: 'POST', headers: { ...json, ...headers }, body: sent });

/** Builds a well-formed request for an unknown link, with a payload of this many characters. */
function buildLargeBody(length: number): string {
  const [jws, jwe] = ['AA.AA.AA', 'AA.AA.AA.AA.AA'];
  const envelope = { hdr: 'AA', payload: `AA..AA.${'A'.repeat(length)}.AA`, sig: jws, slots: [jwe], v: 1 };
  return JSON.stringify({ envelope, token: 'A'.repeat(43) });
}

/** Starts a server that is closed at the end of the block. */
async function start(
  flags: Readonly<Record<string, string>>,
): Promise<AsyncDisposable & { readonly server: TestServer }> {
  const server = await startTestServer(flags);
  return { server, [Symbol.asyncDispose]: () => server.close() };
}

describe('the web listener', () => {
  const faults = new StoreFaultInjector();
  let server: TestServer;
  let page: string;
  beforeAll(async () => {
    server = await startTestServer({ ...web, 'web-requests-per-minute': '10000' }, { decorateStore: faults.wrap });
    page = server.pageUrl!;
  });
  afterAll(() => server.close());

  test.each(['/', '/?utm_source=mail', '/service.json'])(
    'serves %s without the store, with a strict policy',
    async (path) => {
      faults.readsFail = faults.transactionsFail = 'test';
      const responses = await Promise.all(['GET', 'HEAD'].map((method) => fetch(new URL(path, page), { method })));
      faults.readsFail = faults.transactionsFail = undefined;
      for (const { status, headers } of responses) {
        expect(status).toBe(200);
        expect(headers.get('Content-Security-Policy')).toMatch(
          /^default-src 'none'; script-src 'self';.*frame-ancestors 'none'/,
        );
        expect([headers.get('Cache-Control'), headers.get('Referrer-Policy')]).toEqual(['no-store', 'no-referrer']);
      }
    },
  );

  test('serves no other route of the API, and no metrics', async () => {
    const others = [
      ...Object.values(routes).filter((route) => route !== routes.visitLink),
      { method: 'GET', path: '/metrics' },
    ];
    const statuses = await Promise.all(
      others.map(async ({ method, path }) => {
        const url = new URL(path.replaceAll(/\{\w+\}/g, 'A'.repeat(22)), page);
        return (await fetch(url, { method, headers: json })).status;
      }),
    );
    expect(new Set(statuses)).toEqual(new Set([404]));
  });

  test.each(['GET', 'HEAD'])('refuses %s on the route for guests', async (method) => {
    expect((await fetch(new URL(routes.visitLink.path, page), { method })).status).toBe(405);
  });

  test.each([
    { name: 'an unknown link', headers: {}, sent: body, code: 'not_found' },
    { name: 'a body that is not JSON', headers: {}, sent: '{', code: 'bad_encoding' },
    { name: 'a form', headers: { 'Content-Type': 'text/plain' }, sent: body, code: 'unsupported_media' },
    { name: 'a compressed body', headers: { 'Content-Encoding': 'gzip' }, sent: body, code: 'unsupported_media' },
    { name: 'a body above 1 MiB', headers: {}, sent: ' '.repeat(limits.bodyBytes + 1), code: 'too_large' },
    { name: 'another web page', headers: { Origin: 'https://other.example' }, sent: body, code: 'denied' },
  ])('refuses $name with $code', async ({ headers, sent, code }) => {
    const response = await visit(page, headers, sent);
    expect(await response.json()).toMatchObject({ code, detail: expect.any(String) });
    expect(response.headers.get('Access-Control-Allow-Origin')).toBeNull();
  });

  test('refuses a body with many values without parsing it', async () => {
    const response = await visit(page, {}, JSON.stringify({ token: Array.from({ length: 258 }, () => 1) }));
    expect(await response.json()).toMatchObject({ code: 'bad_encoding', detail: 'The body has too many values' });
  });

  test.each([
    { size: 'small', count: 65, sent: body },
    { size: 'large', count: 33, sent: buildLargeBody(262_144) },
  ])(
    'refuses the last of $count $size requests instead of queueing it behind a slow store',
    async ({ count, sent }) => {
      const { promise, resolve } = Promise.withResolvers<void>();
      faults.held = promise;
      const responses = Array.from({ length: count }, () => visit(page, {}, sent));
      await Promise.race([...responses, delay(20_000, undefined, { ref: false })]);
      resolve();
      const statuses = (await Promise.all(responses)).map(({ status }) => status);
      expect(statuses.filter((status) => status !== 404)).toEqual([429]);
    },
    30_000,
  );

  test("counts the size of a guest's body on the API too", async () => {
    const client = await server.connect();
    const request = { method: 'POST', path: routes.visitLink.path, body: buildLargeBody(60 * 16_384) };
    const statuses: number[] = [];
    // The counts start again each minute, so up to twice the limit can pass.
    while (statuses.length < 22 && !statuses.includes(429)) statuses.push((await client.send(request)).status);
    client.close();
    expect(statuses.slice(-2)).toEqual([404, 429]);
  });

  test('serves the page but no link while the service is sealed, and logs no token', async () => {
    const client = await server.connect();
    await applyAdminOperation(server, client, { op: 'seal', args: {} });
    client.close();
    expect([(await fetch(page)).status, (await visit(page)).status]).toEqual([200, 503]);
    expect(server.logged.join()).not.toContain('A'.repeat(43));
  });
});

test('the web listener is off by default', async () => {
  await using running = await start({});
  expect(running.server.pageUrl).toBeUndefined();
});

test.each([
  { name: 'a public address without an origin', flags: { 'listen-web': ':0' }, message: /web\.origin.*is missing/ },
  { name: 'an origin without TLS', flags: { ...web, 'web-origin': 'http://a.example' }, message: /web\.origin.*https/ },
  {
    name: 'an origin without a listener',
    flags: { 'web-origin': 'https://a.example' },
    message: /listen\.web.*is missing/,
  },
])('the server refuses to start with $name', async ({ flags, message }) => {
  await expect(start(flags)).rejects.toThrow(message);
});

test('a page that is hosted elsewhere is the only allowed origin, and each client of a proxy has its own limit', async () => {
  const [port, Origin] = [await reservePort(), 'https://static.example'];
  await using running = await start({
    'listen-web': `127.0.0.1:${port}`,
    'web-page-url': `${Origin}/letterlock/`,
    'web-proxies': '1',
    'web-requests-per-minute': '10',
  });
  const base = `http://127.0.0.1:${port}`;
  expect([running.server.pageUrl, (await fetch(base)).status]).toEqual([`${Origin}/letterlock/`, 404]);
  const preflight = await fetch(`${base}${routes.visitLink.path}`, { method: 'OPTIONS', headers: { Origin } });
  expect([preflight.status, preflight.headers.get('Access-Control-Allow-Origin')]).toEqual([204, Origin]);
  expect((await visit(base, { Origin: base })).status).toBe(403);
  const visitFrom = (address: string): Promise<Response> => visit(base, { Origin, 'X-Forwarded-For': address });
  for (let count = 0; count < 10; count += 1) await visitFrom('192.0.2.1');
  const { status, headers } = await visitFrom('192.0.2.1');
  expect([status, headers.has('Retry-After'), headers.get('Access-Control-Allow-Origin')]).toEqual([429, true, Origin]);
  expect((await visitFrom('192.0.2.2')).status).toBe(404);
});

test('a large body counts as several requests on the web listener', async () => {
  await using running = await start({ ...web, 'web-requests-per-minute': '10' });
  const page = running.server.pageUrl!;
  expect((await visit(page, {}, buildLargeBody(9 * 16_384))).status).toBe(404);
  expect((await visit(page)).status).toBe(429);
});

test('the web listener serves HTTPS with the configured certificate', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'letterlock-web-'));
  using _ = { [Symbol.dispose]: () => rmSync(folder, { recursive: true }) };
  const key = generateSigningKey();
  const times = { notBeforeSeconds: nowSeconds() - 60, notAfterSeconds: nowSeconds() + 3600 };
  const material = toTlsMaterial(
    key,
    createSelfSignedCertificate({ key, commonName: 'web', hosts: ['localhost'], ...times }),
  );
  const [certFile, keyFile] = [join(folder, 'tls.crt'), join(folder, 'tls.key')];
  writeFileSync(certFile, material.certificate);
  writeFileSync(keyFile, material.key, { mode: 0o600 });
  await using running = await start({ ...web, 'web-cert-file': certFile, 'web-key-file': keyFile });
  const request = get(running.server.pageUrl!, { ca: material.certificate, family: 4 });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  expect(response.resume().statusCode).toBe(200);
});
