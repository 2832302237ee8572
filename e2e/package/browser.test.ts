/** Delivers secrets to Chromium with the installed npm package and with the executable. @module */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals';
import type { Browser, Page } from 'playwright-core';
// oxlint-disable-next-line no-restricted-imports -- The packages must pass the same checks as the checkout.
import * as chromium from '../../packages/page/src/testing/chromium.ts';
import { createParentFolder, createWorkspace, installNode, stopAll, type Workspace } from './packages.ts';
import { getBuiltPackages } from './shared-build.ts';
import { secret } from './wrap-scenario.ts';

const parent = createParentFolder();
const profile = ['--profile', 'dev/alice'];
const commands = { 'npm package': '', executable: '' };
let workspace: Workspace;
let browser: Browser;

beforeAll(async () => {
  const built = getBuiltPackages();
  workspace = createWorkspace(parent, [installNode(26)]);
  const archive = readdirSync(built).find((name) => /^letterlock-\d.*\.tgz$/.test(name))!;
  workspace.run('npm', 'install', '-g', '--prefix', 'all', join(built, archive));
  commands['npm package'] = join(workspace.folder, 'all/bin/letterlock');
  commands.executable = join(built, `letterlock-${process.platform}-${process.arch}`);
  writeFileSync(join(workspace.folder, 'db.txt'), secret);
  browser = await chromium.launchChromium();
});
afterEach(stopAll);
afterAll(async () => {
  await browser?.close();
  rmSync(parent, { recursive: true, force: true });
});

async function open(url: string): Promise<Page> {
  const page = await chromium.openProfile(browser);
  await page.goto(url);
  return page;
}

test.each(['npm package', 'executable'] as const)(
  'with the %s, `letterlock dev` and one `letterlock send` deliver a secret to one browser and not to a second',
  async (form) => {
    await workspace.start(/The service is the same\./, commands[form], 'dev', '--port', '0');
    await using send = startAtTerminal(commands[form], 'send', '--file', 'db.txt', ...profile);
    const url = await send.waitFor(/http:\/\/\S+#[\w-]{43}/);
    const stranger = await open(url);
    await chromium.getCode(stranger);
    const recipient = await open(url);
    const code = await chromium.getCode(recipient);
    await send.waitFor(/Code .*: /);
    send.type(`${code}\r`);
    expect(await chromium.readSecret(recipient)).toBe(secret);
    expect(await send.status).toBe(0);
    const receipt = await send.waitFor(/[\w-]{43}(?=, signed by the service and the recipient)/);
    await recipient.getByText(receipt).waitFor({ state: 'attached' });

    await stranger.reload();
    expect(await chromium.expectScreen(stranger, 'used')).not.toContain(secret);
    await Promise.all(browser.contexts().map((context) => context.close()));
  },
);

test('the npm package and the executable export the same page', () => {
  const [first, second] = Object.values(commands).map((command, index) => {
    const folder = join(workspace.folder, `site-${index}`);
    workspace.run(command, 'link', 'export-page', folder, '--origin', 'https://secrets.example.com');
    return Object.fromEntries(readdirSync(folder).map((name) => [name, readFileSync(join(folder, name), 'utf8')]));
  });
  expect(Object.keys(first!)).toContain('page.js');
  expect(second).toEqual(first);
});

/** A command that runs in a pseudo-terminal. Disposing of it closes the terminal. */
interface TerminalCommand extends AsyncDisposable {
  readonly status: Promise<unknown>;
  /** Waits until the command has printed a text, and returns that text. */
  waitFor(pattern: RegExp): Promise<string>;
  type(text: string): void;
}

/** Starts a command in a pseudo-terminal, because `send` asks for the code only if a person is watching. */
function startAtTerminal(...words: readonly string[]): TerminalCommand {
  const script = 'import os, pty, sys; sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))';
  const child = spawn('python3', ['-c', script, ...words], { cwd: workspace.folder, env: workspace.variables });
  const status = once(child, 'close').then(([code]: readonly unknown[]) => code);
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += String(chunk)));
  return {
    status,
    async waitFor(pattern) {
      for (let isRunning = true; !pattern.test(output);) {
        if (!isRunning) throw new Error(`The command exited before it printed ${pattern}: ${output}`);
        isRunning = await Promise.race([once(child.stdout, 'data').then(() => true), status.then(() => false)]);
      }
      return pattern.exec(output)![0];
    },
    type: (text) => child.stdin.write(text),
    async [Symbol.asyncDispose]() {
      child.kill();
      await status;
    },
  };
}
