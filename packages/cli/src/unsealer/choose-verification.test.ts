import { describe, expect, test } from '@jest/globals';
import { generateSigningKey, signRelease } from '@letterlock/crypto';
import type { Context } from '../program/context.ts';
import { createClusterSigner } from '../testing/cluster-signer.ts';
import { buildHealthyCluster, buildServerPodObject, fakeKubectl, serverDigest } from '../testing/fake-cluster.ts';
import { chooseVerification } from './choose-verification.ts';

const fingerprint = 'A'.repeat(43);
const image = [`sha256:${'0a'.repeat(32)}`];

describe('chooseVerification()', () => {
  test.each([
    { name: 'no trusted image or identity', flags: {}, expected: 'nothing says which servers to trust' },
    { name: 'an empty list of images', flags: { image: [] }, expected: 'nothing says which servers to trust' },
    { name: 'both images and identities', flags: { image, trustBoot: [fingerprint] }, expected: 'cannot be combined' },
    { name: 'an image that is not a digest', flags: { image: ['latest'] }, expected: 'Cannot use --image' },
    { name: 'a lowest number without a key', flags: { image, minRelease: '3' }, expected: 'no release key' },
    { name: 'images without access to a cluster', flags: { image }, expected: 'neither a kubeconfig' },
  ])('refuses $name', ({ flags, expected }) => {
    expect(() => chooseVerification({ environment: {} } as Context, flags)).toThrow(expected);
  });
});

describe('the verification of a server with release 5', () => {
  const now = 1_790_000_000;
  const key = generateSigningKey();
  const signer = createClusterSigner('k');
  const release = signRelease(key, { n: 5, version: '5', iat: 1, server: [serverDigest], agent: [serverDigest] });
  const pod = buildServerPodObject('letterlock-server-0');
  const kubectl = fakeKubectl({
    ...buildHealthyCluster(now),
    objects: { pod: [{ ...pod, metadata: { ...pod.metadata, annotations: { 'letterlock.dev/release': release } } }] },
    documents: signer.documents,
  });
  const token = signer.signPodToken({ audience: `letterlock-boot:test.example:${fingerprint}`, nowSeconds: now });
  const boot = { boot: fingerprint, trustDomain: 'test.example', token };
  const choose = (minRelease: string) =>
    chooseVerification(
      { environment: {}, now: () => now } as Context,
      { releaseKey: [key.thumbprint], minRelease, serviceNamespace: 'll', kubeconfig: 'unused' },
      kubectl,
    );

  test('passes until the learned number is above 5', async () => {
    const verify = choose('1');
    await expect(verify(boot, true, 5)).resolves.toBeUndefined();
    await expect(verify(boot, true, 6)).rejects.toThrow('below the lowest accepted number, 6');
  });

  test('fails if the configured number is above 5, although the learned number is lower', async () => {
    await expect(choose('7')(boot, true, 2)).rejects.toThrow('below the lowest accepted number, 7');
  });
});
