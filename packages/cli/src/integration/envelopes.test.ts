import { chmodSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import {
  createIdentity,
  LetterlockClient,
  parsePublicKeyFile,
  verifySecretEnvelope,
  type Identity,
  type SecretEnvelope,
} from '@letterlock/client';
import { liveBinding } from '@letterlock/core/testing';
import { startBindingService, type BindingService } from '@letterlock/server/testing/workloads';
import { parse } from 'yaml';
import { writeKeyFile } from '../files/key-file.ts';
import { createKeeperKeyFile, createServiceKeyFile, createTestEnvelope } from '../testing/envelopes.ts';
import { writeFakeKubectl, type FakeCluster } from '../testing/fake-cluster.ts';
import { createHome, runCli, splitCommandLine, type CliResult, type Home } from '../testing/run-cli.ts';

jest.setTimeout(180_000);

const [writer, keeper, stranger] = [createIdentity(), createIdentity(), createIdentity()];
const writers = { serviceAccounts: [], identities: [{ thumbprint: writer.id, secrets: ['db'] }] };
const place = 'db --binding shop/orders-db';
let service: BindingService;
let home: Home;

function connect(identity: Identity): LetterlockClient {
  const { LETTERLOCK_ADDRESS: address, LETTERLOCK_TRUST: pinned } = service.environment;
  return new LetterlockClient({ address, trust: { pinned }, identity });
}

beforeAll(async () => {
  service = await startBindingService();
  home = createHome();
  writeKeyFile(home.path('writer.key'), writer, false);
  writeKeyFile(home.path('admin.key'), { signingKey: service.adminKey, openingKeys: writer.openingKeys }, false);
  writeFileSync(home.path('kubeconfig'), '');
  const holders = [keeper, stranger].map(({ id }) => ({ name: id, thumbprint: id }));
  service.bindings.put(
    liveBinding({ writers, secrets: [{ name: 'db', opens: 'Unlimited', keys: ['password', 'user'] }] }),
  );
  service.bindings.put(liveBinding({ name: 'payments', keyHeldBy: 'Pod', holders, writers }));
  for (const identity of [keeper, stranger, writer]) {
    using client = connect(identity);
    await client.register({ evidence: { t: 'binding', ns: 'shop', name: 'payments' } });
  }
  const documents = Object.fromEntries(
    Object.entries({
      'orders-db': { keyHeldBy: 'Service' },
      reports: { keyHeldBy: 'Reader', recipients: [{ name: 'writer', thumbprint: writer.id }] },
      payments: { keyHeldBy: 'Pod', keepers: [{ name: 'keeper', thumbprint: keeper.id }] },
    }).map(([name, spec]) => [
      `/apis/letterlock.dev/v1alpha1/namespaces/shop/secretbindings/${name}`,
      { spec: { ...spec, secrets: [{ name: 'db' }], writers } },
    ]),
  );
  writeFakeKubectl(home.path('bin'), { objects: {}, documents } as FakeCluster);
});
afterAll(async () => {
  home[Symbol.dispose]();
  await service.server.close();
});

const runOffline = (line: string, input = ''): Promise<CliResult> =>
  runCli(splitCommandLine(`envelope ${line}`), { home, input });

function run(line: string, bin = 'bin'): Promise<CliResult> {
  const cluster = { PATH: `${home.path(bin)}:${process.env['PATH']}`, KUBECONFIG: home.path('kubeconfig') };
  return runCli(splitCommandLine(`envelope ${line}`), { home, environment: { ...service.environment, ...cluster } });
}
const read = (name: string): string => readFileSync(home.path(name), 'utf8');

describe('letterlock envelope', () => {
  test('creates an envelope offline from the fetched key, and shows a reviewer who can open it', async () => {
    const fetched = await run('key');
    expect(fetched.stderr).toContain('a restart replaces its envelope key');
    writeFileSync(home.path('windows.pub'), `\uFEFF${fetched.stdout.replaceAll('\n', '\r\n')}`, 'utf16le');
    const created = await runOffline(
      `create ${place} --public-key windows.pub --from-literal user=canary --key writer.key`,
    );
    expect(`${created.stdout}${created.stderr}`).not.toContain('canary');

    const { stdout } = await runOffline('inspect - --public-key windows.pub', created.stdout);
    using client = connect(writer);
    expect(stdout).toContain(`binding    shop/orders-db\nkeys       user\nwriter     ${writer.id}\n`);
    expect(stdout).toContain(`opened by  the service, with the envelope key ${(await client.envelopeKey()).keyId}`);
  });

  test('takes a binding’s keepers from the cluster, although the service lists another one', async () => {
    const { stderr } = await run('key --binding shop/payments --out payments.pub');
    expect(parsePublicKeyFile(read('payments.pub'))).toMatchObject({ keyHeldBy: 'Pod', holders: [{ id: keeper.id }] });
    expect(stderr).toContain(`${stranger.id} is left out`);
  });

  test.each([
    { name: 'a binding that kubectl cannot read', line: '--binding shop/other', message: 'Cannot establish who holds' },
    {
      name: 'a holder that contradicts the cluster',
      line: '--binding shop/payments --key-held-by Service',
      message: 'has keyHeldBy: Pod in the cluster',
    },
    { name: 'a private key in --out', line: '--out writer.key', message: 'is not a public key file' },
    { name: 'the keepers’ file in --out', line: '--out keepers.pub', message: 'it holds the keys of keepers' },
  ])('writes no public key file for $name', async ({ line, message }) => {
    writeFileSync(home.path('keepers.pub'), createKeeperKeyFile());
    expect(await run(`key ${line}`)).toMatchObject({ stdout: '', stderr: expect.stringContaining(message) });
  });

  test('fails the inspection of an envelope that is encrypted to a different key from the file’s', async () => {
    writeFileSync(home.path('other.pub'), createServiceKeyFile().text);
    const list = JSON.stringify({ kind: 'List', items: [await createTestEnvelope()] });
    expect(await runOffline('inspect - --public-key other.pub', list)).toMatchObject({ status: 8, stdout: '' });
  });

  test('exports a stored version with one key changed, and signs each replacement later', async () => {
    using client = connect(writer);
    const values = new Map(Object.entries({ user: 'orders', password: 'first' }));
    await client.writeBindingSecret({ namespace: 'shop', binding: 'orders-db', secret: 'db', values });
    const line = `create ${place} --key writer.key --out db.yaml --from-version`;
    expect(await run(`${line} 1`)).toMatchObject({ status: 0 });
    const first = verifySecretEnvelope(parse(read('db.yaml')) as object);
    expect(await run(`${line} latest --generate password:32`)).toMatchObject({ status: 0 });
    const second = verifySecretEnvelope(parse(read('db.yaml')) as object);

    expect(second).toMatchObject({
      keys: ['password', 'user'],
      encryptedTo: [{ keyId: (await client.envelopeKey()).keyId }],
      serviceAccounts: [expect.stringMatching(/sa\/orders$/)],
    });
    expect(second.signedAt).toBeGreaterThan(first.signedAt);
    expect(await client.secretVersions('k8s/shop/orders-db/db')).toHaveLength(1);
  });

  test('exports a reader’s version only to its readers, and warns if the replaced envelope is newer', async () => {
    const name = { namespace: 'shop', binding: 'reports', secret: 'db' };
    service.bindings.put(
      liveBinding({
        name: 'reports',
        keyHeldBy: 'Reader',
        holders: [{ name: 'writer', thumbprint: writer.id }],
        writers,
      }),
    );
    using client = connect(writer);
    await client.writeBindingSecret({ ...name, to: [writer.id], values: new Map([['token', 'value']]) });
    const unapplied = await createTestEnvelope({ ...name, iat: (await client.serverSeconds()) + 100 });
    writeFileSync(home.path('reports.json'), JSON.stringify(unapplied));

    const { stderr } = await run(
      'create db --binding shop/reports --from-version latest --key writer.key --out reports.json',
    );

    expect(stderr).toContain('the new envelope lacks its changes');
    const exported = verifySecretEnvelope(JSON.parse(read('reports.json')) as object);
    expect(exported).toMatchObject({ keys: ['token'], encryptedTo: [{ id: writer.id }] });
  });

  test('lets only an admin rotate the key, and names the envelopes that a retirement affects', async () => {
    const before = `# A current file is left unchanged.\n${(await run('key')).stdout}`;
    writeFileSync(home.path('service.pub'), before);
    await run('key --out service.pub');
    expect(read('service.pub')).toBe(before);
    const { spec }: SecretEnvelope = await createTestEnvelope({ publicKey: before });
    const listing = [
      `shop/old ${spec.slots[0]}`,
      `shop/new ${(await createTestEnvelope()).spec.slots[0]}`,
      'shop/damaged x',
    ];
    mkdirSync(home.path('listing'));
    writeFileSync(home.path('listing/kubectl'), `#!/bin/sh\necho '${listing.join('\n')}'`);
    chmodSync(home.path('listing/kubectl'), 0o755);
    using client = connect(writer);

    await expect(client.operate('envelope_key.rotate', {})).rejects.toMatchObject({ code: 'bad_proof' });
    expect((await run('rotate-key --key admin.key')).stdout).toMatch(/^current +generation 2.*\nolder +generation 1/);
    const unconfirmed = await run('retire-key --key admin.key', 'listing');
    expect(unconfirmed).toMatchObject({ status: 2, stderr: expect.stringContaining('use the keys: shop/old.') });
    expect((await client.envelopeKey()).older).toHaveLength(1);
    const retired = await run('retire-key --key admin.key --yes');
    expect(retired).toMatchObject({ status: 0, stderr: expect.stringContaining('Could not check') });
    expect(await client.envelopeKey()).toMatchObject({ generation: 2, older: [] });
    await run('key --out service.pub');
    expect(read('service.pub')).toContain('generation: 2');
  });
});
