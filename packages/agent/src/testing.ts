/** Parts of the agent by themselves, for tests that stand where an agent would, or a thief. @module */
export { askForDelivery, readSecret } from './read-secret.ts';
export { RpcClient } from './rpc-client.ts';
export { decodeValues } from './testing/values.ts';
export { TrustFolder, type Trust } from './trust-folder.ts';
export { writeSecret } from './write-secret.ts';
