import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import { hash43 } from '@letterlock/crypto';
import { audiencePrefixes } from '@letterlock/protocol';
import type { ReachedCluster } from '../connection/admin-cluster-route.ts';
import type { Context } from '../program/context.ts';
import { KnownServersFile, type ClusterPin } from '../state/known-servers.ts';
import { createClusterSigner, type ClusterSigner } from '../testing/cluster-signer.ts';
import { buildHealthyCluster, buildServerPodObject, fakeKubectl, serverDigest } from '../testing/fake-cluster.ts';
import { createHome, type Home } from '../testing/run-cli.ts';
import { verifyServerProcess } from './boot-identities.ts';
import { confirmInitialAdmins, readLoggedBoot } from './init-settings.ts';
import { isOtherCluster, offerRestoredCluster, pinClusterOfServers, requirePinnedContext } from './pin-cluster.ts';

const [genuine, other] = [createClusterSigner('genuine'), createClusterSigner('other')];
const [fingerprint, boot, nowSeconds] = [hash43('instance'), hash43('boot'), 1_790_000_000];
const pod = 'letterlock-server-0';
let home: Home;
let context: Context;

beforeEach(() => {
  home = createHome();
  const knownServers = new KnownServersFile(home.config);
  knownServers.put('https://a.example', { fingerprint, instance: '', trustDomain: 'test.example', pinnedAt: 1 });
  const output = { note: () => undefined, warn: () => undefined };
  // The terminal is not interactive, so any prompt fails with a usage error.
  const terminal = { isInteractive: false };
  context = { knownServers, now: () => nowSeconds, output, terminal, environment: {} } as unknown as Context;
});
afterEach(() => home[Symbol.dispose]());

function reach({ documents }: ClusterSigner, name = 'production'): ReachedCluster {
  const quoted = JSON.stringify({ msg: 'Refused', path: { msg: 'Listening', boot: hash43('forged') } });
  const kubectl = fakeKubectl({
    ...buildHealthyCluster(nowSeconds),
    objects: { pod: [buildServerPodObject(pod)] },
    documents,
    logs: { [pod]: `${JSON.stringify({ msg: 'Listening', boot })}\n${quoted}\n` },
  });
  const reached = { kubectl, choice: { context: name }, installation: { namespace: 'll' }, pods: [{ name: pod }] };
  return reached as unknown as ReachedCluster;
}

function attest(signer: ClusterSigner) {
  const token = signer.signPodToken({ audience: `${audiencePrefixes.boot}test.example:${boot}`, nowSeconds });
  return { boot, trustDomain: 'test.example', token };
}

const readPin = (): ClusterPin | undefined => context.knownServers.installation(fingerprint).cluster;
const pinGenuine = (): Promise<unknown> => pinClusterOfServers(context, reach(genuine), fingerprint, [attest(genuine)]);

describe('pinClusterOfServers()', () => {
  test('pins the signing keys, the context and the image of a verified server', async () => {
    await pinGenuine();
    expect(readPin()).toMatchObject({ keys: [genuine.jwk], context: 'production', images: [serverDigest] });
  });

  test('pins nothing if the server runs in a different cluster from the one that kubectl reaches', async () => {
    await pinClusterOfServers(context, reach(other), fingerprint, [attest(genuine)]);
    expect(readPin()).toBeUndefined();
  });
});

describe('offerRestoredCluster()', () => {
  test('asks nothing in the pinned cluster', async () => {
    await pinGenuine();
    await expect(offerRestoredCluster(context, reach(genuine), fingerprint, false)).resolves.toBeUndefined();
  });

  test.each([
    ['has other signing keys', () => reach(other)],
    ['copies the signing keys under another context', () => reach(genuine, 'staging')],
  ])('needs consent for a cluster that %s, and retains the pinned images', async (_, through) => {
    await pinGenuine();
    const before = readPin();
    await expect(offerRestoredCluster(context, through(), fingerprint, false)).rejects.toMatchObject({ exit: 'usage' });
    expect(readPin()).toEqual(before);
    await offerRestoredCluster(context, through(), fingerprint, true);
    expect(readPin()).not.toEqual(before);
    expect(readPin()?.images).toEqual([serverDigest]);
  });
});

test('a cluster other than the pinned one cannot attest a server with its own keys', async () => {
  await pinGenuine();
  const cluster = { pin: readPin()!, kubectl: reach(other).kubectl };
  const evidence = { fingerprint, pinned: [], trusted: [], boots: undefined, cluster };
  await expect(verifyServerProcess(context, evidence, attest(other), undefined)).resolves.toBe(true);
  const strict = verifyServerProcess(context, { ...evidence, needsPinnedKey: true }, attest(other), undefined);
  await expect(strict).rejects.toMatchObject({ exit: 'integrity' });
});

test('only the pinned context counts as the pinned cluster', async () => {
  await pinGenuine();
  const pin = readPin()!;
  await expect(isOtherCluster(context, pin, { context: 'production' })).resolves.toBe(false);
  await expect(isOtherCluster(context, pin, { context: 'staging' })).resolves.toBe(true);
  expect(() => requirePinnedContext(pin, { context: 'production' })).not.toThrow();
  expect(() => requirePinnedContext(pin, { context: 'staging' })).toThrow('pinned for another context');
});

describe('initialising through kubectl', () => {
  test('takes the boot fingerprint from the log, and not from text that a log line quotes', async () => {
    await expect(readLoggedBoot(reach(genuine))).resolves.toBe(boot);
  });

  test('never uses the admins of the chart without a confirmation', async () => {
    const configmap = [{ metadata: { name: 'letterlock-admins' }, data: {} }];
    const through = { ...reach(genuine), kubectl: fakeKubectl({ ...buildHealthyCluster(0), objects: { configmap } }) };
    await expect(confirmInitialAdmins(context, through, { admins: [], threshold: 2 })).rejects.toMatchObject({
      next: expect.stringContaining('give --certificates and --threshold 2'),
    });
  });
});
