/** Starts Chromium for tests, and checks the screens of the page. @module */
import { execFileSync } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect } from '@jest/globals';
import { chromium, type Browser, type BrowserContextOptions, type Page } from 'playwright-core';

const installer = join(import.meta.dirname, '../../../../tools/chromium/install.sh');
/** Names under `.test` lead to loopback. Every other name and address fails before Chromium connects. */
const resolverRules = 'MAP *.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1';

/** The uncaught errors and the violations of the Content Security Policy in each tab. */
const complaints = new WeakMap<Page, string[]>();

/** Starts a headless Chromium that can reach only this machine. The first call may have to download the browser. */
export function launchChromium(): Promise<Browser> {
  return chromium.launch({
    executablePath: execFileSync(installer, { encoding: 'utf8' }).trim(),
    args: [`--host-resolver-rules=${resolverRules}`, '--no-proxy-server', '--disable-gpu'],
  });
}

/** Opens a tab in a new profile, which shares no storage with any other. To the page, it is another browser. */
export async function openProfile(browser: Browser, options: BrowserContextOptions = {}): Promise<Page> {
  const context = await browser.newContext({
    viewport: { width: 720, height: 560 },
    locale: 'en-GB',
    timezoneId: 'UTC',
    reducedMotion: 'reduce',
    ...options,
  });
  context.setDefaultTimeout(120_000);
  context.on('page', (page) => {
    const found: string[] = [];
    complaints.set(page, found);
    page.on('pageerror', (error) => found.push(error.message));
    page.on('console', (message) => {
      if (/Content Security Policy|Trusted/.test(message.text())) found.push(message.text());
    });
  });
  return context.newPage();
}

/**
 * Closes a profile's other tabs, and removes its routes and its stored data.
 * @param blankUrl - A URL of the page's origin that runs no script.
 */
export async function resetProfile(page: Page, blankUrl: string): Promise<Page> {
  for (const tab of page.context().pages()) if (tab !== page) await tab.close();
  await page.unrouteAll({ behavior: 'ignoreErrors' });
  await page.goto(blankUrl);
  await page.evaluate(
    () =>
      new Promise((resolve) => indexedDB.deleteDatabase('letterlock').addEventListener('success', () => resolve(0))),
  );
  complaints.get(page)!.length = 0;
  return page;
}

/** Waits for a screen, and returns its text. Fails if the page has thrown an error or violated its policy. */
export async function expectScreen(page: Page, name: string): Promise<string> {
  await page.waitForSelector(`[data-screen="${name}"]`).catch(async (cause: unknown) => {
    throw new Error(`Expected the screen "${name}", but the page shows: ${await page.innerText('main')}`, { cause });
  });
  expect(complaints.get(page)).toEqual([]);
  return page.innerText('main');
}

/** Clicks the button with the given label. */
export function click(page: Page, name: string): Promise<void> {
  return page.getByRole('button', { name, exact: true }).click();
}

/** Asks for a confirmation code on the first screen of a link, and returns the code. */
export async function getCode(page: Page): Promise<string> {
  await click(page, 'Get my code');
  await expectScreen(page, 'code');
  return page.innerText('.code');
}

/** Ends the page's wait for its next request, as a network that comes back does. */
export async function wake(page: Page): Promise<void> {
  await page.evaluate(() => window.dispatchEvent(new Event('online')));
}

/** Waits for the secret, and returns the text that the page shows for it. */
export async function readSecret(page: Page): Promise<string | null> {
  await wake(page);
  await expectScreen(page, 'secret');
  await click(page, 'Show');
  return page.textContent('pre');
}

/** Clicks a button, and returns the file that the browser downloads. */
export async function download(
  page: Page,
  button: string,
): Promise<{ readonly name: string; readonly content: Buffer }> {
  const [file] = await Promise.all([page.waitForEvent('download'), click(page, button)]);
  return { name: file.suggestedFilename(), content: await readFile(await file.path()) };
}
