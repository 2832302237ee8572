import { describe, expect, test } from '@jest/globals';
import {
  generateOpeningKey,
  generateSigningKey,
  hash43,
  getSealingKey,
  randomIdentifier,
  encryptPeerKek,
  SecretBytes,
  signPeer,
  type SigningKey,
} from '@letterlock/crypto';
import { ProblemError, type PeerClaims, type PeerUnsealRequest, type PeerUnsealResponse } from '@letterlock/protocol';
import { FaultyStore } from '../store/testing/faulty-store.ts';
import { MemoryStore } from '../store/memory-store.ts';
import { delayOnce } from './testing/delay-once.ts';
import { FakeAttestor } from './testing/fake-attestor.ts';
import { receivedDirect, SealWorld } from './testing/seal-world.ts';

const received = { ...receivedDirect, channel: { ...receivedDirect.channel, listener: 'peer' } } as const;
const podA = new FakeAttestor({ instance: 'pod-a', start: 'container-a' });
const podB = new FakeAttestor({ instance: 'pod-b', start: 'container-b' });
const elsewhere = await encryptPeerKek({
  to: getSealingKey(generateOpeningKey()),
  gen: 1,
  kek: SecretBytes.random(32),
});
type Options = NonNullable<ConstructorParameters<typeof SealWorld>[0]>;

/** Starts two processes on one store: `a` is unsealed and `b` is sealed. */
async function replicas(options: Options = {}): Promise<{ a: SealWorld; b: SealWorld }> {
  const a = await SealWorld.unsealed({ attestor: podA, ...options });
  return { a, b: await a.restarted({ attestor: podB }) };
}

/** Simulates a connection between two replicas, on which TLS has authenticated the caller's boot key. */
function wire(from: SealWorld, to: SealWorld): (request: PeerUnsealRequest) => Promise<PeerUnsealResponse> {
  return (request) => to.installation.unsealPeer(request, from.boot.tls.thumbprint, received);
}

async function buildRequest({ boot }: SealWorld, attestor = podB): Promise<PeerUnsealRequest> {
  return { benc: { ...boot.enc.jwk }, token: await attestor.present(boot.boot) };
}

function ask(a: SealWorld, b: SealWorld, request: PeerUnsealRequest): Promise<PeerUnsealResponse> {
  return a.installation.unsealPeer(request, b.boot.tls.thumbprint, received);
}

describe('a sealed replica', () => {
  test('is unsealed by its peer, and both write an audit record', async () => {
    const { a, b } = await replicas();
    await b.installation.unsealByPeer(wire(b, a));
    expect(b.installation.state).toBe('unsealed');
    expect(b.installation.unsealed!.instanceKey.thumbprint).toBe(a.installation.unsealed!.instanceKey.thumbprint);
    expect((await a.auditRecords()).at(-1)).toMatchObject({
      act: 'peer.unseal',
      who: 'pod-b',
      factor: 'peer',
      listener: 'peer',
      obj: `boot/${b.boot.boot}`,
      outcome: 'ok',
    });
    expect(await b.auditRecords()).toMatchObject([{ act: 'unseal', who: 'service', factor: 'peer' }]);
    // The replica can now unseal the next one.
    const c = await a.restarted({ attestor: new FakeAttestor({ instance: 'pod-c', start: 'container-c' }) });
    await c.installation.unsealByPeer(wire(c, b));
    expect(c.installation.state).toBe('unsealed');
  });

  test('calls no peer if it is already unsealed, or has no attestor', async () => {
    const { a, b } = await replicas();
    const never = (): Promise<PeerUnsealResponse> => Promise.reject(new TypeError('asked'));
    await a.installation.unsealByPeer(never);
    const alone = await a.restarted();
    await alone.installation.unsealByPeer(never);
    expect(alone.installation.state).toBe('sealed');
    expect(b.installation.state).toBe('sealed');
  });

  test('calls no peer after it sealed itself because of a rollback', async () => {
    const { a, b } = await replicas();
    await b.installation.unsealByPeer(wire(b, a));
    b.installation.sealRolledBack();
    const refused = b.installation.unsealByPeer(wire(b, a));
    await expect(refused).rejects.toMatchObject({ code: 'sealed', reason: 'store_rolled_back' });
    await b.unseal();
    expect(b.installation.state).toBe('unsealed');
  });

  test("stays sealed if an admin seals between the peer's response and the unseal", async () => {
    const { a, b } = await replicas();
    const unsealing = b.installation.unsealByPeer(async (request) => {
      const response = await wire(b, a)(request);
      await a.seal();
      return response;
    });
    await expect(unsealing).rejects.toMatchObject({ code: 'unavailable', reason: 'unseal_not_recorded' });
    expect(b.installation.state).toBe('sealed');
  });

  test('stays sealed if admins seal and unseal between the request and the response', async () => {
    const { a, b } = await replicas();
    const unsealing = b.installation.unsealByPeer(async (request) => {
      await a.seal();
      await a.unseal();
      return wire(b, a)(request);
    });
    await expect(unsealing).rejects.toMatchObject({ reason: 'unseal_not_recorded' });
    // The next request is made in the new epoch.
    await b.installation.unsealByPeer(wire(b, a));
    expect(b.installation.state).toBe('unsealed');
  });

  describe("when it validates the peer's response", () => {
    async function respondWith(
      change: Partial<PeerClaims>,
      options: { readonly key?: SigningKey; readonly kek?: SecretBytes } = {},
    ): Promise<{ b: SealWorld; unsealing: Promise<void> }> {
      const { a, b } = await replicas();
      const { configuration, unsealed } = a.installation;
      using own = await a.deriveKek();
      const k = await encryptPeerKek({ to: getSealingKey(b.boot.enc), gen: 1, kek: options.kek ?? own });
      const claims = { boot: b.boot.boot, gen: 1, inst: configuration!.inst, k, ...change };
      const jws = signPeer(options.key ?? unsealed!.instanceKey, claims);
      return { b, unsealing: b.installation.unsealByPeer(() => Promise.resolve({ jws })) };
    }

    test('accepts a valid response', async () => {
      const { b, unsealing } = await respondWith({});
      await unsealing;
      expect(b.installation.state).toBe('unsealed');
    });

    test.each([
      {
        name: 'signed by a different instance key',
        change: {},
        options: { key: generateSigningKey() },
        problem: { code: 'bad_proof' },
      },
      { name: 'for other boot keys', change: { boot: hash43('boot') }, options: {}, problem: { reason: 'peer_boot' } },
      {
        name: 'for another installation',
        change: { inst: randomIdentifier() },
        options: {},
        problem: { reason: 'peer_instance' },
      },
      { name: 'for another generation', change: { gen: 2 }, options: {}, problem: { reason: 'peer_generation' } },
      {
        name: 'encrypted to a different key',
        change: { k: elsewhere },
        options: {},
        problem: { code: 'bad_envelope' },
      },
      {
        name: 'with a KEK that does not decrypt the keyring',
        change: {},
        options: { kek: SecretBytes.random(32) },
        problem: { code: 'internal', reason: 'keyring_unreadable' },
      },
    ])('refuses a response $name', async ({ change, options, problem }) => {
      const { b, unsealing } = await respondWith(change, options);
      await expect(unsealing).rejects.toMatchObject(problem);
      expect(b.installation.state).toBe('sealed');
      expect(b.installation.alarm).toBe(problem.code === 'internal' ? problem.reason : undefined);
    });
  });
});

describe('an unsealed replica', () => {
  async function attempted(
    change: (worlds: { a: SealWorld; b: SealWorld }) => Promise<Partial<PeerUnsealRequest> & { tls?: string }>,
    options: Options = {},
  ): Promise<{ a: SealWorld; response: Promise<PeerUnsealResponse>; before: number }> {
    const { a, b } = await replicas(options);
    const { tls = b.boot.tls.thumbprint, ...changed } = await change({ a, b });
    const request = { ...(await buildRequest(b)), ...changed };
    const before = a.installation.audit.lastSeq;
    return { a, before, response: a.installation.unsealPeer(request, tls, received) };
  }

  test.each([
    {
      name: 'a token for other boot keys',
      change: async ({ a }: { a: SealWorld }) => ({ token: await podB.present(a.boot.boot) }),
    },
    { name: 'a connection with another key', change: async () => ({ tls: generateSigningKey().thumbprint }) },
    {
      name: 'an encryption key that differs from the attested one',
      change: async () => ({ benc: { ...generateOpeningKey().jwk } }),
    },
    { name: 'an empty token', change: async () => ({ token: '' }) },
  ])('refuses $name without writing an audit record', async ({ change }) => {
    const { a, response, before } = await attempted(change);
    await expect(response).rejects.toMatchObject({ code: 'denied', reason: 'attestation_boot' });
    expect(a.installation.audit.lastSeq).toBe(before);
  });

  test.each([
    { name: 'it was off at initialisation', options: { peerUnseal: 'off' as const }, change: async () => ({}) },
    {
      name: 'its setting was deleted from the store',
      options: {},
      change: async ({ a }: { a: SealWorld }) => {
        await a.store.transact({ compare: [], then: [{ do: 'delete', key: 'sys/peer-unseal' }] });
        return {};
      },
    },
    {
      name: 'its setting was replaced in the store',
      options: {},
      change: async ({ a }: { a: SealWorld }) => {
        const [epoch] = (await a.store.range({ key: 'sys/epoch' })).entries;
        await a.store.transact({
          compare: [],
          then: [{ do: 'put', key: 'sys/peer-unseal', value: epoch!.value }],
        });
        return {};
      },
    },
    {
      name: 'a quorum has turned it off',
      options: {},
      change: async ({ a }: { a: SealWorld }) => {
        const { permitted, operation } = await a.permitted('peer_unseal.set', { mode: 'off' });
        await a.installation.setPeerUnseal(permitted, 'off', operation);
        return {};
      },
    },
  ])('refuses peer unseal and audits the caller if $name', async ({ options, change }) => {
    const { a, response } = await attempted(change, options);
    await expect(response).rejects.toMatchObject({ code: 'denied', reason: 'peer_unseal_off' });
    expect((await a.auditRecords()).at(-1)).toMatchObject({
      act: 'peer.unseal',
      who: 'pod-b',
      outcome: 'refused',
      reason: 'peer_unseal_off',
    });
  });

  test('allows peer unseal after a quorum turns it on, and does not apply that operation twice', async () => {
    const { a, b } = await replicas({ peerUnseal: 'off' });
    const { permitted, operation } = await a.permitted('peer_unseal.set', { mode: 'attested' });
    await a.installation.setPeerUnseal(permitted, 'attested', operation);
    await b.installation.unsealByPeer(wire(b, a));
    expect(b.installation.state).toBe('unsealed');
    const off = await a.permitted('peer_unseal.set', { mode: 'off' });
    await a.installation.setPeerUnseal(off.permitted, 'off', off.operation);
    const before = await a.auditRecords();
    await a.installation.setPeerUnseal(permitted, 'attested', operation);
    expect(await a.auditRecords()).toEqual(before);
    const c = await a.restarted({ attestor: podB });
    await expect(ask(a, c, await buildRequest(c))).rejects.toMatchObject({ code: 'denied', reason: 'peer_unseal_off' });
    const others = { ...operation, signers: operation.signers.slice(1) };
    await expect(a.installation.setPeerUnseal(permitted, 'attested', others)).rejects.toMatchObject({
      code: 'conflict',
      reason: 'operation_applied',
    });
  });

  test('refuses peers if it has no attestor', async () => {
    const a = await SealWorld.unsealed();
    const b = await a.restarted({ attestor: podB });
    await expect(ask(a, b, await buildRequest(b))).rejects.toMatchObject({ code: 'denied', reason: 'peer_unseal_off' });
  });

  test('refuses an impostor of a process that has stored its own start record', async () => {
    const { a } = await replicas();
    // This process has stolen the credentials of A's pod.
    const thief = await a.restarted({ attestor: podA });
    const request = await buildRequest(thief, podA);
    await expect(a.installation.claimOwnStart()).resolves.toBe('claimed');
    await expect(ask(a, thief, request)).rejects.toMatchObject({ code: 'denied', reason: 'peer_start_granted' });
    // A repeat must succeed, because the store's first response may have been lost.
    await expect(a.installation.claimOwnStart()).resolves.toBe('claimed');
  });

  test('reports `taken` if another process received the KEK in its name first', async () => {
    const { a } = await replicas();
    const thief = await a.restarted({ attestor: podA });
    await ask(a, thief, await buildRequest(thief, podA));
    await expect(a.installation.claimOwnStart()).resolves.toBe('taken');
    await expect(a.installation.claimOwnStart()).resolves.toBe('taken');
  });

  test('stores no start record without an attestor, or after a seal', async () => {
    const alone = await SealWorld.unsealed();
    await expect(alone.installation.claimOwnStart()).resolves.toBeUndefined();
    const { a, b } = await replicas();
    await expect(b.installation.claimOwnStart()).rejects.toMatchObject({ code: 'sealed' });
    await b.installation.unsealByPeer(wire(b, a));
    await b.seal();
    expect(a.installation.state).toBe('unsealed');
    await expect(a.installation.claimOwnStart()).rejects.toMatchObject({ code: 'sealed' });
  });

  test('sends the KEK to only one pair of boot keys for each process start', async () => {
    const { a, b } = await replicas();
    await ask(a, b, await buildRequest(b));
    // The same container with different keys means that its token was stolen.
    const thief = await a.restarted({ attestor: podB });
    await expect(ask(a, thief, await buildRequest(thief))).rejects.toMatchObject({ reason: 'peer_start_granted' });
    expect((await a.auditRecords()).at(-1)).toMatchObject({ outcome: 'refused', reason: 'peer_start_granted' });
    // A restarted container counts as a new start.
    const next = new FakeAttestor({ instance: 'pod-b', start: 'container-b-2' });
    await expect(ask(a, thief, await buildRequest(thief, next))).resolves.toBeDefined();
  });

  test('refuses an impostor of a start that another replica has served', async () => {
    const { a, b } = await replicas();
    await b.installation.unsealByPeer(wire(b, a));
    const thief = await a.restarted({ attestor: podB });
    await expect(ask(b, thief, await buildRequest(thief))).rejects.toMatchObject({ reason: 'peer_start_granted' });
  });

  test('responds to the same boot keys at most eight times without a pause', async () => {
    const { a, b } = await replicas();
    for (let n = 1; n <= 8; n += 1) await ask(a, b, await buildRequest(b));
    await expect(ask(a, b, await buildRequest(b))).rejects.toMatchObject({ reason: 'peer_granted_too_often' });
    // The count starts again after a seal and an unseal.
    await a.seal();
    await a.unseal();
    await expect(ask(a, b, await buildRequest(b))).resolves.toBeDefined();
  });

  test('responds once every 20 seconds after the eighth response, and never to other boot keys', async () => {
    const { a, b } = await replicas();
    const tooOften = { reason: 'peer_granted_too_often' };
    for (let n = 1; n <= 8; n += 1) await ask(a, b, await buildRequest(b));
    for (let n = 9; n <= 10; n += 1) {
      a.clock.advance(19);
      await expect(ask(a, b, await buildRequest(b))).rejects.toMatchObject(tooOften);
      a.clock.advance(1);
      const thief = await a.restarted({ attestor: podB });
      await expect(ask(a, thief, await buildRequest(thief))).rejects.toMatchObject({ reason: 'peer_start_granted' });
      await expect(ask(a, b, await buildRequest(b))).resolves.toBeDefined();
    }
  });

  test.each([
    { name: '20 seconds later', seconds: 20 },
    { name: 'after its clock was set back by a day', seconds: -86_400 },
  ])('unseals a replica whose first eight responses arrived too late, $name', async ({ seconds }) => {
    const { a, b } = await replicas();
    const tooLate = async (request: PeerUnsealRequest): Promise<never> => {
      await ask(a, b, request);
      throw new ProblemError('unavailable');
    };
    for (let n = 1; n <= 8; n += 1)
      await expect(b.installation.unsealByPeer(tooLate)).rejects.toMatchObject({ code: 'unavailable' });
    a.clock.step(seconds);
    await b.installation.unsealByPeer(wire(b, a));
    expect(b.installation.state).toBe('unsealed');
  });

  test('refuses once it is sealed', async () => {
    const { a, b } = await replicas();
    await a.seal();
    await expect(ask(a, b, await buildRequest(b))).rejects.toMatchObject({ code: 'sealed' });
  });

  test('refuses while an admin is sealing it', async () => {
    const store = new FaultyStore(new MemoryStore());
    const { a, b } = await replicas({ store });
    const request = await buildRequest(b);
    const { permitted, operation } = await a.permitted('seal', {});
    const reached = delayOnce(store, ({ transaction }) => transaction !== undefined);
    const sealing = a.installation.seal(permitted, operation);
    await reached;
    await expect(ask(a, b, request)).rejects.toMatchObject({ code: 'sealed' });
    store.release();
    await sealing;
  });

  test('refuses if another replica has sealed the installation, even before it has polled', async () => {
    const { a, b } = await replicas();
    await b.installation.unsealByPeer(wire(b, a));
    await b.seal();
    expect(a.installation.state).toBe('unsealed');
    const c = await a.restarted({ attestor: new FakeAttestor({ instance: 'pod-c', start: 'container-c' }) });
    const request = await buildRequest(c, new FakeAttestor({ instance: 'pod-c', start: 'container-c' }));
    await expect(ask(a, c, request)).rejects.toMatchObject({ code: 'sealed' });
  });

  const [imageB, imageC] = [`sha256:${'0b'.repeat(32)}`, `sha256:${'0c'.repeat(32)}`];
  const podC = new FakeAttestor({ instance: 'pod-c', start: 'container-c', image: imageC });
  test.each([
    { name: 'a seal', act: (b: SealWorld) => b.seal(), reason: 'sealed' },
    {
      name: "a quorum's decision to turn peer unseal off",
      act: async (b: SealWorld) => {
        const { permitted, operation } = await b.permitted('peer_unseal.set', { mode: 'off' });
        await b.installation.setPeerUnseal(permitted, 'off', operation);
      },
      reason: 'peer_unseal_off',
    },
    {
      name: "a quorum's removal of the image",
      act: async (b: SealWorld) => {
        const { permitted, operation } = await b.permitted('images.set', { images: [imageB] });
        await b.installation.setBootImages(permitted, [imageB], operation);
      },
      reason: 'peer_image',
    },
    {
      name: 'a response to the same start with other keys',
      act: async (b: SealWorld) => {
        const first = await b.restarted({ attestor: podC });
        await ask(b, first, await buildRequest(first, podC));
      },
      reason: 'peer_start_granted',
    },
  ])('refuses if $name happens between its read and its write', async ({ act, reason }) => {
    const store = new FaultyStore(new MemoryStore());
    const { a, b } = await replicas({ store, bootImages: [imageC] });
    await b.installation.unsealByPeer(wire(b, a));
    const c = await a.restarted({ attestor: podC });
    const sent = Promise.withResolvers<void>();
    let isDelayed = false;
    store.choose = ({ transaction }) => {
      const isResponse = transaction?.compare.some(({ key }) => key === 'sys/peer-unseal') === true;
      if (!isResponse || isDelayed) return 'none';
      isDelayed = true;
      sent.resolve();
      return 'delayed';
    };
    const response = ask(a, c, await buildRequest(c, podC));
    response.catch(() => undefined);
    await sent.promise;
    await act(b);
    store.release();
    await expect(response).rejects.toMatchObject({ reason });
  });

  describe('where images are attested', () => {
    const [listed, other] = [`sha256:${'1a'.repeat(32)}`, `sha256:${'2b'.repeat(32)}`];
    const podWith = (image: string, start = 'container-b'): FakeAttestor =>
      new FakeAttestor({ instance: 'pod-b', start, image });

    test('sends the KEK only to an image on the allowlist', async () => {
      const { a, b } = await replicas({ bootImages: [listed] });
      await expect(ask(a, b, await buildRequest(b, podWith(other)))).rejects.toMatchObject({
        code: 'image_not_listed',
        reason: 'peer_image',
      });
      expect((await a.auditRecords()).at(-1)).toMatchObject({ act: 'peer.unseal', reason: 'peer_image' });
      await expect(ask(a, b, await buildRequest(b, podWith(listed)))).resolves.toBeDefined();
    });

    test('refuses every image until a quorum adds one to the allowlist', async () => {
      const { a, b } = await replicas();
      const request = await buildRequest(b, podWith(listed));
      await expect(ask(a, b, request)).rejects.toMatchObject({ reason: 'peer_image' });
      const { permitted, operation } = await a.permitted('images.set', { images: [listed] });
      await a.installation.setBootImages(permitted, [listed], operation);
      expect((await a.auditRecords()).slice(-2)).toMatchObject([
        { act: 'images.set', outcome: 'ok' },
        { act: 'audit.arguments', obj: `images.set {"images":["${listed}"]}` },
      ]);
      await expect(ask(a, b, request)).resolves.toBeDefined();
    });

    test.each([
      { name: 'the image of the initialising process by default', own: { image: listed }, options: {}, isGiven: true },
      {
        name: 'only the configured images if there are any',
        own: { image: listed },
        options: { bootImages: [other] },
        isGiven: false,
      },
      {
        name: 'the platform digest that CRI-O reports for a configured index digest',
        own: { image: listed, requestedImage: other },
        options: { bootImages: [other] },
        isGiven: true,
      },
      { name: 'no image if the attestor reports none', own: {}, options: {}, isGiven: false },
      {
        name: 'no image in a transient installation',
        own: { image: listed },
        options: { isTransient: true },
        isGiven: false,
      },
    ])('initially allows $name', async ({ own, options, isGiven }) => {
      const attestor = new FakeAttestor({ instance: 'pod-a', start: 'container-a', ...own });
      const { a, b } = await replicas({ isTransient: false, attestor, ...options });
      const response = ask(a, b, await buildRequest(b, podWith(listed)));
      expect(
        await response.then(
          () => true,
          ({ reason }) => reason,
        ),
      ).toBe(isGiven || 'peer_image');
    });

    test('refuses a peer that only asks for a listed image in its spec', async () => {
      const { a, b } = await replicas({ bootImages: [listed] });
      const request = await buildRequest(
        b,
        new FakeAttestor({ instance: 'pod-b', start: 'container-b', image: other, requestedImage: listed }),
      );
      await expect(ask(a, b, request)).rejects.toMatchObject({ reason: 'peer_image' });
    });

    test('initialises without an image if attestation is denied, but not while it is unavailable', async () => {
      const refusing = (code: 'denied' | 'unavailable') =>
        Object.assign(new FakeAttestor({ instance: 'pod-a', start: 'container-a' }), {
          verify: () => Promise.reject(new ProblemError(code)),
        });
      const unattested = await SealWorld.unsealed({ isTransient: false, attestor: refusing('denied') });
      expect(unattested.installation.state).toBe('unsealed');
      const unheard = SealWorld.unsealed({ isTransient: false, attestor: refusing('unavailable') });
      await expect(unheard).rejects.toMatchObject({ code: 'unavailable' });
    });

    test('reports a refused replica and the reason, but not an unattested caller', async () => {
      const { a, b } = await replicas({ bootImages: [listed] });
      const named = new FakeAttestor({ instance: 'pod-b', name: 'b', start: 'container-b', image: other });
      await expect(ask(a, b, await buildRequest(b, named))).rejects.toBeDefined();
      expect(a.refusedReplicas).toEqual([
        {
          attested: { instance: 'pod-b', name: 'b', start: 'container-b', image: other },
          reason: 'peer_image',
          release: { reason: 'release_unsigned', says: 'the pod has no signed release' },
        },
      ]);
      const request = await buildRequest(b, named);
      await expect(ask(a, b, { ...request, token: 'x' })).rejects.toMatchObject({ code: 'denied' });
      expect(a.refusedReplicas).toHaveLength(1);
    });

    test('counts a start once, even if its token names a different image', async () => {
      const { a, b } = await replicas({ bootImages: [listed, other] });
      await ask(a, b, await buildRequest(b, podWith(listed)));
      const thief = await a.restarted({ attestor: podB });
      const refused = ask(a, thief, await buildRequest(thief, podWith(other)));
      await expect(refused).rejects.toMatchObject({ reason: 'peer_start_granted' });
    });
  });

  test('does not send the KEK if the start record cannot be stored', async () => {
    const store = new FaultyStore(new MemoryStore());
    const { a, b } = await replicas({ store });
    store.choose = ({ transaction }) =>
      transaction?.compare.some(({ key }) => key === 'sys/peer-unseal') === true ? 'lost' : 'none';
    await expect(ask(a, b, await buildRequest(b))).rejects.toMatchObject({ code: 'unavailable' });
  });
});

describe('start records', () => {
  /** Serves B's request, and returns the store keys that this added. */
  async function serveRequest(): Promise<{ a: SealWorld; b: SealWorld; keys: readonly string[] }> {
    const { a, b } = await replicas();
    const before = new Set(await listKeys(a));
    await ask(a, b, await buildRequest(b));
    const keys = (await listKeys(a)).filter((key) => !before.has(key));
    return { a, b, keys };
  }
  /** Lists the store keys with two segments, which excludes audit records. */
  const listKeys = async ({ store }: SealWorld): Promise<readonly string[]> =>
    (await store.range({ prefix: '', limit: 1000 })).entries
      .map(({ key }) => key)
      .filter((key) => key.split('/').length === 2);

  test('are retained until admins seal the installation, and then swept', async () => {
    const { a, keys } = await serveRequest();
    expect(keys).toHaveLength(1);
    expect(await a.installation.sweepStartRecords({ limit: 10 })).toEqual({ deleted: 0, damaged: 0 });
    await a.seal();
    await a.unseal();
    expect(await a.installation.sweepStartRecords({ limit: 10 })).toEqual({ deleted: 1, damaged: 0 });
    expect(await listKeys(a)).not.toContain(keys[0]);
  });

  test('are reported as damaged and not deleted if they were modified', async () => {
    const { a, keys } = await serveRequest();
    await a.seal();
    await a.unseal();
    await a.store.transact({ compare: [], then: [{ do: 'put', key: keys[0]!, value: new Uint8Array(100) }] });
    expect(await a.installation.sweepStartRecords({ limit: 10 })).toEqual({ deleted: 0, damaged: 1 });
    expect(await listKeys(a)).toContain(keys[0]);
  });

  test("fail the integrity check if they are moved to another start's key", async () => {
    const { a, b, keys } = await serveRequest();
    const podC = new FakeAttestor({ instance: 'pod-c', start: 'container-c' });
    const c = await a.restarted({ attestor: podC });
    const before = new Set(await listKeys(a));
    await ask(a, c, await buildRequest(c, podC));
    const keyOfC = (await listKeys(a)).find((key) => !before.has(key))!;
    const [recordOfC] = (await a.store.range({ key: keyOfC })).entries;
    await a.store.transact({ compare: [], then: [{ do: 'put', key: keys[0]!, value: recordOfC!.value }] });
    await expect(ask(a, b, await buildRequest(b))).rejects.toMatchObject({ reason: 'storage_integrity' });
  });
});
