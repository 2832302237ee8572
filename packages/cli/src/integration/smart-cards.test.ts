/**
 * Tests keys on smart cards with the real CLI, the real pkcs11-tool and SoftHSM. The test of docs/how-to/smart-cards.md
 * covers unsealing.
 * @module
 */
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { once } from 'node:events';
import { createECDH, createPrivateKey, createPublicKey, X509Certificate } from 'node:crypto';
import { mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { identityOf } from '@letterlock/client';
import { KeptBinding } from '@letterlock/client/testing/kept-binding';
import { importSealingKey, decryptJwe, encryptJweSync, readRelease, toVerifyingKey } from '@letterlock/crypto';
import { typ } from '@letterlock/protocol';
import { readCardKeys } from '../pkcs11/card-key.ts';
import type { PinContext } from '../pkcs11/card-pin.ts';
import { summariseResult, matchUsageError } from '../testing/refusal.ts';
import { createHome, runCli, startCli, splitCommandLine, type Home } from '../testing/run-cli.ts';
import { cardInstallMilliseconds, createSoftCards, type SoftCards } from '../testing/soft-cards.ts';
import { runAtTerminal } from '../testing/terminal.ts';

const pin = '738251';
const tokens = [
  { token: 'ec', type: 'EC:prime256v1' },
  { token: 'ec384', type: 'EC:secp384r1' },
  { token: 'rsa', type: 'rsa:3072' },
] as const;
let cards: SoftCards;
let home: Home;

jest.setTimeout(180_000);

beforeAll(() => {
  cards = createSoftCards();
  home = createHome();
  for (const { token, type } of tokens) {
    cards.createCardToken(token, pin);
    cards.createKeyPair({ token, pin, type, label: 'admin', id: '01' });
  }
  cards.createCardToken('empty', pin);
  cards.createCardToken('odd', pin);
  cards.createKeyPair({ token: 'odd', pin, type: 'EC:prime256v1', label: 'one', id: '01' });
  cards.createKeyPair({ token: 'odd', pin, type: 'EC:prime256v1', label: 'two', id: '02', usages: ['--usage-sign'] });
  cards.createKeyPair({ token: 'odd', pin, type: 'EC:prime256v1', label: 'public only', id: '03' });
  cards.tool(['--token-label', 'odd', '--login', '--pin', pin, '--delete-object', '--type', 'privkey', '--id', '03']);
  cards.createKeyPair({ token: 'odd', pin, type: 'rsa:2048', label: 'small', id: '04' });
  cards.createCardToken('shared', pin);
  for (const label of ['one', 'two'])
    cards.createKeyPair({ token: 'shared', pin, type: 'EC:prime256v1', label, id: '16' });
  cards.createCardToken('twice', pin);
  cards.createCardToken('twice', pin);
  // A PATH with only the programs that the launcher needs, and therefore without pkcs11-tool.
  mkdirSync(home.path('bin'));
  for (const name of ['readlink', 'dirname']) symlinkSync(`/usr/bin/${name}`, home.path(`bin/${name}`));
  symlinkSync(process.execPath, home.path('bin/node'));
  writeFileSync(home.path('pin'), `${pin}\n`, { mode: 0o600 });
  writeFileSync(home.path('open-pin'), pin, { mode: 0o644 });
  writeFileSync(home.path('empty-pin'), '\n', { mode: 0o600 });
}, cardInstallMilliseconds);

afterAll(() => {
  cards[Symbol.dispose]();
  home[Symbol.dispose]();
});

const uri = (path: string, pinSource = '&pin-source=env:CARD_PIN'): string =>
  `pkcs11:${path}?module-path=${cards.module}${pinSource}`;
const environment = (): Readonly<Record<string, string>> => ({ ...cards.environment, CARD_PIN: pin });
const run = (command: string, key: string, changed: Readonly<Record<string, string>> = {}) =>
  runCli([...splitCommandLine(command), '--key', key], { home, environment: { ...environment(), ...changed } });
/** Builds a context that has no terminal and no output. */
const buildSilentContext = (): PinContext => ({
  environment: environment(),
  terminal: {} as never,
  output: {} as never,
});

describe('a key on a card', () => {
  test.each(tokens)('is shown without a PIN when its type is $type', async ({ token }) => {
    const shown = await runCli(['key', 'show', uri(`token=${token}`, ''), '-o', 'json'], {
      home,
      environment: environment(),
    });
    expect(shown).toMatchObject({ status: 0, stderr: '' });
    const { id, receiving } = JSON.parse(shown.stdout) as { id: string; receiving: { thumbprint: string } };
    expect(id).toMatch(/^[\w-]{43}$/);
    expect(receiving.thumbprint).toBe(id);
  });

  test.each(tokens)('signs a keyset and a verifiable certificate when its type is $type', async ({ token }) => {
    const keyset = await run('key show --keyset --quiet', uri(`token=${token};object=admin`));
    expect(keyset).toMatchObject({ status: 0, stderr: '' });
    const certificate = await run('key certificate', uri(`token=${token};id=%01;type=private`));
    const read = new X509Certificate(certificate.stdout);
    expect(read.verify(read.publicKey)).toBe(true);
    const { kid } = JSON.parse(Buffer.from(keyset.stdout.split('.')[0]!, 'base64url').toString()) as { kid: string };
    expect(kid).toBe(toVerifyingKey(read.publicKey).thumbprint);
  });

  test.each(tokens)('decrypts a share that was encrypted to it when its type is $type', async ({ token }) => {
    const keys = await readCardKeys(buildSilentContext(), uri(`token=${token}`), { needsPrivate: true });
    const to = importSealingKey(keys.openingKeys[0].jwk);
    const plaintext = Buffer.from('a share of thirty-three octets ..');
    const jwe = encryptJweSync({ typ: typ.share, to, header: { inst: 'A'.repeat(22), gen: 1, x: 1 }, plaintext });
    const opened = await decryptJwe(jwe, { typ: typ.share, key: keys.openingKeys[0] });
    expect(Buffer.from(opened.plaintext.expose())).toEqual(plaintext);
    expect(readdirSync(tmpdir()).filter((name) => name.startsWith('letterlock-card-'))).toEqual([]);
  });

  test('signs a release', async () => {
    const digests = `--server-digest sha256:${'a'.repeat(64)} --agent-digest sha256:${'b'.repeat(64)}`;
    const { stdout } = await run(`release sign --number 3 --release-version 1.0.0 ${digests}`, uri('token=ec'));
    const { signingKey } = await readCardKeys(buildSilentContext(), uri('token=ec'), { needsPrivate: false });
    expect(readRelease(stdout.trim())).toMatchObject({ n: 3, key: signingKey.thumbprint });
  });

  test('lets a keeper pass the keys of a binding to pods', async () => {
    const { signingKey, openingKeys } = await readCardKeys(buildSilentContext(), uri('token=ec'), {
      needsPrivate: true,
    });
    await using world = await KeptBinding.start([identityOf(signingKey, openingKeys)]);
    await world.write('db', 1, 'first');
    const child = startCli(['keep', '--binding', 'shop/orders-db', '--without-cluster', '--key', uri('token=ec')], {
      home,
      environment: {
        ...environment(),
        LETTERLOCK_ADDRESS: world.server.origin.replace('127.0.0.1', 'localhost'),
        LETTERLOCK_TRUST: world.server.fingerprint!,
      },
    });
    const exited = once(child, 'exit');
    using pod = await world.addPod('orders-1');
    await pod.offered(1);
    expect(await pod.read('db')).toBe('first');
    child.kill('SIGTERM');
    await exited;
  });

  test('computes an ECDH shared secret that starts with a zero byte', async () => {
    // Import a known key into the card, so that the test can search for a suitable peer key. One in 256 is suitable.
    const own = createECDH('prime256v1');
    own.generateKeys();
    let ephemeral = createECDH('prime256v1');
    do {
      ephemeral = createECDH('prime256v1');
      ephemeral.generateKeys();
    } while (ephemeral.computeSecret(own.getPublicKey())[0] !== 0);
    const toJwk = (key: typeof own) => ({
      kty: 'EC',
      crv: 'P-256',
      x: key.getPublicKey().subarray(1, 33).toString('base64url'),
      y: key.getPublicKey().subarray(33).toString('base64url'),
    });
    const privateKey = createPrivateKey({
      key: { ...toJwk(own), d: own.getPrivateKey().toString('base64url').padStart(43, 'A') },
      format: 'jwk',
    });
    writeFileSync(home.path('own.der'), privateKey.export({ format: 'der', type: 'pkcs8' }));
    writeFileSync(home.path('own.pub'), createPublicKey(privateKey).export({ format: 'der', type: 'spki' }));
    cards.createCardToken('zero', pin);
    for (const [type, file] of [
      ['privkey', 'own.der'],
      ['pubkey', 'own.pub'],
    ] as const) {
      const usages = type === 'privkey' ? ['--usage-derive'] : [];
      const write = ['--write-object', home.path(file), '--type', type, '--id', '09', ...usages];
      cards.tool(['--token-label', 'zero', '--login', '--pin', pin, ...write]);
    }
    const keys = await readCardKeys(buildSilentContext(), uri('token=zero'), { needsPrivate: true });
    const agreed = keys.openingKeys[0].device!.agree(createPublicKey({ key: toJwk(ephemeral), format: 'jwk' }))!;
    expect(Buffer.from(agreed.expose())).toEqual(own.computeSecret(ephemeral.getPublicKey()));
  });

  test('takes its PIN from a file, or from a prompt that does not echo it', async () => {
    const byFile = await run('key certificate', uri('token=ec', `&pin-source=file:${home.path('pin')}`));
    expect(byFile).toMatchObject({ status: 0, stderr: '' });
    const typed = await runAtTerminal(
      ['key', 'certificate', '--key', uri('token=ec', '')],
      [['PIN of ec', `${pin}\r`]],
      { home, environment: environment() },
    );
    expect(typed.status).toBe(0);
    expect(typed.output).toContain('BEGIN CERTIFICATE');
    expect(typed.output).not.toContain(pin);
  });
});

describe('the CLI reports the cause when a card cannot be used', () => {
  const sign = 'key certificate';
  test.each([
    {
      name: 'pkcs11-tool is not installed',
      command: () => run(sign, uri('token=ec'), { PATH: home.path('bin') }),
      expectedText: /pkcs11-tool is not installed; install OpenSC/,
    },
    {
      name: 'the module does not exist',
      command: () => run(sign, 'pkcs11:token=ec?module-path=/nowhere.so'),
      expectedText: /module cannot be loaded; check module-path/,
    },
    {
      name: 'the module is not a PKCS#11 library',
      command: () => run(sign, 'pkcs11:token=ec?module-path=/bin/sh'),
      expectedText: /module cannot be loaded/,
    },
    {
      name: 'no token matches the URI',
      command: () => run(sign, uri('token=other')),
      expectedText: /no token matches its URI; the tokens are: .*ec \(serial [0-9a-f]+\)/,
    },
    {
      name: 'several tokens match the URI',
      command: () => run(sign, uri('object=admin')),
      expectedText: /several tokens match its URI; choose one with token= or serial=; the tokens are: /,
    },
    {
      name: 'two tokens have the same label',
      command: () => run(sign, uri('token=twice')),
      expectedText: /several tokens/,
    },
    {
      name: 'the token has no keys',
      command: () => run(sign, uri('token=empty')),
      expectedText: /the card lists no keys/,
    },
    {
      name: 'no key has the label in the URI',
      command: () => run(sign, uri('token=ec;object=other')),
      expectedText: /no key matches its URI; the keys are: object=admin;id=%01$/m,
    },
    {
      name: 'several keys match the URI',
      command: () => run(sign, uri('token=odd')),
      expectedText:
        /several keys match its URI; choose one of: (?=.*object=one;id=%01)(?=.*object=public%20only;id=%03)/,
    },
    {
      name: 'no key has the id in the URI',
      command: () => run(sign, uri('token=ec;object=admin;id=%02')),
      expectedText: /no key matches its URI/,
    },
    {
      name: 'two keys have the same id',
      command: () => run(sign, uri('token=shared;object=two;id=%16')),
      expectedText: /another key on it has the same id: object=two;id=%16; give each key a unique id/,
    },
    {
      name: 'the private key is missing',
      command: () => run(sign, uri('token=odd;id=%03')),
      expectedText: /but not the private key; list its contents/,
    },
    {
      name: 'the URI contains a PIN',
      command: () => run(sign, uri('token=ec', `&pin-value=${pin}`)),
      expectedText: /its URI contains a PIN.*change this PIN/,
    },
    {
      name: 'there is neither a PIN source nor a terminal',
      command: () => run(sign, uri('token=ec', '')),
      expectedText: /not a terminal; give the PIN with pin-source=file:/,
    },
    {
      name: 'other users can read the PIN file',
      command: () => run(sign, uri('token=ec', `&pin-source=file:${home.path('open-pin')}`)),
      expectedText: /its mode is 0644, so others can read it \(key_permissions\); chmod 600/,
    },
    {
      name: 'the PIN file is empty',
      command: () => run(sign, uri('token=ec', `&pin-source=file:${home.path('empty-pin')}`)),
      expectedText: /the PIN is empty/,
    },
    {
      name: 'the PIN variable is not set',
      command: () => run(sign, uri('token=ec', '&pin-source=env:NOT_SET')),
      expectedText: /the variable NOT_SET of its pin-source is not set/,
    },
    {
      name: '"key generate" is given a card',
      command: () => run('key generate', uri('token=ec')),
      expectedText: /Cannot create a key: the key is on a card; name a file/,
    },
    {
      name: '"identity rotate" is given a card',
      command: () => run('identity rotate', uri('token=ec')),
      expectedText: /Cannot rotate: the key is on a card/,
    },
  ])('$name', async ({ command, expectedText }) => {
    const result = await summariseResult(command());
    expect(result).toEqual(matchUsageError(expectedText));
    expect(result.stderr).not.toContain(pin);
  });

  test('the PIN is wrong, and the next run warns of the failed attempt', async () => {
    const wrong = await run(sign, uri('token=rsa'), { CARD_PIN: '000000' });
    expect(wrong).toMatchObject({ status: 3, stdout: '' });
    expect(wrong.stderr).toMatch(/the PIN is wrong; .*this attempt was counted/);
    expect(wrong.stderr).not.toContain('000000');
    const right = await run(sign, uri('token=rsa'));
    expect(right.status).toBe(0);
    expect(right.stderr).toMatch(/A wrong PIN was entered earlier: the card locks after/);
  });

  test('the key does not permit key agreement', async () => {
    const keys = await readCardKeys(buildSilentContext(), uri('token=odd;object=two'), { needsPrivate: true });
    const { keyObject, device } = keys.openingKeys[0];
    expect(() => device!.agree(keyObject)).toThrow('the key does not permit this operation');
  });

  test('doctor reports that the key is on a card', async () => {
    const { stdout } = await run('doctor', uri('token=ec'));
    expect(stdout).toMatch(/ok +key: on a card, id [\w-]{43}/);
  });
});

test('a profile in config.yaml can name a key on a card', async () => {
  const other = createHome();
  mkdirSync(other.config, { recursive: true });
  writeFileSync(`${other.config}/config.yaml`, `profile: me\nprofiles:\n  me:\n    key: '${uri('token=ec')}'\n`);
  const shown = await runCli(splitCommandLine('key show --quiet'), { home: other, environment: environment() });
  expect(shown).toMatchObject({ status: 0, stderr: '' });
  other[Symbol.dispose]();
});
