/** The keeper: verifies pods through the Kubernetes API server and passes the keys of secrets to them. @module */
export type { PodEvent } from './binding-keeper.ts';
export { KeeperHealth, serveHealth } from './health.ts';
export { keepBinding } from './keep-binding.ts';
export { KeeperError } from './keeper-error.ts';
export { createNotListedError } from './keeper-binding-reader.ts';
export { findClusterAccess, openClusterApi, openClusterWriter } from './kubernetes/cluster-access.ts';
export { Limiter } from './limiter.ts';
export type { ReadApi, ReplaceApi } from './read-api.ts';
export * from './verification/index.ts';
