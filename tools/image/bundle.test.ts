import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { bundle, flagsOf } from './bundle.ts';
import { imagePrograms } from './image-programs.ts';
import { compiledFileOf } from './load-script.ts';

const root = join(import.meta.dirname, '../..');
const agent = imagePrograms['agent']!;
const flags = flagsOf(root, agent);
const folder = mkdtempSync(join(tmpdir(), 'letterlock-bundle-'));
const scriptIn = (name: string): string => join(folder, name, 'lib/agent.js');

beforeAll(() => bundle(root, agent, join(folder, 'one')), 60_000);
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const run = (words: readonly string[], timeout = 20_000) =>
  spawnSync(process.execPath, words, { encoding: 'utf8', env: {}, timeout });

describe('the bundle of the agent', () => {
  test('has compiled code that Node takes with the flags of the image', () => {
    const look = `
      import { loadScript } from ${JSON.stringify(join(import.meta.dirname, 'load-script.ts'))};
      console.log(loadScript(process.argv[1]).cachedDataRejected)`;
    expect(run([...flags, '--input-type=module', '-e', look, scriptIn('one')]).stdout).toBe('false\n');
  });

  test('has the same bytes each time', () => {
    bundle(root, agent, join(folder, 'again'));
    const [one, again] = ['one', 'again'].map((name) => readFileSync(compiledFileOf(scriptIn(name))));
    expect(one!.equals(again!)).toBe(true);
  }, 60_000);

  test.each([
    { name: 'its compiled code', change: () => undefined },
    { name: 'no code for this Node', change: (file: string) => rmSync(file) },
    { name: 'code that V8 refuses', change: (file: string) => writeFileSync(file, Buffer.alloc(4096)) },
  ])('runs with $name', ({ name, change }) => {
    cpSync(join(folder, 'one'), join(folder, name), { recursive: true });
    change(compiledFileOf(scriptIn(name)));
    const { status, stdout } = run([...flags, join(folder, name, 'lib/letterlock-agent.js')]);
    expect(JSON.parse(stdout)).toMatchObject({ msg: 'Stopped', reason: 'environment' });
    expect(status).toBe(1);
  });

  test('waits for the files with the word startup, and starts no agent', () => {
    const { signal, stdout, stderr } = run([join(folder, 'one/lib/letterlock-agent.js'), 'startup'], 1500);
    expect({ signal, stdout, stderr }).toEqual({ signal: 'SIGTERM', stdout: '', stderr: '' });
  });
});
