/**
 * Tests that an impostor gets no share when the service is attested by a static identity. The servers are real
 * processes on a real etcd.
 * @module
 */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { generateSigningKey } from '@letterlock/crypto';
import { buildMilliseconds, EtcdServer } from '@letterlock/server/testing';
import { reservePort } from '@letterlock/server/testing/ports';
import { KnownServersFile } from '../state/known-servers.ts';
import { Relay } from '../testing/relay.ts';
import { createHome, runCli, startCli, splitCommandLine, type Home, type CliResult } from '../testing/run-cli.ts';
import { runAtTerminal } from '../testing/terminal.ts';

jest.setTimeout(90_000);

const [replica, impostor] = [generateSigningKey(), generateSigningKey()];
let etcd: EtcdServer;
let relay: Relay;
let [home, other]: Home[] = [];
let fingerprint = '';
let running: { readonly child: ChildProcess; readonly boot: string } | undefined;

const origin = (): string => `https://localhost:${relay.port}`;
const environment = (): Record<string, string> => ({ LETTERLOCK_ADDRESS: origin() });
const run = (command: string, at = home!): Promise<CliResult> =>
  runCli(splitCommandLine(command), { home: at, environment: environment() });

/**
 * Starts a server behind the relay, in place of the previous one.
 * @param attest - The server's static identity, or undefined for a server without attestation.
 * @returns The boot fingerprint.
 */
async function start(attest: typeof replica | undefined, prefix = 'letterlock/'): Promise<string> {
  await stop();
  const file = (name: string, text: string): string => {
    writeFileSync(home!.path(name), text, { mode: 0o600 });
    return home!.path(name);
  };
  const { ca, certificate, key } = etcd.credentials!;
  relay.targetPort = await reservePort();
  const flags = {
    store: 'etcd',
    'etcd-endpoints': etcd.endpoint,
    'etcd-ca-file': file('ca.crt', ca),
    'etcd-cert-file': file('client.crt', certificate),
    'etcd-key-file': file('client.key', key),
    'etcd-prefix': prefix,
    'trust-domain': 'test.example',
    'init-certificates': 'anna.crt,ben.crt',
    'listen-direct': `127.0.0.1:${relay.targetPort}`,
    'listen-health': 'none',
    'public-origins': origin(),
    ...(attest === undefined
      ? {}
      : {
          'attest-static-key-file': file('replica.key', attest.keyObject.export({ format: 'pem', type: 'pkcs8' })),
          'attest-static-fingerprints': attest.thumbprint,
        }),
  };
  const child = startCli(['server', ...Object.entries(flags).map(([name, value]) => `--${name}=${value}`)], {
    home: home!,
    timeLimitMilliseconds: 600_000,
  });
  child.stdout?.resume();
  const boot = await new Promise<string>((resolve, reject) => {
    let stderr = '';
    child.stderr?.on('data', (chunk: Buffer) => {
      stderr += chunk.toString();
      const found = /^boot +(\S+)$/m.exec(stderr)?.[1];
      if (found !== undefined) resolve(found);
    });
    child.once('exit', () => reject(new Error(`The server did not start: ${stderr}`)));
  });
  running = { child, boot };
  return boot;
}

async function stop(): Promise<void> {
  relay.cut();
  if (running === undefined) return;
  const exited = once(running.child, 'close');
  running.child.kill('SIGKILL');
  await exited;
  running = undefined;
}

/** Checks whether the service is sealed. The threshold is 1, so a sealed service has received no share. */
const isSealed = async (): Promise<boolean> => (await run('status')).status === 6;
const pins = (at: Home): readonly string[] | undefined =>
  new KnownServersFile(at.config).find(origin())?.bootIdentities;

beforeAll(async () => {
  etcd = await EtcdServer.start();
  relay = await Relay.listen();
  [home, other] = [createHome(), createHome()];
  for (const name of ['anna', 'ben']) await run(`init admin --name ${name}`);
}, buildMilliseconds);
afterAll(async () => {
  await stop();
  relay.close();
  await etcd.close();
  for (const each of [home, other]) each?.[Symbol.dispose]();
});
afterEach(() => relay.cut());

// Each test continues from the state that the previous one left.
describe('a service with a static identity', () => {
  const init = 'init --certificates anna.crt ben.crt --key anna.key -o json';

  test('is not pinned by "init" when --trust-boot names a different identity', async () => {
    const boot = await start(replica, 'another/');
    const result = await run(`${init} --boot ${boot} --trust-boot ${impostor.thumbprint}`);
    expect(result).toMatchObject({ status: 8, stderr: expect.stringContaining('NOT the expected') });
    expect(new KnownServersFile(home!.config).all()).toEqual({});
  });

  test('is initialised through --dial when its address does not lead to it', async () => {
    const boot = await start(undefined, 'dialled/');
    const port = relay.targetPort;
    relay.targetPort = await reservePort();
    using fresh = createHome();
    const file = (name: string): string => home!.path(name);
    const who = `--certificates ${file('anna.crt')} ${file('ben.crt')} --key ${file('anna.key')}`;
    const result = await run(`init ${who} -o json --boot ${boot} --dial 127.0.0.1:${port}`, fresh);
    relay.targetPort = port;
    expect(result).toMatchObject({ status: 0 });
    expect(JSON.parse(result.stdout)).toMatchObject({ address: origin(), bootIdentities: [] });
  });

  test('has its identity pinned by "init"', async () => {
    const boot = await start(replica);
    const result = await run(`${init} --boot ${boot}`);
    expect(result).toMatchObject({ status: 0 });
    expect(JSON.parse(result.stdout)).toMatchObject({ bootIdentities: [replica.thumbprint] });
    ({ fingerprint } = JSON.parse(result.stdout) as { fingerprint: string });
    expect(pins(home!)).toEqual([replica.thumbprint]);
    expect((await run('trust show')).stdout).toContain(replica.thumbprint);
  });

  test('has its identity pinned by "share check", because the pinned instance key vouches for it', async () => {
    expect(await run(`trust add --trust ${fingerprint}`, other)).toMatchObject({ status: 0 });
    expect(pins(other!)).toBeUndefined();
    for (const name of ['anna', 'ben']) {
      const checked = await run(`share check --key ${home!.path(`${name}.key`)}`, name === 'ben' ? other : home);
      expect(checked).toMatchObject({ status: 0, stdout: expect.stringContaining(replica.thumbprint) });
    }
    expect(pins(other!)).toEqual([replica.thumbprint]);
  });

  test('receives a share after a restart without a prompt', async () => {
    await start(replica);
    expect(await isSealed()).toBe(true);
    expect(await run('unseal --key anna.key')).toMatchObject({ status: 0 });
  });

  test.each([
    { name: 'a different static identity', identity: impostor, expectedText: 'NOT the expected' },
    { name: 'no static identity', identity: undefined, expectedText: 'it has no attestation' },
  ])('stays sealed when an impostor with the stolen store has $name', async ({ identity, expectedText }) => {
    const boot = await start(identity);
    for (const flags of ['', ` --boot ${boot}`, ` --trust-boot ${impostor.thumbprint}`]) {
      const { status, stderr } = await run(`unseal --key anna.key${flags}`);
      expect({ status, stderr }).toEqual({ status: 8, stderr: expect.stringContaining(expectedText) });
    }
    expect(await isSealed()).toBe(true);
    expect(pins(home!)).toEqual([replica.thumbprint]);
  });

  test('unseals a new replica after "trust add --boot-identity" has pinned its identity', async () => {
    await start(impostor);
    const added = await run(`trust add --boot-identity ${impostor.thumbprint}`);
    expect(added).toMatchObject({ status: 0, stdout: expect.stringContaining(impostor.thumbprint) });
    expect(await run('unseal --key anna.key')).toMatchObject({ status: 0 });
  });

  test('fails "share check" when its identity is not pinned, even though the instance key signs', async () => {
    const checked = await run(`share check --key ${home!.path('ben.key')}`, other);
    expect(checked).toMatchObject({ status: 8, stderr: expect.stringContaining('NOT the expected') });
  });

  test('has its identity pinned at the first contact only after the admin confirms it', async () => {
    await start(replica);
    using fresh = createHome();
    const file = new KnownServersFile(fresh.config);
    file.put(origin(), { ...new KnownServersFile(home!.config).find(origin())!, bootIdentities: [], shares: {} });
    const command = `unseal --accept-unpinned-share --key ${home!.path('anna.key')}`;

    expect(await run(command, fresh)).toMatchObject({ status: 2, stderr: expect.stringContaining('--trust-boot') });
    const wrong = await run(`${command} --trust-boot ${impostor.thumbprint}`, fresh);
    expect(wrong).toMatchObject({ status: 8 });
    const no = await runAtTerminal(splitCommandLine(command), [['not pinned on this machine', 'no\r']], {
      home: fresh,
      environment: environment(),
    });
    expect([no.status, await isSealed(), pins(fresh)]).toEqual([8, true, []]);
    const yes = await runAtTerminal(splitCommandLine(command), [['not pinned on this machine', 'yes\r']], {
      home: fresh,
      environment: environment(),
    });
    expect(yes.output).toContain(replica.thumbprint);
    expect([yes.status, pins(fresh)]).toEqual([0, [replica.thumbprint]]);
  });
});
