import { lstatSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import { verifySecretEnvelope, type SecretEnvelope } from '@letterlock/client';
import { parse } from 'yaml';
import { createTestEnvelope, envelopePlace as place } from '../testing/envelopes.ts';
import { createHome, type Home } from '../testing/run-cli.ts';
import { formatYaml, openEnvelopeFile } from './envelope-file.ts';

const [first, second] = [await createTestEnvelope({ iat: 1000 }), await createTestEnvelope({ iat: 2000 })];
const other = formatYaml(await createTestEnvelope({ secret: 'other' }));
let home: Home;
let path: string;
beforeEach(() => {
  home = createHome();
  path = home.path('db.yaml');
});
afterEach(() => home[Symbol.dispose]());

describe('openEnvelopeFile()', () => {
  const edit = ({ spec }: SecretEnvelope): string =>
    `kind: SecretEnvelope # mine\nmetadata: { name: renamed,   labels: { a: b } }\n${formatYaml({ spec })}`;

  test.each([
    { name: 'edited metadata and no namespace', save: edit },
    {
      name: 'other objects around it',
      save: (each: SecretEnvelope) => `${other}---\n${edit(each)}# end\n---\n${other}`,
    },
    { name: 'a member after its spec', save: (each: SecretEnvelope) => `${edit(each)}\napiVersion: v1\n` },
    { name: 'Windows line endings', save: (each: SecretEnvelope) => edit(each).replaceAll('\n', '\r\n') },
    { name: 'indentation', save: (each: SecretEnvelope) => edit(each).replaceAll(/^(?=.)/gm, '  ') },
    { name: 'JSON', save: (each: SecretEnvelope) => `${JSON.stringify(each, undefined, 2)}\n` },
  ])('replaces only the spec in a file with $name', ({ save }) => {
    writeFileSync(path, save(first));
    const file = openEnvelopeFile(path, place);
    expect(file.previous?.signedAt).toBe(1000);
    file.write(second);
    expect(readFileSync(path, 'utf8')).toBe(save(second));
  });

  test('replaces a damaged envelope, and writes through a symbolic link', () => {
    writeFileSync(home.path('real.yaml'), formatYaml({ ...first, spec: { ...first.spec, payload: 'x' } }));
    symlinkSync('real.yaml', path);
    const file = openEnvelopeFile(path, place);
    expect(file.previous).toBeUndefined();
    file.write(second);
    expect(lstatSync(path).isSymbolicLink()).toBe(true);
    expect(verifySecretEnvelope(parse(readFileSync(path, 'utf8')) as object).signedAt).toBe(2000);
  });

  test.each([
    { name: 'another secret’s envelope', text: other, message: 'has no SecretEnvelope' },
    { name: 'another namespace’s envelope', text: formatYaml(first).replace('shop', 'bank'), message: 'has no' },
    { name: 'two envelopes for the secret', text: `${edit(first)}---\n${edit(second)}`, message: 'more than one' },
    { name: 'the values themselves', text: 'password=hunter2\n', message: 'has no SecretEnvelope' },
    { name: 'invalid YAML', text: 'a: b\nhunter2: [\n', message: /it is not valid YAML \(line \d\)$/ },
  ])('refuses a file with $name', ({ text, message }) => {
    writeFileSync(path, text);
    expect(() => openEnvelopeFile(path, place)).toThrow(message);
  });
});

test('formatYaml() quotes the words that kubectl would read as booleans or numbers', () => {
  expect(formatYaml({ y: ['on', 'no', '0123'] })).toBe('"y":\n  - "on"\n  - "no"\n  - "0123"\n');
});
