/** Collects the licence notices that must be distributed with third-party code. @module */
import { existsSync, readdirSync, readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { findBundledPackages, type BundledPackage } from '../image/bundled-packages.ts';

/** The name of the file with the notices, in every artifact. */
export const noticesFile = 'THIRD-PARTY-LICENCES.txt';

/** Returns the notices of all packages that are bundled in a folder. */
export function collectLicences(root: string, folder: string): string {
  return findBundledPackages(root, folder)
    .map((each) => formatNotice(root, each))
    .join('\n');
}

/**
 * Returns the licence of the running Node, which also covers the libraries that are compiled into it.
 * If the installation has no licence file, as with some system packages, the result is a link to it.
 */
export function readNodeLicence(): string {
  const file = join(realpathSync(process.execPath), '../../LICENSE');
  const link = `See https://github.com/nodejs/node/blob/${process.version}/LICENSE\n`;
  return existsSync(file) ? readFileSync(file, 'utf8') : link;
}

function formatNotice(root: string, { name, version, licence, path }: BundledPackage): string {
  const folder = join(root, path);
  // The Apache licence also requires NOTICE files to be passed on.
  const texts = readdirSync(folder, { withFileTypes: true })
    .filter(
      (entry) => entry.isFile() && /licen[cs]e|notice|^copying/i.test(entry.name) && !/\.[cm]?[jt]s$/.test(entry.name),
    )
    .map((entry) => entry.name)
    .toSorted()
    .map((file) => readFileSync(join(folder, file), 'utf8'));
  const notices = texts.length > 0 ? texts : [...findLicenceInReadme(folder)];
  // Some packages of the AWS SDK only declare their licence. Letterlock's own licence file has the same standard text.
  if (notices.length === 0 && licence === 'Apache-2.0') notices.push(readFileSync(join(root, 'LICENSE'), 'utf8'));
  return `=== ${name} ${version}: ${licence ?? 'no licence declared'}\n${notices.map((text) => `\n${text.trim()}\n`).join('')}`;
}

/** Some packages have their licence only as the last section of their README. */
function findLicenceInReadme(folder: string): readonly string[] {
  const readme = readdirSync(folder).find((name) => /^readme/i.test(name));
  const text = readme === undefined ? '' : readFileSync(join(folder, readme), 'utf8');
  return /^#* *licen[cs]e\b[^]*/im.exec(text) ?? [];
}
