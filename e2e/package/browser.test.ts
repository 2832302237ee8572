/** Delivers a secret to Chromium with the installed npm package, and checks that the executable has the same page. @module */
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
let installed: string;
let executable: string;
let workspace: Workspace;
let browser: Browser;

beforeAll(async () => {
  const built = getBuiltPackages();
  workspace = createWorkspace(parent, [installNode(26)]);
  const archive = readdirSync(built).find((name) => /^letterlock-\d.*\.tgz$/.test(name))!;
  workspace.run('npm', 'install', '-g', '--prefix', 'all', join(built, archive));
  installed = join(workspace.folder, 'all/bin/letterlock');
  executable = join(built, `letterlock-${process.platform}-${process.arch}`);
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

test('`letterlock dev` and one `letterlock send` deliver a secret to one browser, and nothing to a second', async () => {
  await workspace.start(/The service is the same\./, installed, 'dev', '--port', '0');
  await using send = startAtTerminal(installed, 'send', '--file', 'db.txt', ...profile);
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
});

test('the executable serves and exports the same script as the npm package', async () => {
  const [expected, exported] = [installed, executable].map((command, index) => {
    workspace.run(command, 'link', 'export-page', `site-${index}`, '--origin', 'https://secrets.example.com');
    return readFileSync(join(workspace.folder, `site-${index}/page.js`), 'utf8');
  });
  await workspace.start(/The service is the same\./, executable, 'dev', '--port', '0');
  const link = workspace.run(executable, 'send', '--file', 'db.txt', '--quiet', ...profile);
  const served = await (await fetch(new URL('page.js', link.trim()))).text();
  expect([exported === expected, served === expected]).toEqual([true, true]);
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
