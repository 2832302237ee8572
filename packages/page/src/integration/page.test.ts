/** Uses the page in Chromium against the real service. The tests are in one file, so that they share one browser. @module */
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { createIdentity, type LetterlockClient, type Link } from '@letterlock/client';
import { connectToPage, createGuestKeys, LinkVisit } from '@letterlock/client/guest';
import { startTestServer, type TestServer } from '@letterlock/client/testing';
import { limits, parseLinkUrl, type Envelope, type VisitLinkResponse } from '@letterlock/protocol';
import { buildHostedPage } from '@letterlock/server/page-files';
import { reservePort } from '@letterlock/server/testing/ports';
import type { Browser, BrowserContextOptions, Dialog, Page, Route } from 'playwright-core';
import { bundleForBrowsers } from '../../../../tools/page/build-page.ts';
import { createAccessibilityCheck, type AccessibilityCheck } from '../testing/accessibility.ts';
import {
  click,
  download,
  expectScreen,
  getCode,
  launchChromium,
  openProfile,
  readSecret,
  resetProfile,
  wake,
} from '../testing/chromium.ts';
import { startStaticHost, startTlsProxy } from '../testing/web-servers.ts';

const secret = 'correct horse battery staple';
const guestRoute = '**/v1/guest';
const edwards = createIdentity({ signingKind: 'Ed25519', openingKind: 'X25519' });
/** Starting a profile takes more CPU time than most tests do, so profiles without special options are used again. */
const idleProfiles: Page[] = [];
/** The steps that undo what the current test did to the browser. The last step runs first. */
const cleanups: (() => Promise<unknown>)[] = [];
let browser: Browser;
let expectAccessible: AccessibilityCheck;
let server: TestServer;
let alice: LetterlockClient;
/** A link that expires while the other tests run. */
let shortLived: Link;

jest.setTimeout(300_000);
beforeAll(async () => {
  server = await startTestServer({
    flags: { 'listen-web': '127.0.0.1:0', 'web-requests-per-minute': '1000' },
    identities: [edwards],
    grants: [{ who: edwards.id, path: 'team-b', verbs: ['wrap'] }],
  });
  alice = await createOwner(server);
  shortLived = await alice.createSendLink({ content: secret, expiresInSeconds: 15 });
  browser = await launchChromium();
  expectAccessible = await createAccessibilityCheck(browser, server.pageUrl!);
});
afterEach(async () => {
  for (const cleanUp of cleanups.splice(0).toReversed()) await cleanUp();
});
afterAll(() => Promise.all([browser.close(), server.close()]));

async function createOwner(service: TestServer, name = 'Alice'): Promise<LetterlockClient> {
  return service.client(await service.createIdentity(name, [{ path: 'team-a', verbs: ['wrap'] }]));
}

const send = (owner = alice): Promise<Link> => owner.createSendLink({ content: secret, label: 'Staging database' });
const request = (owner = alice): Promise<Link> => owner.createRequestLink({ label: 'API key for billing' });
const getState = async ({ id }: Link): Promise<string> => (await alice.linkStatus(id)).state;

/** Opens a link in an empty profile. `prepare` runs before the page loads. */
async function open(
  { url }: Pick<Link, 'url'>,
  prepare?: (page: Page) => Promise<unknown>,
  options?: BrowserContextOptions,
): Promise<Page> {
  const page = (options === undefined ? idleProfiles.pop() : undefined) ?? (await openProfile(browser, options));
  cleanups.push(async () => {
    if (options === undefined) idleProfiles.push(await resetProfile(page, `${server.pageUrl}page.css`));
    else await page.context().close();
  });
  await prepare?.(page);
  await page.goto(url!);
  return page;
}

/** Runs a script before each later load of the page, until the test ends. */
async function inject(page: Page, script: string): Promise<void> {
  const added = await page.addInitScript(script);
  cleanups.push(() => added.dispose());
}

async function confirm(page: Page, { id }: Link, owner = alice): Promise<void> {
  await owner.confirmLink(id, { code: await getCode(page) });
  await wake(page);
}

async function submit(page: Page, text: string): Promise<void> {
  await page.getByLabel('Paste the secret').fill(text);
  await click(page, 'Encrypt and send');
}

async function openSubmission({ id }: Link, owner = alice): Promise<{ name: string | undefined; content: Buffer }> {
  using opened = await owner.openLink(id);
  return { name: opened.name, content: Buffer.from(opened.content.expose()) };
}

/** Intercepts one kind of the page's requests. */
function intercept(page: Page, act: string, handle: (route: Route) => Promise<void>): Promise<unknown> {
  return page.route(guestRoute, (route) => {
    const proof = (route.request().postDataJSON() as { guest?: { proof: string } }).guest?.proof ?? '.';
    const claims = Buffer.from(proof.split('.')[1]!, 'base64url').toString();
    return claims.includes(`"act":"${act}"`) ? handle(route) : route.fallback();
  });
}

async function changeResponse(route: Route, change: (response: VisitLinkResponse) => object): Promise<void> {
  await route.fulfill({ json: change((await (await route.fetch()).json()) as VisitLinkResponse) });
}

/** Describes each record in the page's database. */
function listStored(page: Page): Promise<readonly { readonly isExtractable: boolean; readonly text: string }[]> {
  return page.evaluate(async () => {
    const wait = <T>(pending: IDBRequest<T>): Promise<T> =>
      new Promise((resolve) => pending.addEventListener('success', () => resolve(pending.result)));
    const database = await wait(indexedDB.open('letterlock'));
    const records = await wait(database.transaction('links').objectStore('links').getAll());
    return records.map((record: { keys: Record<'signingKey' | 'openingKey', CryptoKey> }) => ({
      isExtractable: record.keys.signingKey.extractable || record.keys.openingKey.extractable,
      text: JSON.stringify(record, (_, value: unknown) =>
        value instanceof ArrayBuffer || value instanceof Uint8Array ? new TextDecoder().decode(value) : value,
      ),
    }));
  });
}

describe('receiving a secret', () => {
  test('works by keyboard, survives a reload on every screen, and loads nothing from another origin', async () => {
    const link = await alice.createSendLink({ content: `${secret}\r\n`, name: 'db.txt', label: 'Staging database' });
    const urls: string[] = [];
    const watch = async (tab: Page): Promise<unknown> => tab.on('request', (each) => urls.push(each.url()));
    const page = await open(link, watch, { permissions: ['clipboard-read', 'clipboard-write'] });
    const press = async (...keys: readonly string[]): Promise<void> => {
      for (const key of keys) await page.keyboard.press(key);
    };
    const readClipboard = async (): Promise<string> => {
      await page.getByText('Copied.').waitFor();
      return page.evaluate(() => navigator.clipboard.readText());
    };
    expect(await expectScreen(page, 'start')).toMatch(/Alice \(name not verified\)\s+Subject\s+Staging database/);
    await expectAccessible(page, 'start');
    await press('Tab', 'Enter');
    await expectScreen(page, 'code');
    await expectAccessible(page, 'code');
    await press('Tab', 'Enter');
    const code = await readClipboard();
    await page.reload();
    expect(await expectScreen(page, 'code')).toContain(code);

    await alice.confirmLink(link.id, { code });
    expect(await expectScreen(page, 'secret')).not.toContain(secret);
    await page.getByText('The service has deleted its copy').waitFor();
    await expectAccessible(page, 'secret');
    await page.reload();
    await expectScreen(page, 'secret');
    await press('Tab', 'Tab', 'Enter');
    expect(await readClipboard()).toBe(`${secret}\r\n`);
    expect(await download(page, 'Download')).toEqual({ name: 'db.txt', content: Buffer.from(`${secret}\r\n`) });
    await press('Tab', 'Space');
    await page.getByText('Receipt and details').click();
    expect(await page.innerText('pre')).toContain(secret);
    await expectAccessible(page, 'secret-shown');
    const { state, receipt } = await alice.linkStatus(link.id);
    expect(await page.innerText('main details')).toContain(receipt!.eh);
    const saved = (await download(page, 'Download receipt')).content.toString();
    const claims: unknown = JSON.parse(Buffer.from(saved.split('.')[1]!, 'base64url').toString());
    expect([state, claims]).toMatchObject(['OPENED', { id: link.id, eh: receipt!.eh, at: receipt!.at }]);
    expect(await listStored(page)).toEqual([{ isExtractable: false, text: expect.not.stringContaining(secret) }]);

    await click(page, 'Delete from this browser');
    expect(await expectScreen(page, 'deleted')).not.toContain(secret);
    await expectAccessible(page, 'deleted');
    expect(await listStored(page)).toEqual([]);
    await page.reload();
    await expectScreen(page, 'used');
    await expectAccessible(page, 'used');
    expect(urls.filter((url) => !url.replace('blob:', '').startsWith(server.pageUrl!))).toEqual([]);
  });

  test('gives nothing to a second browser, even if that browser came first', async () => {
    const link = await send();
    const stranger = await open(link);
    await getCode(stranger);
    const bob = await open(link);
    const code = await getCode(bob);
    await bob.goto('about:blank');
    await alice.confirmLink(link.id, { code });
    await wake(stranger);
    await expectScreen(stranger, 'taken');
    await expectAccessible(stranger, 'taken');
    expect(await listStored(stranger)).toEqual([]);
    await bob.goto(link.url!);
    expect(await readSecret(bob)).toBe(secret);
  });

  test('shows the same code and the same secret in two tabs of one browser', async () => {
    const link = await send();
    const first = await open(link);
    const second = await first.context().newPage();
    await second.goto(link.url!);
    await expectScreen(second, 'start');
    const code = await getCode(first);
    expect(await getCode(second)).toBe(code);
    await alice.confirmLink(link.id, { code });
    expect([await readSecret(first), await readSecret(second)]).toEqual([secret, secret]);
  });

  test('consumes nothing when a scanner fetches the link or runs the page', async () => {
    const link = await send();
    const before = await alice.linkStatus(link.id);
    for (const method of ['GET', 'HEAD']) await (await fetch(link.url!, { method })).text();
    const page = await open({ url: link.url!.replace('#', '?utm_source=mail#') });
    await expectScreen(page, 'start');
    expect([await alice.linkStatus(link.id), await listStored(page)]).toEqual([before, []]);
  });

  test('does not open the secret in a hidden tab', async () => {
    const link = await send();
    const page = await open(link);
    const setHidden = (value: boolean): Promise<unknown> =>
      page.evaluate((each) => {
        Object.defineProperty(document, 'hidden', { value: each, configurable: true });
        document.dispatchEvent(new Event('visibilitychange'));
      }, value);
    const code = await getCode(page);
    await setHidden(true);
    await alice.confirmLink(link.id, { code });
    await wake(page);
    await expect(page.waitForSelector('[data-screen=secret]', { timeout: 1000 })).rejects.toThrow('Timeout');
    expect(await getState(link)).toBe('READY');
    await setHidden(false);
    expect(await readSecret(page)).toBe(secret);
  });

  test('does not open the secret if a confirmed link loads in a hidden tab', async () => {
    const link = await send();
    const page = await open(link);
    const code = await getCode(page);
    await page.goto('about:blank');
    await alice.confirmLink(link.id, { code });
    await inject(page, "Object.defineProperty(document, 'hidden', { value: true, configurable: true })");
    await Promise.all([page.waitForResponse(guestRoute), page.goto(link.url!)]);
    await expect(page.waitForSelector('[data-screen=secret]', { timeout: 1000 })).rejects.toThrow('Timeout');
    expect(await getState(link)).toBe('READY');
    await page.evaluate('delete document.hidden');
    await wake(page);
    expect(await readSecret(page)).toBe(secret);

    await page.evaluate('void (IDBObjectStore.prototype.delete = function () { this.transaction.abort(); })');
    await click(page, 'Delete from this browser');
    expect(await expectScreen(page, 'undeleted')).toContain('site data');
  });

  test('shows the secret after a lost response, and after a reload while the service is unreachable', async () => {
    const link = await send();
    // A route would miss a request that the page sends while it unloads, so this script blocks the requests.
    const block = `{
      const send = fetch;
      window.fetch = (url, init) => {
        const claims = /"proof":"[\\w-]+\\.([\\w-]{16})/.exec(init.body ?? '')?.[1] ?? '';
        const isBlocked = sessionStorage.block === 'all' || atob(claims).startsWith(sessionStorage.block);
        return isBlocked ? Promise.reject(new TypeError('Blocked')) : send(url, init);
      };
    }`;
    const page = await open(link, (tab) => inject(tab, block));
    const setBlocked = (value: string): Promise<void> =>
      page.evaluate((each) => sessionStorage.setItem('block', each), value);
    await setBlocked('{"act":"ack"');
    let losesResponse = true;
    await intercept(page, 'open', (route) =>
      losesResponse ? route.fetch().then(() => route.abort()) : route.continue(),
    );
    await confirm(page, link);
    await page.getByText('Check your connection').waitFor();
    await expectAccessible(page, 'offline');
    losesResponse = false;
    await wake(page);
    await expectScreen(page, 'secret');
    await setBlocked('all');
    await page.reload();
    expect([await readSecret(page), await getState(link)]).toEqual([secret, 'CLAIMED']);
    await setBlocked('none');
    await wake(page);
    await page.getByText('The service has deleted its copy').waitFor();
    expect(await getState(link)).toBe('OPENED');
  });

  test('deletes the stored copy after an hour, while the page is open or when it next loads', async () => {
    const [first, second] = [await send(), await send()];
    const page = await open(first, (tab) => tab.clock.install(), { timezoneId: 'Asia/Tokyo' });
    await confirm(page, first);
    await expectScreen(page, 'secret');
    await page.goto(second.url!);
    await confirm(page, second);
    expect(await readSecret(page)).toBe(secret);
    await page.clock.fastForward('50:00');
    expect(await listStored(page)).toHaveLength(2);
    await page.clock.fastForward('11:00');
    await page.getByText('This browser has deleted its stored copy').waitFor();
    expect([await page.textContent('pre'), (await listStored(page)).length]).toEqual([secret, 1]);
    await page.reload();
    await expectScreen(page, 'used');
    expect(await listStored(page)).toEqual([]);
  });

  test('deletes a key without a secret at the first visit after 31 days', async () => {
    const page = await open(await send(), (tab) => tab.clock.install(), { timezoneId: 'Asia/Tokyo' });
    await getCode(page);
    const countStoredAfter = async (days: number): Promise<number> => {
      await page.goto('about:blank');
      await page.clock.setSystemTime(Date.now() + days * 86_400_000);
      await page.goto(`${server.pageUrl}#${'A'.repeat(43)}`);
      await expectScreen(page, 'unknown');
      return (await listStored(page)).length;
    };
    expect([await countStoredAfter(30.9), await countStoredAfter(31.1)]).toEqual([1, 0]);
  });

  test('downloads the largest binary file unchanged, from an owner with an Ed25519 key', async () => {
    const owner = server.client(edwards);
    const content = randomBytes(limits.contentBytes - 100);
    const link = await owner.createSendLink({ content, name: 'keystore.p12' });
    const page = await open(link);
    await confirm(page, link, owner);
    expect(await expectScreen(page, 'secret')).not.toContain('Copy');
    await expectAccessible(page, 'secret-file');
    const saved = await download(page, 'Download');
    expect([saved.name, saved.content.equals(content)]).toEqual(['keystore.p12', true]);
  });

  test('shows hostile names, labels and content as text', async () => {
    const markup = '<img src=x onerror=alert(1)>';
    const owner = await createOwner(server, markup);
    const content = `</pre><script>alert(1)</script>${'W'.repeat(4000)}`;
    const label = `${markup}\u202E${'W'.repeat(200)}`;
    const link = await owner.createSendLink({ content, label, name: '../<b>a\u202Egpj.html', type: 'text/html' });
    const page = await open(link);
    await confirm(page, link, owner);
    expect(await readSecret(page)).toBe(content);
    const texts = [markup, label.replace('\u202E', '\uFFFD'), '_b_a_gpj.html'];
    expect(await page.locator('bdi').allTextContents()).toEqual(texts);
    expect(await page.locator('main :is(img, script, b)').count()).toBe(0);
    await expectAccessible(page, 'hostile');
    expect((await download(page, 'Download')).name).toBe('_b_a_gpj.html');
  });

  test('selects the secret if the browser refuses to copy it', async () => {
    const link = await send();
    const page = await open(link, (tab) => inject(tab, 'delete Navigator.prototype.clipboard'));
    await confirm(page, link);
    await click(page, 'Copy');
    await page.getByText('Copy the selected text yourself').waitFor();
    expect(await page.evaluate(() => getSelection()!.toString())).toBe(secret);
  });

  test('warns and still delivers the secret if the browser has no storage', async () => {
    const link = await send();
    const page = await open(link, (tab) => inject(tab, 'delete window.indexedDB'));
    const code = await getCode(page);
    expect(await page.innerText('main')).toContain('Do not close or reload this tab');
    await expectAccessible(page, 'no-storage');
    await alice.confirmLink(link.id, { code });
    expect(await readSecret(page)).toBe(secret);
    expect(await page.innerText('main')).toContain('could not store a copy');
    await page.getByText('The service has deleted its copy').waitFor();
  });

  test('leaves the secret at the service until the person is done, if the browser cannot store it', async () => {
    const link = await send();
    const page = await open(link);
    const code = await getCode(page);
    await inject(page, 'IDBObjectStore.prototype.put = function () { this.transaction.abort(); }');
    await page.goto('about:blank');
    await alice.confirmLink(link.id, { code });
    await page.goto(link.url!);
    await expectScreen(page, 'secret');
    await page.reload();
    expect([await readSecret(page), await getState(link)]).toEqual([secret, 'CLAIMED']);
    await Promise.all([page.waitForResponse(guestRoute), click(page, 'Delete from this browser')]);
    expect(await getState(link)).toBe('OPENED');
  });

  test('shows and acknowledges nothing if the service delivers another envelope', async () => {
    const link = await send();
    const page = await open(link);
    const forge = (response: VisitLinkResponse): object => ({ ...response, envelope: vectors[0]!.envelope });
    await intercept(page, 'open', (route) => changeResponse(route, forge));
    await confirm(page, link);
    await expectScreen(page, 'forged');
    await expectAccessible(page, 'forged');
    expect(await getState(link)).toBe('CLAIMED');
  });
});

describe('submitting a secret', () => {
  test('accepts one text, recognises it after a reload, and refuses a second tab and a second browser', async () => {
    const link = await request();
    const page = await open(link);
    const tab = await page.context().newPage();
    await tab.goto(link.url!);
    await expectScreen(tab, 'form');
    await expectScreen(page, 'form');
    await expectAccessible(page, 'form');
    await page.keyboard.press('Tab');
    await page.keyboard.insertText('pässword 🔑\nline 2');
    for (const key of ['Tab', 'Tab', 'Enter']) await page.keyboard.press(key);
    await expectScreen(page, 'submitted');
    await expectAccessible(page, 'submitted');
    expect(await page.textContent('main details')).toContain((await alice.linkStatus(link.id)).receipt!.eh);
    await submit(tab, 'too late');
    await expectScreen(tab, 'answered');
    await expectAccessible(tab, 'answered');
    await expectScreen(await open(link), 'answered');
    expect((await openSubmission(link)).content.toString()).toBe('pässword 🔑\nline 2');
    await page.reload();
    expect(await expectScreen(page, 'submitted')).toContain('The recipient has received it');
  });

  test('explains each unusable input, and then sends a file to an owner with an X25519 key', async () => {
    const owner = server.client(edwards);
    const link = await request(owner);
    const page = await open(link);
    const choose = (buffer: Buffer): Promise<void> =>
      page.getByLabel('Or choose a file').setInputFiles({ name: 'a.p12', mimeType: 'application/x-pkcs12', buffer });
    const expectRefusal = async (text: string, message: string): Promise<void> => {
      await submit(page, text);
      await page.getByRole('alert').getByText(message).waitFor();
    };
    await expectRefusal('', 'Paste the secret, or choose a file');
    await choose(Buffer.alloc(0));
    await expectRefusal('', 'The file is empty');
    await choose(Buffer.alloc(limits.contentBytes));
    await expectRefusal('', 'The file is too large');
    await choose(Buffer.alloc(limits.contentBytes - 1));
    await expectRefusal('', 'The secret is too large');
    await expectRefusal('both', 'Clear the text, or remove the file');
    await expectAccessible(page, 'form-error');
    await click(page, 'Remove file');
    await intercept(page, 'submit', (route) => route.fulfill({ status: 413, body: '<h1>Too large</h1>' }));
    await expectRefusal('text', 'A proxy in front of the service refused');
    await page.unrouteAll();
    const content = randomBytes(limits.contentBytes - 100);
    await choose(content);
    await submit(page, '');
    await expectScreen(page, 'submitted');
    const opened = await openSubmission(link, owner);
    expect([opened.name, opened.content.equals(content)]).toEqual(['a.p12', true]);
  });

  test('asks before a reload discards the text, reports success after a lost response, and reports a later revocation', async () => {
    const link = await request();
    const page = await open(link);
    await page.getByLabel('Paste the secret').click();
    await page.keyboard.insertText(secret);
    const asked = page.waitForEvent('dialog').then((dialog) => dialog.dismiss());
    await Promise.all([asked, page.evaluate(() => location.reload())]);
    await intercept(page, 'submit', (route) => route.fetch().then(() => route.abort()));
    await click(page, 'Encrypt and send');
    await expectScreen(page, 'submitted');
    await alice.revokeLink(link.id);
    await page.reload();
    expect(await expectScreen(page, 'unopened')).toContain('was revoked');
    await expectAccessible(page, 'unopened');
  });

  test('discards the text when another link is pasted, keeps it from spell checkers, and never stores it', async () => {
    const [first, second] = [await request(), await alice.createRequestLink({ label: 'The right one' })];
    const page = await open(first);
    const field = page.getByLabel('Paste the secret');
    await field.click();
    await page.keyboard.insertText(secret);
    // Playwright would accept a prompt about unsaved text, but a person may cancel it.
    const dismiss = (dialog: Dialog): void => void dialog.dismiss();
    page.on('dialog', dismiss);
    cleanups.push(async () => page.off('dialog', dismiss));
    await page.evaluate((url) => void (location.href = url), second.url!);
    await page.getByText('The right one').waitFor();
    const privacy = [await field.getAttribute('spellcheck'), await field.getAttribute('autocomplete')];
    expect([await field.inputValue(), ...privacy]).toEqual(['', 'false', 'off']);
    await submit(page, secret);
    await expectScreen(page, 'submitted');
    expect([await getState(first), await getState(second)]).toEqual(['WAITING', 'READY']);
    expect(await listStored(page)).toEqual([{ isExtractable: false, text: expect.not.stringContaining(secret) }]);
  });

  test("offers no form if the service replaces the requester's key", async () => {
    const enc = { ...createIdentity().signingKey.jwk };
    const forge = (response: VisitLinkResponse): object => ({
      ...response,
      descriptor: { ...response.descriptor, enc },
    });
    const page = await open(await request(), (tab) => tab.route(guestRoute, (route) => changeResponse(route, forge)));
    expect(await expectScreen(page, 'forged')).toContain('does not match the link');
  });
});

describe('a link that cannot be used', () => {
  test('is explained if it is revoked while the page waits', async () => {
    const link = await send();
    const page = await open(link);
    await getCode(page);
    await alice.revokeLink(link.id);
    await wake(page);
    await expectScreen(page, 'revoked');
    await expectAccessible(page, 'revoked');
  });

  test('is explained if it becomes full before or after the page loads', async () => {
    const link = await send();
    const page = await open(link);
    await expectScreen(page, 'start');
    const { pageUrl, token } = parseLinkUrl(link.url!)!;
    const visit = new LinkVisit(token, connectToPage(pageUrl));
    for (let count = 0; count < limits.guestsPerLink; count += 1) await visit.offer(await createGuestKeys());
    await click(page, 'Get my code');
    await expectScreen(page, 'full');
    await page.reload();
    await expectScreen(page, 'full');
    await expectAccessible(page, 'full');
  });

  test('is explained if it is incomplete, unknown or expired, as each is pasted into the same tab', async () => {
    const page = await open({ url: shortLived.url!.slice(0, -1) });
    await expectScreen(page, 'incomplete');
    await expectAccessible(page, 'incomplete');
    await page.goto(`${server.pageUrl}#${'A'.repeat(43)}`);
    await expectScreen(page, 'unknown');
    await expectAccessible(page, 'unknown');
    await sleep(Math.max(0, (shortLived.expiresAt + 1) * 1000 - Date.now()));
    await page.goto(shortLived.url!);
    await expectScreen(page, 'expired');
    await expectAccessible(page, 'expired');
  });

  test('is explained if the service is sealed, is busy or refuses the request', async () => {
    let refusal = { status: 503, json: { code: 'sealed', detail: '' } };
    const page = await open(await send(), (tab) => tab.route(guestRoute, (route) => route.fulfill(refusal)));
    await page.getByText('The service is sealed').waitFor();
    await expectAccessible(page, 'sealed');
    refusal = { status: 429, json: { code: 'rate', detail: '' } };
    await wake(page);
    await page.getByText('too many requests').waitFor();
    refusal = { status: 403, json: { code: 'denied', detail: '<b>Not here</b>' } };
    await wake(page);
    expect(await expectScreen(page, 'failed')).toContain('<b>Not here</b>');
    await expectAccessible(page, 'failed');
    await page.unrouteAll();
    await click(page, 'Try again');
    await expectScreen(page, 'start');
  });

  test('is explained if the browser lacks WebCrypto, Ed25519, HTTPS or JavaScript', async () => {
    const link = await send(server.client(edwards));
    const old = await open(link, (tab) => inject(tab, 'delete Crypto.prototype.subtle'));
    await expectScreen(old, 'unsupported');
    await expectAccessible(old, 'unsupported');
    const withoutEd25519 = `{
      const { importKey } = SubtleCrypto.prototype;
      SubtleCrypto.prototype.importKey = async function (...all) {
        if (all[1].crv === 'Ed25519') throw new DOMException('Unrecognized name', 'NotSupportedError');
        return importKey.apply(this, all);
      };
    }`;
    await expectScreen(await open(link, (tab) => inject(tab, withoutEd25519)), 'unsupported');
    await old.goto(link.url!.replace('localhost', 'plain.test'));
    await expectScreen(old, 'insecure');
    await expectAccessible(old, 'insecure');
    const plain = await open(link, undefined, { javaScriptEnabled: false });
    expect(await plain.innerText('main')).toContain('This page needs JavaScript');
  });
});

describe('hosting', () => {
  test('delivers a secret behind a proxy that terminates TLS', async () => {
    const port = await reservePort();
    using proxy = await startTlsProxy(port);
    const origin = `https://secrets.test:${proxy.port}`;
    await using service = await startTestServer({
      flags: { 'listen-web': `127.0.0.1:${port}`, 'web-origin': origin, 'web-proxies': '1' },
    });
    const owner = await createOwner(service);
    const link = await send(owner);
    const page = await open(link, undefined, { ignoreHTTPSErrors: true });
    await confirm(page, link, owner);
    expect([new URL(page.url()).origin, await readSecret(page)]).toEqual([origin, secret]);
  });

  test('delivers a secret from a static host that sends no headers, and still enforces the policy', async () => {
    const port = await reservePort();
    const files = { ...buildHostedPage(`http://localhost:${port}`), 'outer.html': '<iframe src="./"></iframe>' };
    using host = await startStaticHost(files);
    const pageUrl = `http://127.0.0.1:${host.port}/letterlock/`;
    await using service = await startTestServer({
      flags: { 'listen-web': `127.0.0.1:${port}`, 'web-page-url': pageUrl },
    });
    const owner = await createOwner(service);
    const link = await send(owner);
    const page = await open(link);
    await confirm(page, link, owner);
    expect([page.url().split('#')[0], await readSecret(page)]).toEqual([pageUrl, secret]);
    const tryFetch = (url: string): Promise<unknown> =>
      page.evaluate((each) => fetch(each, { mode: 'no-cors' }).then(() => 1), url);
    await expect(tryFetch(`http://localhost:${host.port}/letterlock/`)).rejects.toThrow('Failed to fetch');
    await expect(page.evaluate("document.body.innerHTML = '<b></b>'")).rejects.toThrow('TrustedHTML');
    await page.goto(`${pageUrl}outer.html`);
    expect(await page.frameLocator('iframe').locator('[data-screen=framed] h1').innerText()).toContain('its own tab');
  });
});

test('the accessibility check rejects a field without a label, and content that is wider than a phone', async () => {
  const page = await open({ url: server.pageUrl });
  await expectScreen(page, 'incomplete');
  await page.evaluate("document.querySelector('main').append(document.createElement('input'))");
  await expect(expectAccessible(page, 'test-unlabelled')).rejects.toThrow('label: <input');
  await page.evaluate("document.querySelector('h1').style.width = '400px'");
  await expect(expectAccessible(page, 'test-wide')).rejects.toThrow(/"overflow": [1-9]/);
});

const readVectors = (name: string): unknown =>
  JSON.parse(readFileSync(new URL(`../../../../vectors/ours/${name}.json`, import.meta.url), 'utf8'));
const keys = readVectors('keys') as Readonly<Record<string, Readonly<Record<string, string>>>>;
const vectors = readVectors('envelope') as readonly {
  readonly writer: string;
  readonly recipients: readonly string[];
  readonly header: object;
  readonly content: string;
  readonly envelope: Envelope;
}[];

test('opens every envelope test vector for a P-256 key, which is the only kind that a browser creates', async () => {
  const page = await open({ url: server.pageUrl });
  const script = bundleForBrowsers('packages/client/src/guest/web-envelope.ts', 'envelopes');
  const usable = vectors.filter(({ recipients }) => keys[recipients[0]!]!['crv'] === 'P-256');
  expect(usable).not.toEqual([]);
  for (const { envelope, writer, recipients, header, content } of usable) {
    const { d: _, ...publicKey } = keys[writer]!;
    const opened = await page.evaluate<{ header: object; bytes: number[] }>(`(async () => {
      ${script}
      const [envelope, writer, reader] = ${JSON.stringify([envelope, publicKey, keys[recipients[0]!]])};
      const key = await crypto.subtle.importKey('jwk', reader, { name: 'ECDH', namedCurve: 'P-256' }, false, ['deriveBits']);
      const { header, plaintext } = await envelopes.decryptWebEnvelope(envelope, writer, key);
      return { header, bytes: [...plaintext] };
    })()`);
    expect([opened.header, Buffer.from(opened.bytes).toString('base64url')]).toEqual([header, content]);
  }
});
