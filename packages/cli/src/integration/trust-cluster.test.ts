/**
 * Tests pinning a cluster, with the real program and a fake kubectl. Each test continues from the state that the
 * previous one left.
 * @module
 */
import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { generateSigningKey, hash43, signRelease } from '@letterlock/crypto';
import { KnownServersFile, type ClusterPin } from '../state/known-servers.ts';
import { createClusterSigner, issuer } from '../testing/cluster-signer.ts';
import {
  serverDigest,
  buildHealthyCluster,
  buildServerPodObject,
  writeFakeKubectl,
  type FakeCluster,
} from '../testing/fake-cluster.ts';
import { createHome, runCli, splitCommandLine, type Home, type CliResult } from '../testing/run-cli.ts';
import { runAtTerminal } from '../testing/terminal.ts';

jest.setTimeout(180_000);

const origins = ['https://a.example:8443', 'https://b.example:8443'];
const [first, second] = [createClusterSigner('first'), createClusterSigner('second')];
let home: Home;

beforeAll(() => {
  home = createHome();
  const servers = new KnownServersFile(home.config);
  const server = { instance: 'i', trustDomain: 'test.example', pinnedAt: 1 };
  for (const origin of origins) servers.put(origin, { ...server, fingerprint: hash43('instance') });
  servers.put('https://other.example:8443', { ...server, fingerprint: hash43('other') });
  useCluster(first.documents);
});
afterAll(() => home[Symbol.dispose]());

function useCluster(documents: FakeCluster['documents'] & object): void {
  writeFakeKubectl(home.path('bin'), { ...buildHealthyCluster(0), documents });
}

const environment = (): Record<string, string> => ({
  PATH: `${home.path('bin')}:${process.env['PATH'] ?? ''}`,
  LETTERLOCK_ADDRESS: origins[0]!,
});
const run = (line: string): Promise<CliResult> => runCli(splitCommandLine(line), { home, environment: environment() });
const pins = (): readonly (ClusterPin | undefined)[] =>
  [...origins, 'https://other.example:8443'].map((origin) => new KnownServersFile(home.config).find(origin)?.cluster);

describe('letterlock trust cluster', () => {
  test('requires --image when there is no terminal to confirm the images', async () => {
    const result = await run('trust cluster');
    expect(result).toMatchObject({ status: 2, stderr: expect.stringContaining('--image') });
    expect(pins()).toEqual([undefined, undefined, undefined]);
  });

  test('prompts for the running images, and pins nothing if they are declined', async () => {
    const typing = [['Type yes to accept', 'no\r']] as const;
    const { output } = await runAtTerminal(splitCommandLine('trust cluster'), typing, {
      home,
      environment: environment(),
    });
    expect(output).toContain(serverDigest);
    expect(pins()).toEqual([undefined, undefined, undefined]);
  });

  test('pins the cluster for each address of the service, and for no other service', async () => {
    const result = await run(`trust cluster --image ${serverDigest} -o json`);
    expect(result).toMatchObject({ status: 0, stderr: '' });
    const expected = {
      issuer,
      keys: [first.jwk],
      namespace: 'll',
      serviceAccount: 'letterlock-server',
      images: [serverDigest],
      isReachable: true,
    };
    expect(pins()).toEqual([expect.objectContaining(expected), expect.objectContaining(expected), undefined]);
    expect((JSON.parse(result.stdout) as { readonly cluster: object }).cluster).toMatchObject(expected);
    expect((await run('trust show')).stdout).toContain(issuer);
  });

  test('does not prompt when the images are unchanged, and remembers the kubeconfig and context', async () => {
    writeFileSync(home.path('kube.yaml'), '');
    expect(await run('trust cluster --kubeconfig kube.yaml')).toMatchObject({ status: 0 });
    expect(pins()[0]).toMatchObject({ kubeconfig: home.path('kube.yaml'), context: 'current' });
  });

  test('pins a release key, and asks about a running image only if it is in no accepted release', async () => {
    const key = generateSigningKey();
    const release = signRelease(key, { agent: [serverDigest], iat: 1, n: 3, server: [serverDigest], version: '3' });
    const pod = buildServerPodObject('letterlock-server-0');
    const pods = [{ ...pod, metadata: { ...pod.metadata, annotations: { 'letterlock.dev/release': release } } }];
    const cluster = buildHealthyCluster(0);
    writeFakeKubectl(home.path('bin'), {
      ...cluster,
      objects: { ...cluster.objects, pods },
      documents: first.documents,
    });
    const tooHigh = await run(`trust cluster --release-key ${key.thumbprint} --min-release 4`);
    expect(tooHigh).toMatchObject({ status: 2, stderr: expect.stringContaining('--image') });
    await run(`trust cluster --release-key ${key.thumbprint} --min-release 3`);
    expect(pins()[0]).toMatchObject({ images: [], releaseKeys: [key.thumbprint], minRelease: 3 });
    await run(`trust cluster --without-release-key --image ${serverDigest}`);
    expect(pins()[0]).not.toHaveProperty('releaseKeys');
  });

  test('refuses a new issuer or an entirely new set of keys, and leaves the pin unchanged', async () => {
    const before = pins();
    useCluster(second.documents);
    expect(await run('trust cluster')).toMatchObject({ status: 8, stderr: expect.stringContaining('none of its') });
    useCluster({ ...first.documents, '/.well-known/openid-configuration': { issuer: 'https://x' } });
    expect(await run('trust cluster')).toMatchObject({
      status: 8,
      stderr: expect.stringContaining('its issuer is https://x, NOT the pinned'),
    });
    expect(pins()).toEqual(before);
  });

  test('accepts new keys while a pinned key is still published', async () => {
    useCluster({ ...first.documents, '/openid/v1/jwks': { keys: [first.jwk, second.jwk] } });
    expect(await run('trust cluster')).toMatchObject({ status: 0 });
    expect(pins()[0]?.keys).toEqual([first.jwk, second.jwk]);
  });

  test('replaces all keys with --replace', async () => {
    useCluster(first.documents);
    await run('trust cluster');
    useCluster(second.documents);
    expect(await run('trust cluster --replace --context prod')).toMatchObject({ status: 0 });
    expect(pins()[0]).toMatchObject({ keys: [second.jwk], context: 'prod' });
  });

  test('reads the keys from --jwks, and refuses an invalid file or a different namespace', async () => {
    writeFileSync(home.path('keys.json'), JSON.stringify({ keys: [second.jwk] }));
    const named = '--namespace ll --service-account letterlock-server';
    const line = `trust cluster --jwks keys.json --issuer ${issuer}`;
    expect(await run(`${line} ${named}`)).toMatchObject({ status: 0 });
    expect(pins()[0]).toMatchObject({ isReachable: false, images: [serverDigest] });
    expect(await run(line)).toMatchObject({
      status: 8,
      stderr: expect.stringMatching(/its namespace is \S+, NOT the pinned ll/),
    });
    expect(await run(`trust cluster --jwks keys.json ${named}`)).toMatchObject({ status: 2 });
    writeFileSync(home.path('keys.json'), '{"keys":[]}');
    expect(await run(`${line} ${named}`)).toMatchObject({
      status: 2,
      stderr: expect.stringContaining('no usable token signing key'),
    });
    writeFileSync(home.path('keys.json'), '{');
    expect(await run(`${line} ${named}`)).toMatchObject({ status: 2, stderr: expect.stringContaining('is not JSON') });
  });

  test.each([
    { name: 'an image that is not a digest', line: 'trust cluster --image server:1', expectedText: 'digest' },
    {
      name: 'a service that is not pinned',
      line: `trust cluster --image ${serverDigest} --address https://new.example`,
      expectedText: 'letterlock trust add',
    },
    { name: '"unseal --offline" when no cluster is pinned', line: 'unseal --offline', expectedText: 'trust cluster' },
  ])('refuses $name', async ({ line, expectedText }) => {
    const key = line.startsWith('unseal');
    if (key) await run('key generate --out me.key');
    const result = await run(key ? `${line} --key me.key --address https://other.example:8443` : line);
    expect(result).toMatchObject({ status: 2, stderr: expect.stringContaining(expectedText) });
  });
});
