import { writeFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { reservePort } from '@letterlock/server/testing/ports';
import { KnownServersFile } from '../state/known-servers.ts';
import { usePeople } from '../testing/people.ts';
import { createHome, runCli, splitCommandLine, type Home, type CliResult } from '../testing/run-cli.ts';

const people = usePeople();
const other = { origin: `https://127.0.0.1:${await reservePort()}`, fingerprint: 'A'.repeat(43) };

const run = (home: Home, command: string, environment = {}): Promise<CliResult> =>
  runCli(splitCommandLine(command), { home, environment });

function addPin(home: Home, more = ''): Promise<CliResult> {
  return run(home, `trust add --address ${people.service.origin} --trust ${people.service.fingerprint} ${more}`);
}

function rememberAnother(home: Home, origin: string): KnownServersFile {
  const pins = new KnownServersFile(home.config);
  pins.put(origin, { fingerprint: other.fingerprint, instance: 'I', trustDomain: 'other.example', pinnedAt: 1 });
  pins.remember([origin], [], false);
  return pins;
}

test('later commands use the address until its pin is removed, unless they name another one', async () => {
  using home = createHome();

  expect((await addPin(home)).stdout).toMatch(/^remembered +later commands need no --address$/m);

  expect(JSON.parse((await run(home, 'status --json')).stdout)).toMatchObject({
    address: people.service.origin,
    isVerified: true,
  });
  expect((await run(home, 'status', { LETTERLOCK_ADDRESS: other.origin })).status).toBe(7);
  expect((await run(home, 'trust remove')).status).toBe(0);
  expect((await run(home, 'status')).stderr).toContain('no address is given');
});

test('the address of a profile is not remembered', async () => {
  using home = people.service.createHome();
  writeFileSync(`${home.config}/config.yaml`, `profiles:\n  prod:\n    address: ${people.service.origin}\n`);

  expect((await run(home, 'trust add --profile prod')).status).toBe(0);

  expect((await run(home, 'status')).stderr).toContain('no address is given');
});

test('commands do not guess between two services; --trust or "trust add --default" chooses one', async () => {
  using home = createHome();
  const pins = rememberAnother(home, other.origin);
  await addPin(home);

  const ambiguous = await run(home, 'status');
  const byFingerprint = await run(home, `status --trust ${people.service.fingerprint}`);
  await addPin(home, '--default');

  expect(ambiguous.status).toBe(2);
  expect(ambiguous.stderr).toContain(`several services are remembered (${other.origin}, ${people.service.origin})`);
  expect(byFingerprint.status).toBe(0);
  expect((await run(home, 'status')).status).toBe(0);
  expect(pins.find(other.origin)?.fingerprint).toBe(other.fingerprint);
});

test('the address stays remembered when its pin is replaced', async () => {
  using home = createHome();
  rememberAnother(home, people.service.origin);

  expect((await run(home, `trust add --replace --trust ${people.service.fingerprint}`)).status).toBe(0);

  expect((await run(home, 'status')).status).toBe(0);
});

test('--dial is remembered with its address, and replaces an earlier address of the same service', async () => {
  using home = createHome();
  const dial = `127.0.0.1:${people.service.relay.port}`;
  await addPin(home);

  await run(home, `trust add --address ${other.origin} --dial ${dial} --trust ${people.service.fingerprint}`);

  expect(JSON.parse((await run(home, 'status --json')).stdout)).toMatchObject({ address: other.origin });
});
