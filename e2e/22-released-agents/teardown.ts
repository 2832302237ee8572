/** Removes everything that this story created, which uses the same namespaces as 22-sharing. @module */
export { teardown } from '../22-sharing/teardown.ts';
