import { describe, expect, test } from '@jest/globals';
import { generateSigningKey, signRelease, verifyRelease } from '@letterlock/crypto';
import { releaseAnnotations } from '@letterlock/protocol';
import { trimPod } from '../cached-pod.ts';
import type { Pod } from '../pod.ts';
import { asStored, createTestPod, imageDigest, injected, settings, withAgent } from '../testing/injection-world.ts';
import { checkInjected, type InjectionCheck } from './check-injected.ts';

const key = generateSigningKey();
const [indexDigest, platformDigest, foreignDigest] = ['b1', 'b2', 'ee'].map((pair) => `sha256:${pair.repeat(32)}`) as [
  string,
  string,
  string,
];
const repository = 'registry.example:5000/letterlock/agent';
const sign = (n: number, signer = key): string =>
  signRelease(signer, { n, version: '1.0.0', iat: 1, server: [foreignDigest], agent: [indexDigest, platformDigest] });

/** Describes a pod that another release injected, and the server that checks it. */
interface Case {
  readonly image: string;
  readonly running: string;
  readonly release: string | undefined;
  readonly serverImage: string;
  readonly serverRelease?: string;
  readonly change?: (pod: Pod) => Pod;
}

const valid: Case = {
  image: `${repository}@${indexDigest}`,
  running: indexDigest,
  release: sign(5),
  serverImage: `${repository}@${imageDigest}`,
};

function check(change: Partial<Case>): InjectionCheck {
  const { image, running, release, serverImage, serverRelease, change: edit } = { ...valid, ...change };
  const stored = asStored(injected(createTestPod(), { settings: { ...settings, image, release } }));
  const pod = trimPod((edit?.(stored) ?? stored) as never) as unknown as Pod;
  return checkInjected(pod, `${repository}@${running}`, {
    settings: [{ ...settings, image: serverImage, release: serverRelease }],
    imageDigests: [imageDigest],
    verifyRelease: (jws) => verifyRelease(jws, { keys: [key.thumbprint], minNumber: 5 }),
  });
}

describe('an agent whose image is not in the server’s configuration', () => {
  test.each<Partial<Case> & { name: string }>([
    { name: 'the pod carries an accepted release that lists it' },
    { name: 'the kubelet reports another digest of that release', running: platformDigest },
    { name: 'the digest comes from another registry', image: `mirror.example/agent:1@${indexDigest}` },
    { name: 'only the server’s own release lists it', release: undefined, serverRelease: sign(6) },
    { name: 'it has a tag, like the configured image', image: `${repository}:1`, serverImage: `${repository}:2` },
  ])('is accepted if $name', (change) => {
    expect(check(change)).toEqual({ isInjected: true });
  });

  test.each<Partial<Case> & { name: string; reason?: string }>([
    { name: 'the pod carries no release', release: undefined },
    { name: 'the release is damaged', release: `${sign(5).slice(0, -8)}AAAAAAAA` },
    { name: 'the release is signed by another key', release: sign(5, generateSigningKey()) },
    { name: 'the release is below the lowest number', release: sign(4) },
    { name: 'the server’s own release is below the lowest number', release: undefined, serverRelease: sign(4) },
    { name: 'the spec names a digest that is not an agent of the release', image: `${repository}@${foreignDigest}` },
    { name: 'the kubelet reports a digest that is not an agent of it', running: foreignDigest, reason: 'agent_image' },
    { name: 'it has a tag, unlike the configured image', image: `${repository}:1` },
    { name: 'it has a tag in another repository', image: `${repository}-evil:1`, serverImage: `${repository}:2` },
    { name: 'its container was changed', change: (pod) => withAgent(pod, (agent) => ({ ...agent, args: ['-e'] })) },
  ])('is refused if $name', ({ reason = 'agent_container', ...change }) => {
    expect(check(change)).toMatchObject({ isInjected: false, reason });
  });

  test('is refused with the reason why its release is no longer accepted', () => {
    expect(check({ release: sign(4) })).toMatchObject({
      change: expect.stringContaining('release 4 is below the lowest accepted number, 5'),
    });
  });
});

test('the webhook replaces a signed release that the pod’s author set', () => {
  const pod = createTestPod();
  const annotations = { ...pod.metadata?.annotations, [releaseAnnotations.agent]: 'older' };
  const result = injected({ ...pod, metadata: { annotations } }, { settings: { ...settings, release: 'current' } });
  expect(result.metadata?.annotations?.[releaseAnnotations.agent]).toBe('current');
});
