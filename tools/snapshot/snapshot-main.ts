/** The script from which `node --build-snapshot` builds the snapshot for the launchers. @module */
import { realpathSync, unlinkSync } from 'node:fs';
import { dirname } from 'node:path';
import { startupSnapshot } from 'node:v8';
import { loadProgram } from './load-program.ts';

const blobOption = '--snapshot-blob=';

/** Shows `find-snapshot.sh` that Node has loaded the snapshot. */
function removeStartMarker(snapshot: string): void {
  try {
    unlinkSync(`${snapshot}.start-${process.pid}`);
  } catch {
    // A trial run has no marker.
  }
}

const run = loadProgram();

startupSnapshot.setDeserializeMainFunction(() => {
  // A child that reuses these options must not depend on the snapshot, which may be replaced in the meantime. The
  // options that follow the snapshot's path apply only to a snapshot.
  const [option] = process.execArgv.splice(process.execArgv.findIndex((each) => each.startsWith(blobOption)));
  removeStartMarker(option!.slice(blobOption.length));
  // The launcher passes the same arguments as without a snapshot, so the first is the path of the bundled program.
  run(() => dirname(realpathSync(process.argv[1]!)));
});
