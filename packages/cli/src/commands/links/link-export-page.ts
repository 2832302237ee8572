/** `letterlock link export-page`: writes the page's static files, so that an operator can host them elsewhere. @module */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { isPageUrl } from '@letterlock/protocol';
import { buildHostedPage } from '@letterlock/server/page-files';
import { createUsageError } from '../../errors/exit-status.ts';
import { checkNewFolderName, checkTarget, toWriteError, writeFileAtomically } from '../../files/write-file.ts';
import { defineCommand } from '../../program/command.ts';

export const linkExportPageCommand = defineCommand({
  description:
    'Writes the static files of the page that opens links, so that you can host the page where a compromised service ' +
    'cannot change it. The files come from this command, which does not contact the service. Publish the folder over ' +
    "HTTPS, and set the server's web.pageUrl to its URL.",
  arguments: { '<folder>': 'the folder to write to; it is created if it does not exist' },
  options: {
    '--origin <url>': "the server's web.origin, at which browsers reach the web listener; required",
    '--force': 'replace the files of an earlier export',
  },
  examples: {
    'letterlock link export-page site --origin https://secrets.example.com': 'write the page to the folder site',
  },
  async run(context, { arguments: [folder = ''], options }) {
    checkNewFolderName(folder, 'the folder');
    const origin = parseOrigin(options.origin);
    const files = Object.entries(buildHostedPage(origin));
    try {
      mkdirSync(folder, { recursive: true });
    } catch (cause) {
      throw toWriteError(folder, cause);
    }
    // Check every file first, so that a refusal does not leave a mix of two versions.
    for (const [name] of files)
      checkTarget(join(folder, name), options.force, 'name another folder, or replace the files with --force');
    for (const [name, text] of files)
      writeFileAtomically(join(folder, name), text, { isReplacing: options.force, mode: 0o644 });
    const names = files.map(([name]) => name).toSorted();
    context.output.result({ folder, origin, files: names }, [
      ['folder', folder],
      ['files', names.join(', ')],
    ]);
    context.output.note("Publish the folder over HTTPS, and set the server's web.pageUrl to its URL.");
  },
});

/**
 * Returns the origin in the form that browsers use.
 * @throws A usage error unless the text is an HTTPS or loopback URL with nothing after its host and port.
 */
function parseOrigin(text: string | undefined): string {
  const advice = "give the server's web.origin, such as --origin https://secrets.example.com";
  if (text === undefined) throw createUsageError('Cannot export the page: --origin is missing', advice);
  const url = URL.parse(text);
  if (url !== null && url.pathname === '/' && isPageUrl(url.href)) return url.origin;
  throw createUsageError('Cannot use --origin: it must be an https:// URL without a path', advice);
}
