/**
 * Checks that a real server's sinks receive a complete, ordered and signed audit trail, across seals and shutdown.
 * @module
 */
import { afterAll, describe, expect, test } from '@jest/globals';
import { auditPath, checkpointPaths } from '@letterlock/core';
import { SealWorld } from '@letterlock/core/testing';
import { AuditVerifier, type AuditReport } from '@letterlock/crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import { pino } from 'pino';
import type { LineWriter } from './line-writer.ts';
import { createLog } from '../process/log.ts';
import { runAudit, type RunningAudit } from './run-audit.ts';
import {
  applyAdminOperation,
  createIdentity,
  giveShare,
  grantWrap,
  register,
  startTestServer,
  createWrapEnvelope,
  type TestServer,
} from '../testing/test-server.ts';

const folder = mkdtempSync(join(tmpdir(), 'letterlock-audit-'));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

function readLines(path: string): readonly string[] {
  return readFileSync(path, 'utf8').split('\n').slice(0, -1);
}
function listActions(lines: readonly string[]): readonly string[] {
  return lines.map((line) => (JSON.parse(line) as { readonly act?: string }).act ?? 'checkpoint');
}
function verify(lines: readonly string[], server: TestServer): AuditReport {
  const verifier = new AuditVerifier(server.fingerprint!);
  for (const [index, line] of lines.entries()) verifier.add(line, { file: 'file', line: index + 1 });
  return verifier.report();
}

async function oneWrap(server: TestServer): Promise<void> {
  const client = await server.connect();
  const [writer, reader] = [createIdentity(), createIdentity()];
  await register(server, client, writer);
  await register(server, client, reader);
  await grantWrap(server, client, writer.id, 'team-a');
  const { envelope } = await createWrapEnvelope(writer, reader);
  const { status } = await client.prove(writer.sig, { method: 'POST', path: '/v1/wraps', body: envelope });
  expect(status).toBe(201);
  client.close();
}

describe('audit sinks of a server', () => {
  test('receive a verifiable log of init, every action, seal, unseal and the checkpoints', async () => {
    const path = join(folder, 'whole.jsonl');
    const server = await startTestServer({ 'audit-sinks': [`file:${path}`] });
    await oneWrap(server);
    const client = await server.connect();
    expect((await applyAdminOperation(server, client, { op: 'seal', args: {} })).status).toBe(200);
    expect((await giveShare(server, server.admins[1]!)).status).toBe(200);
    client.close();
    await server.close();
    const lines = readLines(path);
    expect(listActions(lines)).toEqual([
      'init',
      'identity.put',
      'identity.register',
      'identity.put',
      'identity.register',
      'grant.put',
      'audit.arguments',
      'wrap.store',
      'seal',
      'checkpoint',
      'unseal.share',
      'unseal',
      'checkpoint',
    ]);
    expect(verify(lines, server)).toMatchObject({ findings: [], records: 11, checkpoints: 2, uncovered: 0 });
    const changed = lines.with(6, lines[6]!.replace('"outcome":"ok"', '"outcome":"on"'));
    expect(verify(changed, server).findings).toMatchObject([{ kind: 'changed' }]);
  });

  test('receive a periodic checkpoint only when there are new records', async () => {
    const path = join(folder, 'minute.jsonl');
    const server = await startTestServer({ 'audit-sinks': [`file:${path}`] }, { checkpointMilliseconds: 20 });
    const read = async (): Promise<string> => (await fetch(`${server.healthOrigin}/metrics`)).text();
    let metrics = await read();
    while (!metrics.includes('letterlock_audit_checkpoint 1\n')) metrics = await read();
    expect(metrics).toContain('letterlock_audit_uncovered 0\n');
    const client = await server.connect();
    const status = await client.prove(server.admins[0]!.sig, { method: 'GET', path: '/v1/sys/unseal' });
    client.close();
    const { ckpt } = JSON.parse(status.body) as { readonly ckpt: string };
    expect(readLines(path)).toContainEqual(expect.stringContaining(ckpt));
    expect(metrics).toContain('letterlock_audit_sink_failures{sink="file"} 0\n');
    await server.close();
    expect(listActions(readLines(path))).toEqual(['init', 'checkpoint']);
  });

  test('cause only a warning while the collector is down, and receive every line when it recovers', async () => {
    let status = 503;
    const lines: string[] = [];
    const collector = createServer((request, response) => {
      let body = '';
      request.on('data', (chunk: Buffer) => (body += chunk.toString('utf8')));
      request.on('end', () => {
        if (status === 200) lines.push(...body.split('\n').slice(0, -1));
        response.writeHead(status).end();
      });
    });
    const { promise, resolve } = Promise.withResolvers<void>();
    collector.listen(0, '127.0.0.1', resolve);
    await promise;
    const { port } = collector.address() as AddressInfo;
    await using cleanUp = new AsyncDisposableStack();
    cleanUp.defer(() => void collector.close());
    cleanUp.defer(() => collector.closeAllConnections());
    const server = await startTestServer({ 'audit-sinks': [`http://127.0.0.1:${port}/`] });
    cleanUp.defer(() => server.close());
    const until = async (wanted: string): Promise<void> => {
      let found = '';
      const end = performance.now() + 10_000;
      while (found !== wanted && performance.now() < end) {
        found = await (await fetch(`${server.healthOrigin}/readyz`)).text();
      }
      expect(found).toBe(wanted);
    };
    // Requests do not wait for the collector.
    await oneWrap(server);
    // The replica also stays ready, because the other replicas use the same collector.
    await until('{"status":"ready","warnings":["audit_sink"]}');
    status = 200;
    await until('{"status":"ready"}');
    await server.close();
    expect(verify(lines, server)).toMatchObject({ findings: [], records: 8, checkpoints: 1, uncovered: 0 });
  }, 40_000);

  test('prevent startup when the file cannot be written', async () => {
    await expect(startTestServer({ 'audit-sinks': [`file:${folder}/none/audit.jsonl`] })).rejects.toThrow(
      expect.objectContaining({ name: 'ConfigError' }),
    );
  });
});

test('the next process delivers the lines that a stopped process could not write to its sink', async () => {
  const first = await SealWorld.unsealed();
  const lines: string[] = [];
  const start = async (write: LineWriter['write']) => {
    const world = await first.restarted({ openSession: (keys) => audit.open(keys) });
    const { installation, store, clock } = world;
    const writer: LineWriter = { kind: 'file', write, close: async () => {} };
    const options = { installation, store, clock, log: pino({ level: 'silent' }), retentionSeconds: 86_400 };
    const audit: RunningAudit = runAudit({
      ...options,
      writers: [writer],
      rolledBack: () => undefined,
      damaged: () => undefined,
      checkpointMilliseconds: 5,
    });
    await world.unseal();
    return { audit, installation };
  };
  const failing = await start(() => Promise.reject(new Error('The disk is full')));
  await failing.audit.close();
  expect(failing.installation.audit.settled.signedThrough).toBeGreaterThan(0);

  const next = await start(async (batch) => void lines.push(...batch));
  const report = (): AuditReport => {
    const verifier = new AuditVerifier(next.installation.unsealed!.instanceKey.thumbprint);
    for (const [at, text] of lines.entries()) verifier.add(text, { file: 'file', line: at + 1 });
    return verifier.report();
  };
  // Expect three replicas, because the very first process had no sink at all.
  while (report().replicas < 3 || report().uncovered > 0) {
    first.clock.advance(10);
    await sleep(5);
  }
  expect(report().findings).toEqual([]);
  await next.audit.close();
}, 60_000);

test('counts and logs a corrupt audit record of a stopped replica', async () => {
  const first = await SealWorld.unsealed();
  const { audit: trail, barrier } = first.installation.unsealed!;
  const put = { do: 'put', key: barrier.getKey(auditPath(trail.replica, 1)), value: new Uint8Array(100) } as const;
  await first.store.transact({ compare: [], then: [put] });
  const world = await first.restarted({ openSession: (keys) => audit.open(keys) });
  const { installation, store, clock } = world;
  const logged: string[] = [];
  const { promise, resolve } = Promise.withResolvers<void>();
  const audit: RunningAudit = runAudit({
    installation,
    store,
    clock,
    log: createLog('error', { write: (line) => void logged.push(line) }),
    writers: [],
    rolledBack: () => undefined,
    damaged: resolve,
    retentionSeconds: 86_400,
    checkpointMilliseconds: 5,
  });
  await world.unseal();
  await promise;
  await audit.close();
  expect(logged[0]).toContain(`Cannot read audit record 1 of replica ${trail.replica}`);
});

test('detects a store rollback that happens right after the unseal', async () => {
  const first = await SealWorld.unsealed();
  const start = async (): Promise<RunningAudit> => {
    const world = await first.restarted({ openSession: (keys) => audit.open(keys) });
    const { installation, store, clock } = world;
    const log = pino({ level: 'silent' });
    const audit: RunningAudit = runAudit({
      installation,
      store,
      clock,
      log,
      writers: [],
      rolledBack: () => undefined,
      damaged: () => undefined,
      retentionSeconds: 86_400,
    });
    await world.unseal();
    await setImmediate();
    return audit;
  };
  // Shutting down writes the first checkpoint.
  await (await start()).close();
  const audit = await start();
  const keys = [checkpointPaths.head, checkpointPaths.at(1)];
  expect((await first.store.range({ key: keys[1]! })).entries).toHaveLength(1);
  await first.store.transact({ compare: [], then: keys.map((key) => ({ do: 'delete', key })) });
  await expect(audit.checkChain()).rejects.toMatchObject({ code: 'internal' });
  await audit.close();
});
