/**
 * Makes the one file that needs no Node: the joined program inside a copy of Node, which reads it from there. Without compiled code: it is made for another
 * processor too.
 * @module
 */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { addEntryCode } from './entry-code.ts';

export const platforms = ['linux-x64', 'linux-arm64'] as const;
export type Platform = (typeof platforms)[number];

/** @param program - folder of the joined program. @param file - the executable */
export function makeExecutable(root: string, program: string, platform: Platform, file: string): void {
  const scratch = join(root, '.cache/package');
  mkdirSync(scratch, { recursive: true });
  const folders = ['lib', 'proto'].flatMap((folder) =>
    readdirSync(join(program, folder)).map((name) => `${folder}/${name}`),
  );
  const main = join(import.meta.dirname, 'executable-main.mjs');
  const configuration = join(scratch, `${platform}.json`);
  writeFileSync(
    configuration,
    JSON.stringify({
      main,
      mainFormat: 'module',
      executable: nodeFor(platform, join(scratch, platform)),
      output: file,
      disableExperimentalSEAWarning: true,
      useVfs: true,
      assets: Object.fromEntries(['package.json', ...folders].map((name) => [name, join(program, name)])),
      execArgv: [...optionsOf(root), '--disable-warning=ExperimentalWarning'],
      // Not the environment: what it could add sees every secret.
      execArgvExtension: 'cli',
    }),
  );
  const { status, stderr } = spawnSync(process.execPath, ['--build-sea', configuration], { encoding: 'utf8' });
  if (status !== 0) throw new Error(`Cannot make ${file}: ${stderr}`);
  addEntryCode(file);
}

/** The options that the command of a checkout gives to Node. */
function optionsOf(root: string): readonly string[] {
  const text = readFileSync(join(root, 'packages/cli/bin/letterlock'), 'utf8');
  return /^options="([^"]+)"$/m.exec(text)![1]!.split(' ');
}

/** Node of the version that runs this: no other can make the file. @throws Error if npm has none */
function nodeFor(platform: Platform, folder: string): string {
  const version = process.version.slice(1);
  if (platform === `${process.platform}-${process.arch}`) return process.execPath;
  const node = join(folder, 'package/bin/node');
  const manifest = join(folder, 'package/package.json');
  if (existsSync(manifest) && readFileSync(manifest, 'utf8').includes(`"version": "${version}"`)) return node;
  // Packed and not installed: npm installs nothing for another processor.
  mkdirSync(folder, { recursive: true });
  const archive = run('npm', ['pack', '--silent', '--pack-destination', folder, `node-${platform}@${version}`]).trim();
  run('tar', ['-xzf', join(folder, archive), '-C', folder]);
  return node;
}

/** @returns what it printed. @throws Error if it fails */
function run(command: string, words: readonly string[]): string {
  const { status, stdout, stderr } = spawnSync(command, words, { encoding: 'utf8' });
  if (status !== 0) throw new Error(`Cannot fetch Node, ${command} failed: ${stderr}`);
  return stdout;
}
