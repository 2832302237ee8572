import { expect, test } from '@jest/globals';
import { generateSigningKey, signRelease } from '@letterlock/crypto';
import { buildServerPodObject, fakeKubectl, buildHealthyCluster, serverDigest } from '../../testing/fake-cluster.ts';
import { blockedUpgradeCheck } from './blocked-upgrade.ts';
import type { Examined } from './cluster-check.ts';

const key = generateSigningKey();
const otherDigest = `sha256:${'01'.repeat(32)}`;
const sign = (server: string): string =>
  signRelease(key, { n: 7, version: '1.0.0', iat: 1, server: [server], agent: [otherDigest] });

test.each([
  { name: 'has no release', release: undefined, cause: 'it has no signed release' },
  { name: 'has a damaged release', release: 'a.b.c', cause: 'its signed release is damaged' },
  { name: 'has the release of another image', release: sign(otherDigest), cause: 'release 7 does not list it' },
  { name: 'has a release that lists it', release: sign(serverDigest), cause: `key ${key.thumbprint} is not approved` },
])('fails with the cause when a refused replica $name', async ({ release, cause }) => {
  const { metadata, status, ...rest } = buildServerPodObject('letterlock-server-2');
  const annotations = release === undefined ? {} : { 'letterlock.dev/release': release };
  const pod = { ...rest, metadata: { ...metadata, annotations }, status: { ...status, conditions: [] } };
  const kubectl = fakeKubectl({
    ...buildHealthyCluster(0),
    objects: { events: [{ reason: 'ImageNotListed', involvedObject: metadata }] },
  });
  const findings = await blockedUpgradeCheck.run({ kubectl, namespace: 'll', servers: [pod] } as unknown as Examined);
  expect(findings).toMatchObject([{ level: 'fail', found: expect.stringContaining(cause) }]);
});
