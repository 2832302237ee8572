/**
 * Compares the audit records of each kind of refusal, over HTTP and gRPC, with a golden file. Run `make golden` to
 * rewrite the file, and review the diff.
 * @module
 */
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { liveBinding, reviewedPod } from '@letterlock/core/testing';
import { generateSigningKey, importSealingKey, encryptEnvelope, signOperation, verifyKeyset } from '@letterlock/crypto';
import { lifetimes } from '@letterlock/protocol';
import { buildMilliseconds, EtcdServer } from '../etcd/testing/etcd-server.ts';
import { createEtcdSettings, type EtcdSettings } from '../testing/etcd-settings.ts';
import { createFakeWorkloads } from '../testing/fake-workloads.ts';
import { TestAgent, type AgentRequest } from '../testing/test-agent.ts';
import type { TestClient } from '../testing/test-client.ts';
import {
  acknowledgeShares,
  applyAdminOperation,
  initialiseWithoutAcknowledging,
  createIdentity,
  nowSeconds,
  startTestServer,
  fetchUnsealStatus,
  type TestIdentity,
  type TestServer,
} from '../testing/test-server.ts';
import type { KubernetesServices } from '../session/kubernetes-ports.ts';
import { reservePort } from '../testing/ports.ts';

const golden = join(import.meta.dirname, 'golden/refusals.txt');
const [writer, reader, stranger, agent] = [createIdentity(), createIdentity(), createIdentity(), createIdentity()];
const [id, unknownId] = ['AAAAAAAAAAAAAAAAAAAAAA', 'BBBBBBBBBBBBBBBBBBBBBA'];
const writerToken = 'the token of the application';
const boundPath = 'k8s/shop/orders-db/db';

let etcd: EtcdServer;
let settings: EtcdSettings;
let server: TestServer;
let client: TestClient;
const services = Promise.withResolvers<KubernetesServices>();
const fake = createFakeWorkloads({
  unsealed: (now) => {
    if (now !== undefined) services.resolve(now);
  },
});
const { trustDomain, witness, bindings, token: enrolToken } = fake;
/** The stable name that replaces each generated ID in the golden file. */
const names = new Map<string, string>();
const output: string[] = [];

beforeAll(async () => {
  etcd = await EtcdServer.start();
  settings = createEtcdSettings([etcd]);
}, buildMilliseconds);
afterAll(async () => {
  settings[Symbol.dispose]();
  await etcd.close();
});

/** Returns the number of audit records written so far. */
async function recorded(): Promise<number> {
  const metrics = await (await fetch(`${server.healthOrigin}/metrics`)).text();
  return Number(/^letterlock_audit_records (\d+)$/m.exec(metrics)![1]);
}

const requests: { readonly name: string; readonly response: string; readonly after: number; readonly until: number }[] =
  [];
async function row(name: string, send: () => Promise<string>): Promise<void> {
  const after = await recorded();
  const response = await send();
  requests.push({ name, response, after, until: await recorded() });
}

const getCode = ({ status, body }: { readonly status: number; readonly body: string }): string =>
  status < 300 ? 'ok' : (JSON.parse(body) as { readonly code: string }).code;
const http = (
  name: string,
  method: string,
  path: string,
  options: { readonly by?: TestIdentity; readonly body?: object } = {},
) =>
  row(`HTTP ${method} ${path}: ${name}`, async () => {
    const request = { method, path, ...(options.body === undefined ? {} : { body: options.body }) };
    return getCode(await (options.by === undefined ? client.send(request) : client.prove(options.by.sig, request)));
  });
const operation = (name: string, body: Parameters<typeof applyAdminOperation>[2]) =>
  row(`HTTP operation ${body.op}: ${name}`, async () => getCode(await applyAdminOperation(server, client, body)));

async function envelopeBy(by: TestIdentity, kind: 'once' | 'kv', path: string, isForBinding = false): Promise<object> {
  const iat = nowSeconds();
  const once = { kind, exp: iat + lifetimes.onceDefault, win: lifetimes.windowDefault } as const;
  const bound = { mode: 'svc', bnd: 'shop/orders-db', rcp: [`spiffe://${trustDomain}/ns/shop/sa/orders`] } as const;
  const sealed = await encryptEnvelope({
    header: {
      id,
      path,
      ver: 1,
      iat,
      ...(kind === 'once' ? once : { kind }),
      ...(isForBinding ? bound : { mode: 'e2e', rcp: [`k:${reader.id}`] }),
    },
    content: Buffer.from('content'),
    recipients: [
      isForBinding
        ? importSealingKey({ ...(await (await services.promise).bindingKeys.ensure('shop', 'orders-db')).jwk })
        : verifyKeyset(reader.keyset).enc,
    ],
    writer: by.sig,
  });
  return sealed.envelope;
}

async function enrolled(port: number): Promise<TestAgent> {
  const body = { keyset: agent.keyset, token: enrolToken };
  const response = await client.prove(agent.sig, { method: 'POST', path: '/v1/workload/enrol', body });
  const { chain } = JSON.parse(response.body) as { readonly chain: readonly string[] };
  return new TestAgent({ port, trustDomain, key: agent.sig, chain });
}

/** Formats each request with its audit records, and replaces IDs with names. */
function write(lines: readonly string[]): string {
  const records = lines
    .map((line) => JSON.parse(line) as Readonly<Record<string, string | number>>)
    .filter(({ outcome }) => outcome === 'refused');
  const named = (text: string): string => {
    let result = text;
    for (const [value, name] of names) result = result.replaceAll(value, name);
    return result;
  };
  for (const { name, response, after, until } of requests) {
    output.push(`${named(name)} → ${response}`);
    for (const { seq, act, who, factor, listener, cb, obj, reason } of records) {
      if (Number(seq) <= after || Number(seq) > until) continue;
      output.push(`    ${act} of ${named(`${obj}`)} by ${named(`${who}`)} (${factor}, ${listener}, ${cb}): ${reason}`);
    }
  }
  return `${output.join('\n')}\n`;
}

test('each refusal returns the code and writes the audit records in the golden file', async () => {
  const port = await reservePort();
  using folder = mkdtempDisposableSync(join(tmpdir(), 'letterlock-refusals-'));
  const audit = join(folder.path, 'audit.jsonl');
  witness.tokens.set(writerToken, { facts: reviewedPod, audience: `letterlock-write:${trustDomain}` });
  // The gRPC listener requires attestation settings, although there are no other replicas.
  const replica = generateSigningKey('P-256');
  const keyFile = join(folder.path, 'replica.key');
  writeFileSync(keyFile, replica.keyObject.export({ format: 'pem', type: 'pkcs8' }), { mode: 0o600 });
  const flags = {
    ...settings.flags,
    'attest-static-key-file': keyFile,
    'attest-static-fingerprints': replica.thumbprint,
    ...fake.flags,
    'listen-grpc': `127.0.0.1:${port}`,
    'audit-sinks': [`file:${audit}`],
    identities: `${writer.keyset},${reader.keyset}`,
    grants: JSON.stringify([
      { who: writer.id, verbs: ['wrap', 'write'], path: 'team-a' },
      { who: agent.id, verbs: ['read'], path: 'team-a' },
    ]),
  };
  server = await startTestServer(flags, { workloadPorts: fake.ports });
  client = await server.connect();
  const admin = { ...createIdentity(), id: server.admins[0]!.id, sig: server.admins[0]!.sig };
  for (const [name, who] of Object.entries({ writer, reader, stranger, agent, admin })) names.set(who.id, `<${name}>`);
  const put = { op: 'identity.put', args: { id: stranger.id } } as const;
  const wrap = await envelopeBy(writer, 'once', 'team-a/db');
  const unenrolled = new TestAgent({ port, trustDomain, key: stranger.sig });

  await http('uninitialised', 'POST', '/v1/wraps', { by: writer, body: wrap });
  await row('gRPC Open: uninitialised', () => unenrolled.call('Open', { id, cid: id }));

  await initialiseWithoutAcknowledging(server, 1);
  bindings.put(
    liveBinding({
      writers: {
        serviceAccounts: [{ namespace: 'shop', name: 'orders', secrets: ['db'], factor: 'Sidecar' }],
        identities: [],
      },
    }),
  );
  // Enrolment needs the workload CAs, which load after unsealing.
  await services.promise;
  const pod = await enrolled(port);
  const call = (name: string, method: string, body: object, options?: AgentRequest) =>
    row(`gRPC ${method}: ${name}`, () => pod.call(method, body, options));
  const bound = await envelopeBy(agent, 'kv', boundPath, true);
  const secret = await envelopeBy(writer, 'kv', 'team-a/db');
  const evidence = { t: 'binding', ns: 'shop', name: 'orders-db' };

  await http('shares not acknowledged', 'POST', '/v1/wraps', { by: writer, body: wrap });
  await http('shares not acknowledged', 'POST', '/v1/secrets/write', { by: writer, body: secret });
  await http('shares not acknowledged', 'POST', '/v1/identities', { by: stranger, body: { keyset: stranger.keyset } });
  await operation('shares not acknowledged', put);
  await call('shares not acknowledged', 'Write', bound, { writerToken });
  await acknowledgeShares(server, server.admins);

  await http('unsigned', 'POST', '/v1/wraps', { body: wrap });
  await http('proof by an unknown key', 'POST', '/v1/wraps', { by: stranger, body: wrap });
  await http('not the writer', 'POST', '/v1/wraps', { by: reader, body: wrap });
  await http('an admin', 'POST', '/v1/wraps', { by: admin, body: wrap });
  await http('no grant', 'POST', '/v1/wraps', { by: writer, body: await envelopeBy(writer, 'once', 'team-b/db') });
  await http('malformed', 'POST', '/v1/wraps', { by: writer, body: {} });
  await http('unsigned', 'POST', `/v1/wraps/${id}/open`, { body: { cid: id } });
  for (const [route, body] of [
    ['open', { cid: id }],
    ['ack', { cid: id }],
    ['revoke', {}],
  ] as const) {
    await http('no such wrap', 'POST', `/v1/wraps/${unknownId}/${route}`, { by: reader, body });
    await http('an admin', 'POST', `/v1/wraps/${unknownId}/${route}`, { by: admin, body });
  }
  await http('no such wrap', 'GET', `/v1/wraps/${unknownId}/status`, { by: reader });
  await http('no grant', 'POST', '/v1/secrets/write', {
    by: writer,
    body: await envelopeBy(writer, 'kv', 'team-b/db'),
  });
  for (const [route, more] of [
    ['read', {}],
    ['list', {}],
    ['versions', {}],
    ['destroy', { ver: 1 }],
  ] as const) {
    await http('no grant', 'POST', `/v1/secrets/${route}`, { by: reader, body: { path: 'team-a/db', ...more } });
  }
  await http('no such secret', 'POST', '/v1/secrets/versions', { by: writer, body: { path: 'team-a/none' } });
  await http('an admin', 'POST', '/v1/secrets/list', { by: admin, body: {} });
  await http('unknown', 'GET', `/v1/identities/${stranger.id}`, { by: writer });
  await http('not allowed', 'POST', '/v1/identities', { by: stranger, body: { keyset: stranger.keyset } });
  await http('not in the binding', 'POST', '/v1/identities', {
    by: stranger,
    body: { keyset: stranger.keyset, evidence },
  });
  await http('not an admin', 'GET', '/v1/grants', { by: writer });
  const question = { path: 'team-a', verb: 'read', who: reader.id };
  await http('not an admin', 'POST', '/v1/explain', { by: writer, body: question });
  await http('not an admin', 'GET', '/v1/sys/unseal', { by: writer });
  for (const route of ['enrol', 'token']) {
    const body = { keyset: stranger.keyset, token: 'of nobody' };
    await http('an invalid token', 'POST', `/v1/workload/${route}`, { by: stranger, body });
  }
  const { inst } = await fetchUnsealStatus(server, server.admins[0]!);
  const signed = signOperation(stranger.sig, { ...put, exp: nowSeconds() + 600, inst, nonce: id });
  await http('not signed by an admin', 'POST', '/v1/sys/op', { body: { ops: [signed] } });
  await operation('a wrong acknowledgement', { op: 'share.ack', args: { ack: stranger.id } });

  const rpk = { ...reader.enc.jwk };
  await call('unsigned', 'Read', { path: boundPath }, { proofBy: undefined });
  await call('proof by another key', 'Read', { path: boundPath }, { proofBy: stranger.sig });
  await row('gRPC Read: a self-signed certificate', () => unenrolled.call('Read', { path: boundPath, rpk }));
  await call('malformed', 'Read', {});
  await call('no delivery key', 'Read', { path: boundPath });
  await call('no delivery key', 'Open', { id: unknownId, cid: id });
  await call('nothing written', 'Read', { path: boundPath, rpk });
  await call('only a grant', 'Read', { path: 'team-a/db', rpk });
  await call('no binding', 'Read', { path: 'k8s/shop/other/db', rpk });
  await call('no binding', 'Report', { path: 'k8s/shop/other/db', missing: ['user'] });
  await call('no such wrap', 'Open', { id: unknownId, cid: id, rpk });
  await call('no such wrap', 'Ack', { id: unknownId, cid: id });
  await call('an invalid token', 'Renew', { token: 'of nobody' });
  await call('no writer token', 'Write', bound);
  await call('an invalid token', 'Write', bound, { writerToken: 'of nobody' });
  await call('not the writer', 'Write', wrap, { writerToken });
  bindings.put(liveBinding());
  await call('not a writer of the binding', 'Write', bound, { writerToken });

  await applyAdminOperation(server, client, { op: 'seal', args: {} });
  await http('sealed', 'POST', '/v1/wraps', { by: writer, body: wrap });
  await call('sealed', 'Read', { path: boundPath, rpk });

  for (const each of [client, unenrolled, pod]) each.close();
  await server.close();
  const text = write(readFileSync(audit, 'utf8').split('\n').filter(Boolean));
  if (process.env['LETTERLOCK_GOLDEN'] === 'rewrite') writeFileSync(golden, text);
  expect(text).toBe(readFileSync(golden, 'utf8'));
}, 60_000);
