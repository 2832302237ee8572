/**
 * Loads the command's modules while Node builds a snapshot. This must not run a command or read anything else from the
 * building process, because every later start would inherit the result.
 * @module
 */
import { readFileSync } from 'node:fs';
import { setFlagsFromString } from 'node:v8';
import { SnapshotModules, type ModuleFunction } from './snapshot-modules.ts';
import { awaitAtTopLevel } from './top-level-await.ts';

/**
 * Compiles and evaluates the modules in modules.json, which is on standard input.
 * @returns A function that runs the command line in a process that started from the snapshot. Its argument returns the
 * folder of the bundle's files, and is called only if the command needs them.
 */
export function loadProgram(): (findFolder: () => string) => void {
  const functions = compileModules();
  const modules = new SnapshotModules(functions);
  const start = modules.get(Object.keys(functions)[0]!)['start'] as () => Promise<number>;
  return (findFolder) => {
    modules.resume(findFolder);
    awaitAtTopLevel(start().then((status) => (process.exitCode = status)));
  };
}

function compileModules(): Readonly<Record<string, ModuleFunction>> {
  const { compileFunction } = process.getBuiltinModule('node:vm');
  const sources = JSON.parse(readFileSync(0, 'utf8')) as Readonly<Record<string, string>>;
  // Compile every function, not only those that run at load time.
  setFlagsFromString('--no-lazy');
  const functions = Object.entries(sources).map(
    ([filename, source]) =>
      [filename, compileFunction(source, ['module', 'require', '__meta'], { filename }) as ModuleFunction] as const,
  );
  setFlagsFromString('--lazy');
  return Object.fromEntries(functions);
}
