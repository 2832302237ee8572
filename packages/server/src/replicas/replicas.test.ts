import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { setTimeout as pause } from 'node:timers/promises';
import { randomIdentifier, readCertificate, signOperation } from '@letterlock/crypto';
import type { Store } from '@letterlock/core';
import { encodeBase64url, ProblemError } from '@letterlock/protocol';
import { buildMilliseconds, EtcdServer } from '../etcd/testing/etcd-server.ts';
import { createEtcdSettings, type EtcdSettings } from '../testing/etcd-settings.ts';
import {
  acknowledgeShares,
  applyAdminOperation,
  createAdmin,
  createIdentity,
  giveShare,
  nowSeconds,
  startTestServer,
  createWrapEnvelope,
  type TestIdentity,
  type TestServer,
} from '../testing/test-server.ts';

jest.setTimeout(180_000);

/** A change reaches every replica in about a second. The rest is a margin for a busy machine. */
const maxMilliseconds = 2500;
const admins = ['alice', 'bob'].map((name) => createAdmin(name));
const [writer, reader, other] = [createIdentity(), createIdentity(), createIdentity()];
let etcd: EtcdServer;
let settings: EtcdSettings;
let replicas: readonly [TestServer, TestServer];
/** Whether the second replica's polls for changes fail. Its other store calls still work. */
let isCutOff = false;

beforeAll(async () => {
  etcd = await EtcdServer.start();
  settings = createEtcdSettings([etcd]);
  const first = await start();
  const client = await first.connect();
  const jws = signOperation(admins[0]!.sig, {
    args: {
      admins: admins.map(({ pem }) => encodeBase64url(readCertificate(pem).der)),
      boot: first.bootFingerprint,
      k: 1,
    },
    exp: nowSeconds() + 600,
    nonce: randomIdentifier(),
    op: 'init',
  });
  const { status, body } = await client.send({ method: 'POST', path: '/v1/sys/init', body: { jws } });
  if (status !== 200) throw new Error(`Cannot initialise: ${body}`);
  client.close();
  await acknowledgeShares(first, admins);
  const second = await start(withoutNews);
  await giveShare(second, admins[0]!);
  replicas = [first, second];
}, buildMilliseconds);
afterAll(async () => {
  for (const replica of replicas) await replica.close();
  settings[Symbol.dispose]();
  await etcd.close();
});

/** Fails prefix reads while `isCutOff` is set. In these tests, only the poll for changes reads by prefix. */
function withoutNews(store: Store): Store {
  return {
    range: (request, options) =>
      isCutOff && 'prefix' in request
        ? Promise.reject(new ProblemError('unavailable', { reason: 'cut_off' }))
        : store.range(request, options),
    transact: (transaction, options) => store.transact(transaction, options),
  };
}

function start(decorateStore: (store: Store) => Store = (store) => store): Promise<TestServer> {
  const flags = {
    ...settings.flags,
    'init-certificates': admins.map(({ pem }) => pem),
    identities: [writer, reader, other].map(({ keyset }) => keyset),
    grants: JSON.stringify([
      { who: writer.id, verbs: ['wrap'], path: 'team-a' },
      { who: other.id, verbs: ['wrap'], path: 'team-a' },
    ]),
  };
  return startTestServer(flags, { decorateStore });
}

async function wrapAt(server: TestServer, from: TestIdentity = writer): Promise<string> {
  const client = await server.connect();
  const { envelope } = await createWrapEnvelope(from, reader);
  const { status, body } = await client.prove(from.sig, { method: 'POST', path: '/v1/wraps', body: envelope });
  client.close();
  return status < 300 ? String(status) : (JSON.parse(body) as { readonly code: string }).code;
}

async function operate(server: TestServer, body: Parameters<typeof applyAdminOperation>[2]): Promise<void> {
  const client = await server.connect();
  const result = await applyAdminOperation(server, client, body, admins[0]);
  client.close();
  expect(result).toMatchObject({ status: 200 });
}

/**
 * Polls until `ask` returns the wanted value, and returns the milliseconds of its own pauses. The elapsed time would
 * also count a stall of the machine, during which the replicas cannot poll either.
 */
async function becomes(wanted: string, ask: () => Promise<string>): Promise<number> {
  let paused = 0;
  while ((await ask()) !== wanted) {
    if (paused > 10_000) throw new Error(`The result did not become ${wanted}`);
    await pause(100);
    paused += 100;
  }
  return paused;
}

describe('two replicas on one etcd', () => {
  test('stop honouring a grant that the other replica deleted, and still honour other grants', async () => {
    const [first, second] = replicas;
    expect(await wrapAt(second)).toBe('201');
    await operate(first, { op: 'grant.delete', args: { who: writer.id, path: 'team-a' } });
    expect(await becomes('denied', () => wrapAt(second))).toBeLessThan(maxMilliseconds);
    expect(await wrapAt(second, other)).toBe('201');
    await operate(second, { op: 'grant.put', args: { who: writer.id, path: 'team-a', verbs: ['wrap'] } });
    expect(await becomes('201', () => wrapAt(first))).toBeLessThan(maxMilliseconds);
  });

  test('use no cached grants while they cannot poll for changes', async () => {
    const [first, second] = replicas;
    expect(await becomes('201', () => wrapAt(second))).toBeLessThan(maxMilliseconds);
    isCutOff = true;
    await operate(first, { op: 'grant.delete', args: { who: writer.id, path: 'team-a' } });
    expect(await becomes('denied', () => wrapAt(second))).toBeLessThan(maxMilliseconds);
    isCutOff = false;
    await operate(first, { op: 'grant.put', args: { who: writer.id, path: 'team-a', verbs: ['wrap'] } });
    expect(await becomes('201', () => wrapAt(second))).toBeLessThan(maxMilliseconds);
  });

  test('reject an identity that the other replica revoked', async () => {
    const [first, second] = replicas;
    expect(await wrapAt(second)).toBe('201');
    await operate(first, { op: 'identity.revoke', args: { id: writer.id } });
    expect(await becomes('bad_proof', () => wrapAt(second))).toBeLessThan(maxMilliseconds);
  });

  test('log when the other replica is unsealed', () => {
    expect(replicas[0].logged.join('\n')).toContain('Another replica was unsealed');
  });
});
