/**
 * Adds the folder `snapshot/` to a bundled program. It holds everything that is needed to create a startup snapshot
 * with any Node version, but not the snapshot itself.
 * @module
 */
import { hash } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildSync, transformSync } from 'esbuild';
import { banner } from '../image/bundle.ts';
import { selectModules } from './select-modules.ts';

/**
 * Writes these files to `<program>/snapshot`:
 * - `modules.json`: the chosen files of the bundle as CommonJS, because a snapshot cannot contain ES modules;
 * - `snapshot-main.cjs` and `create-main.cjs`: the scripts that create the snapshot;
 * - `id`: a hash of the other files. It changes with any file of the bundle, because their names contain hashes.
 */
export function prepareSnapshot(program: string): void {
  const folder = join(program, 'snapshot');
  for (const name of ['snapshot-main', 'create-main']) bundleScript(name, folder);
  const read = (name: string): string => readFileSync(join(program, 'lib', name), 'utf8');
  const modules = selectModules(readdirSync(join(program, 'lib')), read).map((name) => [
    name,
    convertToCommonJs(read(name)),
  ]);
  writeFileSync(join(folder, 'modules.json'), JSON.stringify(Object.fromEntries(modules)));
  const contents = readdirSync(folder)
    .toSorted()
    .map((name) => readFileSync(join(folder, name)));
  writeFileSync(join(folder, 'id'), `${hash('sha256', Buffer.concat(contents)).slice(0, 16)}\n`);
}

/** Bundles a script of this folder as `<folder>/<name>.cjs`, and returns that path. */
export function bundleScript(name: string, folder: string): string {
  const outfile = join(folder, `${name}.cjs`);
  buildSync({
    entryPoints: [`${name}.ts`],
    absWorkingDir: import.meta.dirname,
    outfile,
    bundle: true,
    platform: 'node',
    target: 'node26',
  });
  return outfile;
}

function convertToCommonJs(text: string): string {
  // The snapshot's own `require` must load `node:http`, so that it can delay the loading.
  const source = text.replace(banner, '').replace('process.getBuiltinModule("node:http")', 'require("node:http")');
  return transformSync(source, {
    format: 'cjs',
    target: 'node26',
    // The snapshot contains the source text, and every start copies it. Names stay as they are, for stack traces.
    minifyWhitespace: true,
    minifySyntax: true,
    banner: "'use strict';",
    define: { 'import.meta': '__meta' },
    supported: { 'dynamic-import': false },
  }).code;
}
