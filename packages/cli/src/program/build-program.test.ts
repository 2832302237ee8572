import { describe, expect, test } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Option } from 'commander';
import { buildProgram, describeCommands, describeGlobalOptions } from './build-program.ts';
import type { OptionValues } from './command.ts';
import { version } from '../version.ts';

const commands = await describeCommands();
const globalNames = describeGlobalOptions().map(({ flags }) => new Option(flags).attributeName());

describe('describeCommands()', () => {
  test.each(commands.map((command) => [command.name, command] as const))(
    '%s has a summary, an example, and help for every argument and option',
    (name, command) => {
      expect(command.summary).toMatch(/^[A-Z][^.\n]{5,79}$/);
      expect(command.examples.length).toBeGreaterThan(0);
      expect(command.examples[0]!.command).toContain(`letterlock ${name}`);
      for (const { does } of command.examples) expect(does).toMatch(/^[^A-Z.\n][^\n]*[^.]$/);
      for (const { help } of [...command.options, ...command.arguments]) expect(help).toMatch(/^[^\n]{5,}[^.]$/);
    },
  );

  test.each(commands.map((command) => [command.name, command] as const))(
    'the options of %s do not shadow the global options or each other',
    (_name, command) => {
      const names = command.options.map(({ flags }) => new Option(flags).attributeName());

      expect(names.filter((name) => globalNames.includes(name))).toEqual([]);
      expect(new Set(names).size).toBe(names.length);
    },
  );

  test('includes all core commands', () => {
    expect(commands.map(({ name }) => name)).toEqual(
      expect.arrayContaining(
        (
          'server,status,doctor,explain,wrap,open,lookup,revoke,proof,receipt,key generate,key import,key show,' +
          'identity register,identity show,identity list,identity rotate,identity revoke,grant put,grant delete,' +
          'grant list,init,share check,unseal,seal,trust add,trust show,trust export,trust remove,' +
          'audit verify,audit tail'
        ).split(','),
      ),
    );
  });
});

describe('the table of commands', () => {
  test('types the values of options by the names that commander gives them', () => {
    const options = {
      '--trust-boot <fingerprint...>': '',
      '-o, --out <file>': '',
      '--no-ack': '',
      '--force': '',
    } as const;
    const values: OptionValues<typeof options> = { trustBoot: ['x'], out: 'x', ack: true, force: false };
    expect(Object.keys(values)).toEqual(Object.keys(options).map((flags) => new Option(flags).attributeName()));
  });

  test('loads only the commands that are named', async () => {
    const program = await buildProgram(new Set(['wrap']), () => Promise.resolve());
    const optionsOf = (name: string): number =>
      program.commands.find((command) => command.name() === name)!.options.length;

    expect(optionsOf('wrap')).toBeGreaterThan(0);
    expect(optionsOf('open')).toBe(0);
  });
});

describe('version', () => {
  test('matches package.json', () => {
    const { version: declared } = JSON.parse(readFileSync(join(import.meta.dirname, '../../package.json'), 'utf8')) as {
      readonly version: string;
    };

    expect(version).toBe(declared);
  });
});

test('a subcommand receives the options that its group also defines', async () => {
  const words = ['backup', 'fetch', '--out', 'a.backup', '--context', 'prod'];
  let received: object | undefined;
  const program = await buildProgram(new Set(words), async (_, parser) => void (received = parser.opts()));
  await program.parseAsync(words, { from: 'user' });
  expect(received).toEqual({ out: 'a.backup', context: 'prod' });
});
