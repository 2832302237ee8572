/** The script from which `node --build-sea` builds the snapshot of a single executable. @module */
import { dirname, join } from 'node:path';
import { startupSnapshot } from 'node:v8';
import { loadProgram } from './load-program.ts';

/** The first arguments that start a program whose code is not in the snapshot, and the file of that program. */
const otherPrograms: ReadonlyMap<string | undefined, string> = new Map([
  ['server', 'letterlock.js'],
  ['dev', 'letterlock.js'],
  ['pkcs12-child', 'pkcs12-child.js'],
]);

/**
 * Makes the embedded files readable, and returns the path of their folder `lib`. Node does this itself only for an
 * executable without a snapshot.
 */
function mountAssets(): string {
  const { getAssetKeys, getRawAsset } = process.getBuiltinModule('node:sea');
  const files = process.getBuiltinModule('node:vfs').create();
  for (const name of getAssetKeys()) {
    files.mkdirSync(dirname(`/${name}`), { recursive: true });
    files.writeFileSync(`/${name}`, Buffer.from(getRawAsset(name)));
  }
  // @types/node does not declare `mount` yet.
  return join((files as typeof files & { mount(): string }).mount(), 'lib');
}

/** Imports an ES module. A plain `import()` does not work in the code of a snapshot. */
function importFile(path: string): void {
  const { constants, runInThisContext } = process.getBuiltinModule('node:vm');
  runInThisContext(`import(${JSON.stringify(path)})`, {
    importModuleDynamically: constants.USE_MAIN_CONTEXT_DEFAULT_LOADER,
  });
}

const run = loadProgram();

startupSnapshot.setDeserializeMainFunction(() => {
  const other = otherPrograms.get(process.argv[2]);
  if (other === undefined) run(mountAssets);
  else importFile(join(mountAssets(), other));
});
