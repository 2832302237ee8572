import { readFileSync, writeFileSync } from 'node:fs';
import { beforeAll, expect, test } from '@jest/globals';
import { createIdentity } from '@letterlock/client';
import { parse } from 'yaml';
import { writeKeyFile } from '../../files/key-file.ts';
import { readDigests } from '../../releases/read-digests.ts';
import { chooseReleasePolicy } from '../../releases/release-options.ts';
import { useInProcessService } from '../../testing/in-process-service.ts';

const service = useInProcessService();
const [signer, other] = [createIdentity(), createIdentity()];
const [index = '', platform = '', agent = '', former = ''] = ['a', 'b', 'c', 'd'].map(
  (digit) => `sha256:${digit.repeat(64)}`,
);
beforeAll(() => writeKeyFile(service.home.path('release.key'), signer, false));

test('signs Helm values that verify only under the release key', async () => {
  const manifest = JSON.stringify({ schemaVersion: 2, manifests: [{ digest: platform }] });
  const { stdout: table } = await service.run('release', 'image digests', manifest);
  const digests = `--server-digest - --agent-digest ${agent} --former-agent-digest ${former}`;
  const sign = `release sign --number 7 --release-version 1.4.0 ${digests} --values release.yaml`;
  const { stdout: signed } = await service.run('release', sign, table);
  const digest = /sha256:\w+/.exec(table)![0];
  expect(parse(readFileSync(service.home.path('release.yaml'), 'utf8'))).toEqual({
    release: { images: signed.trim() },
    image: { digest, platformDigests: [platform] },
    agent: { image: { digest: agent, platformDigests: [] } },
  });
  const verified = await service.run('release', `release verify release.yaml --release-key=${signer.id} -o json`);
  expect(JSON.parse(verified.stdout)).toMatchObject({ number: 7, server: [digest, platform], agent: [agent, former] });
  expect((await service.run('release', 'release inspect -', signed)).stdout).toMatch(/^version +1\.4\.0$/m);
  expect(await service.run('release', `release verify release.yaml --release-key=${other.id}`)).toMatchObject({
    status: 8,
    stderr: expect.stringContaining(`release 7 is signed by the unknown key ${signer.id}`),
  });
});

test('approves a key and raises the lowest number, but does not lower it', async () => {
  await service.run('admin', `quorum release-key approve ${signer.id} --file key.signed`);
  await service.run('admin', 'quorum min-release 7 --file seven.signed');
  expect(await service.run('admin', 'quorum min-release 6 --file six.signed')).toMatchObject({
    stderr: expect.stringContaining('is 7, and cannot be lowered'),
  });
  const { stdout } = await service.run('admin', 'release status -o json');
  expect(JSON.parse(stdout)).toMatchObject({ keys: [{ id: signer.id }], min: 7, images: [] });
});

function readFromFile(text: string): readonly string[] {
  writeFileSync(service.home.path('digests'), text);
  return readDigests([service.home.path('digests')], '--server-digest');
}

test.each([`${index},${platform}\n`, JSON.stringify({ digest: index, platformDigests: [platform] })])(
  'reads the digests from %s',
  (text) => expect(readFromFile(text)).toEqual([index, platform]),
);

test.each(['', JSON.stringify({ schemaVersion: 2, layers: [{ digest: index }] }), `${index} latest`])(
  'refuses to read digests from "%s"',
  (text) => expect(() => readFromFile(text)).toThrow('Cannot use --server-digest'),
);

test('keeps the pinned release keys and number unless an option replaces them', () => {
  const before = { keys: [signer.id], minNumber: 5 };
  expect(chooseReleasePolicy({}, before)).toEqual(before);
  expect(chooseReleasePolicy({ releaseKey: [other.id] }, before)).toEqual({ keys: [other.id], minNumber: 5 });
  expect(chooseReleasePolicy({ minRelease: '6' }, before)).toEqual({ keys: [signer.id], minNumber: 6 });
  expect(chooseReleasePolicy({ withoutReleaseKey: true }, before)).toBeUndefined();
});

test.each([
  { choice: { minRelease: '2' }, message: 'no release key is trusted' },
  { choice: { releaseKey: ['release.key'] }, message: 'expected the fingerprint' },
  { choice: { releaseKey: [signer.id], minRelease: '1.4.0' }, message: 'a whole number' },
  { choice: { releaseKey: [signer.id], withoutReleaseKey: true }, message: '--without-release-key' },
])('refuses release options with the message "$message"', ({ choice, message }) => {
  expect(() => chooseReleasePolicy(choice)).toThrow(message);
});
