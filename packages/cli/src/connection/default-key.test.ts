import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { resolveSettings, type GlobalOptions } from '../config/settings.ts';
import type { Context } from '../program/context.ts';
import { createHome } from '../testing/run-cli.ts';
import { readIdentity } from './connect.ts';
import { readBindingIdentity, readOrCreateIdentity } from './default-key.ts';

/** Builds the context of a command that has read its settings now. */
function startCommand(config: string, warnings: string[] = [], options: GlobalOptions = {}): Context {
  const settings = resolveSettings(options, {}, { profiles: {} }, config);
  const output = { warn: (text: string) => warnings.push(text) };
  return { settings: async () => settings, folders: { config }, output } as unknown as Context;
}

test('creates one private key for commands that start together, which later commands find', async () => {
  using home = createHome();
  const warnings: string[] = [];
  const commands = [startCommand(home.config, warnings), startCommand(home.config, warnings)];
  const [first, second] = await Promise.all(commands.map((context) => readOrCreateIdentity(context)));
  const later = await readIdentity(startCommand(home.config));
  expect([second?.id, later.id]).toEqual([first?.id, first?.id]);
  const path = join(home.config, 'default.key');
  expect(statSync(path).mode & 0o777).toBe(0o600);
  expect(warnings).toEqual([expect.stringMatching(new RegExp(`${path}.*Back it up`))]);
});

test('creates no key if the chosen key is missing', async () => {
  using home = createHome();
  const context = startCommand(home.config, [], { key: home.path('missing.key') });
  await expect(readOrCreateIdentity(context)).rejects.toMatchObject({ exit: 'usage' });
  expect(existsSync(home.config)).toBe(false);
});

test('creates a key for an existing binding only when the command runs as the kubectl plugin', async () => {
  using home = createHome();
  await expect(readBindingIdentity(startCommand(home.config))).rejects.toMatchObject({ exit: 'usage' });
  await readBindingIdentity({ ...startCommand(home.config), isKubectlPlugin: true });
  expect(existsSync(join(home.config, 'default.key'))).toBe(true);
});
