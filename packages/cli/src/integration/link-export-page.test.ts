/** Runs `link export-page`. The page's own tests and the package tests open the exported files in Chromium. @module */
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { expect, jest, test } from '@jest/globals';
import { createHome, runCli } from '../testing/run-cli.ts';

jest.setTimeout(120_000);

test('writes files that a web server can read, and replaces a file only with --force', async () => {
  using home = createHome();
  const args = ['link', 'export-page', home.path('site'), '--origin', 'https://Secrets.example.com:443/'];
  mkdirSync(home.path('site'));
  writeFileSync(home.path('site/page.js'), 'old');
  expect(await runCli(args, { home })).toMatchObject({ status: 2, stderr: expect.stringContaining('--force') });
  expect(readdirSync(home.path('site'))).toEqual(['page.js']);

  expect(await runCli([...args, '--force'], { home })).toMatchObject({ status: 0 });
  const read = (name: string): string => readFileSync(home.path(`site/${name}`), 'utf8');
  expect(readdirSync(home.path('site'))).toEqual(['icon.svg', 'index.html', 'page.css', 'page.js', 'service.json']);
  expect(JSON.parse(read('service.json'))).toEqual({ origin: 'https://secrets.example.com' });
  expect(read('index.html')).toContain("connect-src 'self' https://secrets.example.com;");
  expect(statSync(home.path('site/page.js')).mode & 0o777).toBe(0o644 & ~process.umask());
});

test.each([
  { name: 'no origin', flags: [] },
  { name: 'plain HTTP', flags: ['--origin', 'http://secrets.example.com'] },
  { name: 'a path', flags: ['--origin', 'https://secrets.example.com/page/'] },
  { name: 'a host that would add to the policy', flags: ['--origin', 'https://a.example;script-src'] },
])('refuses $name, and writes nothing', async ({ flags }) => {
  using home = createHome();
  const result = await runCli(['link', 'export-page', home.path('site'), ...flags], { home });
  expect(result).toMatchObject({ status: 2, stderr: expect.stringContaining('web.origin') });
  expect(existsSync(home.path('site'))).toBe(false);
});
