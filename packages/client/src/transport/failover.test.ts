/** Tests failover between several fake replicas of one service. @module */
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import { generateSigningKey } from '@letterlock/crypto';
import type { JcsObject } from '@letterlock/protocol';
import { LetterlockClient } from '../client.ts';
import type { ClientOptions } from '../client-options.ts';
import { createIdentity, type Identity } from '../identities/identity.ts';
import { inspectServer } from '../session/inspect-server.ts';
import type { Claim } from '../wraps/open-wrap.ts';
import { FakeService, type Intercept, type ReceivedRequest } from '../testing/fake-service.ts';

const content = Buffer.from('the content');
let replicas: readonly [FakeService, FakeService, FakeService];
let clients: LetterlockClient[];
let alice: Identity;
let bob: Identity;
let id: string;

beforeEach(async () => {
  const first = await FakeService.start();
  replicas = [
    first,
    await FakeService.start(first.instanceKey, first),
    await FakeService.start(first.instanceKey, first),
  ];
  [alice, bob] = [createIdentity({ name: 'alice' }), createIdentity({ name: 'bob' })];
  for (const each of [alice, bob]) first.keysets.set(each.id, each.keyset!);
  clients = [];
  const writer = client(alice, { address: first.address });
  id = (await writer.wrap({ to: bob.id, path: 'a', content })).id;
  writer.close();
  first.seen.length = 0;
});
afterEach(async () => {
  for (const each of clients) each.close();
  for (const replica of replicas) await replica.close();
});

/** Creates a client that starts at the first replica and does not pause between rounds. */
function client(identity: Identity, options: Partial<ClientOptions> = {}): LetterlockClient {
  const created = new LetterlockClient({
    address: replicas.map(({ address }) => address),
    trust: { pinned: replicas[0].fingerprint },
    identity,
    now: () => replicas[0].dateSeconds,
    pick: () => 0,
    retryDelayMilliseconds: 0,
    ...options,
  });
  clients.push(created);
  return created;
}

const sealed = (state: JcsObject): JcsObject => ({ sik: state['sik']!, state: 'sealed', td: state['td']!, v: 1 });
const refuse = (status: number, code: string): Intercept => ({ status, body: { code } });
/** Counts the requests for a path at each replica. */
const countRequests = (suffix: string): readonly number[] => replicas.map((replica) => replica.requests(suffix).length);
/** Applies the decision to every request for a path at one replica. */
function breakPath(replica: FakeService, suffix: string, decision: Intercept): void {
  replica.intercept = ({ path }) => (path.endsWith(suffix) ? decision : 'continue');
}

interface Broken {
  readonly name: string;
  readonly break: (replica: FakeService) => void | Promise<void>;
  /** Whether the first replica was sent the request. */
  readonly isSent: boolean;
  /** The expected number of deliveries for the claim. Default: 1. */
  readonly n?: number;
}

const broken: readonly Broken[] = [
  { name: 'does not listen', isSent: false, break: (replica) => replica.close() },
  {
    name: 'is sealed',
    isSent: false,
    break: (replica) => {
      replica.changeState = sealed;
    },
  },
  {
    name: 'closes each connection immediately',
    isSent: false,
    break: (replica) => breakPath(replica, '/v1/sys/state', 'kill'),
  },
  {
    name: 'disconnects before handling the request',
    isSent: true,
    break: (replica) => breakPath(replica, '/open', 'kill'),
  },
  {
    name: 'disconnects after handling the request',
    isSent: true,
    n: 2,
    break: (replica) => breakPath(replica, '/open', 'kill_after'),
  },
  { name: 'never responds', isSent: true, break: (replica) => breakPath(replica, '/open', 'hang') },
  {
    name: 'is sealed just as the request arrives',
    isSent: true,
    break: (replica) => breakPath(replica, '/open', refuse(503, 'sealed')),
  },
  {
    name: 'has no store',
    isSent: true,
    break: (replica) => breakPath(replica, '/open', refuse(503, 'unavailable')),
  },
];

describe('an open at a replica that', () => {
  test.each(broken)(
    '$name completes at another replica under the same claim',
    async ({ break: breakIt, isSent, n = 1 }) => {
      await breakIt(replicas[0]);
      const claims: Claim[] = [];
      using opened = await client(bob, { attemptTimeoutMilliseconds: 3000 }).open(id, {
        onClaim: (claim) => void claims.push(claim),
      });
      expect(Buffer.from(opened.content.expose())).toEqual(content);
      expect(opened.delivery.n).toBe(n);
      expect(countRequests('/open')).toEqual([isSent ? 1 : 0, 1, 0]);
      const [last] = replicas[1].requests('/open') as [ReceivedRequest];
      expect(JSON.parse(last.body)).toMatchObject({ cid: opened.claimId });
      expect(last.proof!.htu).toBe(`${replicas[1].address}/v1/wraps/${id}/open`);
      expect(claims.at(-1)).toEqual({
        id,
        claimId: opened.claimId,
        bodyHashes: [...replicas[0].requests('/open'), last].map(({ bodyHash }) => bodyHash),
      });
      for (const first of replicas[0].requests('/open')) {
        expect(JSON.parse(first.body)).toMatchObject({ cid: opened.claimId });
        expect(JSON.parse(first.body).rpk).not.toEqual(JSON.parse(last.body).rpk);
        expect([first.proof!.nonce, first.proof!.cb]).not.toContain(last.proof!.nonce);
        expect(first.proof!.cb).not.toBe(last.proof!.cb);
      }
    },
  );
});

describe('an operation at a replica that', () => {
  test.each(broken.filter(({ isSent }) => !isSent))('$name is sent to another replica', async ({ break: breakIt }) => {
    for (const replica of replicas) breakPath(replica, '/v1/sys/op', { status: 200, body: {} });
    const signed = await client(alice).signOperation('identity.put', { id: alice.id });
    await breakIt(replicas[0]);
    expect(await client(alice).submitOperations([signed])).toEqual({ isDone: true });
    expect(countRequests('/v1/sys/op')).toEqual([0, 1, 0]);
  });

  test.each([
    { name: 'disconnects after receiving it', decision: 'kill' },
    { name: 'is sealed after receiving it', decision: refuse(503, 'sealed') },
    { name: 'lost its store', decision: refuse(503, 'unavailable') },
  ] as const)('$name is sent unchanged to another replica', async ({ decision }) => {
    breakPath(replicas[0], '/v1/sys/op', decision);
    breakPath(replicas[1], '/v1/sys/op', { status: 200, body: {} });
    await client(alice).operate('identity.put', { id: alice.id });
    expect(countRequests('/v1/sys/op')).toEqual([1, 1, 0]);
    expect(replicas[1].requests('/v1/sys/op')[0]!.body).toBe(replicas[0].requests('/v1/sys/op')[0]!.body);
  });
});

describe('registerTokenWriter()', () => {
  test.each([
    { name: 'the response is lost', decision: 'kill' },
    { name: 'the store is unavailable', decision: refuse(503, 'unavailable') },
  ] as const)('retries at another replica when $name', async ({ decision }) => {
    const response = { id: alice.id, until: 1_790_000_600 };
    breakPath(replicas[0], '/v1/workload/token', decision);
    breakPath(replicas[1], '/v1/workload/token', { status: 200, body: response });
    expect(await client(alice).registerTokenWriter('the token')).toEqual(response);
    expect(countRequests('/v1/workload/token')).toEqual([1, 1, 0]);
  });
});

describe('seal()', () => {
  test('sends a new operation to another replica when the response is lost', async () => {
    breakPath(replicas[0], '/v1/sys/seal', 'kill');
    breakPath(replicas[1], '/v1/sys/seal', { status: 200, body: { epoch: 2 } });
    expect(await client(alice).seal()).toEqual({ epoch: 2 });
    expect(countRequests('/v1/sys/seal')).toEqual([1, 1, 0]);
    expect(replicas[0].requests('/v1/sys/seal')[0]!.body).not.toBe(replicas[1].requests('/v1/sys/seal')[0]!.body);
  });
});

describe('a refusal that concerns the request itself', () => {
  test.each([
    { code: 'denied', status: 403 },
    { code: 'not_found', status: 404 },
    { code: 'conflict', status: 409 },
    { code: 'rate', status: 429 },
    { code: 'internal', status: 500 },
    { code: 'bad_proof', status: 401 },
  ])('is not retried at another replica when its code is $code', async ({ code, status }) => {
    breakPath(replicas[0], '/open', refuse(status, code));
    await expect(client(bob).open(id)).rejects.toMatchObject({ code });
    expect(countRequests('/open')).toEqual([1, 0, 0]);
  });
});

describe('a nonce', () => {
  test('is replaced up to twice when it is refused after a failover', async () => {
    breakPath(replicas[0], '/open', 'kill');
    let refusals = 0;
    replicas[1].intercept = ({ path }) => {
      if (!path.endsWith('/open') || refusals >= 2) return 'continue';
      refusals += 1;
      return refuse(401, 'bad_nonce');
    };
    using opened = await client(bob).open(id);
    expect([opened.delivery.n, countRequests('/open')]).toEqual([1, [1, 3, 0]]);
  });
});

describe('a client', () => {
  test('uses one replica until it fails, and then stays with the next one', async () => {
    const calling = client(alice);
    for (let index = 0; index < 3; index += 1) await calling.fetchKeyset(alice.id);
    breakPath(replicas[0], alice.id, 'kill');
    for (let index = 0; index < 3; index += 1) await calling.fetchKeyset(alice.id);
    replicas[0].intercept = () => 'continue';
    for (let index = 0; index < 3; index += 1) await calling.fetchKeyset(alice.id);
    expect(countRequests(alice.id)).toEqual([4, 6, 0]);
    expect(replicas.map(({ connections }) => connections)).toEqual([2, 1, 0]);
  });

  test('closes its idle connections to a replica that it has left', async () => {
    const calling = client(alice);
    await calling.fetchKeyset(alice.id);
    breakPath(replicas[0], alice.id, refuse(503, 'unavailable'));
    await calling.fetchKeyset(alice.id);
    while (replicas[0].openConnections > 0) await new Promise(setImmediate);
    expect(replicas[1].openConnections).toBe(1);
  });

  test('reports sealed after one round when every replica is sealed', async () => {
    for (const replica of replicas) replica.changeState = sealed;
    await expect(client(bob).open(id)).rejects.toMatchObject({ code: 'sealed', outcome: 'not_sent' });
    expect(countRequests('/v1/sys/state')).toEqual([2, 2, 2]);
    expect(countRequests('/open')).toEqual([0, 0, 0]);
  });

  test.each([
    { name: 'it is the only replica', count: 1, expected: [3, 0, 0] },
    { name: 'all replicas are affected', count: 3, expected: [3, 2, 2] },
  ])('retries a replica whose store is briefly unavailable when $name', async ({ count, expected }) => {
    for (const replica of replicas) {
      let refusals = 0;
      replica.intercept = ({ path }) => {
        if (!path.endsWith('/open') || refusals === 2) return 'continue';
        refusals += 1;
        return refuse(503, 'unavailable');
      };
    }
    const address = replicas.slice(0, count).map((replica) => replica.address);
    using opened = await client(bob, { address }).open(id);
    expect([opened.delivery.n, countRequests('/open')]).toEqual([1, expected]);
  });

  test('reports unavailable after the configured number of attempts', async () => {
    breakPath(replicas[0], '/open', refuse(503, 'unavailable'));
    const alone = client(bob, { address: replicas[0].address, attempts: 2 });
    await expect(alone.open(id)).rejects.toMatchObject({ code: 'unavailable' });
    expect(countRequests('/open')).toEqual([2, 0, 0]);
  });

  test('reports a sealed replica in preference to unreachable ones', async () => {
    replicas[0].changeState = sealed;
    await replicas[1].close();
    await replicas[2].close();
    await expect(client(bob).open(id)).rejects.toMatchObject({ code: 'sealed' });
  });

  test.each<{ readonly name: string; readonly rest: Broken['break']; readonly code: string }>([
    { name: 'are unreachable', rest: (replica: FakeService) => replica.close(), code: 'connect_failed' },
    {
      name: 'are sealed',
      rest: (replica: FakeService) => {
        replica.changeState = sealed;
      },
      code: 'sealed',
    },
  ])('reports an unknown outcome when one replica may have acted and the others $name', async ({ rest, code }) => {
    breakPath(replicas[0], '/open', 'kill_after');
    for (const replica of replicas.slice(1)) await rest(replica);
    const call = client(bob, { attempts: 1 }).open(id);
    await expect(call).rejects.toMatchObject({ code, outcome: 'unknown' });
  });

  test('names every unreachable address in the error', async () => {
    for (const replica of replicas) await replica.close();
    const address = { origin: 'https://localhost:1', addresses: ['127.0.0.1', '[::1]'] };
    // Where IPv6 is turned off, the two addresses fail for different reasons.
    const message = expect.stringMatching(/^Cannot connect to https:\/\/localhost:1 at 127\.0\.0\.1:1\b.* \[::1\]:1: /);
    await expect(client(bob, { address, attempts: 1 }).open(id)).rejects.toMatchObject({ message });
    await expect(inspectServer(address)).rejects.toMatchObject({ message });
    const places = replicas.map((replica) => replica.address).join(', ');
    await expect(client(bob, { attempts: 1 }).open(id)).rejects.toThrow(`Cannot connect to ${places}`);
  });

  test('gives up after the configured number of attempts at each replica', async () => {
    for (const replica of replicas) breakPath(replica, '/open', 'kill');
    await expect(client(bob, { attempts: 2 }).open(id)).rejects.toMatchObject({ code: 'connection_lost' });
    expect(countRequests('/open')).toEqual([2, 2, 2]);
  });

  test('applies one call timeout across all replicas', async () => {
    for (const replica of replicas) breakPath(replica, '/open', 'hang');
    const call = client(bob, { attemptTimeoutMilliseconds: 2000 }).open(id, { timeoutMilliseconds: 5000 });
    await expect(call).rejects.toMatchObject({ code: 'timeout', outcome: 'unknown' });
    // Whether the third replica is reached depends on the machine's speed. The call must stop either way.
    expect(countRequests('/open').slice(0, 2)).toEqual([1, 1]);
    expect(countRequests('/open')[2]).toBeLessThanOrEqual(1);
  });

  test('does not switch replicas when the caller aborts', async () => {
    breakPath(replicas[0], '/open', 'hang');
    const calling = client(bob);
    const controller = new AbortController();
    const call = calling.open(id, { signal: controller.signal });
    while (replicas[0].requests('/open').length === 0) await new Promise(setImmediate);
    controller.abort(new Error('enough'));
    await expect(call).rejects.toThrow('enough');
    await calling.fetchKeyset(bob.id);
    expect([countRequests('/open'), countRequests(bob.id)]).toEqual([
      [1, 0, 0],
      [1, 0, 0],
    ]);
  });

  test('tries each IP address of a host name until one responds', async () => {
    const origin = `https://letterlock.example:${replicas[0].port}`;
    replicas[0].publicOrigin = origin;
    const calling = client(bob, { address: origin, resolve: () => Promise.resolve(['127.0.0.9', '127.0.0.1']) });
    using opened = await calling.open(id);
    expect(opened.delivery.n).toBe(1);
    expect(replicas[0].requests('/open')[0]!.proof!.htu).toBe(`${origin}/v1/wraps/${id}/open`);
  });

  test('names the one public origin in proofs to every replica that it dials', async () => {
    const origin = 'https://letterlock.example:8443';
    for (const replica of replicas) replica.publicOrigin = origin;
    breakPath(replicas[0], '/open', 'kill_after');
    const calling = client(bob, {
      address: { origin, addresses: replicas.map(({ port }) => `127.0.0.1:${port}`) },
    });
    using opened = await calling.open(id);
    expect(opened.delivery.n).toBe(2);
    const targets = replicas.flatMap((replica) => replica.requests('/open').map(({ proof }) => proof!.htu));
    expect(targets).toEqual([`${origin}/v1/wraps/${id}/open`, `${origin}/v1/wraps/${id}/open`]);
  });
});

describe('a replica with another instance key', () => {
  test.each([
    { name: 'when it is the first replica', first: (impostor: FakeService) => [impostor, replicas[1]] },
    { name: 'after failing over', first: (impostor: FakeService) => [replicas[0], impostor] },
  ])('causes a TrustError and receives no proof $name', async ({ first }) => {
    const impostor = await FakeService.start(generateSigningKey(), replicas[0]);
    breakPath(replicas[0], '/open', 'kill');
    try {
      const address = first(impostor).map((each) => each.address);
      await expect(client(bob, { address }).open(id)).rejects.toMatchObject({
        name: 'TrustError',
        code: 'fingerprint_mismatch',
        actual: impostor.fingerprint,
      });
      expect(impostor.seen.map(({ path, authorization }) => [path, authorization])).toEqual([
        ['/v1/sys/state', undefined],
      ]);
      expect(replicas[1].seen).toEqual([]);
    } finally {
      await impostor.close();
    }
  });

  test('causes a TrustError when the pin came from the first contact with another replica', async () => {
    const impostor = await FakeService.start(generateSigningKey(), replicas[0]);
    breakPath(replicas[0], '/open', 'kill');
    try {
      const calling = client(bob, {
        address: [replicas[0].address, impostor.address],
        trust: { onFirstContact: () => true },
      });
      await expect(calling.open(id)).rejects.toMatchObject({ code: 'fingerprint_mismatch' });
      expect(impostor.requests('/open')).toEqual([]);
    } finally {
      await impostor.close();
    }
  });
});
