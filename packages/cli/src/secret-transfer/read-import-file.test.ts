import { writeFileSync } from 'node:fs';
import { afterAll, describe, expect, test } from '@jest/globals';
import type { SecretBytes } from '@letterlock/client';
import { toExitReport } from '../errors/exit-status.ts';
import { createHome } from '../testing/run-cli.ts';
import type { ImportSource } from './import-source.ts';
import { planImport } from './plan-import.ts';
import { readImportFile } from './read-import-file.ts';

const home = createHome();
afterAll(() => home[Symbol.dispose]());

function read(name: string, content: string | Uint8Array): ImportSource {
  writeFileSync(home.path(name), content);
  return readImportFile(home.path(name), undefined);
}

const toText = (value: SecretBytes): string => Buffer.from(value.expose()).toString();

function readTexts(name: string, content: string | Uint8Array): unknown {
  return Object.fromEntries(
    read(name, content).secrets.map(({ name: path, content: values }) => [
      path,
      values instanceof Map
        ? Object.fromEntries(Array.from(values, ([key, value]) => [key, toText(value)]))
        : toText(values),
    ]),
  );
}

describe('readImportFile()', () => {
  const samples = { env: 'A="é\nb"\nB=2\n', json: '{\n"A": "é\\nb",\n"B": 2\n}\n', yaml: 'A: |-\n  é\n  b\nB: 2\n' };
  const encodings: Readonly<Record<string, (text: string) => string | Uint8Array>> = {
    'a byte order mark': (text) => `\ufeff${text}`,
    CRLF: (text) => text.replaceAll('\n', '\r\n'),
    CR: (text) => text.replaceAll('\n', '\r'),
    'UTF-16LE': (text) => Buffer.from(`\ufeff${text}`, 'utf16le'),
    'UTF-16BE': (text) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
  };

  test.each(Object.entries(encodings))('reads every format with %s, with and without an extension', (_, encode) => {
    for (const [extension, text] of Object.entries(samples))
      for (const name of [`a.${extension}`, 'unnamed'])
        expect(readTexts(name, encode(text))).toEqual({ '': { A: 'é\nb', B: '2' } });
  });

  test.each([
    '007',
    '0x1F',
    '1.10',
    '1e3',
    '+49123',
    '12345678901234567890123',
    'no',
    'True',
    '2024-01-02',
    '12:30',
    '.inf',
    '~',
  ])('stores the YAML scalar %s as it is written', (text) => {
    expect(readTexts('a.yaml', `a: ${text}\n${text}: b`)).toEqual({ '': { a: text, [text]: 'b' } });
  });

  test('stores JSON numbers as they are written, also in a list, and accepts comments', () => {
    const text = '// note\n{"a": 12345678901234567890123, /* note */ "b": 1.10, "c": [1.0, "x", {"d": null}],}';
    expect(readTexts('a.json', text)).toEqual({
      '': { a: '12345678901234567890123', b: '1.10', c: '[1.0,"x",{"d":null}]' },
    });
  });

  test('turns nested mappings and names with a slash into separate secrets', () => {
    expect(readTexts('a.yaml', 'top: 1\ndb:\n  user: u\n  replica: {user: r}\napi/token: t')).toEqual({
      '': { top: '1' },
      db: { user: 'u' },
      'db/replica': { user: 'r' },
      'api/token': 't',
    });
  });

  test('resolves aliases, merge keys and binary values', () => {
    const text =
      '---\na: &a {x: &v 1, y: 1}\nb: &b {y: 2, z: !!binary aGk=}\nc:\n  x: 3\n  <<: [*a, *b]\n  w: *v\n---\n';
    expect(readTexts('a.yaml', text)).toMatchObject({ c: { w: '1', x: '3', y: '1', z: 'hi' } });
  });

  test('notes the values that may not be what the author meant', () => {
    expect(read('a.yaml', 'a: #hunter2\nb: null\nc: [d]').secrets[0]!.notes).toEqual([
      'a is empty',
      'b is a null, stored as the text that spells it',
      'c is a list, stored as JSON text',
    ]);
    expect(read('a.env', 'A=${B}').secrets[0]!.notes).toEqual(['A refers to a variable, which is not expanded']);
  });

  test('reads an export file whatever its name', () => {
    expect(readTexts('a.env', '{"letterlock_export":1,"secrets":[\n{"path":"a","value":"v"}\n]}')).toEqual({ a: 'v' });
  });

  test('notes a reference without braces only if the env file defines that variable', () => {
    expect(read('a.env', 'USER=u\nURL=db://$USER@h\nPASSWORD=pa$word').secrets[0]!.notes).toEqual([
      'URL refers to a variable, which is not expanded',
    ]);
  });

  const bomb = Array.from({ length: 30 }, (_, n) => `a${n + 1}: &a${n + 1} [*a${n}, *a${n}]`).join('\n');
  test.each<readonly [string, string, string | Uint8Array]>([
    ['line 2 repeats a name of line 1', 'json', '{"a": "hunter2",\n"a": "other"}'],
    ['line 2 repeats a name of line 1', 'yaml', 'a: hunter2\na: other'],
    ['line 2 sets the same variable as line 1', 'env', 'A=hunter2\nA=other'],
    ['line 2 is not KEY=VALUE', 'env', 'A=b\nhunter2'],
    ['line 2 is not valid JSON', 'json', '{\n"a": hunter2}'],
    ['ends too early', 'json', '{"a": "hunter2"'],
    ['more text after the end', 'json', '{"a": "b"} hunter2'],
    ['a backslash that is not escaped', 'json', String.raw`{"a": "\hunter2"}`],
    ['half of a surrogate pair', 'json', String.raw`{"a": "hunter2\ud800"}`],
    ['nested more than', 'json', '['.repeat(100_000)],
    ['line 1 is not valid YAML', 'yaml', 'a: @hunter2'],
    ['has a tag', 'yaml', 'a: !hunter2'],
    ['has an alias', 'yaml', 'a: *hunter2'],
    ['has an anchor', 'yaml', 'a: &hunter2'],
    ['has braces', 'yaml', 'a: {hunter2}'],
    ['has braces', 'yaml', 'a: {{ hunter2 }}'],
    ['without base64', 'yaml', 'a: !!binary hunter2?'],
    ['too large', 'yaml', `a0: &a0 hunter2\n${bomb}`],
    ['several YAML documents', 'yaml', 'a: b\n---\na: hunter2'],
    ['does not map names to values', 'yaml', 'hunter2'],
    ['not UTF-8', 'yaml', Buffer.from('a: hunter2é', 'latin1')],
    ['SOPS has encrypted it', 'yaml', 'a: hunter2\nsops:\n  mac: ENC[AES256_GCM,data:x]'],
    ['is a Kubernetes Secret', 'yaml', 'apiVersion: v1\nkind: Secret\ndata: {a: hunter2}'],
    ['is a Kubernetes Secret', 'yaml', 'apiVersion: v1\nkind: List\nitems: [{kind: Secret, data: {a: hunter2}}]'],
    ['dotenvx has encrypted it', 'env', 'DOTENV_PUBLIC_KEY="03ab"\nA="encrypted:hunter2"'],
    ['holds no secrets', 'env', '# hunter2'],
    ['a newer release', 'json', '{"letterlock_export": 2}'],
    [
      'entry 1 of "secrets" has a value',
      'json',
      '{"letterlock_export":1,"secrets":[{"path":"a","value":{"base64":"hunter2!"}}]}',
    ],
    ['has no "path" within', 'json', '{"letterlock_export":1,"folder":"a","secrets":[{"path":"b","value":"hunter2"}]}'],
  ])('reports "%s" for a %s file, without quoting the value', (message, extension, content) => {
    let report = { status: 0, line: '' };
    try {
      read(`a.${extension}`, content);
    } catch (error) {
      report = toExitReport(error);
    }
    expect(report).toEqual({ status: 2, line: expect.stringContaining(message) });
    expect(report.line).not.toContain('hunter2');
  });
});

describe('planImport()', () => {
  const plan = (document: object, isNormalizing: boolean, folder = 't'): unknown => {
    using planned = planImport(read('a.json', JSON.stringify(document)), folder, isNormalizing);
    return {
      paths: planned.secrets.map(({ path }) => path),
      leftOut: planned.leftOut.map(({ path, result }) => `${path} ${result}`),
    };
  };
  const value = { k: 'v' };

  test('reports each name that Letterlock cannot hold, and plans the others', () => {
    const document = {
      ok: value,
      'My DB': value,
      '..': value,
      '': value,
      key: { 'a b': 'v' },
      none: {},
      big: { k: 'x'.repeat(600_000) },
    };
    expect(plan(document, false)).toEqual({
      paths: ['t/ok'],
      leftOut: ['t/My DB invalid', 't/.. invalid', 't/"" invalid', 't/key invalid', 't/none skipped', 't/big invalid'],
    });
  });

  test('normalises names on request, but never merges two of them', () => {
    const document = {
      'Café Bar': value,
      DB: value,
      db: value,
      'A B': value,
      'a+b': value,
      keys: { 'a b': '1', a_b: '2' },
    };
    expect(plan(document, true)).toEqual({
      paths: ['t/cafe-bar', 't/db'],
      leftOut: ['t/DB invalid', 't/A B invalid', 't/a+b invalid', 't/keys invalid'],
    });
  });

  test('refuses a path that the file spells in two ways', () => {
    expect(plan({ 'a/b': value, a: { b: value } }, false)).toEqual({
      paths: [],
      leftOut: ['t/a/b invalid', 't/a/b invalid'],
    });
  });

  test('refuses the paths of SecretBindings', () => {
    expect(plan({ k8s: { shop: value } }, false, '')).toEqual({ paths: [], leftOut: ['k8s/shop invalid'] });
  });
});
