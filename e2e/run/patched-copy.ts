/**
 * Creates a patched copy of the working tree. The workspace links in its node_modules point into the copy, so every
 * package sees the patches.
 * @module
 */
import { execFileSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

const ourScope = '@letterlock';

/** Replaces the only occurrence of `search` in `file`, which is relative to the repository's root. */
export interface Patch {
  readonly file: string;
  readonly search: string;
  readonly replace: string;
}

/** Copies the files that git does not ignore from `root` to the empty folder `copy`, and patches the copy. */
export function copyPatched(root: string, copy: string, patches: readonly Patch[]): void {
  copySource(root, copy);
  for (const patch of patches) writeFileSync(join(copy, patch.file), applyPatch(copy, patch));
}

/**
 * Returns the file's text with the patch applied.
 * @throws Error unless the search text occurs exactly once.
 */
export function applyPatch(folder: string, { file, search, replace }: Patch): string {
  const parts = readFileSync(join(folder, file), 'utf8').split(search);
  if (parts.length !== 2)
    throw new Error(`Cannot change ${file}: "${search}" occurs ${parts.length - 1} times, expected once`);
  return parts.join(replace);
}

function copySource(root: string, copy: string): void {
  for (const path of listSources(root)) {
    if (!existsSync(join(root, path))) continue;
    mkdirSync(dirname(join(copy, path)), { recursive: true });
    copyFileSync(join(root, path), join(copy, path));
  }
  linkAllModules(root, copy);
}

/** Gives a copy of the source the dependencies of `root`. The workspace links point to the copy's own packages. */
export function linkAllModules(root: string, copy: string): void {
  linkModules(root, copy, '.');
  for (const name of readdirSync(join(copy, 'packages'))) linkModules(root, copy, join('packages', name));
}

function listSources(root: string): readonly string[] {
  return execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], {
    cwd: root,
    encoding: 'utf8',
  })
    .split('\0')
    .filter((path) => path !== '');
}

function linkModules(root: string, copy: string, folder: string): void {
  const from = join(root, folder, 'node_modules');
  if (!existsSync(from)) return;
  const to = join(copy, folder, 'node_modules');
  mkdirSync(join(to, ourScope), { recursive: true });
  for (const name of readdirSync(from)) {
    if (name !== ourScope) symlinkSync(join(from, name), join(to, name));
  }
  if (folder !== '.') return;
  for (const name of readdirSync(join(copy, 'packages'))) {
    symlinkSync(join(copy, 'packages', name), join(to, ourScope, name));
  }
}
