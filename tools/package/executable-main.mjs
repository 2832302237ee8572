/**
 * The first file of the executable: starts the program, or the child process that it has for PKCS#12.
 * The program removes what the environment adds to Node before it reads anything. The child has no environment.
 * @module
 */
await (process.argv[2] === 'pkcs12-child' ? import('./lib/pkcs12-child.js') : import('./lib/letterlock.js'));
