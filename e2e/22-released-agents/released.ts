/** Builds the images of an earlier release from Git history. @module */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { BuiltImage } from '../run/build-image.ts';
import { linkAllModules } from '../run/patched-copy.ts';
import type { World } from '../run/world.ts';

export const releasedCommit = '2488e399';
const root = join(import.meta.dirname, '../..');
/** The folder into which `buildReleasedImages` extracts the release. */
export const releasedSource = join(root, 'dist/released');

/** Returns why the story cannot run, or undefined if it can. */
export function skipReason(world: World): string | undefined {
  if (!world.isOwnCluster) return 'the images of the earlier release cannot be imported into an existing cluster';
  const { status } = spawnSync('git', ['cat-file', '-e', `${releasedCommit}^{commit}`], { cwd: root });
  return status === 0 ? undefined : `this clone lacks commit ${releasedCommit}: run "git fetch --unshallow"`;
}

/** Extracts the release, and builds its images with its own build tool and this checkout's dependencies. */
export function buildReleasedImages(): Readonly<Record<'server' | 'agent', BuiltImage>> {
  rmSync(releasedSource, { recursive: true, force: true });
  mkdirSync(releasedSource, { recursive: true });
  const archive = execFileSync('git', ['archive', releasedCommit], { cwd: root, maxBuffer: 256 * 1024 * 1024 });
  execFileSync('tar', ['-x', '-C', releasedSource], { input: archive });
  linkAllModules(root, releasedSource);
  const build = (program: string): BuiltImage => {
    const words = [
      '--disable-warning=ExperimentalWarning',
      'tools/image/main.ts',
      program,
      '--repository=released.test',
    ];
    const output = execFileSync(process.execPath, words, { cwd: releasedSource, encoding: 'utf8' });
    const [image = '', file = ''] = output.trim().split('\n').at(-1)!.split('  ');
    return { image, file };
  };
  return { server: build('server'), agent: build('agent') };
}
