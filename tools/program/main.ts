/**
 * Runs `make program`, which bundles the CLI and the server, and creates the CLI's startup snapshot.
 * `packages/cli/bin/letterlock` runs the bundle until a source file changes, and then falls back to the sources.
 * @module
 */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { bundle } from '../image/bundle.ts';
import { imagePrograms } from '../image/image-programs.ts';
import { prepareSnapshot } from '../snapshot/prepare-snapshot.ts';
import { replaceProgram } from './replace-program.ts';

const root = join(import.meta.dirname, '../..');

replaceProgram(join(root, '.cache/program'), 'lib/letterlock.js', (folder) => {
  bundle(root, imagePrograms['server']!, folder);
  prepareSnapshot(folder);
});
// The launcher creates the snapshot on its first run. Do that now, so that no test has to wait for it.
execFileSync(join(root, 'packages/cli/bin/letterlock'), ['--version']);
