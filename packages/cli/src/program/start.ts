/**
 * Starts `letterlock`: recovers the caller's state, enables the compile cache, and runs the command line. Both `main.ts`
 * and the startup snapshot begin here.
 * @module
 */
import { enableCompileCache } from 'node:module';
import { homedir } from 'node:os';
import { isAbsolute, join } from 'node:path';
import { isSea } from 'node:sea';

/**
 * Node environment variables that could expose secrets. The launcher scripts unset them. The single executable has no
 * launcher, so it restarts itself without these variables.
 */
const nodeVariables = ['NODE_DEBUG', 'NODE_DEBUG_NATIVE', 'NODE_V8_COVERAGE', 'NODE_COMPILE_CACHE'];

/** Runs this process's command line, and returns the exit status. */
export async function start(): Promise<number> {
  if (isSea() && nodeVariables.some((name) => name in process.env)) {
    const { restartWithout } = await import('../run/caller.ts');
    restartWithout(nodeVariables);
  }
  let words = process.argv.slice(2);
  if (words[0] === 'watch-run-folder') {
    const { runFolderWatcher } = await import('../run/folder-watcher.ts');
    await runFolderWatcher(words.slice(1));
    return 0;
  }
  let ignoredSignals: ReadonlySet<number> | undefined;
  // The launcher script or the executable's entry code may have hidden arguments from Node. Take the complete command
  // line from the state that they recorded.
  if (words.includes('run') || 'LETTERLOCK_CALLER' in process.env || (isSea() && words.at(-1) === '--')) {
    const { getCaller } = await import('../run/caller.ts');
    const caller = getCaller();
    words = caller.state.words.map(String);
    ({ ignoredSignals } = caller);
  }
  // Node's compile cache halves the startup time. The cache must be in the user's own folder, because the cached code
  // runs with access to the user's keys.
  const { XDG_CACHE_HOME: named = '' } = process.env;
  try {
    const cache = isAbsolute(named) ? named : join(homedir(), '.cache');
    // With an empty HOME the path is relative, and code would be loaded from the working folder.
    if (isAbsolute(cache)) enableCompileCache(join(cache, 'letterlock', 'code'));
  } catch {
    // A user id that a cluster assigned may have no home folder. The program also works without the cache.
  }
  const { runProgram } = await import('./program.ts');
  return runProgram(words, ignoredSignals);
}
