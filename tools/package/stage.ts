/**
 * Builds what the npm packages hold into `dist/npm`: the joined program, and in `client` the SDK with its types. Without imports of workspace packages: none of
 * them is published.
 * @module
 */
import { spawnSync } from 'node:child_process';
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { bundle } from '../image/bundle.ts';
import { imagePrograms } from '../image/image-programs.ts';
import { licencesOf } from './licences.ts';

/** The oldest Node that the SDK runs on: the first 20 with `crypto.hash`. */
const oldestNode = '20.12.0';

/** @returns the folder. @throws Error of the compiler, which names file and line */
export function stage(root: string): string {
  const folder = join(root, 'dist/npm');
  bundle(root, imagePrograms['server']!, folder);
  stageClient(root, join(folder, 'client'));
  writeFileSync(join(folder, 'THIRD-PARTY-LICENCES.txt'), licencesOf(root, join(folder, 'lib')));
  return folder;
}

function stageClient(root: string, folder: string): void {
  run(root, 'tsc', ['--project', join(import.meta.dirname, 'tsconfig.json')]);
  const types = join(folder, 'types');
  for (const name of readdirSync(types, { recursive: true, encoding: 'utf8' })) {
    if (name.endsWith('.d.ts')) resolveImports(types, join(types, name));
  }
  // Node loads this file for both import and require. With a file for each, an error thrown by one copy would not be
  // an instance of the other copy's class.
  bundleClient(root, join(folder, 'index.js'), 'cjs');
  // Bundlers load this one for both, by the condition "module". They cannot turn a require() of Node's own modules into
  // an import, so the CommonJS file would fail inside an ES module bundle.
  bundleClient(root, join(folder, 'index.mjs'), 'esm');
  const first = '/// <reference types="node" />\n/// <reference lib="esnext.disposable" />\n';
  writeFileSync(join(folder, 'index.d.ts'), `${first}export * from './types/client/src/index.js';\n`);
  writeFileSync(join(folder, 'package.json'), `${JSON.stringify(manifestOf(root), undefined, 2)}\n`);
  copyFileSync(join(root, 'packages/client/README.md'), join(folder, 'README.md'));
  copyFileSync(join(root, 'LICENSE'), join(folder, 'LICENSE'));
  writeFileSync(join(folder, 'THIRD-PARTY-LICENCES.txt'), licencesOf(root, folder));
}

function bundleClient(root: string, file: string, format: 'cjs' | 'esm'): void {
  run(root, 'esbuild', [
    'packages/client/src/index.ts',
    `--outfile=${file}`,
    '--bundle',
    '--platform=node',
    `--format=${format}`,
    `--target=node${oldestNode}`,
    '--conditions=@letterlock/source',
    '--legal-comments=none',
    '--log-level=warning',
  ]);
}

function manifestOf(root: string): object {
  const { name, version, description, license } = JSON.parse(
    readFileSync(join(root, 'packages/client/package.json'), 'utf8'),
  ) as Readonly<Record<string, string>>;
  return {
    name,
    version,
    description,
    license,
    type: 'commonjs',
    main: './index.js',
    types: './index.d.ts',
    exports: {
      '.': { types: './index.d.ts', module: './index.mjs', default: './index.js' },
      './package.json': './package.json',
    },
    engines: { node: `>=${oldestNode}` },
    // Any: the application's own counts, and two would contradict each other.
    dependencies: { '@types/node': '*' },
  };
}

/** Names of workspace packages become paths, and `.ts` becomes `.js`, which every resolution of TypeScript follows. */
function resolveImports(types: string, file: string): void {
  const text = readFileSync(file, 'utf8');
  const resolved = text.replaceAll(/(from |import\()(['"])([^'"]+)\2/g, (all, before: string, _, specifier: string) => {
    const name = /^@letterlock\/([a-z]+)$/.exec(specifier)?.[1];
    if (name === undefined && !specifier.startsWith('.')) return all;
    const path = name === undefined ? specifier : relative(dirname(file), join(types, name, 'src/index.ts'));
    return `${before}'${path.replace(/\.ts$/, '.js')}'`;
  });
  writeFileSync(file, resolved);
}

function run(root: string, program: string, words: readonly string[]): void {
  const command = join(root, 'node_modules/.bin', program);
  const { status, stdout, stderr } = spawnSync(process.execPath, [command, ...words], { cwd: root, encoding: 'utf8' });
  if (status !== 0) throw new Error(`Cannot build the packages: ${program} says\n${stdout}${stderr}`);
}
