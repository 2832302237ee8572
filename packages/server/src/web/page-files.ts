/** Provides the static files of the page that opens links, for the web listener and for hosting elsewhere. @module */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { pageSettingsFile } from '@letterlock/protocol';
import { buildHostedPolicy } from './web-headers.ts';

/** One static file. `type` is its media type. */
export interface PageFile {
  readonly type: string;
  readonly body: Uint8Array;
}

/** The static files by request path, such as `/` or `/page.js`. */
export type PageFiles = Pick<ReadonlyMap<string, PageFile>, 'get'>;

type PageTexts = Readonly<Record<string, string>>;

const mediaTypes: Readonly<Record<string, string>> = {
  '.css': 'text/css; charset=utf-8',
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.svg': 'image/svg+xml',
};

let cachedTexts: PageTexts | undefined;

/**
 * Returns the files that the web listener serves. A bundled program reads them at once, because an upgrade may replace
 * them on disk. A checkout builds them at the first request, because most tests never ask for them.
 */
export function loadPageFiles(): PageFiles {
  let files = isBundled() ? indexByPath(readPageTexts()) : undefined;
  return { get: (path) => (files ??= indexByPath(readPageTexts())).get(path) };
}

/**
 * Returns the text of each file of a copy that works on any static host, by name. The copy carries its own Content
 * Security Policy, because many hosts cannot send headers.
 * @param origin - The public origin of the web listener.
 */
export function buildHostedPage(origin: string): PageTexts {
  const texts = readPageTexts();
  const policy = `<meta http-equiv="Content-Security-Policy" content="${buildHostedPolicy(origin)}" />`;
  return {
    ...texts,
    'index.html': texts['index.html']!.replace(/<meta charset=.*>/, (charset) => `${charset}\n    ${policy}`),
    [pageSettingsFile]: `${JSON.stringify({ origin })}\n`,
  };
}

function indexByPath(texts: PageTexts): PageFiles {
  return new Map(
    Object.entries(texts).map(([name, text]) => [
      name === 'index.html' ? '/' : `/${name}`,
      { type: mediaTypes[extname(name)]!, body: Buffer.from(text) },
    ]),
  );
}

function isBundled(): boolean {
  return !/\/web\/page-files\.[jt]s$/.test(import.meta.url);
}

/** Reads the page that `tools/image/bundle.ts` put beside the bundled program. In a checkout, it builds the page. */
function readPageTexts(): PageTexts {
  cachedTexts ??= JSON.parse(
    isBundled() ? readFileSync(new URL('./page-files.json', import.meta.url), 'utf8') : buildFromSources(),
  ) as PageTexts;
  return cachedTexts;
}

function buildFromSources(): string {
  const builder = fileURLToPath(new URL('../../../../tools/page/main.ts', import.meta.url));
  return execFileSync(process.execPath, ['--disable-warning=ExperimentalWarning', builder], { encoding: 'utf8' });
}
