/** Gives the code of a snapshot, which is CommonJS, the behaviour of a top-level await. @module */

/** The status with which Node exits when nothing is left to wait for, but a top-level await is still pending. */
const unsettledStatus = 13;

/** Makes the process fail if it runs out of work before the promise settles. A rejection remains unhandled. */
export function awaitAtTopLevel(promise: Promise<unknown>): void {
  let isSettled = false;
  // `process.exit()` does not emit `beforeExit`, so a program that exits on purpose keeps its status.
  process.once('beforeExit', () =>
    process.once('exit', () => {
      if (!isSettled) process.exitCode ??= unsettledStatus;
    }),
  );
  void promise.finally(() => (isSettled = true));
}

/** Runs an ES module as the main program. A plain `import()` does not work in the code of a snapshot. */
export function importFile(path: string): void {
  const { constants, runInThisContext } = process.getBuiltinModule('node:vm');
  const options = { importModuleDynamically: constants.USE_MAIN_CONTEXT_DEFAULT_LOADER };
  awaitAtTopLevel(runInThisContext(`import(${JSON.stringify(path)})`, options) as Promise<unknown>);
}
