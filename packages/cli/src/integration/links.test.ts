/** Runs the commands for links. The SDK plays the other party wherever that party's command is not under test. @module */
import { once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ChildProcess } from 'node:child_process';
import { beforeAll, expect, test } from '@jest/globals';
import type { LetterlockClient } from '@letterlock/client';
import { connectToPage, createGuestKeys, LinkVisit, type GuestKeys } from '@letterlock/client/guest';
import { decodeUtf8, limits, parseLinkUrl } from '@letterlock/protocol';
import { pollUntil } from '../links/wait-for-link.ts';
import { Output } from '../terminal/output.ts';
import { useInProcessService } from '../testing/in-process-service.ts';
import { createHome, finish, runCli, startCli } from '../testing/run-cli.ts';
import { runAtTerminal } from '../testing/terminal.ts';

const service = useInProcessService({ flags: { 'listen-web': '127.0.0.1:0' } });
let alice: LetterlockClient;
beforeAll(async () => {
  alice = service.server.client(await service.addPerson('alice', [{ path: 'team-a', verbs: ['wrap'] }]));
});

function visit(url: string): LinkVisit {
  const { pageUrl, token } = parseLinkUrl(url)!;
  return new LinkVisit(token, connectToPage(pageUrl));
}

/** Waits for the owner's confirmation, and then opens and acknowledges the secret, as the page does. */
async function receive(url: string, keys: GuestKeys): Promise<string> {
  const output = new Output({ isJson: false, isQuiet: true, write: () => undefined, writeNote: () => undefined });
  const link = visit(url);
  await pollUntil(
    { output, signal: AbortSignal.timeout(60_000) },
    () => link.view(keys),
    ({ you }) => you === 'chosen',
  );
  const { envelope, view } = await link.fetchEnvelope(keys);
  const { content, envelopeHash } = await link.decrypt(keys, view.descriptor, envelope);
  await link.acknowledge(keys, envelopeHash);
  return decodeUtf8(content);
}

/** Waits until a command has printed a text, and returns that text. */
async function readMatch(child: ChildProcess, stream: 'stdout' | 'stderr', pattern: RegExp): Promise<string> {
  for (let text = ''; ;) {
    text += String(await once(child[stream]!, 'data', { signal: AbortSignal.timeout(50_000) }));
    const [found] = pattern.exec(text) ?? [];
    if (found !== undefined) return found;
  }
}

test('a secret that is sent now and confirmed later reaches a terminal that was interrupted in between', async () => {
  const url = (await service.run('alice', 'send --quiet', 'hunter2')).stdout.trim();
  using home = createHome();
  const codePattern = /\w{4}-\w{4}-\w{4}-\w{4}/;
  const first = startCli(['link', 'open', url], { home });
  const interrupted = finish(first);
  const code = await readMatch(first, 'stderr', codePattern);
  first.kill('SIGINT');
  expect(await interrupted).toMatchObject({
    status: 130,
    stderr: expect.stringContaining('run the same command again'),
  });
  expect(await service.run('alice', `link confirm ${url} ${code}`)).toMatchObject({ status: 0 });
  expect(await runCli(['link', 'open', url], { home })).toMatchObject({ status: 0, stdout: 'hunter2' });
  expect(readdirSync(join(home.state, 'links'))).toEqual([]);
  const { stdout } = await service.run('alice', `link status ${url} -o json`);
  expect(JSON.parse(stdout)).toMatchObject({
    state: 'OPENED',
    receipt: expect.any(String),
    instanceKey: { kty: 'EC' },
  });
});

test('the prompt warns of a full link, asks again after a wrong code, and waits for the receipt', async () => {
  const { id, url } = await alice.createSendLink({ content: 'hunter2' });
  const keys = await createGuestKeys();
  for (let count = 1; count < limits.guestsPerLink; count += 1) await visit(url!).offer(await createGuestKeys());
  const { code } = await visit(url!).offer(keys);
  const typing = [
    ['accepts no more', '0000-0000-0000-0000\r'],
    ['ask for it again.\r\nCode', `${code}\r`],
  ] as const;
  const [{ status, output }, content] = await Promise.all([
    runAtTerminal(['link', 'confirm', id], typing, service.as('alice')),
    receive(url!, keys),
  ]);
  expect([status, content]).toEqual([0, 'hunter2']);
  expect(output).toContain('signed by the service and the recipient');
});

test('--trust-first-browser sends the secret to the first guest without a code', async () => {
  const child = startCli(['send', '--trust-first-browser', '--quiet'], service.as('alice'));
  const exited = finish(child, 'hunter2');
  const [url, keys] = [await readMatch(child, 'stdout', /http\S+(?=\n)/), await createGuestKeys()];
  await visit(url).offer(keys);
  expect(await receive(url, keys)).toBe('hunter2');
  expect(await exited).toMatchObject({ status: 0, stdout: `${url}\n` });
});

test('a requested file arrives once, with the warning that its sender is not authenticated', async () => {
  const child = startCli(['request', 'API key', '--out', 'received'], service.as('alice'));
  const exited = finish(child);
  const url = await readMatch(child, 'stdout', /http\S+(?=\n)/);
  using home = createHome();
  writeFileSync(home.path('api.key'), 'sk-123');
  expect(await runCli(['link', 'submit', url, '--file', 'api.key'], { home })).toMatchObject({
    status: 0,
    stderr: expect.stringMatching(/API key\n.*uses the name "alice"/),
  });
  expect(await exited).toMatchObject({ status: 0, stderr: expect.stringContaining('sender is not authenticated') });
  expect(readFileSync(service.home.path('received'), 'utf8')).toBe('sk-123');
  expect((await visit(url).view()).state).toBe('OPENED');
});

test('a revoked link appears as revoked to its owner and to its guest', async () => {
  const { id, url } = await alice.createSendLink({ content: 'hunter2', label: 'for \u001b[2Jcarol' });
  expect(await service.run('alice', `link revoke ${id}`)).toMatchObject({ status: 0 });
  const { stdout } = await service.run('alice', 'link list');
  expect(stdout).toMatch(new RegExp(`${id} +send .* revoked, never opened +for \\S+carol`));
  expect(stdout).not.toContain('\u001b');
  expect(await service.run('nobody', `link open ${url}`)).toMatchObject({
    status: 5,
    stderr: expect.stringContaining('revoked'),
  });
});

test('link open suggests only its own option --out when it cannot wait for a key press', async () => {
  const options = { ...service.as('alice'), withoutInput: true };
  const { status, output } = await runAtTerminal(['link', 'open', 'A'.repeat(22)], [], options);
  expect([status, output.trim()]).toEqual([2, expect.stringMatching(/write to a file with --out$/)]);
});
