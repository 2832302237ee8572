/** Removes everything that this story created, which uses the same namespaces as 04-durable. @module */
export { teardown } from '../04-durable/teardown.ts';
