/** Tests verification against a pinned cluster. Each failing case differs from a valid one in one detail. @module */
import { beforeEach, describe, expect, test } from '@jest/globals';
import { generateSigningKey, hash43, signBoot } from '@letterlock/crypto';
import { verifyServerProcess, type BootEvidence } from './boot-identities.ts';
import type { ClusterAttestation } from './cluster-attestation.ts';
import type { Context } from '../program/context.ts';
import type { ClusterPin } from '../state/known-servers.ts';
import { createClusterSigner, issuer } from '../testing/cluster-signer.ts';
import {
  fakeKubectl,
  serverDigest,
  buildServerPodObject,
  buildHealthyCluster,
  type FakeCluster,
} from '../testing/fake-cluster.ts';

const now = 1_790_000_000;
const boot = hash43('boot');
const [signer, stranger] = [createClusterSigner('k'), createClusterSigner('k')];
const audience = `letterlock-boot:test.example:${boot}`;
const token = signer.signPodToken({ audience, nowSeconds: now });
const presented = { boot, trustDomain: 'test.example', token };
const pin: ClusterPin = {
  issuer,
  keys: [signer.jwk],
  namespace: 'll',
  serviceAccount: 'letterlock-server',
  images: [serverDigest],
  isReachable: true,
  pinnedAt: now,
};
const healthy: FakeCluster = {
  ...buildHealthyCluster(now),
  objects: { pod: [buildServerPodObject('letterlock-server-0')] },
  documents: signer.documents,
  logs: { 'letterlock-server-0': JSON.stringify({ msg: 'Listening', boot }) },
};
let notes: string[];
let context: Context;

beforeEach(() => {
  notes = [];
  const output = { note: (text: string) => notes.push(text) };
  const terminal = { isInteractive: false, write: () => undefined };
  context = { now: () => now, output, terminal } as unknown as Context;
});

function buildEvidence(
  cluster: FakeCluster | undefined,
  overrides: Partial<BootEvidence> = {},
  pinned: ClusterPin = pin,
): BootEvidence {
  const kubectl = cluster === undefined ? undefined : fakeKubectl(cluster);
  return {
    fingerprint: hash43('instance'),
    pinned: [],
    trusted: [],
    boots: undefined,
    cluster: { pin: pinned, kubectl },
    ...overrides,
  };
}

describe('verifyServerProcess() with a pinned cluster', () => {
  test('accepts a process with a valid token, pod, image and log without a prompt, and reports the checks', async () => {
    const attested = new Map<string, ClusterAttestation>();
    await expect(
      verifyServerProcess(context, buildEvidence(healthy, { attested }), presented, undefined),
    ).resolves.toBe(true);
    expect(notes).toEqual([expect.stringContaining(`runs the pinned image ${serverDigest}, and its log names`)]);
    expect(notes[0]).toContain('ll/letterlock-server-0');
    expect(attested.get(boot)).toMatchObject({ checked: { isImagePinned: true } });
  });

  test('skips the log only for a process that has proved that it holds the instance key', async () => {
    const kubectl = fakeKubectl({ ...healthy, logs: { 'letterlock-server-0': '' } });
    const verify = (isVouched: boolean): Promise<boolean> =>
      verifyServerProcess(
        context,
        buildEvidence(healthy, { cluster: { pin, kubectl, isVouched } }),
        presented,
        undefined,
      );
    await expect(verify(true)).resolves.toBe(true);
    await expect(verify(false)).rejects.toThrow('its log');
  });

  test('accepts a valid token without kubectl, and reports the skipped checks', async () => {
    await expect(verifyServerProcess(context, buildEvidence(undefined), presented, undefined)).resolves.toBe(true);
    expect(notes).toEqual([expect.stringContaining('image and log were not checked')]);
  });

  test.each([
    { name: 'a missing token', token: undefined },
    {
      name: 'a token signed by another key with the same id',
      token: stranger.signPodToken({ audience, nowSeconds: now }),
    },
    {
      name: 'a token of another issuer',
      token: signer.signPodToken({ audience, nowSeconds: now, issuer: 'https://x' }),
    },
    {
      name: 'a token about other boot keys',
      token: signer.signPodToken({ audience: `letterlock-boot:test.example:${hash43('x')}`, nowSeconds: now }),
    },
    { name: 'an expired token', token: signer.signPodToken({ audience, nowSeconds: now - 3600 }) },
    {
      name: 'a statement of a static identity',
      token: signBoot(generateSigningKey(), { boot, exp: now + 300, iat: now, td: 'test.example' }),
    },
  ])('refuses $name with and without kubectl, even if --boot names the process', async ({ token: other }) => {
    const process = { ...presented, token: other };
    for (const cluster of [healthy, undefined]) {
      const evidence = buildEvidence(cluster, { boots: [boot] });
      await expect(verifyServerProcess(context, evidence, process, boot)).rejects.toMatchObject({ exit: 'integrity' });
    }
    expect(notes).toEqual([]);
  });

  test.each([
    { name: 'the pod does not exist', cluster: { ...healthy, objects: { pod: [] } } },
    { name: "the pod's log lacks the boot fingerprint", cluster: { ...healthy, logs: { 'letterlock-server-0': '' } } },
    {
      name: 'the cluster has another issuer',
      cluster: {
        ...healthy,
        documents: { ...healthy.documents, '/.well-known/openid-configuration': { issuer: 'x' } },
      },
    },
    {
      name: 'the cluster no longer has the signing key',
      cluster: { ...healthy, documents: stranger.documents },
    },
  ])('refuses when $name', async ({ cluster }) => {
    await expect(verifyServerProcess(context, buildEvidence(cluster), presented, boot)).rejects.toMatchObject({
      exit: 'integrity',
    });
  });

  test('refuses when the image is not pinned', async () => {
    const other = { ...pin, images: [`sha256:${'6f'.repeat(32)}`] };
    await expect(
      verifyServerProcess(context, buildEvidence(healthy, {}, other), presented, boot),
    ).rejects.toMatchObject({
      exit: 'integrity',
      next: expect.stringContaining('letterlock trust cluster'),
    });
  });

  test('refuses when the cluster is unavailable', async () => {
    const unavailable = { ...healthy, documents: {} };
    await expect(verifyServerProcess(context, buildEvidence(unavailable), presented, boot)).rejects.toMatchObject({
      exit: 'unavailable',
    });
  });

  test('returns false for an attested process that --boot does not name', async () => {
    await expect(
      verifyServerProcess(context, buildEvidence(healthy, { boots: [hash43('x')] }), presented, boot),
    ).resolves.toBe(false);
  });

  test('accepts a rotated cluster key only with kubectl, and notes that it is not pinned', async () => {
    const renewed = createClusterSigner('renewed');
    const process = { ...presented, token: renewed.signPodToken({ audience, nowSeconds: now }) };
    const cluster = { ...healthy, documents: renewed.documents };
    await expect(verifyServerProcess(context, buildEvidence(cluster), process, undefined)).resolves.toBe(true);
    expect(notes[0]).toContain('not pinned');
    await expect(verifyServerProcess(context, buildEvidence(undefined), process, undefined)).rejects.toMatchObject({
      exit: 'integrity',
    });
  });
});
