/** Tests the checks of an attested pod. Each failing case differs from a valid pod in one detail. @module */
import { describe, expect, test } from '@jest/globals';
import { generateSigningKey, signRelease } from '@letterlock/crypto';
import { readThroughApi } from '../kubernetes/cluster-reader.ts';
import { fakeKubectl, serverDigest, buildServerPodObject, buildHealthyCluster } from '../testing/fake-cluster.ts';
import { checkServerPod } from './cluster-attestation.ts';

const boot = 'B'.repeat(43);
const validPod = buildServerPodObject('letterlock-server-0');
const attested = {
  namespace: 'll',
  name: 'letterlock-server-0',
  uid: validPod.metadata.uid,
  kid: 'k',
  expiresAt: 1_800_000_000,
};
const pin = { images: [serverDigest], serviceAccount: 'letterlock-server' };
const line = (members: object): string => `noise\n${JSON.stringify({ level: 'info', ...members })}\n{"torn`;
const validLog = line({ boot, msg: 'Listening' });
const [status] = validPod.status.containerStatuses;

function check(
  overrides: { readonly pod?: object | undefined; readonly log?: string; readonly images?: readonly string[] } = {},
): Promise<unknown> {
  const pods = 'pod' in overrides ? (overrides.pod === undefined ? [] : [overrides.pod]) : [validPod];
  const cluster = {
    ...buildHealthyCluster(0),
    objects: { pod: pods },
    logs: { 'letterlock-server-0': overrides.log ?? validLog },
  };
  return checkServerPod(fakeKubectl(cluster), attested, boot, { ...pin, images: overrides.images ?? pin.images });
}

const withMetadata = (change: object): object => ({ ...validPod, metadata: { ...validPod.metadata, ...change } });
const withContainer = (change: object): object => ({
  ...validPod,
  status: { ...validPod.status, containerStatuses: [{ ...status, ...change }] },
});

describe('checkServerPod()', () => {
  test('returns the image of a valid pod, and whether it is pinned', async () => {
    await expect(check()).resolves.toEqual({ image: serverDigest, isImagePinned: true });
    await expect(check({ log: line({ boot, msg: 'Sealed' }) })).resolves.toBeDefined();
    await expect(check({ images: [] })).resolves.toEqual({ image: serverDigest, isImagePinned: false });
  });

  test.each([
    { name: 'a pod that no longer exists', pod: undefined, expectedText: 'no longer exists' },
    { name: 'another pod with the same name', pod: withMetadata({ uid: 'x' }), expectedText: 'another pod' },
    {
      name: 'a terminating pod',
      pod: withMetadata({ deletionTimestamp: '2026-11-24T12:00:00Z' }),
      expectedText: 'terminating',
    },
    {
      name: 'a pod with another ServiceAccount',
      pod: { ...validPod, spec: { serviceAccountName: 'default' } },
      expectedText: 'another ServiceAccount',
    },
    { name: 'a pod without an owner', pod: withMetadata({ ownerReferences: [] }), expectedText: 'StatefulSet' },
    {
      name: 'a pod of another StatefulSet',
      pod: withMetadata({ ownerReferences: [{ kind: 'StatefulSet', name: 'x', controller: true }] }),
      expectedText: 'StatefulSet',
    },
    {
      name: 'a pod that a ReplicaSet controls',
      pod: withMetadata({ ownerReferences: [{ kind: 'ReplicaSet', name: 'letterlock-server', controller: true }] }),
      expectedText: 'StatefulSet',
    },
    {
      name: 'a pod whose owner is not its controller',
      pod: withMetadata({ ownerReferences: [{ kind: 'StatefulSet', name: 'letterlock-server', controller: false }] }),
      expectedText: 'StatefulSet',
    },
    {
      name: 'a pod with an ephemeral container',
      pod: { ...validPod, spec: { ...validPod.spec, ephemeralContainers: [{}] } },
      expectedText: 'ephemeral container',
    },
    { name: 'a pod whose server is not running', pod: withContainer({ state: {} }), expectedText: 'is not running' },
    { name: 'a pod whose image has no digest', pod: withContainer({ imageID: 'x:1' }), expectedText: 'no digest' },
    {
      name: 'a pod whose image is not pinned',
      pod: withContainer({ imageID: `x@sha256:${'6f'.repeat(32)}` }),
      expectedText: 'not pinned',
    },
  ])('refuses $name', async ({ pod, expectedText }) => {
    await expect(check({ pod })).rejects.toMatchObject({
      exit: 'integrity',
      message: expect.stringContaining(expectedText),
    });
  });

  test.each([
    { name: 'names another process', log: line({ boot: 'C'.repeat(43), msg: 'Listening' }) },
    { name: 'has the fingerprint under another message', log: line({ boot, msg: 'Refused admin' }) },
    { name: 'has the fingerprint only inside a message', log: line({ msg: `{"boot":"${boot}","msg":"Listening"}` }) },
    { name: 'is empty', log: '' },
  ])('refuses a pod whose log $name', async ({ log }) => {
    await expect(check({ log })).rejects.toMatchObject({
      exit: 'integrity',
      message: expect.stringContaining('its log'),
    });
  });

  test('fails as unavailable or denied if the pod cannot be read', async () => {
    const kubectl = async () => ({ isOk: false, stdout: '', stderr: 'Unable to connect to the server' });
    await expect(checkServerPod(kubectl, attested, boot, pin)).rejects.toMatchObject({ exit: 'unavailable' });
    const forbidden = async () => ({ isOk: false, stdout: '', stderr: 'Error from server (Forbidden)' });
    await expect(checkServerPod(forbidden, attested, boot, pin)).rejects.toMatchObject({ exit: 'denied' });
  });
});

describe('checkServerPod() with a pinned release key, through the API server', () => {
  const [releaseKey, otherKey] = [generateSigningKey(), generateSigningKey()];
  const otherDigest = `sha256:${'6f'.repeat(32)}`;
  const sign = (change: object = {}, key = releaseKey): string =>
    signRelease(key, { n: 5, version: '1.0.0', iat: 1, server: [serverDigest], agent: [otherDigest], ...change });

  function checkRelease(release: string | undefined, log = validLog): Promise<unknown> {
    const pod = withMetadata({ annotations: { 'letterlock.dev/release': release } });
    const path = '/api/v1/namespaces/ll/pods/letterlock-server-0';
    const documents = new Map([
      [path, JSON.stringify(pod)],
      [`${path}/log?container=server`, log],
    ]);
    const reader = readThroughApi(async (requested) => documents.get(requested));
    return checkServerPod(reader, attested, boot, {
      ...pin,
      images: [],
      releaseKeys: [releaseKey.thumbprint],
      minRelease: 5,
    });
  }

  test('accepts an image that the signed release lists', async () => {
    await expect(checkRelease(sign())).resolves.toEqual({ image: serverDigest, isImagePinned: true, release: 5 });
  });

  test.each([
    { name: 'no release', release: undefined, expectedText: 'no signed release' },
    { name: 'a release of another key', release: sign({}, otherKey), expectedText: 'unknown key' },
    { name: 'a release below the lowest number', release: sign({ n: 4 }), expectedText: 'lowest accepted' },
    {
      name: 'a release that lists the image only for agents',
      release: sign({ server: [otherDigest], agent: [serverDigest] }),
      expectedText: 'does not list',
    },
  ])('refuses a pod with $name', async ({ release, expectedText }) => {
    await expect(checkRelease(release)).rejects.toMatchObject({
      exit: 'integrity',
      message: expect.stringContaining(expectedText),
    });
  });

  test('refuses a pod of a signed release whose log lacks the boot fingerprint', async () => {
    await expect(checkRelease(sign(), '')).rejects.toThrow('its log');
  });
});
