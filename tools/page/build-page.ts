/** Builds the static files of the web page from packages/page. @module */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildSync } from 'esbuild';

const root = join(import.meta.dirname, '../..');

/** Returns the text of each file of the page, by name. */
export function buildPage(): Readonly<Record<string, string>> {
  const folder = join(root, 'packages/page/src/static');
  const files = readdirSync(folder)
    .filter((name) => /^[a-z]+\.(?:html|css|svg)$/.test(name))
    .toSorted()
    .map((name) => [name, readFileSync(join(folder, name), 'utf8')] as const);
  return { ...Object.fromEntries(files), 'page.js': bundleForBrowsers('packages/page/src/main.ts') };
}

/**
 * Bundles a module into one script. The script is not minified, so that people can read the code that sees their secret.
 * @param globalName - The global variable that receives the module's exports.
 * @throws Error with esbuild's messages if bundling fails.
 */
export function bundleForBrowsers(entry: string, globalName?: string): string {
  const { outputFiles } = buildSync({
    absWorkingDir: root,
    entryPoints: [entry],
    bundle: true,
    write: false,
    format: 'iife',
    target: 'es2022',
    conditions: ['@letterlock/source'],
    legalComments: 'none',
    logLevel: 'silent',
    ...(globalName === undefined ? {} : { globalName }),
  });
  return outputFiles[0]!.text;
}
