import { createServer, type Server } from 'node:net';
import type { AddressInfo } from 'node:net';
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import { parseEndpoints } from '../transport/address.ts';
import { Deadline } from '../transport/deadline.ts';
import type { Claim } from '../wraps/open-wrap.ts';
import { resolveHost } from '../transport/replicas.ts';
import { Session } from './session.ts';
import { ServerTrust } from '../trust/trust.ts';
import type { Intercept, ReceivedRequest } from '../testing/fake-service.ts';
import { startFixture, type Fixture } from '../testing/fixture.ts';

let fixture: Fixture;
beforeEach(async () => {
  fixture = await startFixture();
});
afterEach(() => fixture.close());

const content = Buffer.from('the content');

async function storedWrap(): Promise<string> {
  const { alice, bob, client } = fixture;
  return (await client(alice).wrap({ to: bob.id, path: 'a', content })).id;
}

/** Applies the decisions, in order, to the first requests for a path. Later requests are handled normally. */
function interceptPath(suffix: string, ...decisions: Intercept[]): void {
  fixture.service.intercept = ({ path }: ReceivedRequest) =>
    path.endsWith(suffix) ? (decisions.shift() ?? 'continue') : 'continue';
}

describe('a connection', () => {
  test('requests the state once, before any other request', async () => {
    const { service, alice, client } = fixture;
    const calling = client(alice);
    await calling.fetchKeyset(alice.id);
    await calling.fetchKeyset(alice.id);
    expect(service.seen.map(({ path }) => path)).toEqual([
      '/v1/sys/state',
      `/v1/identities/${alice.id}`,
      `/v1/identities/${alice.id}`,
    ]);
    expect(service.connections).toBe(1);
  });

  /** Makes keyset responses report that the connection is signed in as `id`. */
  function signsInAs(id: string): void {
    const { service, alice } = fixture;
    const body = { keyset: service.keysets.get(alice.id)! };
    service.intercept = ({ path }: ReceivedRequest) =>
      path.includes('identities') ? { status: 200, headers: { 'letterlock-sign-in': id }, body } : 'continue';
  }

  test.each([
    { name: 'only once when the service signs the identity in', who: 'alice', signed: [true, false, false] },
    { name: 'every time when the service signs in a different identity', who: 'bob', signed: [true, true, true] },
  ] as const)('signs keyset requests $name', async ({ who, signed }) => {
    const { service, alice, client } = fixture;
    signsInAs(fixture[who].id);
    const calling = client(alice);
    for (const _ of signed) await calling.fetchKeyset(alice.id);
    const lookUps = service.requests(`/v1/identities/${alice.id}`);
    expect(lookUps.map(({ authorization }) => authorization !== undefined)).toEqual(signed);
  });

  test('still signs an open and its acknowledgement when it is signed in', async () => {
    const { service, alice, bob, client } = fixture;
    const id = await storedWrap();
    signsInAs(bob.id);
    const reading = client(bob);
    await reading.fetchKeyset(alice.id);
    using opened = await reading.open(id);
    await opened.acknowledge();
    for (const step of ['open', 'ack']) expect(service.requests(`/${id}/${step}`)[0]!.authorization).toBeDefined();
  });

  test('never carries two requests at once, and the pool is bounded', async () => {
    const { service, alice, client } = fixture;
    const busy = new Set<number>();
    service.intercept = async ({ path, connection }): Promise<Intercept> => {
      if (!path.includes('identities')) return 'continue';
      expect(busy.has(connection)).toBe(false);
      busy.add(connection);
      await new Promise(setImmediate);
      busy.delete(connection);
      return 'continue';
    };
    const calling = client(alice, { maximumConnections: 2 });
    await Promise.all(Array.from({ length: 20 }, () => calling.fetchKeyset(alice.id)));
    expect(service.connections).toBe(2);
  });

  test('uses each nonce once', async () => {
    const { service, alice, client } = fixture;
    const calling = client(alice, { maximumConnections: 3 });
    await Promise.all(Array.from({ length: 12 }, () => calling.fetchKeyset(alice.id)));
    const nonces = service.seen.flatMap(({ proof }) => proof?.nonce ?? []);
    expect(new Set(nonces).size).toBe(12);
  });

  test('requests a new nonce when the last response had none', async () => {
    const { service, alice, client } = fixture;
    const calling = client(alice);
    await calling.fetchKeyset(alice.id);
    interceptPath(alice.id, { status: 404, body: { code: 'not_found' }, headers: { 'replay-nonce': '' } });
    await expect(calling.fetchKeyset(alice.id)).rejects.toMatchObject({ code: 'not_found' });
    expect((await calling.fetchKeyset(alice.id)).id).toBe(alice.id);
    expect(service.requests('/v1/sys/state')).toHaveLength(2);
    expect(service.connections).toBe(1);
  });

  test('is closed with the client, which fails pending and later calls', async () => {
    const { service, alice, client } = fixture;
    const calling = client(alice);
    service.intercept = ({ path }) => (path.includes('identities') ? 'hang' : 'continue');
    const call = calling.fetchKeyset(alice.id);
    await until(() => service.requests(alice.id).length === 1);
    calling.close();
    await expect(call).rejects.toThrow('Cannot send a request: the client is closed');
    await expect(calling.fetchKeyset(alice.id)).rejects.toThrow('Cannot send a request: the client is closed');
  });
});

describe('a request', () => {
  const refusal = { status: 401, body: { code: 'bad_nonce' } };

  test('is retried with a new nonce after up to two bad_nonce refusals', async () => {
    const { service, alice, client } = fixture;
    interceptPath(alice.id, refusal, refusal);
    expect((await client(alice).fetchKeyset(alice.id)).id).toBe(alice.id);
    const nonces = service.requests(alice.id).map(({ proof }) => proof!.nonce);
    expect(new Set(nonces).size).toBe(3);
  });

  test('fails after a third bad_nonce refusal', async () => {
    const { service, alice, client } = fixture;
    interceptPath(alice.id, refusal, refusal, refusal);
    await expect(client(alice).fetchKeyset(alice.id)).rejects.toMatchObject({ code: 'bad_nonce' });
    expect(service.requests(alice.id)).toHaveLength(3);
  });

  test.each(['bad_proof', 'channel_required'])('is not retried after %s', async (code) => {
    const { service, alice, client } = fixture;
    interceptPath(alice.id, { status: 401, body: { code } });
    await expect(client(alice).fetchKeyset(alice.id)).rejects.toMatchObject({ code });
    expect(service.requests(alice.id)).toHaveLength(1);
  });
});

describe('the nonce of the latest response', () => {
  test.each([
    { name: 'is used while it is recent', route: 'identity', age: 2000, extraRequests: 0 },
    { name: 'is replaced by one probe after a pause', route: 'identity', age: 2001, extraRequests: 1 },
    { name: 'is replaced before it expires', route: 'identity', age: 100_001, extraRequests: 1 },
    {
      name: 'is used for up to one second by a request that is unsafe to repeat',
      route: 'seal',
      age: 1000,
      extraRequests: 0,
    },
    {
      name: 'is replaced after one second for a request that is unsafe to repeat',
      route: 'seal',
      age: 1001,
      extraRequests: 1,
    },
  ] as const)('$name', async ({ route, age, extraRequests }) => {
    const { service, alice } = fixture;
    let milliseconds = 0;
    const session = new Session({
      endpoints: parseEndpoints(service.address),
      resolve: resolveHost,
      pick: () => 0,
      trust: new ServerTrust({ pinned: service.fingerprint }, service.address),
      identity: alice,
      now: () => service.dateSeconds,
      monotonic: () => milliseconds,
      onWarning: () => undefined,
      maximumConnections: 1,
      attempts: 1,
      attemptTimeoutMilliseconds: 10_000,
      retryDelayMilliseconds: 0,
    });
    await session.state(new Deadline());
    milliseconds = age;
    service.intercept = ({ path }) => (path === '/v1/sys/state' ? 'continue' : { status: 200, body: {} });
    const body = route === 'seal' ? { body: () => '{}' } : {};
    await session.call({ route, segments: { id: alice.id }, ...body, read: () => undefined }, new Deadline());
    expect(service.requests('/v1/sys/state')).toHaveLength(1 + extraRequests);
    session.close();
  });
});

describe('a response', () => {
  test('is rejected without a retry when it exceeds the size limit', async () => {
    const { service, alice, client } = fixture;
    service.intercept = ({ path }) =>
      path.endsWith(alice.id) ? { status: 200, body: { keyset: 'a'.repeat(2 * 1_048_576) } } : 'continue';
    await expect(client(alice).fetchKeyset(alice.id)).rejects.toMatchObject({
      code: 'bad_answer',
      message: 'The response is longer than 2097152 bytes',
    });
    expect(service.requests(alice.id)).toHaveLength(1);
  });
});

describe('a lost connection', () => {
  test('during an open causes a retry of the same claim, on a new connection with a new proof', async () => {
    const { service, bob, client } = fixture;
    const id = await storedWrap();
    const claims: Claim[] = [];
    interceptPath('/open', 'kill_after');
    const opened = await client(bob).open(id, { onClaim: (claim) => void claims.push(claim) });
    expect(Buffer.from(opened.content.expose())).toEqual(content);
    const [first, second] = service.requests('/open') as [ReceivedRequest, ReceivedRequest];
    expect(opened.delivery).toMatchObject({ n: 2, bhs: [first.bodyHash, second.bodyHash], cid: opened.claimId });
    expect(second.connection).not.toBe(first.connection);
    expect(second.proof!.nonce).not.toBe(first.proof!.nonce);
    expect(second.proof!.cb).not.toBe(first.proof!.cb);
    expect(JSON.parse(second.body)['rpk']).not.toEqual(JSON.parse(first.body)['rpk']);
    expect(claims.map(({ bodyHashes }) => bodyHashes)).toEqual([[first.bodyHash], [first.bodyHash, second.bodyHash]]);
    expect(new Set(claims.map(({ claimId }) => claimId))).toEqual(new Set([opened.claimId]));
  });

  test('during a wrap causes a retry that stores the same envelope once', async () => {
    const { service } = fixture;
    interceptPath('/v1/wraps', 'kill_after');
    await storedWrap();
    const [first, second] = service.requests('/v1/wraps') as [ReceivedRequest, ReceivedRequest];
    expect(second.body).toBe(first.body);
    expect(service.wraps.size).toBe(1);
  });

  test('during an acknowledgement causes the acknowledgement to be sent again', async () => {
    const { service, bob, client } = fixture;
    const opened = await client(bob).open(await storedWrap());
    interceptPath('/ack', 'kill_after');
    expect((await opened.acknowledge()).st).toBe('OPENED');
    expect(service.requests('/ack')).toHaveLength(2);
  });

  test('fails the call when it happens on every attempt', async () => {
    const { service, alice, client } = fixture;
    interceptPath(alice.id, 'kill', 'kill', 'kill');
    await expect(client(alice).fetchKeyset(alice.id)).rejects.toMatchObject({
      code: 'connection_lost',
      outcome: 'unknown',
    });
    expect(service.requests(alice.id)).toHaveLength(3);
  });

  test('after an operation was sent causes the identical operation to be sent again', async () => {
    const { service, alice, client } = fixture;
    interceptPath('/v1/sys/op', 'kill', { status: 200, body: {} });
    expect(await client(alice).operate('identity.put', { id: alice.id })).toEqual({ isDone: true });
    const [first, second] = service.requests('/v1/sys/op') as [ReceivedRequest, ReceivedRequest];
    expect(second.body).toBe(first.body);
    expect(second.connection).not.toBe(first.connection);
  });

  test('before an operation was sent causes it to be sent once, on a new connection', async () => {
    const { service, alice, client } = fixture;
    const calling = client(alice);
    const signed = await calling.signOperation('identity.put', { id: alice.id });
    interceptPath(alice.id, { status: 404, body: { code: 'not_found' }, headers: { 'replay-nonce': '' } });
    await expect(calling.fetchKeyset(alice.id)).rejects.toMatchObject({ code: 'not_found' });
    const decisions: Intercept[] = ['kill'];
    service.intercept = ({ path }) => {
      if (path === '/v1/sys/state') return decisions.shift() ?? 'continue';
      return path === '/v1/sys/op' ? { status: 200, body: {} } : 'continue';
    };
    expect(await calling.submitOperations([signed])).toEqual({ isDone: true });
    expect(service.requests('/v1/sys/op')).toHaveLength(1);
    expect(service.connections).toBe(2);
  });

  test('is replaced when it was lost while idle', async () => {
    const { service, alice, client } = fixture;
    const calling = client(alice);
    await calling.fetchKeyset(alice.id);
    service.killConnections();
    expect((await calling.fetchKeyset(alice.id)).id).toBe(alice.id);
    expect(service.connections).toBe(2);
  });
});

describe('an interrupted open', () => {
  test('resumes in another process with its claim and hashes', async () => {
    const { bob, client } = fixture;
    const id = await storedWrap();
    let stored: Claim | undefined;
    interceptPath('/open', 'kill_after');
    const first = client(bob, { attempts: 1 }).open(id, { onClaim: (claim) => void (stored = claim) });
    await expect(first).rejects.toMatchObject({ code: 'connection_lost' });
    const opened = await client(bob).open(id, { claimId: stored!.claimId, priorBodyHashes: stored!.bodyHashes });
    expect(opened.delivery.n).toBe(2);
  });

  test('is rejected without its hashes, because another party may have received the content', async () => {
    const { bob, client } = fixture;
    const id = await storedWrap();
    let stored: Claim | undefined;
    interceptPath('/open', 'kill_after');
    await client(bob, { attempts: 1 })
      .open(id, { onClaim: (claim) => void (stored = claim) })
      .catch(() => undefined);
    const call = client(bob).open(id, { claimId: stored!.claimId });
    await expect(call).rejects.toMatchObject({ name: 'IntegrityError', reason: 'delivery_shared' });
  });

  test('sends no request when onClaim fails to store the claim', async () => {
    const { service, bob, client } = fixture;
    const id = await storedWrap();
    const call = client(bob).open(id, { onClaim: () => Promise.reject(new Error('disk full')) });
    await expect(call).rejects.toThrow('disk full');
    expect(service.requests('/open')).toEqual([]);
  });
});

describe("a call's deadline", () => {
  test("rejects with the caller's reason when the caller aborts", async () => {
    const { service, alice, client } = fixture;
    interceptPath(alice.id, 'hang');
    const controller = new AbortController();
    const call = client(alice).fetchKeyset(alice.id, { signal: controller.signal });
    await until(() => service.requests(alice.id).length === 1);
    controller.abort(new Error('enough'));
    await expect(call).rejects.toThrow('enough');
    expect(service.requests(alice.id)).toHaveLength(1);
  });

  test('sends nothing when the signal is already aborted', async () => {
    const { service, alice, client } = fixture;
    const call = client(alice).fetchKeyset(alice.id, { signal: AbortSignal.abort(new Error('enough')) });
    await expect(call).rejects.toThrow('enough');
    expect(service.seen).toEqual([]);
  });

  test('rejects with a timeout when the server does not respond', async () => {
    const { alice, client } = fixture;
    const calling = client(alice);
    // Connect first, so that the handshake does not consume the timeout.
    await calling.state();
    interceptPath(alice.id, 'hang');
    const call = calling.fetchKeyset(alice.id, { timeoutMilliseconds: 200 });
    await expect(call).rejects.toMatchObject({ name: 'ConnectionError', code: 'timeout', outcome: 'unknown' });
  });

  test('allows a retry on another connection when one attempt times out', async () => {
    const { service, alice, client } = fixture;
    interceptPath(alice.id, 'hang');
    const calling = client(alice, { attemptTimeoutMilliseconds: 200, attempts: 20 });
    expect((await calling.fetchKeyset(alice.id)).id).toBe(alice.id);
    const [first, last] = [service.requests(alice.id)[0]!, service.requests(alice.id).at(-1)!];
    expect(last.connection).not.toBe(first.connection);
  });

  test('applies while the call waits for a free connection', async () => {
    const { service, alice, client } = fixture;
    service.intercept = ({ path }) => (path.endsWith(alice.id) ? 'hang' : 'continue');
    const calling = client(alice, { maximumConnections: 1, attempts: 1 });
    const controller = new AbortController();
    const first = calling.fetchKeyset(alice.id, { signal: controller.signal });
    await until(() => service.requests(alice.id).length === 1);
    const second = calling.fetchKeyset(alice.id, { timeoutMilliseconds: 50 });
    await expect(second).rejects.toMatchObject({ code: 'timeout', outcome: 'not_sent' });
    controller.abort(new Error('enough'));
    await expect(first).rejects.toThrow('enough');
  });

  test('applies when the server never completes the handshake', async () => {
    const { alice, client } = fixture;
    const silent = await listenSilently();
    const address = `https://127.0.0.1:${(silent.address() as AddressInfo).port}`;
    const call = client(alice, { address, attempts: 1 }).fetchKeyset(alice.id, { timeoutMilliseconds: 50 });
    await expect(call).rejects.toMatchObject({ code: 'timeout', outcome: 'not_sent' });
    silent.close();
  });

  test.each([30_000.5, 2 ** 31, 2 ** 40])(
    'accepts %d milliseconds, which is not a valid delay for a timer',
    async (milliseconds) => {
      const { alice, client } = fixture;
      const calling = client(alice, { attemptTimeoutMilliseconds: Math.ceil(milliseconds) });
      expect((await calling.fetchKeyset(alice.id, { timeoutMilliseconds: milliseconds })).id).toBe(alice.id);
    },
  );

  test('rejects a timeout of 0', async () => {
    const { alice, client } = fixture;
    await expect(client(alice).fetchKeyset(alice.id, { timeoutMilliseconds: 0 })).rejects.toThrow(
      'expected a positive number',
    );
  });
});

test('a call fails with connect_failed when nothing listens on the port', async () => {
  const { alice, client, service } = fixture;
  const calling = client(alice);
  await service.close();
  await expect(calling.fetchKeyset(alice.id)).rejects.toMatchObject({
    name: 'ConnectionError',
    code: 'connect_failed',
    outcome: 'not_sent',
  });
});

/** Polls until the condition is true. */
async function until(isTrue: () => boolean): Promise<void> {
  while (!isTrue()) await new Promise(setImmediate);
}

async function listenSilently(): Promise<Server> {
  const server = createServer((socket) => socket.unref());
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return server;
}
