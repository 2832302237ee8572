import { expect, test } from '@jest/globals';
import { resolvePluginCommand } from './kubectl-plugin.ts';

test.each([
  ['kubernetes status', 'kubernetes status'],
  ['kubernetes --help', 'kubernetes --help'],
  ['kubernetes typo', 'kubernetes typo'],
  ['kubernetes help pods', 'kubernetes help pods'],
  ['kubernetes help secret write', 'help secret write'],
  ['kubernetes secret write db -n shop', 'secret write db -n shop'],
  ['kubernetes -n secret explain pod x', 'kubernetes explain -n secret pod x'],
  ['kubernetes -o json --context=prod -n shop binding retained', '-o json binding retained --context=prod -n shop'],
])('runs "%s" as "%s"', (given, expected) => {
  expect(resolvePluginCommand(given.split(' '))).toEqual({ words: expected.split(' '), isPlugin: true });
});

test('leaves any other command line unchanged', () => {
  const words = ['secret', 'read', 'kubernetes'];
  expect(resolvePluginCommand(words)).toEqual({ words, isPlugin: false });
});
