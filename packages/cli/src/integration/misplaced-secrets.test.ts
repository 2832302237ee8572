import { describe, expect, test } from '@jest/globals';
import { generateKeyPairSync } from 'node:crypto';
import { chmodSync, copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { detectSecretFormat } from '@letterlock/protocol';
import { describeCommands, describeGlobalOptions, type CommandDescription } from '../program/build-program.ts';
import { buildService } from '../connection/service.ts';
import { KnownIdentitiesFile } from '../state/known-identities.ts';
import { finish, startProgram } from '../testing/run-cli.ts';
import { usePeople } from '../testing/people.ts';
import type { Run } from '../testing/run-many.ts';

const people = usePeople();
const encrypted = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({
  format: 'pem',
  type: 'pkcs8',
  cipher: 'aes-256-cbc',
  passphrase: 'x',
});
// These two commands run until they are stopped. The server's settings have their own test.
const commands = (await describeCommands()).filter(({ name }) => name !== 'server' && name !== 'dev');

/** Secrets to put in the wrong place. None is a valid address, so none can cause a DNS lookup. */
const secrets = [
  { kind: 'a passphrase', secret: 'hunter2 Kq8!' },
  { kind: 'a PEM block', secret: '-----BEGIN PRIVATE KEY-----\nMC4hunter2/Kq8+\n-----END PRIVATE KEY-----\n' },
  { kind: 'a PEM block with escaped line breaks', secret: '-----BEGIN PRIVATE KEY-----\\nMC4hunter2/Kq8+\\n' },
  { kind: 'a JWK', secret: '{"kty":"OKP","crv":"Ed25519","d":"hunter2 Kq8"}' },
];

describe('a secret in the wrong place', () => {
  // Trying every command is slow, and one function recognises all kinds of secret, so two kinds are enough here.
  test.each(secrets.slice(0, 2))(
    'is never echoed when $kind is given as any argument or option',
    ({ secret }) => expectNoLeak(commands.flatMap((command) => buildRunsWithSecret(command, secret))),
    300_000,
  );

  test('is never echoed when it is the value of a LETTERLOCK_ variable', () =>
    expectNoLeak(
      secrets.flatMap(({ secret }) =>
        ['KEY', 'PROFILE', 'ADDRESS', 'DIAL', 'TRUST', 'TRSUT'].flatMap((name) =>
          ['key show', 'doctor', 'status', 'secret read team-a/db'].map((command) => ({
            words: command.split(' '),
            environment: { [`LETTERLOCK_${name}`]: secret },
          })),
        ),
      ),
    ));

  test.each([
    {
      kind: 'a PEM block',
      secret: secrets[1]!.secret,
      command: 'key show --key',
      expectedText: 'as a PEM block, not as the path',
    },
    { kind: 'a JWK', secret: secrets[3]!.secret, command: 'key show --key', expectedText: 'as a JWK, not as the path' },
    {
      kind: 'a folder',
      secret: secrets[1]!.secret,
      command: 'link export-page --origin https://secrets.example.com --',
      expectedText: 'it is a PEM block, not a path',
    },
    {
      kind: 'a passphrase',
      secret: 'hunter2-Kq8!',
      command: 'wrap --to bob --path a --file',
      expectedText: 'pipe it to standard input',
    },
    {
      kind: 'the passphrase of a key',
      secret: 'hunter2',
      command: 'key import old.pem --out new.key --passphrase-file',
      expectedText: 'with --passphrase-file -',
    },
  ])('produces an error that explains how to supply $kind', async ({ secret, command, expectedText }) => {
    const [output = ''] = await runAll([{ words: [...command.split(' '), secret] }]);

    expect(output).toContain(expectedText);
    expect(output).not.toContain('hunter2');
  });
});

async function expectNoLeak(runs: readonly Run[]): Promise<void> {
  // A secret that parsed as an address would be sent to a DNS resolver.
  for (const { secret } of secrets)
    for (const part of secret.split(',')) expect(() => buildService(part)).toThrow(TypeError);
  const outputs = await runAll(runs);

  expect(outputs).toHaveLength(runs.length);
  const leaks = runs.flatMap((run, index) =>
    outputs[index]!.includes('hunter2') ? { run, output: outputs[index] } : [],
  );
  expect(leaks).toEqual([]);
}

/**
 * Builds variants of a command's first example, with the secret in place of each argument and option value, as an extra
 * argument, as an unknown option, and as the command's name.
 */
function buildRunsWithSecret(
  { name, arguments: named, options, examples }: CommandDescription,
  secret: string,
): readonly Run[] {
  const all = [...options, ...describeGlobalOptions()].filter(({ flags }) => flags.includes('<'));
  const commandWords = name.split(' ');
  const input = examples[0]!.command.split(' ').slice(1 + commandWords.length);
  const findFlags = (word: string) => all.find(({ flags }) => flags.split(/[ ,]+/).includes(word))?.flags;
  const values: string[] = [];
  const optional: string[][] = [];
  for (let index = 0; index < input.length; index += 1) {
    const word = input[index]!;
    if (!word.startsWith('-')) values.push(word);
    else optional.push([word, ...(findFlags(word) === undefined ? [] : [input[(index += 1)]!])]);
  }
  const addressOptions = ['--address', '--dial'];
  const retained = optional.filter(([option = '']) => !addressOptions.includes(option));
  const line = (words: readonly string[], more: readonly string[][]): Run => ({
    words: [...commandWords, ...words, ...more.flat()],
  });
  // Any text that does not look like a key is a valid name, and names are printed.
  const isValidName = detectSecretFormat(secret) === undefined;
  const replaced = name === 'invite' && isValidName ? [] : named;
  return [
    ...replaced.map((_, index) => line(values.toSpliced(index, 1, secret), retained)),
    ...all.flatMap(({ flags }) => {
      const option = flags.split(/[ ,]+/).find((word) => word.startsWith('--'))!;
      if (['--name', '--pin'].includes(option) && isValidName) return [];
      return line(values, [...retained.filter(([other]) => other !== option), [option, secret]]);
    }),
    line([...values, secret, secret], retained),
    line(values, [...retained, [`--${secret}`]]),
    line(values, [...retained, ['--password', secret]]),
    { words: [...commandWords.slice(0, -1), secret] },
  ];
}

async function runAll(input: readonly Run[]): Promise<readonly string[]> {
  const { service } = people;
  // The examples name a service at example.com, which a test must not contact.
  const text = JSON.stringify(input).replaceAll(/https:\/\/[a-z.]+example\.com(?::\d+)?/g, service.origin);
  expect(text.replaceAll(service.origin, '')).not.toMatch(/https?:/);
  using home = service.createHome();
  const { reader, writer } = service.people;
  const names = new KnownIdentitiesFile(home.config);
  for (const name of ['bob', 'alice']) names.pin(name, name === 'bob' ? reader.id : writer.id, true);
  copyFileSync(home.path('writer.key'), home.path('alice.key'));
  writeFileSync(home.path('old.pem'), encrypted);
  writeFileSync(home.path('db.pem'), 'x');
  // This fake kubectl echoes its arguments in an error, as the real one does, and contacts no cluster.
  mkdirSync(home.path('bin'));
  writeFileSync(home.path('bin/kubectl'), '#!/bin/sh\necho "error: cannot find $*" >&2\nexit 1\n');
  chmodSync(home.path('bin/kubectl'), 0o755);
  writeFileSync(home.path('runs.json'), text);
  const options = ['--disable-warning=ExperimentalWarning', '--tls-min-v1.3', '--conditions=@letterlock/source'];
  const { status, stdout, stderr } = await finish(
    startProgram(process.execPath, [...options, join(import.meta.dirname, '../testing/run-many.ts'), 'runs.json'], {
      home,
      timeLimitMilliseconds: 280_000,
      environment: {
        PATH: `${home.path('bin')}:${process.env['PATH'] ?? ''}`,
        LETTERLOCK_ADDRESS: service.origin,
        LETTERLOCK_KEY: home.path('writer.key'),
        LETTERLOCK_TRUST: service.fingerprint,
      },
    }),
  );
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  return JSON.parse(stdout) as readonly string[];
}
