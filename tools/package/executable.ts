/**
 * Builds the single executable, which is a copy of Node with the bundled program embedded in it. Node can only
 * create a startup snapshot for the platform that it runs on, so an executable for another platform has none.
 * @module
 */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { bundleScript } from '../snapshot/prepare-snapshot.ts';
import { addEntryCode } from './entry-code.ts';

export const platforms = ['linux-x64', 'linux-arm64'] as const;
export type Platform = (typeof platforms)[number];

/**
 * Builds the single executable for one platform.
 * @param program - The folder of the bundled program.
 * @param file - The path of the executable to write.
 */
export function buildExecutable(root: string, program: string, platform: Platform, file: string): void {
  const scratch = join(root, '.cache/package');
  mkdirSync(scratch, { recursive: true });
  const folders = ['lib', 'proto'].flatMap((folder) =>
    readdirSync(join(program, folder)).map((name) => `${folder}/${name}`),
  );
  const options = [...readNodeOptions(root), '--disable-warning=ExperimentalWarning'];
  const hasSnapshot = platform === `${process.platform}-${process.arch}`;
  const entry = hasSnapshot
    ? {
        main: bundleScript('executable-main', scratch),
        useSnapshot: true,
        execArgv: [...options, '--min-semi-space-size=4', '--experimental-vfs'],
      }
    : {
        main: join(import.meta.dirname, 'executable-main.mjs'),
        mainFormat: 'module',
        useVfs: true,
        execArgv: options,
      };
  const configuration = join(scratch, `${platform}.json`);
  writeFileSync(
    configuration,
    JSON.stringify({
      ...entry,
      executable: fetchNode(platform, join(scratch, platform)),
      output: file,
      disableExperimentalSEAWarning: true,
      assets: Object.fromEntries(['package.json', ...folders].map((name) => [name, join(program, name)])),
      // Accept extra Node options only from the command line. Code that the environment injects would see every secret.
      execArgvExtension: 'cli',
    }),
  );
  // A snapshot's code cache is valid only for the options that produced it. The builder gets no environment, so that
  // the snapshot cannot contain any of it.
  const { status, stderr } = spawnSync(process.execPath, [...entry.execArgv, '--build-sea', configuration], {
    encoding: 'utf8',
    cwd: '/',
    env: {},
    input: hasSnapshot ? readFileSync(join(program, 'snapshot/modules.json')) : '',
  });
  if (status !== 0) throw new Error(`Cannot build ${file}: ${stderr}`);
  addEntryCode(file);
}

/** Returns the options that the checkout's `letterlock` launcher passes to Node. */
function readNodeOptions(root: string): readonly string[] {
  const text = readFileSync(join(root, 'packages/cli/bin/letterlock'), 'utf8');
  return /^options="([^"]+)"$/m.exec(text)![1]!.split(' ');
}

/**
 * Returns the path of a Node for the platform, and downloads it if needed. `--build-sea` requires the same version as
 * the running Node.
 * @throws Error if npm does not have that version.
 */
function fetchNode(platform: Platform, folder: string): string {
  const version = process.version.slice(1);
  if (platform === `${process.platform}-${process.arch}`) return process.execPath;
  const node = join(folder, 'package/bin/node');
  const manifest = join(folder, 'package/package.json');
  if (existsSync(manifest) && readFileSync(manifest, 'utf8').includes(`"version": "${version}"`)) return node;
  // Use `npm pack`, because `npm install` refuses packages for another architecture.
  mkdirSync(folder, { recursive: true });
  const archive = run('npm', ['pack', '--silent', '--pack-destination', folder, `node-${platform}@${version}`]).trim();
  run('tar', ['-xzf', join(folder, archive), '-C', folder]);
  return node;
}

/**
 * Runs one step of the Node download, and returns its standard output.
 * @throws Error if the command fails.
 */
function run(command: string, args: readonly string[]): string {
  const { status, stdout, stderr } = spawnSync(command, args, { encoding: 'utf8' });
  if (status !== 0) throw new Error(`Cannot download Node, because ${command} failed: ${stderr}`);
  return stdout;
}
