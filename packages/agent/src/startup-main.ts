/** The program of the startup command: ends with 0 once the files are there. @module */
import { startupSocket, waitForFiles } from './startup.ts';

/** The kubelet ends a run of it after 60 s. */
const startupMilliseconds = 55_000;

void waitForFiles(startupSocket, AbortSignal.timeout(startupMilliseconds)).then(
  (isThere) => (process.exitCode = isThere ? 0 : 1),
);
