/** Tests that a keeper accepts the agent images of signed releases, and only under its own release keys. @module */
import { expect, test } from '@jest/globals';
import { agentImageDigest } from '@letterlock/core/testing';
import { generateSigningKey, signRelease } from '@letterlock/crypto';
import { releaseAnnotations } from '@letterlock/protocol';
import { testPins, testSettings, type TestPod } from '../testing/fake-api-server.ts';
import { VerificationFixture } from '../testing/verification-fixture.ts';
import { withoutImageDigests } from './pins.ts';

const [key, otherKey] = [generateSigningKey(), generateSigningKey()];
const releases = { keys: [key.thumbprint], minNumber: 2 };
const digest = (n: number): string => `sha256:${String(n).repeat(64)}`;
const serverDigest = digest(9);
const sign = (n: number, signer = key): string =>
  signRelease(signer, { agent: [digest(n)], iat: 1, n, server: [serverDigest], version: `${n}.0` });

function admit(fixture: VerificationFixture, release: string | undefined, running: string, named = running): TestPod {
  const pod = fixture.admit({ settings: { ...testSettings, image: `registry.example/agent@${named}` } });
  pod.status.initContainerStatuses[0]!.imageID = `registry.example/agent@${running}`;
  if (release !== undefined)
    pod.metadata.annotations = { ...pod.metadata.annotations, [releaseAnnotations.agent]: release };
  return pod;
}

test('one running keeper accepts an upgrade, a rollback, and the agent that it pinned by digest', async () => {
  const fixture = new VerificationFixture();
  const witness = fixture.createWitness({ releases });
  for (const [release, image] of [
    [sign(3), digest(3)],
    [sign(2), digest(2)],
    [undefined, agentImageDigest],
  ] as const)
    expect(await fixture.verify(admit(fixture, release, image), witness)).toMatchObject({ warnings: [] });
  // The digests of one pod's release must not carry over to another pod.
  expect(await fixture.verify(admit(fixture, undefined, digest(3)), witness)).toMatchObject({ reason: 'agent_image' });
});

test.each([
  { name: 'no release', release: undefined, running: digest(3), says: 'has no signed release' },
  { name: 'a release of another key', release: sign(3, otherKey), running: digest(3), says: 'unknown key' },
  { name: 'a release below the lowest number', release: sign(1), running: digest(1), says: 'lowest accepted number' },
  { name: 'an image that its release lacks', release: sign(3), running: digest(4), says: 'does not list' },
  { name: "its release's server image", release: sign(3), running: serverDigest, says: 'does not list' },
])('refuses an agent with $name', async ({ release, running, says }) => {
  const fixture = new VerificationFixture();
  expect(await fixture.describe(admit(fixture, release, running), { releases })).toMatch(
    new RegExp(`^agent_image: .*${says}`),
  );
});

test('refuses a signed agent whose spec names another image for its next start', async () => {
  const fixture = new VerificationFixture();
  const pod = admit(fixture, sign(3), digest(3), digest(4));
  expect(await fixture.describe(pod, { releases })).toMatch(/^agent_image: the pod's spec names/);
});

test('ignores the annotation without a pinned key', async () => {
  const fixture = new VerificationFixture();
  expect(await fixture.describe(admit(fixture, sign(3), digest(3)))).toMatch(/^agent_image: /);
  expect(await fixture.describe(admit(fixture, sign(3), agentImageDigest))).toBe('accepted');
});

test("refuses the chart's agent, running or named, once its digests are dropped", async () => {
  const fixture = new VerificationFixture();
  const image = `registry.example/agent@${agentImageDigest}`;
  const pins = async () => withoutImageDigests({ ...testPins, images: [image] });
  for (const pod of [admit(fixture, undefined, agentImageDigest), admit(fixture, sign(3), digest(3), agentImageDigest)])
    expect(await fixture.describe(pod, { releases, pins })).toMatch(/^agent_image: /);
});
