/**
 * The entry point of a single executable that has no startup snapshot. It starts the CLI, or the child process that
 * parses PKCS#12 files. The CLI discards any Node options from the environment before it reads input. The child has an
 * empty environment.
 * @module
 */
await (process.argv[2] === 'pkcs12-child' ? import('./lib/pkcs12-child.js') : import('./lib/letterlock.js'));
