/**
 * Bundles one program and what it reads into a folder. Not minified: names and lines of an error lead to the source.
 * @module
 */
import { spawnSync } from 'node:child_process';
import { chmodSync, cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readDockerfile } from './dockerfile.ts';
import type { ImageProgram } from './image-programs.ts';
import { nodeBaseConfiguration } from './node-base.ts';

/** CommonJS packages inside an ES module look for these three. */
const banner = `import { createRequire as __createRequire } from 'node:module';
const require = __createRequire(import.meta.url), __filename = import.meta.filename, __dirname = import.meta.dirname;`;

/** What esbuild is told for each `type` of a package.json. */
const formats: Readonly<Record<ImageProgram['type'], readonly string[]>> = {
  module: [
    '--format=esm',
    '--splitting',
    // All in one folder: a program starts a file beside it, and reads ../proto.
    '--chunk-names=[name]-[hash]',
    `--alias:node:http=${join(import.meta.dirname, 'node-http.cjs')}`,
    `--banner:js=${banner}`,
  ],
  commonjs: ['--format=cjs'],
};

/** Writes `lib/*.js` and `proto/` into an empty folder. @throws Error of esbuild, which names file and line */
export function bundle(root: string, program: ImageProgram, folder: string): void {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(join(folder, 'lib'), { recursive: true });
  runNode(root, [
    join(root, 'node_modules/.bin/esbuild'),
    ...Object.entries(program.entries).map(([out, source]) => `${out}=${source}`),
    `--outdir=${join(folder, 'lib')}`,
    '--bundle',
    '--platform=node',
    '--target=node26',
    ...formats[program.type],
    '--conditions=@letterlock/source',
    '--legal-comments=none',
    '--log-level=warning',
  ]);
  writeFileSync(join(folder, 'package.json'), `{ "type": "${program.type}" }\n`);
  if (program.compiled !== undefined) {
    // With the seed the same sources give the same bytes; the Node that takes them draws its own.
    const compile = ['--random-seed=1', join(import.meta.dirname, 'compile-script.ts')];
    runNode(root, [...flagsOf(root, program), ...compile, join(folder, `lib/${program.compiled}.js`)]);
  }
  for (const source of program.protoFolders) cpSync(join(root, source), join(folder, 'proto'), { recursive: true });
  setModes(folder);
}

/** Those that the image starts Node with. */
export function flagsOf(root: string, { dockerfile }: ImageProgram): readonly string[] {
  const { entrypoint } = readDockerfile(readFileSync(join(root, dockerfile), 'utf8'), nodeBaseConfiguration);
  return entrypoint.filter((word) => word.startsWith('--'));
}

/** Modes that do not depend on who builds: everybody may read, nobody but root may write. */
export function setModes(folder: string): void {
  chmodSync(folder, 0o755);
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) setModes(path);
    else if (entry.isFile()) chmodSync(path, 0o644);
  }
}

/** Without the caller's options, which compiled code would name. */
function runNode(root: string, words: readonly string[]): void {
  const env = { ...process.env, NODE_OPTIONS: '' };
  const { status, stderr } = spawnSync(process.execPath, words, { cwd: root, encoding: 'utf8', env });
  if (status !== 0) throw new Error(`Cannot bundle: ${stderr}`);
}
