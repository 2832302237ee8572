import { afterEach, describe, expect, jest, test } from '@jest/globals';
import {
  announceWrites,
  BindingKeys,
  MemoryStore,
  NonceAuthority,
  SecondFactor,
  Secrets,
  WatchedRecords,
  type Wraps,
} from '@letterlock/core';
import {
  buildLivePod,
  createWrapParty,
  FakeBindings,
  injectionSettings,
  liveBinding,
  reviewedPod,
  WorkloadsWorld,
} from '@letterlock/core/testing';
import { createProof, hash43, importSealingKey, encryptEnvelope } from '@letterlock/crypto';
import {
  canonicalize,
  decodeBase64url,
  encodeUtf8,
  failedProofsPerMinute,
  ProblemError,
  type JcsObject,
} from '@letterlock/protocol';
import type { AgentMethod } from '../grpc/agent-service.ts';
import type { Services } from '../http/ports.ts';
import { createAgentCalls } from './agent-calls.ts';

const { trustDomain } = injectionSettings;
const token = 'the application’s token';
const path = 'k8s/shop/orders-db/db';

let closing = new AbortController();
afterEach(() => {
  closing.abort();
  closing = new AbortController();
});

/**
 * Creates the agent calls on real core services. `gate.isOpen` is whether all admins have acknowledged their shares.
 */
async function createCalls(gate: { readonly isOpen: boolean }) {
  const announcing = announceWrites(new MemoryStore());
  const world = await WorkloadsWorld.make({}, announcing.store);
  const { clock, witness, store, barrier, audit, instanceKey } = world;
  witness.tokens.set(token, { facts: reviewedPod, audience: `letterlock-write:${trustDomain}` });
  const nonces = new NonceAuthority({ replicaId: new Uint8Array(8), clock });
  const keys = new BindingKeys({ store, barrier, audit, clock, instanceKey });
  const secrets = new Secrets({
    store,
    barrier,
    audit,
    clock,
    instanceKey,
    directory: { currentKeyset: () => Promise.resolve(undefined) },
    quota: { liveSecretVersionsPerIdentity: 10, liveBytesPerIdentity: 1_000_000 },
    bindings: { trustDomain, keys },
  });
  const [namespace, name] = ['shop', 'orders'];
  const writers = {
    serviceAccounts: [{ namespace, name, secrets: ['db'], factor: 'Sidecar' as const }],
    identities: [],
  };
  const unsealed = {
    audit,
    secrets,
    wraps: {} as Wraps,
    authorities: world.authorities,
    workloads: world.workloads,
    watchedRecords: new WatchedRecords({ barrier, changes: announcing.changes }),
    secondFactor: new SecondFactor({ reviewer: witness, clock, trustDomain }),
    bindings: new FakeBindings(liveBinding({ writers })),
  };
  /** The secret transitions that were counted in the metrics. */
  const counted: string[] = [];
  const services = {
    trustDomain,
    installation: {
      requireAcknowledgedShares: async () => {
        if (!gate.isOpen) throw new ProblemError('conflict', { reason: 'shares_unacknowledged' });
      },
    },
    store,
    nonces,
    clock,
    metrics: { proofFailed: () => undefined, secretChanged: (transition: string) => void counted.push(transition) },
    unsealed: () => unsealed,
  } as unknown as Services;
  const calls = createAgentCalls(services, { closing: closing.signal, resyncMilliseconds: Infinity });
  const certificate = decodeBase64url((await world.enrol()).chain[0]!);
  const caller = { certificate, remoteAddress: '10.244.0.17' } as Parameters<typeof calls.watch>[0]['caller'];
  const { envelope } = await encryptEnvelope({
    header: {
      kind: 'kv',
      mode: 'svc',
      path,
      ver: 1,
      iat: clock.nowSeconds(),
      rcp: [`spiffe://${trustDomain}/ns/shop/sa/orders`],
      bnd: 'shop/orders-db',
    },
    content: encodeUtf8('content'),
    recipients: [importSealingKey((await keys.ensure('shop', 'orders-db')).jwk)],
    writer: world.agent.sig,
  });
  const call = (method: AgentMethod, document: JcsObject): Promise<string> => {
    const body = Buffer.from(canonicalize(document));
    const rpc = `/letterlock.v1.Agent/${method}`;
    const proof = createProof({
      key: world.agent.sig,
      method: 'POST',
      target: `grpc://${trustDomain}${rpc}`,
      bodyHash: hash43(body),
      nonce: nonces.issue(),
      iat: clock.nowSeconds(),
      writerTokenHash: hash43(token),
    });
    return calls.handle(method, {
      body,
      proof,
      caller,
      path: rpc,
      writerToken: token,
      requestId: 'call-1',
      bodyHash: hash43(body),
    });
  };
  const watch = async (onEvent: (count: number) => unknown): Promise<void> => {
    let count = 0;
    const body = Buffer.from('{}');
    const rpc = '/letterlock.v1.Agent/Watch';
    const proof = createProof({
      key: world.agent.sig,
      method: 'POST',
      target: `grpc://${trustDomain}${rpc}`,
      bodyHash: hash43(body),
      nonce: nonces.issue(),
      iat: clock.nowSeconds(),
    });
    const request = {
      body,
      proof,
      caller,
      path: rpc,
      writerToken: undefined,
      requestId: 'call-2',
      bodyHash: hash43(body),
    };
    await calls.watch(request, () => void onEvent((count += 1)), AbortSignal.timeout(5000));
  };
  return {
    world,
    calls,
    caller,
    unsealed,
    call,
    clock,
    watch,
    envelope: envelope as unknown as JcsObject,
    counted,
    latest: () => store.range({ prefix: '', limit: 1000 }),
  };
}

describe('createAgentCalls()', () => {
  test('stores a secret once every admin has acknowledged their share', async () => {
    const { call, envelope, counted } = await createCalls({ isOpen: true });
    await expect(call('Write', envelope)).resolves.toContain('rcpt');
    expect(counted).toEqual(['written']);
  });

  test.each([
    { name: 'accepts a certificate in its last valid second', seconds: 3600, code: undefined },
    { name: 'rejects an expired certificate with bad_proof', seconds: 3601, code: 'bad_proof' },
  ])('$name', async ({ seconds, code }) => {
    const { call, clock, envelope } = await createCalls({ isOpen: true });
    clock.advance(seconds);
    const outcome = await call('Write', envelope).then(
      () => undefined,
      (error: { readonly code: string }) => error.code,
    );
    // Ignore `bad_envelope`: the envelope is an hour old by now, which is not what this test checks.
    expect(outcome === 'bad_envelope' ? undefined : outcome).toBe(code);
  });

  test.each<{ name: string; change: (world: WorkloadsWorld) => unknown; reason: string }>([
    { name: 'its certificate expires', change: ({ clock }) => clock.advance(3601), reason: 'cert_expired' },
    {
      name: 'its pod is deleted',
      change: ({ workloads }) => workloads.podGone(reviewedPod.podUid),
      reason: 'workload_revoked',
    },
    {
      name: 'a restarted agent enrols another key',
      change: (world) => {
        world.show(buildLivePod({ agent: { container: 'containerd://next', restarts: 1 } }));
        return world.enrol(createWrapParty());
      },
      reason: 'workload_revoked',
    },
  ])('closes a watch stream when $name', async ({ change, reason }) => {
    const { watch, world } = await createCalls({ isOpen: true });
    // The second event marks the end of the initial state.
    const watching = watch((count) => count === 2 && change(world));
    await expect(watching).rejects.toMatchObject({ code: 'bad_proof', reason });
  });

  test('announces a written version on a watch stream, and closes the stream at shutdown', async () => {
    const { watch, call, envelope } = await createCalls({ isOpen: true });
    let events = 0;
    await watch((count) => {
      events = count;
      if (count === 2) void call('Write', envelope);
      if (count === 3) closing.abort();
    });
    expect(events).toBe(3);
  });

  test("evaluates a watch stream without reading the namespace's other bindings", async () => {
    const { watch, unsealed } = await createCalls({ isOpen: true });
    const selectsPod = jest.fn(() => true);
    unsealed.bindings.put(liveBinding({ name: 'other', serviceAccountNames: ['other'], selectsPod }));
    const listBindings = jest.spyOn(unsealed.bindings, 'listBindings');
    await watch((count) => count === 2 && closing.abort());
    expect([listBindings.mock.calls, selectsPod.mock.calls]).toEqual([[], []]);
  });

  test("blocks a pod, or an unknown caller's address, after 20 failed proofs, but not other pods at that address", async () => {
    const { calls, caller: pod } = await createCalls({ isOpen: true });
    // This caller has the same name, but its certificate is from a different CA.
    const { caller: stranger } = await createCalls({ isOpen: true });
    const isRefused = (caller: typeof pod): boolean => {
      try {
        calls.checkCaller(caller);
        return false;
      } catch {
        return true;
      }
    };
    const fail = (caller: typeof pod): void => {
      for (let count = 0; count < failedProofsPerMinute; count += 1) {
        expect(isRefused(caller)).toBe(false);
        calls.proofFailed(caller);
      }
    };
    fail(stranger);
    expect([stranger, pod].map(isRefused)).toEqual([true, false]);
    fail(pod);
    expect(isRefused(pod)).toBe(true);
  });

  test('verifies a certificate once for the limit of failed proofs, not at each call', async () => {
    const { calls, caller, unsealed } = await createCalls({ isOpen: true });
    const { authorities } = unsealed;
    let count = 0;
    unsealed.authorities = Object.create(authorities, {
      parse: { value: (der: Uint8Array) => ((count += 1), authorities.parse(der)) },
    }) as typeof authorities;
    for (let call = 0; call < 3; call += 1) calls.checkCaller(caller);
    expect(count).toBe(1);
  });

  test('stores nothing, not even an audit record, until the shares are acknowledged', async () => {
    const { call, envelope, latest } = await createCalls({ isOpen: false });
    const before = (await latest()).entries.length;
    await expect(call('Write', envelope)).rejects.toMatchObject({ reason: 'shares_unacknowledged' });
    expect((await latest()).entries).toHaveLength(before);
  });
});
