/** The script from which `node --build-snapshot` builds the snapshot for the launchers. @module */
import { realpathSync } from 'node:fs';
import { dirname } from 'node:path';
import { startupSnapshot } from 'node:v8';
import { loadProgram } from './load-program.ts';

const run = loadProgram();

startupSnapshot.setDeserializeMainFunction(() => {
  // A child that reuses these options must not depend on the snapshot, which may be replaced in the meantime. The
  // options that follow the snapshot's path apply only to a snapshot.
  process.execArgv.splice(process.execArgv.findIndex((option) => option.startsWith('--snapshot-blob=')));
  // The launcher passes the same arguments as without a snapshot, so the first is the path of the bundled program.
  run(() => dirname(realpathSync(process.argv[1]!)));
});
