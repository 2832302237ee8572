/**
 * Bundles a program and the files that it reads into a folder. The code is not minified, so that a stack trace can be
 * followed back to the source.
 * @module
 */
import { spawnSync } from 'node:child_process';
import { chmodSync, cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildPage } from '../page/build-page.ts';
import { readDockerfile } from './dockerfile.ts';
import type { ImageProgram } from './image-programs.ts';
import { nodeBaseConfiguration } from './node-base.ts';

/** Defines `require`, `__filename` and `__dirname`, which CommonJS packages need when bundled into an ES module. */
export const banner = `import { createRequire as __createRequire } from 'node:module';
const require = __createRequire(import.meta.url), __filename = import.meta.filename, __dirname = import.meta.dirname;`;

/** The esbuild flags for each module type. */
const formats: Readonly<Record<ImageProgram['type'], readonly string[]>> = {
  module: [
    '--format=esm',
    '--splitting',
    // Chunks go into the same folder as the entries, because the code finds sibling files and ../proto by relative
    // path.
    '--chunk-names=[name]-[hash]',
    `--alias:node:http=${join(import.meta.dirname, 'node-http.cjs')}`,
    `--banner:js=${banner}`,
  ],
  commonjs: ['--format=cjs'],
};

/**
 * Replaces the contents of `folder` with the bundled program, in `lib/` and `proto/`.
 * @throws Error with esbuild's output if bundling fails.
 */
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
    // A fixed seed and V8's predictable mode make the code cache reproducible. The Node that loads it needs neither.
    const compile = ['--random-seed=1', '--predictable', join(import.meta.dirname, 'compile-script.ts')];
    runNode(root, [...readNodeFlags(root, program), ...compile, join(folder, `lib/${program.compiled}.js`)]);
  }
  if (program.hasPage) writeFileSync(join(folder, 'lib/page-files.json'), JSON.stringify(buildPage()));
  for (const source of program.protoFolders) cpSync(join(root, source), join(folder, 'proto'), { recursive: true });
  setModes(folder);
}

/** Returns the Node flags in the entry point of the program's Dockerfile. */
export function readNodeFlags(root: string, { dockerfile }: ImageProgram): readonly string[] {
  const { entrypoint } = readDockerfile(readFileSync(join(root, dockerfile), 'utf8'), nodeBaseConfiguration);
  return entrypoint.filter((word) => word.startsWith('--'));
}

/** Sets file modes that do not depend on the builder's umask. Everyone may read, and only the owner may write. */
export function setModes(folder: string): void {
  chmodSync(folder, 0o755);
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) setModes(path);
    else if (entry.isFile()) chmodSync(path, 0o644);
  }
}

/** Runs Node without the caller's NODE_OPTIONS, because a code cache is only valid for the flags that produced it. */
function runNode(root: string, args: readonly string[]): void {
  const env = { ...process.env, NODE_OPTIONS: '' };
  const { status, stderr } = spawnSync(process.execPath, args, { cwd: root, encoding: 'utf8', env });
  if (status !== 0) throw new Error(`Cannot bundle: ${stderr}`);
}
