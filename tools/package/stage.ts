/**
 * Builds the contents of the npm packages: the bundled CLI in `dist/npm`, and the SDK with its types in
 * `dist/npm/client`. The output imports no workspace packages, because those are not published.
 * @module
 */
import { spawnSync } from 'node:child_process';
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { bundle } from '../image/bundle.ts';
import { imagePrograms } from '../image/image-programs.ts';
import { prepareSnapshot } from '../snapshot/prepare-snapshot.ts';
import { collectLicences } from './licences.ts';

/** The oldest Node that the SDK supports. It is the first release of Node 20 with `crypto.hash`. */
const oldestNode = '20.12.0';

/**
 * Builds the contents of both npm packages.
 * @returns The output folder.
 * @throws Error with the compiler's output if the build fails.
 */
export function stage(root: string): string {
  const folder = join(root, 'dist/npm');
  bundle(root, imagePrograms['server']!, folder);
  prepareSnapshot(folder);
  stageClient(root, join(folder, 'client'));
  writeFileSync(join(folder, 'THIRD-PARTY-LICENCES.txt'), collectLicences(root, join(folder, 'lib')));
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
  writeFileSync(join(folder, 'package.json'), `${JSON.stringify(buildClientManifest(root), undefined, 2)}\n`);
  copyFileSync(join(root, 'packages/client/README.md'), join(folder, 'README.md'));
  copyFileSync(join(root, 'LICENSE'), join(folder, 'LICENSE'));
  writeFileSync(join(folder, 'THIRD-PARTY-LICENCES.txt'), collectLicences(root, folder));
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

function buildClientManifest(root: string): object {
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
    // Accept any version, so that npm reuses the application's copy. Two copies of these types would conflict.
    dependencies: { '@types/node': '*' },
  };
}

/**
 * Rewrites the imports in a declaration file. Workspace package names become relative paths, and `.ts` becomes `.js`,
 * which works with every TypeScript module resolution mode.
 */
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

function run(root: string, program: string, args: readonly string[]): void {
  const command = join(root, 'node_modules/.bin', program);
  const { status, stdout, stderr } = spawnSync(process.execPath, [command, ...args], { cwd: root, encoding: 'utf8' });
  if (status !== 0) throw new Error(`Cannot build the packages, because ${program} failed:\n${stdout}${stderr}`);
}
