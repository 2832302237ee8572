/** The script from which `node --build-sea` builds the snapshot of a single executable. @module */
import { dirname, join } from 'node:path';
import { startupSnapshot } from 'node:v8';
import { loadProgram } from './load-program.ts';
import { selectProgram } from './select-program.ts';
import { importFile } from './top-level-await.ts';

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

const run = loadProgram();

startupSnapshot.setDeserializeMainFunction(() => {
  const other = selectProgram(process.argv.slice(2));
  if (other === undefined) run(mountAssets);
  else importFile(join(mountAssets(), other));
});
