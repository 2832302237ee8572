import { describe, expect, test } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { identityOf, verifyKeyset } from '@letterlock/client';
import { readKeyFile } from '../files/key-file.ts';
import { KnownIdentitiesFile } from '../state/known-identities.ts';
import { KnownServersFile } from '../state/known-servers.ts';
import { usePeople } from '../testing/people.ts';
import { finish, runCli, splitCommandLine } from '../testing/run-cli.ts';

const people = usePeople();

describe('an identity', () => {
  test('registers with an admission file that an admin signed, and no other key can use that file', async () => {
    await runCli(splitCommandLine('key generate --out carol.key'), { home: people.home });
    await runCli(splitCommandLine('key generate --out mallory.key'), { home: people.home });
    const id = (await runCli(splitCommandLine('key show --key carol.key -q'), { home: people.home })).stdout.trim();
    const carol = `--key ${people.home.path('carol.key')}`;

    const without = await people.run('writer', `identity register ${carol} --name carol`);
    const permission = await people.run('admin', `identity admit ${id} --out carol.admit`);
    const other = await people.run(
      'writer',
      `identity register --key ${people.home.path('mallory.key')} --evidence carol.admit`,
    );
    const withIt = await people.run('writer', `identity register ${carol} --name carol --evidence carol.admit -o json`);
    const again = await people.run('writer', `identity register ${carol} --name carol`);

    expect([without.status, permission.status, other.status, withIt.status, again.status]).toEqual([4, 0, 4, 0, 0]);
    expect(without.stderr).toContain(`letterlock identity admit ${id}`);
    expect(JSON.parse(withIt.stdout)).toEqual({ id, seq: 1, name: 'carol' });
  });

  test('can be admitted by an admin, but not by another user', async () => {
    await runCli(splitCommandLine('key generate --out dave.key'), { home: people.home });
    const id = (await runCli(splitCommandLine('key show --key dave.key -q'), { home: people.home })).stdout.trim();

    const byWriter = await people.run('writer', `identity admit ${id}`);
    const byAdmin = await people.run('admin', `identity admit ${id}`);
    const registered = await people.run(
      'writer',
      `identity register --key ${people.home.path('dave.key')} --name dave`,
    );

    expect([byWriter.status, byAdmin.status, registered.status]).toEqual([3, 0, 0]);
  });

  test('changes its name when it registers again with a new name', async () => {
    await runCli(splitCommandLine('key generate --out nina.key'), { home: people.home });
    const nina = `--key ${people.home.path('nina.key')}`;
    await people.run('writer', `identity register ${nina} --name nina --admin-key admin.key`);

    const renamed = await people.run('writer', `identity register ${nina} --name nina-2 -o json`);
    const unchanged = await people.run('writer', `identity register ${nina} -o json`);

    expect(JSON.parse(renamed.stdout)).toMatchObject({ seq: 2, name: 'nina-2' });
    expect(JSON.parse(unchanged.stdout)).toMatchObject({ seq: 2 });
  });

  test.each([
    { name: 'no keyset for it, as after a restart', isRegistered: false },
    { name: 'an older keyset, because the key was rotated at another service', isRegistered: true },
  ])('uploads its newest keyset when the service has $name', async ({ isRegistered }) => {
    const file = `oona-${isRegistered}.key`;
    await runCli(splitCommandLine(`key generate --out ${file}`), { home: people.home });
    const register = `identity register --key ${people.home.path(file)} --admin-key admin.key -o json`;
    if (isRegistered) await people.run('writer', register);
    const { signingKey, openingKeys } = readKeyFile(people.home.path(file));
    const { keyset = '' } = identityOf(signingKey, openingKeys, { seq: 5, name: 'oona' });
    new KnownIdentitiesFile(people.home.config).storeKeyset(verifyKeyset(keyset));

    const registered = await people.run('writer', register);

    expect(registered).toMatchObject({ status: 0, stderr: '' });
    expect(JSON.parse(registered.stdout)).toMatchObject({ seq: 5 });
    expect((await people.run('writer', `identity show ${signingKey.thumbprint} --keyset -q`)).stdout.trim()).toBe(
      keyset,
    );
  });

  test('can register the name of a lost identity, but the pin changes only with --force', async () => {
    await runCli(splitCommandLine('key generate --out next.key'), { home: people.home });
    const next = `--key ${people.home.path('next.key')}`;
    const registered = await people.run('writer', `identity register ${next} --name second --admin-key admin.key`);
    const [, advice = ''] = /letterlock (identity show .* --force)/.exec(registered.stderr) ?? [];
    const before = new KnownIdentitiesFile(people.home.config).names();

    await people.run('writer', advice);

    const id = (await runCli(splitCommandLine(`key show ${next} -q`), { home: people.home })).stdout.trim();
    expect(registered.status).toBe(0);
    expect(before['second']).toBe(people.service.people.second.id);
    expect(new KnownIdentitiesFile(people.home.config).names()['second']).toBe(id);
    new KnownIdentitiesFile(people.home.config).pin('second', people.service.people.second.id, true);
  });

  test('opens wraps that were sent before and after it rotated its key', async () => {
    const before = await people.wrap('before');
    const rotated = await people.run('reader', 'identity rotate -o json');
    const after = await people.wrap('after');

    const opened = [await people.run('reader', `open ${before}`), await people.run('reader', `open ${after}`)];

    expect(JSON.parse(rotated.stdout)).toMatchObject({ id: people.service.people.reader.id, seq: 2 });
    expect(opened.map(({ stdout }) => stdout)).toEqual(['before', 'after']);
    expect(readFileSync(people.home.path('reader.key'), 'utf8').match(/BEGIN/g)).toHaveLength(3);
  });

  test('cannot rotate its key if it is not registered or belongs to an admin', async () => {
    await runCli(splitCommandLine('key generate --out ruth.key'), { home: people.home });
    const rotated = [
      await people.run('writer', `identity rotate --key ${people.home.path('ruth.key')}`),
      await people.run('admin', 'identity rotate'),
    ];
    const registered = await people.run('admin', 'identity register');

    for (const { status, stderr } of rotated)
      expect({ status, stderr }).toEqual({
        status: 4,
        stderr: expect.stringContaining('letterlock identity register'),
      });
    expect(registered.stderr).toContain('use a different key');
  });

  test('is refused with status 3 after it is revoked', async () => {
    await runCli(splitCommandLine('key generate --out eve.key'), { home: people.home });
    const eve = `--key ${people.home.path('eve.key')}`;
    await people.run('writer', `identity register ${eve} --name eve --admin-key admin.key`);

    const revoked = await people.run('admin', 'identity revoke eve');
    const shown = await people.run('writer', `identity show reader ${eve}`);

    expect([revoked.status, shown.status]).toEqual([0, 3]);
  });
});

describe('grants', () => {
  test('can be created, explained, listed and deleted', async () => {
    const put = await people.run(
      'admin',
      'grant put --who reader --verbs wrap,destroy --path team-b --for 30d -o json',
    );
    const allowed = await people.run('admin', 'explain --who reader --verb wrap --path team-b/x -o json');
    const listed = await people.run('admin', 'grant list --who reader -o json');
    const deleted = await people.run('admin', 'grant delete --who reader --path team-b');
    const denied = await people.run('admin', 'explain --who reader --verb wrap --path team-b/x -o json');

    const grant = {
      who: people.service.people.reader.id,
      verbs: ['wrap', 'destroy'],
      path: 'team-b',
      until: expect.any(Number),
    };
    expect(JSON.parse(put.stdout)).toEqual({ ...grant, isDone: true });
    expect(JSON.parse(allowed.stdout)).toMatchObject({ allowed: true });
    expect(JSON.parse(listed.stdout)).toEqual({ grants: [grant] });
    expect(deleted).toMatchObject({ status: 0, stderr: '' });
    expect(JSON.parse(denied.stdout)).toMatchObject({ allowed: false });
  });

  test('accept several verbs, and warn when a delete names a path without a grant', async () => {
    const put = await people.run('admin', 'grant put --who reader --path team-c --verbs read write,list');
    const mistyped = await people.run('admin', 'grant delete --who reader --path team-cc');
    await people.run('admin', 'grant delete --who reader --path team-c');
    const again = await people.run('admin', 'grant delete --who reader --path team-c');

    expect(put.stdout).toMatch(/^granted +read, write, list$/m);
    expect(mistyped).toMatchObject({
      status: 0,
      stderr: expect.stringMatching(/no grant of .* there is one on: team-c\.$/m),
    });
    expect(again).toMatchObject({ status: 0, stderr: expect.stringContaining('nor on any other path') });
  });

  test('warn that they have no effect below k8s/', async () => {
    const put = await people.run('admin', 'grant put --who reader --path k8s/shop --verbs read');
    expect(put).toMatchObject({ status: 0, stderr: expect.stringContaining('This grant has no effect') });
  });

  test('give no permissions to pods or admins', async () => {
    const pods = 'spiffe://test.example/ns/shop/sa/orders';
    const put = await people.run('admin', `grant put --who ${pods} --verbs wrap --path team-b`);
    await people.run('admin', 'grant put --who second --verbs wrap --path team-b');
    const pod = `${pods}/pod/0f4a1c7e-2b39-4c52-9c0e-5a1f7d3e8b60`;
    const explained = [pod, 'second'].map((who) =>
      people.run('admin', `explain --who ${who} --verb wrap --path team-b/x`),
    );

    expect(put).toMatchObject({ status: 0, stderr: expect.stringContaining('This grant has no effect') });
    expect(await Promise.all(explained)).toEqual([
      expect.objectContaining({
        stdout: expect.stringMatching(/^denied\nDenied: pods get permissions only from SecretBindings/),
      }),
      expect.objectContaining({
        stdout: expect.stringMatching(/^denied\nDenied: an admin key cannot read or write secrets/),
      }),
    ]);
  });

  test.each([
    { name: 'an unknown verb', command: 'grant put --who reader --verbs warp --path a' },
    { name: 'a path with a dot segment', command: 'grant put --who reader --verbs wrap --path a/../b' },
    { name: 'a missing path', command: 'grant put --who reader --verbs wrap' },
    { name: 'a name that is not pinned', command: 'grant put --who nobody --verbs wrap --path a' },
  ])('are refused with status 2 for $name', async ({ command }) => {
    expect((await people.run('admin', command)).status).toBe(2);
  });
});

describe('seal and unseal', () => {
  const pins = () => new KnownServersFile(people.home.config);

  test('a sealed service refuses requests until an admin gives a share that was checked and pinned', async () => {
    const checked = await people.run('admin', 'share check -o json');
    const checkedAgain = await people.run('admin', 'share check -o json');
    const id = await people.wrap('stored before the seal');
    const sealed = await people.run('admin', 'seal -o json');
    const refused = [
      await people.run('writer', 'wrap --to reader --path team-a/db', 'x'),
      await people.run('reader', `open ${id}`),
      await people.run('writer', 'status'),
    ];
    const status = await people.run('admin', 'unseal --status');
    const unpinned = await people.run('second', 'unseal');
    const unsealed = await people.run('admin', 'unseal -o json');
    const opened = await people.run('reader', `open ${id}`);

    expect(JSON.parse(checked.stdout)).toMatchObject({
      generation: 1,
      isNew: true,
      boot: people.service.bootFingerprint,
    });
    expect(JSON.parse(checkedAgain.stdout)).toMatchObject({ isNew: false });
    expect(JSON.parse(sealed.stdout)).toMatchObject({ state: 'sealed' });
    expect(refused.map((result) => result.status)).toEqual([6, 6, 6]);
    expect(status.status).toBe(6);
    expect(status.stdout).toMatch(/^missing +admin \(.*second \(/m);
    expect(unpinned).toMatchObject({ status: 2, stderr: expect.stringContaining('--accept-unpinned-share') });
    expect(JSON.parse(unsealed.stdout)).toMatchObject({ state: 'unsealed' });
    expect(opened.stdout).toBe('stored before the seal');
  });

  test('the new key is retained when the service accepts a rotation, the response is lost, and the retry is refused', async () => {
    await runCli(splitCommandLine('key generate --out rita.key'), { home: people.home });
    const rita = `--key ${people.home.path('rita.key')}`;
    await people.run('writer', `identity register ${rita} --name rita --admin-key admin.key`);
    await people.run('admin', 'share check');
    const { relay } = people.service;
    const hasNewKey = (): boolean => readFileSync(people.home.path('rita.key'), 'utf8').match(/BEGIN/g)?.length === 3;
    const sent = Promise.withResolvers<void>();
    relay.decideChunk = () => {
      if (!hasNewKey()) return 'pass';
      sent.resolve();
      return 'pass-without-answer';
    };
    const rotating = finish(people.start('writer', `identity rotate ${rita}`));
    await sent.promise;
    // Give the service time to process the request.
    await delay(500);
    relay.decideChunk = () => 'pass';
    await people.run('admin', 'seal');
    relay.cut();
    const rotated = await rotating;
    await people.run('admin', 'unseal');

    const id = (await people.run('writer', 'wrap --to rita --path team-a/db --quiet', 'for the new key')).stdout;

    expect(rotated).toMatchObject({ status: 6, stderr: expect.stringContaining('letterlock identity register --key') });
    expect((await people.run('writer', `open ${id.trim()} ${rita}`)).stdout).toBe('for the new key');
  });

  test('unseal gives no share that differs from its pin, and none to a process with an unverified boot fingerprint', async () => {
    const known = pins().find(people.service.origin)!;
    const { admin } = people.service.people;
    const share = known.shares![admin.id]!;
    pins().put(people.service.origin, {
      ...known,
      shares: {
        [admin.id]: {
          ...share,
          commitment: `${share.commitment.startsWith('A') ? 'B' : 'A'}${share.commitment.slice(1)}`,
        },
      },
    });
    await people.run('admin', 'seal');

    const wrongShare = await people.run('admin', 'unseal');
    pins().put(people.service.origin, { ...known, shares: { [admin.id]: { ...share, boot: admin.id } } });
    const unknownBoot = await people.run('admin', 'unseal');
    const wrongBoot = await people.run('admin', `unseal --boot ${admin.id}`);
    const { stdout: state } = await people.run('admin', 'status -q');
    const rightBoot = await people.run('admin', `unseal --boot ${people.service.bootFingerprint}`);

    expect([wrongShare.status, unknownBoot.status, wrongBoot.status, state, rightBoot.status]).toEqual([
      8,
      2,
      8,
      'sealed\n',
      0,
    ]);
    expect(unknownBoot.stderr).toMatch(/not a terminal; .*--boot/);
  });

  test('an admin whose share is not pinned can unseal with --accept-unpinned-share', async () => {
    await people.run('admin', 'seal');

    const { status } = await people.run(
      'second',
      `unseal --accept-unpinned-share --boot ${people.service.bootFingerprint}`,
    );

    expect(status).toBe(0);
  });
});

describe('letterlock init', () => {
  test('refuses a service that is already initialised', async () => {
    await runCli(splitCommandLine('init admin --name zoe'), { home: people.home });

    const { status, stderr } = await people.run(
      'admin',
      `init --certificates zoe.crt --boot ${people.service.bootFingerprint}`,
    );

    expect(status).toBe(2);
    expect(stderr).toContain('it is unsealed');
  });

  test('"init admin" creates a key and a certificate, and prints the id', async () => {
    const { stdout } = await runCli(splitCommandLine('init admin --name yves -o json'), { home: people.home });
    const shown = await runCli(splitCommandLine('key show --key yves.key -q'), { home: people.home });

    expect(JSON.parse(stdout)).toEqual({ id: shown.stdout.trim(), key: 'yves.key', certificate: 'yves.crt' });
    expect(readFileSync(people.home.path('yves.crt'), 'utf8')).toContain('BEGIN CERTIFICATE');
  });
});
