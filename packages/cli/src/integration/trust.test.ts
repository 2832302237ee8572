import { beforeEach, describe, expect, test } from '@jest/globals';
import { chmodSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { inspectServer } from '@letterlock/client';
import { reservePort } from '@letterlock/server/testing/ports';
import { KnownIdentitiesFile } from '../state/known-identities.ts';
import { KnownServersFile, type KnownServer } from '../state/known-servers.ts';
import { openSeenHolders } from '../state/seen-file.ts';
import { usePeople } from '../testing/people.ts';
import { createHome, runCli, splitCommandLine } from '../testing/run-cli.ts';

const people = usePeople();
const otherFingerprint = 'KWYlWrz4ZyBmLN7j6_dFpeLI0DFzpiW6ZmGVYxVxPyI';
let pins: KnownServersFile;
let pin: KnownServer;

beforeEach(() => {
  pins = new KnownServersFile(people.home.config);
  pin = {
    fingerprint: people.service.fingerprint,
    instance: 'AAAAAAAAAAAAAAAAAAAAAA',
    trustDomain: 'test.example',
    pinnedAt: 1_790_000_000,
  };
  pins.put(people.service.origin, pin);
});

describe('a first contact', () => {
  test('exits with 2 instead of hanging when there is no terminal and no --trust', async () => {
    pins.remove(people.service.origin);

    const { status, stderr, stdout } = await people.run('writer', 'identity show');

    expect({ status, stdout }).toEqual({ status: 2, stdout: '' });
    expect(stderr).toMatch(/standard input is not a terminal; .*--trust/);
    expect(pins.all()).toEqual({});
  });

  test('accepts only the fingerprint that --trust names', async () => {
    pins.remove(people.service.origin);

    const right = await people.run('writer', `identity show --trust ${people.service.fingerprint}`);
    const wrong = await people.run('writer', `identity show --trust ${otherFingerprint}`);

    expect([right.status, wrong.status]).toEqual([0, 8]);
    expect(wrong.stderr).toContain(otherFingerprint);
    expect(wrong.stderr).toContain(people.service.fingerprint);
  });

  test('pins nothing when "trust add --trust" names a different fingerprint', async () => {
    using home = createHome();

    const { status, stderr } = await runCli(
      splitCommandLine(`trust add --address ${people.service.origin} --trust ${otherFingerprint}`),
      { home },
    );

    expect(status).toBe(8);
    // Nothing is pinned yet, so the advice must not suggest replacing a pin.
    expect(stderr).toMatch(`its fingerprint is ${people.service.fingerprint}, not ${otherFingerprint}; compare`);
    expect(stderr).not.toContain('--replace');
    expect(new KnownServersFile(home.config).all()).toEqual({});
  });

  test('pins the service when "trust add --trust" names its fingerprint', async () => {
    using home = createHome();

    const { status } = await runCli(
      splitCommandLine(`trust add --address ${people.service.origin} --trust ${people.service.fingerprint}`),
      { home },
    );

    expect(status).toBe(0);
    expect(new KnownServersFile(home.config).find(people.service.origin)).toMatchObject({
      fingerprint: people.service.fingerprint,
      trustDomain: 'test.example',
    });
  });
});

describe('a changed fingerprint', () => {
  const commands = [
    'identity show',
    'wrap --to reader --path team-a/db',
    'status',
    'trust add',
    'trust export',
    'seal',
    'doctor',
  ];

  test.each(commands)('stops "%s", which shows both fingerprints', async (command) => {
    pins.put(people.service.origin, { ...pin, fingerprint: otherFingerprint });

    const { status, stderr, stdout } = await people.run('writer', command, 'x');

    expect(status).toBe(command === 'doctor' ? 1 : 8);
    expect(stderr + stdout).toContain(otherFingerprint);
    expect(stderr + stdout).toContain(people.service.fingerprint);
    expect(pins.find(people.service.origin)?.fingerprint).toBe(otherFingerprint);
  });

  test('is not overruled by --trust', async () => {
    pins.put(people.service.origin, { ...pin, fingerprint: otherFingerprint });

    const { status } = await people.run('writer', `identity show --trust ${people.service.fingerprint}`);

    expect(status).toBe(8);
  });

  test('is replaced by "trust add --replace", which forgets the shares of the previous instance', async () => {
    pins.put(people.service.origin, {
      ...pin,
      fingerprint: otherFingerprint,
      shares: {
        [people.service.people.admin.id]: {
          instance: 'AAAAAAAAAAAAAAAAAAAAAA',
          generation: 1,
          commitment: otherFingerprint,
          boot: otherFingerprint,
        },
      },
    });

    const { status } = await people.run('writer', `trust add --replace --trust ${people.service.fingerprint}`);

    expect(status).toBe(0);
    expect(pins.find(people.service.origin)).toMatchObject({ fingerprint: people.service.fingerprint });
    expect(pins.find(people.service.origin)?.shares).toBeUndefined();
  });

  test('retains the checkpoint number and the known keepers when only the instance key was rotated', async () => {
    const { origin, fingerprint } = people.service;
    const { instance } = await inspectServer(origin);
    pins.put(origin, { ...pin, instance: instance!, fingerprint: otherFingerprint, checkpoint: 7 });
    const holders = openSeenHolders(join(people.home.state, 'known-bindings.json'));
    holders.forService(otherFingerprint).set('shop/db', [otherFingerprint]);

    const { status } = await people.run('writer', `trust add --replace --trust ${fingerprint}`);

    expect(status).toBe(0);
    expect(pins.find(origin)).toMatchObject({ fingerprint, checkpoint: 7 });
    expect(holders.forService(fingerprint).get('shop/db')).toEqual([otherFingerprint]);
  });
});

describe('known-servers.json', () => {
  test.each([
    {
      name: 'other users can write to it',
      spoil: (path: string) => chmodSync(path, 0o622),
      message: /others can write it; .*chmod 600/,
    },
    { name: 'it is not valid JSON', spoil: (path: string) => writeFileSync(path, '{"a":'), message: /is damaged/ },
    {
      name: 'it has an invalid entry',
      spoil: (path: string) => writeFileSync(path, '{"https://a.example":{"fingerprint":"x"}}'),
      message: /is damaged/,
    },
  ])('is not trusted when $name', async ({ spoil, message }) => {
    spoil(pins.path);

    const { status, stderr } = await people.run('writer', 'identity show');

    expect(status).toBe(8);
    expect(stderr).toMatch(message);
    writeFileSync(pins.path, '{}', { mode: 0o600 });
    chmodSync(pins.path, 0o600);
  });

  test('is listed, shown and emptied by the "trust" commands', async () => {
    const listed = await people.run('writer', 'trust list -o json');
    const shown = await people.run('writer', 'trust show --quiet');
    const removed = await people.run('writer', 'trust remove');

    expect(JSON.parse(listed.stdout)).toEqual({
      servers: [
        {
          address: people.service.origin,
          fingerprint: people.service.fingerprint,
          trustDomain: 'test.example',
          pinnedAt: 1_790_000_000,
        },
      ],
    });
    expect(shown.stdout).toBe(`${people.service.fingerprint}\n`);
    expect(removed.status).toBe(0);
    expect(pins.all()).toEqual({});
  });
});

describe('letterlock trust export', () => {
  test('writes a PEM certificate with which other tools can verify the service', async () => {
    const { status } = await people.run('writer', 'trust export --out ca.crt --force');

    expect(status).toBe(0);
    expect(readFileSync(people.home.path('ca.crt'), 'utf8')).toMatch(/^-----BEGIN CERTIFICATE-----\n/);
  });
});

describe('pinned identities', () => {
  test('a pinned name cannot be moved to another id without --force', async () => {
    const { admin, reader } = people.service.people;

    const other = await people.run('writer', `identity show ${reader.id} --pin admin`);
    const same = await people.run('writer', `identity show ${reader.id} --pin reader`);
    const second = await people.run('writer', `identity show ${reader.id} --pin robert`);

    expect([other.status, same.status]).toEqual([8, 0]);
    expect(second.stdout).toMatch(/^pinned as +robert$/m);
    expect(other.stderr).toContain(`The name admin is pinned to ${admin.id}`);
    expect(other.stderr).toContain('--force');
  });

  test('an identity that uses the pinned name of another causes a warning', async () => {
    await runCli(splitCommandLine('key generate --out impostor.key --force'), { home: people.home });
    const register = `identity register --key ${people.home.path('impostor.key')} --admin-key admin.key --name reader`;

    const { status, stdout, stderr } = await people.run('writer', `${register} -o json`);
    const { id } = JSON.parse(stdout) as { readonly id: string };
    const shown = await people.run('writer', `identity show ${id}`);

    expect(status).toBe(0);
    expect(shown.stderr).toMatch(/Warning: \S{43} calls itself reader, but you know that name as \S{43}/);
    expect(stderr).toContain(`Warning: The name reader is still pinned to ${people.service.people.reader.id}`);
    expect(new KnownIdentitiesFile(people.home.config).resolve('reader')).toBe(people.service.people.reader.id);
  });

  test('a keyset that is older than one seen before is refused', async () => {
    const path = `${people.home.config}/known-identities.json`;
    const content = JSON.parse(readFileSync(path, 'utf8')) as { keysets: Record<string, object> };
    const { id, keyset } = people.service.people.reader;
    writeFileSync(path, JSON.stringify({ ...content, keysets: { ...content.keysets, [id]: { seq: 9, keyset } } }));

    writeFileSync(people.home.path('old.keyset'), keyset!);
    const offline = 'wrap --offline --to reader --path team-a/db --out envelope.json --keyset old.keyset';

    const fetched = await people.run('writer', 'wrap --to reader --path team-a/db', 'x');
    const given = await people.run('writer', offline, 'x');

    writeFileSync(path, JSON.stringify(content));
    expect([fetched.status, given.status]).toEqual([8, 8]);
    expect(fetched.stderr).toContain('its sequence number is 1, but this client has already seen 9');
    expect(given.stderr).toContain('has number 1, and the newer number 9 was seen before');
  });

  test('a name that is not pinned is refused with the command that pins it', async () => {
    const { status, stderr } = await people.run('writer', 'wrap --to nobody --path team-a/db', 'x');

    expect(status).toBe(2);
    expect(stderr).toContain('identity show ID --pin nobody');
  });
});

describe('"doctor" with several addresses', () => {
  test('checks each address, and names the one that does not respond', async () => {
    pins.put(people.service.origin, pin);
    const silent = `https://localhost:${await reservePort()}`;

    const { status, stdout } = await people.run(
      'writer',
      `doctor --address ${people.service.origin},${silent} -o json`,
    );

    const findings = (
      JSON.parse(stdout) as { readonly checks: readonly { check: string; level: string; found: string }[] }
    ).checks;
    const services = findings.filter(({ check }) => check === 'service');
    expect(status).toBe(1);
    expect(services.map(({ level }) => level)).toEqual(['ok', 'fail']);
    expect(services.map(({ found }) => found.includes('localhost'))).toEqual([true, true]);
    expect(services[1]!.found).toContain(silent.slice('https://'.length));
  });
});
