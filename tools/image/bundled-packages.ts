/** Finds the npm packages whose code is in a bundle. @module */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** A package that has code in a bundle. */
export interface BundledPackage {
  readonly name: string;
  readonly version: string;
  /** An SPDX expression, if the package declares one. */
  readonly licence: string | undefined;
  /** The folder in which it is installed, relative to the repository. This is also its key in the lockfile. */
  readonly path: string;
}

/**
 * Matches the comment that esbuild writes above the code of each source file. The first group is the file. The second
 * is the innermost package folder, because one package can be installed inside another.
 */
const sourceComment = /^ *\/\/ ((\S*node_modules\/(?:@[^/\s]+\/)?[^/\s]+)\/.+)$/gm;

/**
 * Lists the packages in the scripts of a folder and its subfolders, sorted by name. The lockfile cannot tell this: it
 * includes packages that no entry point imports, and its development flag does not stop esbuild from bundling one.
 * @param root - The repository in which the scripts were bundled. They must not be minified.
 */
export function findBundledPackages(root: string, folder: string): readonly BundledPackage[] {
  const scripts = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((name) => /\.[cm]?js$/.test(name));
  const paths = new Set<string>();
  for (const script of scripts) {
    for (const [, file = '', path = ''] of readFileSync(join(folder, script), 'utf8').matchAll(sourceComment)) {
      // Bundled code can have comments of its own that look the same.
      if (existsSync(join(root, file))) paths.add(path);
    }
  }
  const packages = [...paths].toSorted().map((path) => readPackage(root, path));
  const byVersion = new Map(packages.map((each) => [`${each.name} ${each.version}`, each]));
  return [...byVersion.keys()].toSorted().map((key) => byVersion.get(key)!);
}

function readPackage(root: string, path: string): BundledPackage {
  const { name, version, license } = JSON.parse(readFileSync(join(root, path, 'package.json'), 'utf8')) as {
    readonly name: string;
    readonly version: string;
    readonly license?: unknown;
  };
  return { name, version, licence: typeof license === 'string' ? license : undefined, path };
}
