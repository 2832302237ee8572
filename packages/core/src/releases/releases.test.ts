import { describe, expect, test } from '@jest/globals';
import { generateSigningKey, signRelease, type SigningKey } from '@letterlock/crypto';
import { limits } from '@letterlock/protocol';
import type { Permitted } from '../policy/index.ts';
import { systemPaths, type AttestedBoot } from '../seal/index.ts';
import { FakeAttestor, FaultyStore, receivedDirect, SealWorld } from '../testing.ts';
import { alreadyApplied, MemoryStore } from '../store/index.ts';
import { readReleasePolicy, Releases } from './releases.ts';

const digest = (pair: string): string => `sha256:${pair.repeat(32)}`;
const [firstImage, agentImage] = [digest('01'), digest('aa')];
const [key, otherKey] = [generateSigningKey(), generateSigningKey()];

/** Returns the image of release `n`, and the annotation of a pod that runs it. */
function buildPod(n: number, signer: SigningKey = key): { image: string; release: string } {
  const image = digest(`0${n}`);
  return {
    image,
    release: signRelease(signer, { agent: [agentImage], iat: 1, n, server: [image], version: `${n}.0` }),
  };
}

/** Creates an installation that began with `firstImage`, whose server now runs `own`, and that approved `key`. */
async function install(own: Partial<AttestedBoot> = buildPod(3)) {
  const store = new FaultyStore(new MemoryStore());
  const self = { instance: 'pod-a', start: 'a', ...own };
  const world = await SealWorld.unsealed({ store, attestor: new FakeAttestor(self), bootImages: [firstImage] });
  const { barrier, audit } = world.installation.unsealed!;
  const releases = new Releases({ store, barrier, audit, clock: world.clock, attestSelf: async () => self });
  const sign = async <N extends 'release_key.approve' | 'release_key.withdraw' | 'min_release.raise'>(
    op: N,
    args: object,
  ) => {
    const { permitted, operation } = await world.permitted(op as 'seal', args as never);
    return [{ ...permitted, action: { ...args, act: op } } as unknown as Permitted<N>, operation] as const;
  };
  const approve = async (id: string) => releases.approveKey(...(await sign('release_key.approve', { id })));
  await approve(key.thumbprint);
  return {
    world,
    store,
    releases,
    sign,
    approve,
    withdraw: async (id: string) => releases.withdrawKey(...(await sign('release_key.withdraw', { id }))),
    async raise(args: { n: number; keep_images?: boolean }) {
      const [permitted, once] = await sign('min_release.raise', args);
      await releases.raiseMinimum(permitted, args, once);
    },
    async describe() {
      const { permitted } = await world.permitted('seal', {});
      return releases.describe({
        ...permitted,
        action: { act: 'release.list' },
      } as unknown as Permitted<'release.list'>);
    },
    policy: () => readReleasePolicy(store, barrier),
    /** Asks for the KEK as a new replica. Returns `unsealed`, or the reason for the refusal. */
    async askAsPeer(pod: Partial<AttestedBoot>): Promise<string> {
      const { boot } = await world.restarted();
      const token = await new FakeAttestor({ instance: 'pod-b', start: boot.boot, ...pod }).present(boot.boot);
      return world.installation
        .unsealPeer({ benc: { ...boot.enc.jwk }, token }, boot.tls.thumbprint, receivedDirect)
        .then(
          () => 'unsealed',
          ({ code, reason }) => `${code} ${reason}`,
        );
    },
  };
}

describe('peer unseal', () => {
  test('accepts an upgrade and a rollback that an approved key signed, and an image on the allowlist', async () => {
    const { askAsPeer } = await install();
    for (const pod of [buildPod(4), buildPod(2), { image: firstImage }]) expect(await askAsPeer(pod)).toBe('unsealed');
  });

  test.each([
    { name: 'an unsigned image', pod: { image: digest('04') }, reason: 'peer_image' },
    { name: 'a release of an unknown key', pod: buildPod(4, otherKey), reason: 'release_key' },
    { name: 'a release below the lowest number', pod: buildPod(2), reason: 'release_number' },
    { name: 'an image that the release lacks', pod: { ...buildPod(4), image: digest('05') }, reason: 'release_image' },
    { name: "the release's agent image", pod: { ...buildPod(4), image: agentImage }, reason: 'release_image' },
    { name: 'a damaged release', pod: { ...buildPod(4), release: 'a.b.c' }, reason: 'release_invalid' },
  ])('refuses $name, and audits and reports the cause', async ({ pod, reason }) => {
    const { world, raise, askAsPeer } = await install();
    await raise({ n: 3 });
    expect(await askAsPeer(pod)).toBe(`image_not_listed ${reason}`);
    expect((await world.auditRecords()).at(-1)).toMatchObject({ act: 'peer.unseal', reason });
    const reported = reason === 'peer_image' ? 'release_unsigned' : reason;
    expect(world.refusedReplicas).toMatchObject([{ reason: 'peer_image', release: { reason: reported } }]);
  });

  test('refuses a release whose key is withdrawn between the read and the write', async () => {
    const { store, withdraw, askAsPeer } = await install();
    const sent = Promise.withResolvers<void>();
    store.choose = ({ transaction }) => {
      if (transaction?.compare.some((each) => each.key === systemPaths.peerUnseal) !== true) return 'none';
      store.choose = () => 'none';
      sent.resolve();
      return 'delayed';
    };
    const response = askAsPeer(buildPod(4));
    await sent.promise;
    await withdraw(key.thumbprint);
    store.release();
    expect(await response).toBe('image_not_listed release_key');
  });

  test('accepts no release if the record is damaged', async () => {
    const { store, askAsPeer } = await install();
    await store.transact({ compare: [], then: [{ do: 'put', key: systemPaths.releases, value: new Uint8Array(80) }] });
    expect(await askAsPeer(buildPod(4))).toBe('image_not_listed release_key');
  });
});

describe('release keys', () => {
  test('are approved once each, withdrawn one at a time, and named in the audit trail', async () => {
    const { world, approve, withdraw, policy } = await install();
    await approve(otherKey.thumbprint);
    await approve(key.thumbprint);
    expect((await policy()).keys).toEqual([key.thumbprint, otherKey.thumbprint]);
    await withdraw(key.thumbprint);
    expect((await policy()).keys).toEqual([otherKey.thumbprint]);
    const obj = `sys/releases/${key.thumbprint}`;
    expect((await world.auditRecords()).at(-1)).toMatchObject({ act: 'release_key.withdraw', obj });
    await expect(withdraw(key.thumbprint)).rejects.toMatchObject({ code: 'not_found' });
  });

  test('stay withdrawn when the approval or the withdrawal is sent again', async () => {
    const { releases, sign, policy } = await install();
    const approval = await sign('release_key.approve', { id: otherKey.thumbprint });
    const withdrawal = await sign('release_key.withdraw', { id: otherKey.thumbprint });
    await releases.approveKey(...approval);
    await releases.withdrawKey(...withdrawal);
    const { reason } = alreadyApplied();
    await expect(releases.withdrawKey(...withdrawal)).rejects.toMatchObject({ reason });
    await expect(releases.approveKey(...approval)).rejects.toMatchObject({ reason });
    expect((await policy()).keys).toEqual([key.thumbprint]);
  });

  test('are limited in number', async () => {
    const { approve } = await install();
    for (let count = 1; count < limits.releaseKeys; count += 1) await approve(generateSigningKey().thumbprint);
    await expect(approve(otherKey.thumbprint)).rejects.toMatchObject({ reason: 'release_key_limit' });
  });
});

describe('the lowest number', () => {
  test('is never lowered, even after its key is withdrawn and approved again', async () => {
    const { raise, approve, withdraw, policy } = await install();
    await raise({ n: 3 });
    await withdraw(key.thumbprint);
    await approve(key.thumbprint);
    await expect(raise({ n: 2 })).rejects.toMatchObject({ reason: 'min_release_lower' });
    expect((await policy()).minNumber).toBe(3);
  });

  test('is not lowered by a concurrent operation that read the earlier record', async () => {
    const { raise, approve, policy } = await install();
    await Promise.all([raise({ n: 3 }), approve(otherKey.thumbprint)]);
    expect(await policy()).toEqual({ keys: [key.thumbprint, otherKey.thumbprint], minNumber: 3 });
  });

  test('retires the first image too, unless the quorum keeps the allowlist', async () => {
    const { raise, askAsPeer } = await install();
    await raise({ n: 2, keep_images: true });
    expect(await askAsPeer({ image: firstImage })).toBe('unsealed');
    await raise({ n: 2 });
    expect(await askAsPeer({ image: firstImage })).toBe('image_not_listed peer_image');
    expect(await askAsPeer(buildPod(2))).toBe('unsealed');
  });

  test.each([
    { name: 'an earlier release', own: buildPod(3) },
    { name: 'an unsigned image', own: { image: firstImage } },
    { name: 'a release of an unknown key', own: buildPod(4, otherKey) },
  ])('is not raised while the server runs $name', async ({ own }) => {
    const { raise, describe: read } = await install(own);
    await expect(raise({ n: 4 })).rejects.toMatchObject({ reason: 'min_release_running' });
    expect(await read()).toMatchObject({ min: 1, images: [firstImage] });
  });
});

test('reports the running release, or why the running image has none', async () => {
  const { image } = buildPod(3);
  const { withdraw, describe: read } = await install();
  expect(await read()).toMatchObject({
    keys: [{ id: key.thumbprint }],
    running: { image, release: { key: key.thumbprint, n: 3, version: '3.0' } },
  });
  await withdraw(key.thumbprint);
  expect((await read()).running).toEqual({ image, refusal: expect.stringContaining('unknown key') });
});
