/** The keeper: verifies pods through the Kubernetes API server and passes the keys of secrets to them. @module */
export { BindingKeeper, type KeeperEvent } from './binding-keeper.ts';
export { KeeperError } from './keeper-error.ts';
export { findClusterAccess, openClusterApi } from './kubernetes/cluster-access.ts';
export type { ReadApi } from './read-api.ts';
export * from './verification/index.ts';
