/** The entry point of `letterlock` when it runs without a startup snapshot. @module */

// A dynamic import gives `start` its own file in the bundle. The snapshot needs that file, because it cannot contain a
// module with a top-level await.
const { start } = await import('./program/start.ts');
process.exitCode = await start();
